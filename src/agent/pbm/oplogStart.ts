/**
 * With `oplogOnly`, PBM continues from its last chunk, and never starts if that entry has left the oplog. A chunk of two
 * entries, written before slicing is enabled, fixes where it starts.
 */
import { Timestamp } from 'mongodb';
import { RawDocument } from '../../backup/oplog/rawDocument.ts';
import { SECOND } from '../../base/units.ts';
import type { PbmJob } from '../../protocol/pbm.ts';
import type { JobContext } from './context.ts';

type OplogOnly = NonNullable<Extract<PbmJob, { kind: 'configure' }>['oplogOnly']>;

export async function continuesSavedOplog({ collections, replicaSet }: JobContext): Promise<boolean> {
  const chunk = await collections.lastChunk(replicaSet);
  return chunk !== undefined && (await collections.hasOplogEntry(chunk.end_ts));
}

const stamp = ({ t, i }: Timestamp): string =>
  `${new Date(t * SECOND).toISOString().replace(/\D/g, '').slice(0, 14)}-${i}`;

/** Without the suffix of a compression. */
export const chunkKey = (rs: string, start: Timestamp, end: Timestamp): string =>
  `pbmPitr/${rs}/${stamp(start).slice(0, 8)}/${stamp(start)}.${stamp(end)}.oplog`;

/** Slicing must be stopped. */
export async function startOplogRange(context: JobContext, { restart, base }: OplogOnly): Promise<void> {
  const { collections, access, replicaSet: rs } = context;
  if (!restart && (await continuesSavedOplog(context))) return;
  const known = base === undefined ? undefined : await collections.lastWriteOf(base);
  const end = known && (await collections.hasOplogEntry(known)) ? known : await collections.lastCommitted();
  const entries = (await collections.oplogEntries(end, 2)).toReversed();
  const start = entries[0] && new Timestamp(new RawDocument(entries[0]).uint64('ts'));
  if (start === undefined) throw new Error('the oplog is empty');
  const fname = chunkKey(rs, start, end);
  const data = Buffer.concat(entries);
  await access.withStorage((files) => files.write(fname, data));
  await collections.addChunk({
    rs,
    fname,
    compression: 'none',
    start_ts: start,
    end_ts: end,
    size: data.length,
  });
}
