/**
 * With `oplogOnly`, PBM continues from its last chunk, and never starts if that entry has left the oplog. A chunk of two
 * entries, written before slicing is enabled, fixes where it starts.
 */
import { type MongoClient, Timestamp } from 'mongodb';
import { entriesUntil } from '../../../../backup/oplog/live.ts';
import { SECOND } from '../../../../base/units.ts';
import type { BackupJob } from '../../../../protocol/backups.ts';
import { type JobContext, retryBriefly } from './context.ts';

type OplogOnly = NonNullable<Extract<BackupJob, { kind: 'configure' }>['oplogOnly']>;

const BOUNDED = { timeoutMS: 10 * SECOND, readConcern: { level: 'local' } } as const;
const TWO_ENTRIES = { ...BOUNDED, limit: 2 };

/** The replica set, or the config servers and the shards. */
export const replicaSetsOf = async ({ cluster, replicaSet }: JobContext): Promise<readonly string[]> => [
  replicaSet,
  ...(await cluster.shards()),
];

/** A shard's primary is known once its pbm-agent has sent a heartbeat. */
const onPrimary = <T>(
  context: JobContext,
  rs: string,
  work: (client: MongoClient) => Promise<T>,
): Promise<T> =>
  rs === context.replicaSet
    ? work(context.cluster.primary())
    : retryBriefly(context, () => context.access.withPrimary(rs, work));

/** The end of a sharded cluster's backup need not be an entry on every replica set. */
async function reaches(context: JobContext, rs: string, ts: Timestamp | undefined): Promise<boolean> {
  if (ts === undefined) return false;
  const last = (await onPrimary(context, rs, (client) => entriesUntil(client, ts, TWO_ENTRIES))).at(-1);
  const sharded = context.member.config()?.role === 'configServer';
  return sharded ? last !== undefined : last?.uint64('ts') === ts.toBigInt();
}

const continues = async (context: JobContext, rs: string): Promise<boolean> =>
  reaches(context, rs, (await context.collections.lastChunk(rs))?.end_ts);

export async function continuesSavedOplog(context: JobContext): Promise<boolean> {
  for (const rs of await replicaSetsOf(context)) if (!(await continues(context, rs))) return false;
  return true;
}

const stamp = ({ t, i }: Timestamp): string =>
  `${new Date(t * SECOND).toISOString().replace(/\D/g, '').slice(0, 14)}-${i}`;

/** Without the suffix of a compression. */
export const chunkKey = (rs: string, start: Timestamp, end: Timestamp): string =>
  `pbmPitr/${rs}/${stamp(start).slice(0, 8)}/${stamp(start)}.${stamp(end)}.oplog`;

/** Slicing must be stopped. */
export async function startOplogRange(context: JobContext, { restart, base }: OplogOnly): Promise<void> {
  const known = base === undefined ? undefined : await context.collections.lastWriteOf(base);
  for (const rs of await replicaSetsOf(context))
    if (restart || !(await continues(context, rs)))
      await writeFirstChunk(context, rs, (await reaches(context, rs, known)) ? known : undefined);
}

/** Without `until`, it ends with the last majority-committed entry. */
async function writeFirstChunk(context: JobContext, rs: string, until: Timestamp | undefined): Promise<void> {
  const { collections, access } = context;
  const entries = await onPrimary(context, rs, async (client) => {
    const { lastWrite } = await client.db('admin').command({ hello: 1 }, BOUNDED);
    return entriesUntil(client, until ?? lastWrite.majorityOpTime.ts, TWO_ENTRIES);
  });
  const [start_ts, end_ts = start_ts] = entries.map((entry) => new Timestamp(entry.uint64('ts')));
  if (start_ts === undefined || end_ts === undefined) throw new Error('the oplog is empty');
  const fname = chunkKey(rs, start_ts, end_ts);
  const data = Buffer.concat(entries.map(({ bytes }) => bytes));
  await access.withStorage((files) => files.write(fname, data));
  await collections.addChunk({ rs, fname, compression: 'none', start_ts, end_ts, size: data.length });
}
