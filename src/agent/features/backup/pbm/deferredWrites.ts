/** Applies the writes that are too large for PBM, after its replay and before the indexes of their collections are built. */
import type { MongoClient } from 'mongodb';
import type { Corrections } from '../../../../backup/pbm/replay/corrections.ts';
import { inspectRestore, isSelected, type RestoreTarget } from '../../../../backup/pbm/replay/inspect.ts';
import type { DeferredWrite } from '../../../../backup/pbm/replay/oversized.ts';
import type { JobContext } from './context.ts';

/** `all` has the corrections of every replica set, by the source's names. Can be repeated. */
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
