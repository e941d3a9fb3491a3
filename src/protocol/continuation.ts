/**
 * A *continuation* describes the data with which a database began after a restore, an undo or a forced reconfiguration, so that
 * later writes can be restored without a new snapshot. It is stored and listed like a snapshot, but has no files of its own. It names
 * an earlier snapshot, and the *spans* of archived oplog that lead from that snapshot to the data.
 *
 * A *history* is a sequence of oplog entries in which each follows the one before. Each of those three events begins a new one.
 * src/mongodb/plan/protection/backup/archive/README.md has a worked example, and decision 54 has the reasons.
 */

import { z } from 'zod';
import { equalValues } from '../base/equal.ts';
import { type RestorePoint, timestampOf } from '../base/oplogPosition.ts';
import { SECOND } from '../base/units.ts';
import { isLaterHistory } from './dataDirectory.ts';
import { type CheckedRanges, type OplogRange, type OpTime, opTime } from './oplogRanges.ts';
import { list, number, object, record, secretText, text } from './schema.ts';
import { storage } from './storage.ts';

const NAME_PREFIX = 'snapshot-continuation-';

/** The epoch is the number to which a restore raises the election term. It differs for each restore, so the name is unique. */
export const continuationName = (epoch: number): string => `${NAME_PREFIX}${epoch}`;

export const isContinuationName = (name = ''): boolean => name.startsWith(NAME_PREFIX);

const directoryName = text.regex(/^\w[\w.-]*$/);

/** Consecutive entries of one archive that a restore must replay: those after `after`, up to and including `last`. */
const oplogSpan = object({
  /** The name of the directory that has the archive, beside the continuation's directory. Absent if they are the same. */
  directory: directoryName.exactOptional(),
  /** The name under which the entries are archived: that of the replica set, or of a bridge. */
  archive: text.regex(/^[^/]+$/),
  after: opTime,
  last: opTime,
  /**
   * The point to which a sharded cluster was restored. Of the entries between it and `last`, the data has only the commits and
   * aborts of the transactions that were open at that point.
   */
  cut: object({ time: number, increment: z.int().exactOptional() }).exactOptional(),
});
export type OplogSpan = z.output<typeof oplogSpan>;

export const continuation = object({
  /** The name of the snapshot that has the files, and its time. */
  snapshot: text.regex(/^snapshot-[\w-]+$/),
  snapshotTime: number,
  /** The name of the snapshot's directory, beside the continuation's directory. Absent if they are the same. */
  directory: directoryName.exactOptional(),
  /** The spans of each replica set, in the order of the replay. */
  spans: record(list(oplogSpan)),
});
export type Continuation = z.output<typeof continuation>;

/** The entries at which a replica set's current history joins the previous one. The primary finds them in its own oplog. */
export const historyLink = object({
  /** The last archived entry of the previous history that the data has. */
  last: opTime,
  /**
   * The entries between `last` and the current history, if any of them is a write. Data that returns in an undo can have such
   * writes, which were never archived, so the primary uploads them into an archive of their own.
   */
  bridge: oplogSpan.exactOptional(),
  /** The entry after which the current history is archived: the no-op of its first election, or `last` after a fork. */
  first: opTime,
});
export type HistoryLink = z.output<typeof historyLink>;

/** The command `linkHistory` makes the primary find the link and archive its bridge. It reports the `link`, or else an `obstacle` that says why there is none. */
export const linkHistoryFields = {
  /** The database's own directory. */
  storage,
  password: secretText,
  /** After an undo or a rollback: the directory with the archive of the data that has returned. */
  returnsTo: directoryName.exactOptional(),
  /**
   * Present after a forced reconfiguration. The new archive then begins at the end of the last segment in `returnsTo` that has only
   * the survivors' entries. `last` is this replica set's last entry before the fork, and is absent if this set was not forced.
   */
  fork: object({ last: opTime.exactOptional() }).exactOptional(),
};

export const pointOfEntry = ({ seconds, increment }: OpTime): RestorePoint => ({
  time: seconds * SECOND,
  increment,
});

/** The end of a span for a replay, which applies only the entries before this point. */
export const endOfSpan = ({ last, cut }: OplogSpan): RestorePoint =>
  cut ?? pointOfEntry({ ...last, increment: last.increment + 1 });

/** Whether no restore lies between two entries. A restore raises the term by far more than elections do. */
export const isSameHistory = (a: OpTime, b: OpTime): boolean =>
  !isLaterHistory(a.term, b.term) && !isLaterHistory(b.term, a.term);

/** Whether a span must be read from the archive. A span is empty if the data was restored to the very entry with which its snapshot ends. */
export const needsArchive = (span: OplogSpan): boolean => !equalValues(span.after, span.last);

/** Whether one of the archive's ranges has the whole span. */
export function isArchived(span: OplogSpan, { archiveRanges }: Partial<CheckedRanges> = {}): boolean {
  const [from, until] = [pointOfEntry(span.after), endOfSpan(span)];
  const hasSpan = ({ start, first, limit }: OplogRange): boolean =>
    first !== undefined &&
    limit !== undefined &&
    first.term <= span.after.term &&
    span.last.term <= limit.term &&
    start <= from.time &&
    timestampOf(pointOfEntry(first)) <= timestampOf(from) &&
    timestampOf(until) <= timestampOf(pointOfEntry(limit));
  return !needsArchive(span) || archiveRanges?.[span.archive]?.some(hasSpan) === true;
}
