/** Runs a user's steps on the prepared data. The temporary mongod is a standalone, so they leave no oplog entry and no history. */

import { createHash } from 'node:crypto';
import { BSON, type Db, type Document, type MongoClient, MongoServerError } from 'mongodb';
import { kindOf, storedAs } from '../../../collections/collectionKind.ts';
import { applicationCatalog, namesIn } from '../../../collections/liveCatalog.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import { showsHostError } from '../../../model/kinds/restoreCause.ts';
import { OWN_COLLECTIONS, type Transform, type TransformStep } from '../../../model/kinds/transform.ts';
import { isMap } from '../../../model/schema/paths.ts';
import type { Transformed } from '../../../protocol/recovery.ts';
import { TRANSFORM_FAILED } from '../../../protocol/restoreCause.ts';
import { type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';

type Context = Pick<RecoveryContext, 'progress' | 'warn'>;

const BSON_TYPE =
  /^\$(oid|date|uuid|binary|number(Int|Long|Double|Decimal)|regularExpression|timestamp|minKey|maxKey)$/;
/** The collections in which the server keeps earlier documents, or the values of queries. */
const SERVER_COPIES = /^config\.(system\.preimages|sampledQueries.*)$|^[^.]+\.system\.profile$/;
/** No application's collection has this name, so an error about it can quote no document. */
const ABSENT = `${OWN_COLLECTIONS}absent`;

/** Reads the typed values of Extended JSON. The driver's own reader would also take `$regex` for one, and lose the operators beside it. */
export function withBsonTypes(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withBsonTypes);
  if (!isMap(value)) return value;
  const [key = '', ...others] = Object.keys(value);
  if (others.length > 0 || !BSON_TYPE.test(key))
    return new Map(Object.entries(value).map(([name, item]) => [name, withBsonTypes(item)]));
  try {
    const typed: unknown = BSON.EJSON.deserialize(value, { relaxed: false });
    if (typed instanceof Date) typed.toISOString();
    return typed;
  } catch {
    throw new StepFailure(`it has an invalid ${key}`);
  }
}

class StepFailure extends Error {}

/** Returns how many documents it has changed. */
async function write(db: Db, name: string, { filter = {}, update }: TransformStep): Promise<number> {
  const q = withBsonTypes(filter);
  const command =
    update === undefined
      ? { delete: name, deletes: [{ q, limit: 0 }] }
      : { update: name, updates: [{ q, u: withBsonTypes(update), multi: true }] };
  // A collection can have documents from before its validator, which could otherwise never be masked.
  const reply = await db.command({ ...command, bypassDocumentValidation: true });
  if (reply['writeErrors']) throw new MongoServerError(reply['writeErrors'][0]);
  return reply['nModified'] ?? reply['n'];
}

/** The server's own text can quote a document, and a status is visible to people who may not read the data. */
function withoutValues({ code, codeName, errorResponse }: MongoServerError): string {
  const keys = Object.keys(errorResponse['keyPattern'] ?? {});
  if (keys.length > 0) return `it gives two documents the same ${keys.join(', ')}, which must be unique`;
  return `MongoDB refused a document with the error ${codeName ?? code}; to see its text, run the step on a clone`;
}

async function findCollection(db: Db, name: string): Promise<Document & { readonly name: string }> {
  const listed = await db.listCollections({ name }).next();
  if (listed === null) throw new StepFailure('the collection does not exist');
  if (kindOf(listed) === 'view') throw new StepFailure('it is a view; name the collection that it reads');
  return listed;
}

/** Finds the mistakes that need no document. */
async function checkStep(db: Db, name: string, step: TransformStep): Promise<void> {
  await findCollection(db, name);
  if (step.drop) return;
  await write(db, ABSENT, step).catch((error: unknown) => {
    throw error instanceof MongoServerError ? new StepFailure(error.message) : error;
  });
}

async function eachStep(
  client: MongoClient,
  transform: Transform,
  work: (db: Db, name: string, step: TransformStep, title: string) => Promise<void>,
): Promise<void> {
  for (const [index, step] of transform.entries()) {
    const [database, name] = splitNamespace(step.collection);
    const title = `step ${index + 1} of the transform, on ${step.collection}`;
    await work(client.db(database), name, step, title).catch((error: unknown) => {
      if (!(error instanceof StepFailure || error instanceof MongoServerError)) throw error;
      const text = error instanceof MongoServerError ? withoutValues(error) : error.message;
      if (showsHostError(error.message)) throw new RecoveryFailure('member', `${title}, failed: ${text}`);
      throw new RecoveryFailure('source', `${title}, failed: ${text}`, TRANSFORM_FAILED);
    });
  }
}

/** Drops every collection in which the server or Belay may have copied an original value. */
async function dropCopies(client: MongoClient): Promise<void> {
  const own = (await Array.fromAsync(applicationCatalog(client))).filter(
    ({ name, options }) => name.startsWith(OWN_COLLECTIONS) || options?.['temp'] === true,
  );
  for (const { db, name } of own) await client.db(db).dropCollection(name);
  for (const { name: db } of (await client.db().admin().listDatabases({ nameOnly: true })).databases)
    for (const name of await namesIn(client.db(db)))
      if (SERVER_COPIES.test(`${db}.${name}`)) await client.db(db).dropCollection(name);
}

export async function applyTransform(
  context: Context,
  client: MongoClient,
  transform: Transform,
): Promise<Transformed> {
  const totals = { updated: 0, deleted: 0, dropped: 0 };
  await dropCopies(client);
  await eachStep(client, transform, checkStep);
  await eachStep(client, transform, async (db, name, step, title) => {
    context.progress('finish', 0, 0, `running ${title}`);
    // An earlier step may have dropped it.
    await findCollection(db, name);
    const count = step.drop ? Number(await db.dropCollection(name)) : await write(db, name, step);
    totals[step.drop ? 'dropped' : step.delete ? 'deleted' : 'updated'] += count;
    if (count === 0) context.warn(`${title}, changed no document`);
  });
  return totals;
}

/** Identifies the documents of the transformed collections. Steps with `$rand` or the time give each member other ones. */
export async function transformedDigest(
  context: Context,
  client: MongoClient,
  transform: Transform,
): Promise<string> {
  const digest = createHash('sha256');
  for (const namespace of new Set(transform.map(({ collection }) => collection))) {
    const [database, name] = splitNamespace(namespace);
    const listed = await client.db(database).listCollections({ name }).next();
    if (listed === null) continue;
    context.progress('finish', 0, 0, `computing the checksum of ${namespace}`);
    const { md5 } = await client.db(database).command({ dbHash: 1, collections: [storedAs(listed).name] });
    digest.update(md5);
  }
  return digest.digest('hex').slice(0, 32);
}
