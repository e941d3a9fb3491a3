/** Counts the source's writes that the copy lacks, and lists their documents in the target. */
import { hash } from 'node:crypto';
import type { AnyBulkWriteOperation, MongoClient } from 'mongodb';
import { hasCode } from '../../../base/error.ts';
import { formatId, type Id, idValue, isQueryable } from '../../../collections/ids.ts';
import { activitySince, addWrites, MOST_IDS, markWrites } from '../../../migration/feed/activity.ts';
import type { Feed, SourceActivity } from '../../../migration/feed/types.ts';
import { LATE_WRITES } from '../../../protocol/migration.ts';
import type { Seal } from './gate.ts';
import { MAJORITY } from './target.ts';

interface Entry {
  readonly _id: string;
  readonly namespace: string;
  readonly documentId?: unknown;
}

/** Without an `_id`, the entry stands for the whole collection. */
function entryFor(namespace: string, id?: Id): AnyBulkWriteOperation<Entry> {
  const _id = hash(
    'sha256',
    Buffer.concat([Buffer.from(`${namespace}\0`), id ?? Buffer.alloc(0)]),
    'base64url',
  );
  const documentId = id && { documentId: isQueryable(id) ? idValue(id) : formatId(id) };
  return { replaceOne: { filter: { _id }, replacement: { namespace, ...documentId }, upsert: true } };
}

/** Returns false if the list is full. The limit keeps an application that was never switched from filling the database. */
async function listDocuments(target: MongoClient, { documents }: SourceActivity): Promise<boolean> {
  const list = target.db('admin').collection<Entry>(LATE_WRITES);
  const entries = [...documents].flatMap(([namespace, ids]) =>
    ids.length === 0 ? entryFor(namespace) : ids.map((id) => entryFor(namespace, id)),
  );
  const room = MOST_IDS - (await list.estimatedDocumentCount());
  if (room > 0) await list.bulkWrite(entries.slice(0, room), { ordered: false, ...MAJORITY });
  return entries.length < room;
}

/** The writes after the seal's mark, or else after the copy's position. Null if neither is known. */
async function activityAfter(feed: Feed, { mark, copiedUntil }: Seal): Promise<SourceActivity | null> {
  if (mark !== null) return activitySince(feed, mark);
  if (copiedUntil === undefined) return null;
  const now = await markWrites(feed);
  // The counters of that time are unknown, so the deletes of expired documents count as writes this once.
  const activity = await activitySince(feed, { ...now, expiring: {}, position: copiedUntil });
  return { ...activity, mark: { ...activity.mark, expiring: now.expiring } };
}

export async function withLateWrites(feed: Feed, target: MongoClient, seal: Seal): Promise<Seal> {
  const { cutover } = seal;
  try {
    const activity = await activityAfter(feed, seal);
    if (activity === null) return { cutover, mark: await markWrites(feed) };
    const { writes, mark } = activity;
    if (writes.length === 0) return { cutover, mark };
    const areAllListed = cutover.areAllListed === true && (await listDocuments(target, activity));
    return { cutover: { ...cutover, lateWrites: addWrites(cutover.lateWrites, writes), areAllListed }, mark };
  } catch (error) {
    if (!hasCode(error, 'SourceHistoryLost') && !hasCode(error, 'SourceReplaced')) throw error;
    return { cutover: { ...cutover, hasGap: true }, mark: await markWrites(feed) };
  }
}
