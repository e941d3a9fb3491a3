/** Recovers some namespaces from their own files, and checks the result. Every doubt ends in `NeedsMoreFiles`. */

import type { MongoClient } from 'mongodb';
import type { Cursor } from '../../../../backup/oplog/cursor.ts';
import { replaySpace } from '../../../../backup/oplog/space.ts';
import type { WantedNamespaces } from '../../../../backup/replay/neededData.ts';
import { splitNamespace } from '../../../../collections/namespace.ts';
import { WHOLE_DEFINITIONS } from '../../../../driver/command.ts';
import type { RecoveryContext } from '../../../jobs/context.ts';
import { spaceToReplay, withRecoveredFiles } from '../replay.ts';
import { NeedsMoreFiles, sizeOf } from '../snapshotFiles.ts';
import { linesOfLog, type RemovedView, removedViewsIn } from './catalog.ts';
import { entryFilter } from './entryFilter.ts';
import { baseFiles, keepOnly, type Snapshot, type Survey, survey } from './survey.ts';

/** `leftOut` gives the collections and views that a database had at the target, as far as the client may lack them. `last` is the last entry before the target. */
export type Work<T> = (
  client: MongoClient,
  leftOut: (db: string) => readonly string[],
  last: Cursor,
) => Promise<T>;

/** Chooses the namespaces before any collection is downloaded. It can end the restore by throwing. */
export type Selector = (surveyed: Survey) => WantedNamespaces | Promise<WantedNamespaces>;

/** mongod has deleted wanted views, because their collections were not selected. */
class ViewsRemoved extends NeedsMoreFiles {
  readonly views: readonly RemovedView[];

  constructor(views: readonly RemovedView[]) {
    super(`mongod deleted the view ${views[0]?.view}`);
    this.views = views;
  }
}

/** The UUIDs of the collections that these views read at the checkpoint. */
function collectionsUnder(views: readonly RemovedView[], { catalog }: Survey): readonly string[] {
  const uuids = new Map(catalog.map(({ namespace, uuid }) => [namespace, uuid]));
  return views.map(({ view, collection }) => {
    const uuid = uuids.get(collection);
    if (uuid !== undefined) return uuid;
    throw new NeedsMoreFiles(`the view ${view} reads ${collection}, which the snapshot does not have`);
  });
}

function filesOf(snapshot: Snapshot, { catalog }: Survey, uuids: ReadonlySet<string>): readonly string[] {
  const files = catalog.filter(({ uuid }) => uuids.has(uuid)).flatMap((entry) => entry.files);
  const absent = files.find((name) => !snapshot.contents.files.has(name));
  if (absent !== undefined) throw new NeedsMoreFiles(`the catalog lists ${absent}, which the snapshot lacks`);
  return [...baseFiles(snapshot), ...files];
}

/** Requires each needed collection under its name and with its UUID, and no other one under a wanted name. */
async function checkCollections(
  client: MongoClient,
  wanted: WantedNamespaces,
  expected: ReadonlyMap<string, string>,
): Promise<void> {
  const databases = new Set(['config', ...wanted.databases]);
  const found = new Map<string, string>();
  for (const db of databases)
    for await (const { name, info } of client.db(db).listCollections({}, WHOLE_DEFINITIONS))
      if (info?.uuid) found.set(info.uuid.toString('hex').replaceAll('-', ''), `${db}.${name}`);
  for (const [uuid, namespace] of expected)
    if (databases.has(splitNamespace(namespace)[0]) && found.get(uuid) !== namespace)
      throw new NeedsMoreFiles(`${namespace} is missing after the replay`);
  for (const [uuid, namespace] of found)
    if (wanted.includes(namespace) && expected.get(uuid) !== namespace)
      throw new NeedsMoreFiles(`${namespace} is not the collection that the oplog leads to`);
}

async function recoverSelected<T>(
  context: RecoveryContext,
  snapshot: Snapshot,
  surveyed: Survey,
  { wanted, underViews }: { readonly wanted: WantedNamespaces; readonly underViews: readonly string[] },
  work: Work<T>,
): Promise<T> {
  const { target, contents, history } = snapshot;
  const { changes, createdInFile } = surveyed;
  const expected = new Map([...changes.names].filter(([, namespace]) => wanted.needs(namespace)));
  const uuids = new Set([...expected.keys(), ...underViews, ...createdInFile]);
  const files = filesOf(snapshot, surveyed, uuids);
  let removedViews: readonly RemovedView[] = [];
  const opened = async (): Promise<void> => {
    const removed = await removedViewsIn(linesOfLog(context));
    removedViews = removed.filter(({ view }) => !changes.droppedViews.has(view));
    const lost = removedViews.filter(({ view }) => wanted.includes(view));
    if (lost.length > 0) throw new ViewsRemoved(lost);
  };
  const leftOut = (database: string): readonly string[] =>
    [...changes.names.values(), ...removedViews.map(({ view }) => view)]
      .map(splitNamespace)
      .flatMap(([db, name]) => (db === database ? name : []));
  // The first estimate ignores compression, and the second one the filter.
  const replayBytes = Math.min(
    replaySpace(changes.sizeOf(uuids)),
    replaySpace(contents.oplogSize, '.zst') + (await spaceToReplay(context, target)),
  );
  const selection = {
    files,
    history: history ?? undefined,
    lacksCollections: true,
    keep: entryFilter(uuids),
    opened,
  };
  await keepOnly(context, files);
  return withRecoveredFiles(
    context,
    { ...target, replayBytes },
    contents,
    selection,
    async (client, { last }) => {
      await checkCollections(client, wanted, expected);
      context.downloaded?.({ bytes: sizeOf(contents, files) });
      return work(client, leftOut, last);
    },
  );
}

/** Runs `work` once, on a standalone mongod that has the wanted namespaces at the target. */
export async function withSelectedFiles<T>(
  context: RecoveryContext,
  snapshot: Snapshot,
  select: Selector,
  work: Work<T>,
): Promise<T> {
  const surveyed = await survey(context, snapshot);
  const wanted = await select(surveyed);
  try {
    return await recoverSelected(context, snapshot, surveyed, { wanted, underViews: [] }, work);
  } catch (error) {
    // Only mongod can read the definitions of the views, and it deletes those on absent collections while it starts.
    if (!(error instanceof ViewsRemoved)) throw error;
    const underViews = collectionsUnder(error.views, surveyed);
    return recoverSelected(context, snapshot, surveyed, { wanted, underViews }, work);
  }
}
