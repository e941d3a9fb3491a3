/** The periods to which the saved oplog can restore a backup. Times are Unix milliseconds. */
import { z } from 'zod';
import type { RangeEndCode } from '../model/kinds/rangeEnd.ts';
import { list, number, type ObjectOf, object, record, text, unchecked } from './schema.ts';

/** The position of an oplog entry: the two parts of its `ts`, and its `t`. */
export const opTime = object({ seconds: z.uint32(), increment: z.uint32(), term: z.int() });
export type OpTime = z.output<typeof opTime>;

/** Oplog without a gap, by the seconds of its timestamps. A time is restorable if `start <= base.restoreTo < time <= end`. */
export const oplogRange = object({
  start: number,
  end: number,
  /** Why later oplog does not extend the range. */
  endReason: text.exactOptional(),
  /** A newer agent may send a code that is not known here. */
  endCode: unchecked<RangeEndCode>(),
  /** The entry after which the archive has no gap. Only the archive of a current agent has this and the following fields. */
  first: opTime.exactOptional(),
  /** The writes before this position can be restored. It is in the second `end`. */
  limit: opTime.exactOptional(),
  /** While the timestamps are ahead of the primary's clock: its reading at the last entry. */
  writtenAt: number.exactOptional(),
  /** The periods in which timestamps were not the time of day. */
  uncertain: list(object({ from: number, to: number })).exactOptional(),
});
export type OplogRange = z.output<typeof oplogRange>;

export const checkedRanges = {
  ranges: list(oplogRange),
  /** Present if the oplog has operations that mongod can replay onto a snapshot, and a logical restore cannot. */
  snapshotRanges: list(oplogRange).exactOptional(),
  /** Present if it has operations that cannot be replayed onto a physical backup. */
  physicalRanges: list(oplogRange).exactOptional(),
  /** The saved oplog of each removed shard. The other ranges do not depend on it, but its backups do. */
  removedShards: record(list(oplogRange)).exactOptional(),
  /** Only in the listing of a storage: the ranges of the oplog archive, by replica set. */
  archiveRanges: record(list(oplogRange)).exactOptional(),
};
export type CheckedRanges = ObjectOf<typeof checkedRanges>;
