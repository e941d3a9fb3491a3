/**
 * The record of what each restore has left out. It is a collection in the running database, because reports and statuses have
 * size limits. It holds no credentials.
 */
import type { Collection, Document, MongoClient } from 'mongodb';
import { DAY } from '../../../../base/units.ts';
import { OMISSIONS_COLLECTION } from '../../../../model/kinds/omissionsCollection.ts';
import type { OmissionLists } from '../../../../model/kinds/restoreOmissions.ts';
import { MAJORITY } from './live.ts';

const KEPT_FOR = 90 * DAY;

/** One entry of a list. */
export interface Row<Entry = unknown> extends Document {
  readonly _id: string;
  /** The name of the Restore. */
  readonly restore: string;
  readonly list: keyof OmissionLists;
  readonly entry: Entry;
}

export const rowsIn = <R extends Row = Row>(client: MongoClient): Collection<R> =>
  client.db('admin').collection<R>(OMISSIONS_COLLECTION, { ...MAJORITY, readConcern: { level: 'local' } });

/** Replaces one list of a restore, which an earlier attempt or an earlier Restore of this name may have written. */
export async function saveList(
  client: MongoClient,
  restore: string,
  list: keyof OmissionLists,
  rows: readonly { readonly entry: unknown }[],
): Promise<void> {
  await rowsIn(client).deleteMany({ restore, list });
  if (rows.length === 0) return;
  const upserts = rows.map((row, position) => ({
    replaceOne: {
      filter: { _id: `${restore}/${list}/${position}` },
      replacement: { restore, list, savedAt: new Date(), ...row },
      upsert: true,
    },
  }));
  await rowsIn(client).bulkWrite(upserts);
}

/** Deletes old lists of omissions, but keeps each TTL that an operation may still have to set. */
export async function pruneLists(client: MongoClient): Promise<void> {
  await rowsIn(client).deleteMany({
    savedAt: { $lt: new Date(Date.now() - KEPT_FOR) },
    $or: [{ list: { $ne: 'ttls' } }, { state: { $in: ['set', 'kept'] } }],
  });
}

export async function readList<Entry>(
  client: MongoClient,
  restore: string,
  list: keyof OmissionLists,
): Promise<readonly Entry[]> {
  const rows = await rowsIn<Row<Entry>>(client).find({ restore, list }).toArray();
  return rows.map(({ entry }) => entry);
}
