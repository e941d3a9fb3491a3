/** Brings the copy up to date from a member's oplog, so that it has the documents and indexes that the samples have used. */

import { Long, type MongoClient, Timestamp } from 'mongodb';
import type { Cursor } from '../../../backup/oplog/cursor.ts';
import { type Bytes, type Millis, SECOND } from '../../../base/units.ts';
import { readEntries } from '../../../collections/oplog/live.ts';
import type { RawDocument } from '../../../collections/rawDocument.ts';
import { timeLimit } from '../../../driver/command.ts';
import { OPLOG, oplogEdge, oplogOf } from '../../../driver/oplog.ts';
import type { LiveMember } from '../profiler/members.ts';

const PROBE_TIMEOUT: Millis = 10 * SECOND;
/** A member that is further behind is used only if no other has the entry. */
const MAX_LAG_SECONDS = 2;

export interface OplogSource {
  readonly client: MongoClient;
  readonly newest: Timestamp;
}

/** The first member that has the entry `last` and is up to date. The entry's term proves that it has the same history. */
export async function findOplogSource(
  members: readonly LiveMember[],
  last: Cursor,
): Promise<OplogSource | undefined> {
  const options = { projection: { ts: 1 }, ...timeLimit(PROBE_TIMEOUT) };
  const probe = async ({ client }: LiveMember): Promise<readonly OplogSource[]> => {
    const entry = await oplogOf(client).findOne(
      { ts: new Timestamp(last.ts), t: Long.fromBigInt(last.term) },
      options,
    );
    const top = entry && (await oplogEdge(client, 'newest', options));
    return top ? [{ client, newest: top.ts }] : [];
  };
  const sources = (await Promise.all(members.map((member) => probe(member).catch(() => [])))).flat();
  const newest = Math.max(...sources.map((source) => source.newest.t));
  return sources.find((source) => source.newest.t >= newest - MAX_LAG_SECONDS);
}

/** The disk space of a member's oplog since that time, if the writes were even. Zero if no oplog reaches back that far. */
export function storedSince(members: readonly LiveMember[], time: Millis): Promise<Bytes> {
  const options = timeLimit(PROBE_TIMEOUT);
  const probe = async ({ client }: LiveMember): Promise<Bytes> => {
    const first = Number((await oplogEdge(client, 'oldest', options))?.ts.t) * SECOND;
    const last = Number((await oplogEdge(client, 'newest', options))?.ts.t) * SECOND;
    const { storageSize } = await client.db('local').command({ collStats: OPLOG }, options);
    return first <= time && time < last ? Math.round((storageSize * (last - time)) / (last - first)) : 0;
  };
  return Promise.any(members.map(probe)).catch(() => 0);
}

/** Yields the entries after `last`, and advances it. Throws if the member no longer has `last`. */
export async function* liveEntries(
  { client, newest }: OplogSource,
  last: Cursor,
): AsyncGenerator<RawDocument> {
  const ts = { $gte: new Timestamp(last.ts), $lte: newest };
  let connected = false;
  for await (const entry of readEntries(client, { ts })) {
    const position = { ts: entry.uint64('ts'), term: entry.uint64('t') };
    if (connected) {
      Object.assign(last, position);
      yield entry;
    } else if (position.ts !== last.ts || position.term !== last.term) break;
    connected = true;
  }
  if (!connected) throw new Error('the oplog no longer has the last entry of the copy');
}
