/** Brings the copy up to date from a member's oplog, so that it has the documents and indexes that the samples have used. */
import { Long, type MongoClient, Timestamp } from 'mongodb';
import type { Cursor } from '../../../backup/oplog/cursor.ts';
import { RawDocument } from '../../../backup/rawDocument.ts';
import { type Bytes, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import type { LiveMember } from '../profiler/members.ts';

const PROBE_TIMEOUT: Millis = 10 * SECOND;
const BATCH_TIMEOUT: Millis = MINUTE;
/** A member that is further behind is used only if no other has the entry. */
const MAX_LAG_SECONDS = 2;
const BATCH_ENTRIES = 1000;

export interface OplogSource {
  readonly client: MongoClient;
  readonly newest: Timestamp;
}

const oplogOf = (client: MongoClient) => client.db('local').collection('oplog.rs');

/** The first member that has the entry `last` and is up to date. The entry's term proves that it has the same history. */
export async function findOplogSource(
  members: readonly LiveMember[],
  last: Cursor,
): Promise<OplogSource | undefined> {
  const options = { projection: { ts: 1 }, timeoutMS: PROBE_TIMEOUT };
  const probe = async ({ client }: LiveMember): Promise<readonly OplogSource[]> => {
    const entry = await oplogOf(client).findOne(
      { ts: new Timestamp(last.ts), t: Long.fromBigInt(last.term) },
      options,
    );
    const top = entry && (await oplogOf(client).findOne({}, { ...options, sort: { $natural: -1 } }));
    return top ? [{ client, newest: top['ts'] }] : [];
  };
  const sources = (await Promise.all(members.map((member) => probe(member).catch(() => [])))).flat();
  const newest = Math.max(...sources.map((source) => source.newest.t));
  return sources.find((source) => source.newest.t >= newest - MAX_LAG_SECONDS);
}

/** The disk space of a member's oplog since that time, if the writes were even. Zero if no oplog reaches back that far. */
export function storedSince(members: readonly LiveMember[], time: Millis): Promise<Bytes> {
  const options = { timeoutMS: PROBE_TIMEOUT };
  const probe = async ({ client }: LiveMember): Promise<Bytes> => {
    const end = async ($natural: 1 | -1): Promise<Millis> =>
      (await oplogOf(client).findOne({}, { ...options, projection: { ts: 1 }, sort: { $natural } }))?.['ts']
        .t * SECOND;
    const [first, last] = [await end(1), await end(-1)];
    const { storageSize } = await client.db('local').command({ collStats: 'oplog.rs' }, options);
    return first <= time && time < last ? Math.round((storageSize * (last - time)) / (last - first)) : 0;
  };
  return Promise.any(members.map(probe)).catch(() => 0);
}

/** Yields the entries after `last`, and advances it. Throws if the member no longer has `last`. */
export async function* liveEntries(
  { client, newest }: OplogSource,
  last: Cursor,
): AsyncGenerator<RawDocument> {
  const cursor = oplogOf(client).find<Uint8Array>(
    { ts: { $gte: new Timestamp(last.ts), $lte: newest } },
    { raw: true, batchSize: BATCH_ENTRIES, timeoutMS: BATCH_TIMEOUT, timeoutMode: 'iteration' },
  );
  let connected = false;
  for await (const bytes of cursor) {
    const entry = new RawDocument(Buffer.from(bytes));
    const position = { ts: entry.uint64('ts'), term: entry.uint64('t') };
    if (connected) {
      Object.assign(last, position);
      yield entry;
    } else if (position.ts !== last.ts || position.term !== last.term) break;
    connected = true;
  }
  if (!connected) throw new Error('the oplog no longer has the last entry of the copy');
}
