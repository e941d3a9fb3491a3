/** After PBM has restored a replica set: applies the writes that it left out, gives each collection the source's options and indexes, and compares the result. */
import type { Db, Document, MongoClient } from 'mongodb';
import { COLLMOD_OPTIONS, type Collection } from '../../../../backup/pbm/replay/catalog.ts';
import type { Corrections } from '../../../../backup/pbm/replay/corrections.ts';
import {
  inspectRestore,
  isSelected,
  NotRestorable,
  type RestoreTarget,
} from '../../../../backup/pbm/replay/inspect.ts';
import { type DeferredWrite, isAccounts, STAGED_ACCOUNTS } from '../../../../backup/pbm/replay/limits.ts';
import { publicName } from '../../../../collections/collectionKind.ts';
import { indexCommands } from '../../../../collections/indexBuild.ts';
import { differingIndexes } from '../../../../collections/indexes.ts';
import { liveCollections, liveIndexes } from '../../../../collections/liveCatalog.ts';
import { MAJORITY } from '../../../../driver/command.ts';
import type { JobContext } from './context.ts';

/** PBM builds every index with the server's default version. */
const MAY_DIFFER = ['v'];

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
      await repairIndexes(client.db(db), collection, progress);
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
  db: Db,
  collection: Collection,
  progress: (message: string) => void,
): Promise<void> {
  const { name, indexes } = collection;
  const commands = indexCommands(collection, await liveIndexes(db, collection), indexes, MAY_DIFFER);
  if (commands.length === 0) return;
  progress(`building the indexes of ${collection.db}.${publicName(name)}`);
  for (const command of commands) await db.command({ ...command, ...MAJORITY });
  const [remaining] = differingIndexes(await liveIndexes(db, collection), indexes, MAY_DIFFER);
  if (remaining !== undefined)
    throw new NotRestorable(`index ${remaining} of ${collection.db}.${name} differs from the source's`);
}

/**
 * Applies the writes to staged accounts, and those that are too large for PBM, before the indexes of their collections are built. `all` has the corrections of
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
    const collection = isAccounts(uuid)
      ? { db: 'admin', name: STAGED_ACCOUNTS[uuid] }
      : catalog.collections.get(uuid);
    if (collection === undefined || !isSelected(target, collection.db, collection.name)) return;
    progress(`replaying write ${++count} of those that PBM has left out`);
    const fields = [...write.fields()].filter(([name]) => ['op', 'o', 'o2'].includes(name));
    await client.db('admin').command({
      applyOps: [new Map([...fields, ['ns', `${collection.db}.${collection.name}`]])],
      bypassDocumentValidation: true,
      ...MAJORITY,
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
