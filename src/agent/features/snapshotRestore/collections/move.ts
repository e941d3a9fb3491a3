/** Moves documents within the running database, while applications write to it. */
import { type Db, type Document, MongoServerError } from 'mongodb';
import { publicName } from '../../../../collections/collectionKind.ts';
import { rawBatches } from '../../../../collections/cursor.ts';
import { idOf, idValue } from '../../../../collections/ids.ts';
import { RESTORE_BATCH_BYTES } from '../../../../collections/limits.ts';
import { RawDocument } from '../../../../collections/rawDocument.ts';
import { insertOf } from '../../../../collections/write.ts';
import { LOCAL } from '../../../../driver/command.ts';
import { RecoveryFailure } from '../../../jobs/context.ts';
import { type Copy, create } from './commands.ts';
import { find, mayPass, write } from './live.ts';

/** How often a bucket that keeps changing is read again. It exceeds the 1,000 measurements at which MongoDB closes a bucket by default. */
const READ_ATTEMPTS = 2_000;

const idIn = (document: Buffer): unknown => idValue(idOf(document));

export const batchesOf = (
  { db, name, access }: Omit<Copy, 'uuid'>,
  filter: Document = {},
): AsyncGenerator<Buffer[]> =>
  rawBatches(db, { find: name, filter, ...access, ...LOCAL }, { batchBytes: RESTORE_BATCH_BYTES });

export async function writeAll(db: Db, command: Document): Promise<void> {
  const { writeErrors } = await write(db, command);
  if (writeErrors !== undefined) throw new MongoServerError(writeErrors[0]);
}

/** Inserts like an application, and returns the documents that the collection has refused. */
export async function insertAll(
  db: Db,
  name: string,
  documents: readonly Buffer[],
): Promise<readonly Buffer[]> {
  if (documents.length === 0) return [];
  const { writeErrors = [] } = await write(db, { insert: name, ordered: false, ...insertOf(documents) });
  return (writeErrors as readonly Document[]).map((entry) => {
    const error = new MongoServerError(entry);
    if (mayPass(error)) throw error;
    return documents[entry['index']]!;
  });
}

/** Stores documents in a plain collection, in the place of their earlier versions. */
export async function keepAll(db: Db, name: string, documents: readonly Buffer[]): Promise<void> {
  for (const document of await insertAll(db, name, documents)) {
    const replacement = { q: { _id: idIn(document) }, u: new RawDocument(document).fields(), upsert: true };
    await writeAll(db, { update: name, updates: [replacement] });
  }
}

/** A new measurement raises the count of a compressed bucket, and the size of any other. */
function unchanged(bucket: Buffer): Document {
  const count = new RawDocument(bucket).document('control').rawField('count');
  return {
    'control.count': count === undefined ? null : RawDocument.decode(count),
    $expr: { $eq: [{ $bsonSize: '$$ROOT' }, bucket.length] },
  };
}

/**
 * Moves the buckets of a time series collection into a plain collection. Renaming them is no alternative: a sharded cluster
 * refuses it, and MongoDB 7.0 crashes at the next insert into a bucket that was open. `beforeDelete` may end the move.
 */
export async function moveBuckets(
  buckets: Copy,
  into: string,
  beforeDelete: (batch: readonly Buffer[]) => Promise<void>,
): Promise<void> {
  const { db, name, access } = buckets;
  if ((await find(db, into)) === null) await create(db, into, new Map());
  for await (const batch of batchesOf(buckets))
    for (let attempt = 1, unmoved = batch; unmoved.length > 0; attempt++) {
      if (attempt > READ_ATTEMPTS)
        throw new RecoveryFailure(
          'transient',
          `the time series ${db.databaseName}.${publicName(name)} keeps changing during the swap; pause the writes to it`,
        );
      await keepAll(db, into, unmoved);
      await beforeDelete(unmoved);
      const deletes = unmoved.map((bucket) => ({ q: { _id: idIn(bucket), ...unchanged(bucket) }, limit: 0 }));
      await writeAll(db, { delete: name, deletes, ordered: false, ...access });
      unmoved = (await Array.fromAsync(batchesOf(buckets, { _id: { $in: unmoved.map(idIn) } }))).flat();
    }
}
