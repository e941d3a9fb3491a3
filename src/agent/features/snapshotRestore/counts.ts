/**
 * Corrects the counts and sizes that `count` and capped collections rely on. mongod's recovery does not update them. Only
 * `validate` corrects them, and it reads all documents and indexes.
 */
import type { Db, Document, MongoClient } from 'mongodb';
import { type Bytes, formatList, MIB } from '../../../base/units.ts';
import { splitNamespace } from '../../../collections/namespace.ts';
import type { RecoveryContext } from '../../jobs/context.ts';

/** A restore without checks does not read a larger collection. */
const UNCHECKED_BYTES: Bytes = 256 * MIB;

/** Returns whether the count is right afterwards. The index on `_id` shows that without reading a document. */
async function recount(db: Db, name: string, estimate: number, options: Document): Promise<boolean> {
  const hint = options['clusteredIndex'] ? {} : { hint: { _id: 1 } };
  if (!options['capped'] && estimate === (await db.collection(name).countDocuments({}, hint))) return true;
  // Early patch releases call a collection invalid if a document fails its validator, and then correct nothing.
  return (await db.command({ validate: name }))['valid'];
}

/** Runs on a standalone mongod, so it holds up no application. `counted` are the UUIDs of the collections whose count may be wrong. */
export async function correctCounts(
  context: Pick<RecoveryContext, 'progress' | 'warn'>,
  client: MongoClient,
  counted: ReadonlySet<string>,
  skipChecks: boolean,
): Promise<void> {
  const outdated: string[] = [];
  const fields = ['uuid', 'capped', 'clusteredIndex'].map((field) => [field, `$md.options.${field}`]);
  const catalog = await client
    .db('admin')
    .aggregate([{ $listCatalog: {} }, { $project: { ns: 1, ...Object.fromEntries(fields) } }])
    .toArray();
  for (const { ns, uuid, ...options } of catalog) {
    if (!counted.has(uuid?.toHexString(false))) continue;
    const [database, name] = splitNamespace(ns);
    const db = client.db(database);
    const { size, count } = await db.command({ collStats: name });
    context.progress('finish', 0, 0, `counting the documents of ${ns}`);
    const isSkipped = skipChecks && !options['capped'] && size > UNCHECKED_BYTES;
    if (isSkipped || !(await recount(db, name, count, options))) outdated.push(ns);
  }
  if (outdated.length > 0)
    context.warn(`the estimated document counts of ${formatList(outdated)} may omit the replayed writes`);
}
