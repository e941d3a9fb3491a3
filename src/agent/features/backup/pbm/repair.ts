/** After PBM has restored a replica set: applies the writes that it left out, gives each collection the source's options and indexes, and compares the result. */
import type { Document, MongoClient } from 'mongodb';
import { COLLMOD_OPTIONS, type Collection } from '../../../../backup/pbm/replay/catalog.ts';
import type { Corrections } from '../../../../backup/pbm/replay/corrections.ts';
import {
  inspectRestore,
  isSelected,
  NotRestorable,
  type RestoreTarget,
} from '../../../../backup/pbm/replay/inspect.ts';
import type { DeferredWrite } from '../../../../backup/pbm/replay/limits.ts';
import { publicName } from '../../../../collections/collectionKind.ts';
import { indexDefinition } from '../../../../collections/indexes.ts';
import { liveCollections, liveIndexes } from '../../../../collections/liveCatalog.ts';
import type { Fields } from '../../../../collections/rawDocument.ts';
import type { JobContext } from './context.ts';

const MAJORITY = { writeConcern: { w: 'majority' } };
/** These are set without a rebuild. An index with prepareUnique may hold duplicates, so it cannot be built that way. */
const FLAGS = ['hidden', 'prepareUnique'];

/** A time series collection lists an index as it was created, whatever collMod has changed since. Only a rebuild sets these. */
function listedFlags(spec: Fields | undefined): string {
  const original = spec?.get('originalSpec');
  return FLAGS.filter((flag) => original instanceof Map && original.get(flag)).join();
}

/** Idempotent. Throws NotRestorable if a difference remains. */
export async function repairCatalog(
  client: MongoClient,
  target: RestoreTarget,
  { catalog, suspended, changed }: Corrections,
  progress: (message: string) => void,
): Promise<void> {
  const expected = new Map(
    [...catalog.collections].map(([uuid, one]) => [`${one.db}.${one.name}`, { ...one, uuid }]),
  );
  for await (const { db, name } of liveCollections(client)) {
    if (!isSelected(target, db, name)) continue;
    const namespace = `${db}.${name}`;
    const collection = expected.get(namespace);
    expected.delete(namespace);
    // MongoDB drops temporary collections when their command is interrupted. PBM recreates renamed ones for their indexes.
    const leftover = collection
      ? collection.options.has('temp')
      : changed.has(namespace) && (await client.db(db).collection(name).findOne()) === null;
    if (leftover) await client.db(db).command({ drop: name, ...MAJORITY });
    else if (collection === undefined) throw new NotRestorable(`the source had no collection ${namespace}`);
    else {
      await repairIndexes(client, collection, progress);
      await resumeOptions(client, collection, suspended.get(collection.uuid));
    }
  }
  for (const [namespace, { db, name, tentative, options }] of expected)
    if (isSelected(target, db, name) && !tentative && !options.has('temp'))
      throw new NotRestorable(`collection ${namespace} is missing`);
}

async function resumeOptions(
  client: MongoClient,
  { db, name, options }: Collection,
  suspended?: Document,
): Promise<void> {
  if (suspended === undefined) return;
  const source = new Map([['validationLevel', 'strict'], ...options]);
  const fields = Object.keys(suspended).map((field) => [field, source.get(COLLMOD_OPTIONS[field] ?? field)]);
  await client.db(db).command({ collMod: publicName(name), ...Object.fromEntries(fields), ...MAJORITY });
}

async function repairIndexes(
  client: MongoClient,
  { db, name, indexes, options }: Collection,
  progress: (message: string) => void,
): Promise<void> {
  const run = (command: Document): Promise<unknown> => client.db(db).command({ ...command, ...MAJORITY });
  const differing = (live: ReadonlyMap<string, Fields>, ignored?: readonly string[]): string[] =>
    [...new Set([...live.keys(), ...indexes.keys()])].filter(
      (index) =>
        indexDefinition(live.get(index), ignored) !== indexDefinition(indexes.get(index), ignored) ||
        listedFlags(live.get(index)) !== listedFlags(indexes.get(index)),
    );
  const live = await liveIndexes(client, db, name);
  if (differing(live).length === 0) return;
  progress(`building the indexes of ${db}.${publicName(name)}`);
  const wrong = differing(live, FLAGS);
  for (const index of wrong) if (live.delete(index)) await run({ dropIndexes: name, index });
  // Without this, an index would inherit the collection's collation.
  const simple = options.has('collation') ? [['collation', { locale: 'simple' }] as const] : [];
  const missing = wrong
    .flatMap((index) => indexes.get(index) ?? [])
    .map(
      (spec) =>
        new Map([...simple, ...[...spec].filter(([field]) => field !== 'ns' && !FLAGS.includes(field))]),
    );
  if (missing.length > 0) await run({ createIndexes: name, indexes: missing, commitQuorum: 'majority' });
  for (const [index, spec] of indexes)
    for (const flag of FLAGS)
      if (Boolean(spec.get(flag)) !== Boolean(live.get(index)?.get(flag)))
        await run({ collMod: publicName(name), index: { name: index, [flag]: Boolean(spec.get(flag)) } });
  const [remaining] = differing(await liveIndexes(client, db, name));
  if (remaining !== undefined)
    throw new NotRestorable(`index ${remaining} of ${db}.${name} differs from the source's`);
}

/**
 * Applies the writes that are too large for PBM, before the indexes of their collections are built. `all` has the corrections of
 * every replica set, by the source's names. Can be repeated.
 */
export async function applyDeferredWrites(
  { access, progress }: JobContext,
  client: MongoClient,
  target: RestoreTarget,
  set: string,
  all: ReadonlyMap<string, { readonly corrections: Corrections }>,
): Promise<void> {
  const { catalog, deferred } = all.get(set)!.corrections;
  if (deferred.documents.size === 0) return;
  let count = 0;
  const apply = async ({ uuid, write }: DeferredWrite): Promise<void> => {
    const collection = catalog.collections.get(uuid);
    if (collection === undefined || !isSelected(target, collection.db, collection.name)) return;
    progress(`replaying write ${++count} of those that are too large for PBM`);
    const fields = [...write.fields()].filter(([name]) => ['op', 'o', 'o2'].includes(name));
    await client.db('admin').command({
      applyOps: [new Map([...fields, ['ns', `${collection.db}.${collection.name}`]])],
      bypassDocumentValidation: true,
      writeConcern: { w: 'majority' },
    });
  };
  await access.withStorage((files) => inspectRestore(files, target, set, { deferred: apply }));
  // PBM also commits a prepared transaction that another shard has committed.
  const commits = [...all.values()].flatMap(
    ({ corrections }) => corrections.deferred.transactions.lastCommits,
  );
  for (const [id, writes] of deferred.transactions.open)
    if (commits.includes(id)) for (const write of writes) await apply(write);
}
