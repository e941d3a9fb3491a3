/** Finds the clients, periodic jobs and index builds that can still change a source that is quiet at the moment. */
import { publicNamespace } from '../collections/collectionKind.ts';
import { LISTED_NAMES, type SourceWrites } from '../protocol/migrationProgress.ts';
import type { Catalogs } from './catalogs.ts';
import type { Context } from './context.ts';
import { collectionsBeingIndexed, sourceClients } from './feed/clients.ts';
import { type SourceClient, UNKNOWN_USER } from './feed/types.ts';

/** The connected clients that may have written recently. Null if there were writes, and the source does not list its clients. */
async function recentWriters({ feed, tracker }: Context): Promise<readonly SourceClient[] | null> {
  const digests = tracker.writes.writers(performance.now());
  const clients = digests.size === 0 ? [] : await sourceClients(feed, [], digests);
  const mayHaveWritten = ({ writing, user }: SourceClient): boolean =>
    writing || user === undefined || digests.has(UNKNOWN_USER);
  if (clients === null) return tracker.writes.isRecentlyWritten(performance.now()) ? null : [];
  return clients.filter(mayHaveWritten);
}

/** Not every feed reports the start or the abort of a build, so the catalog of these collections is read again. */
async function unfinishedIndexes(context: Context, catalogs: Catalogs): Promise<string[]> {
  const { collections, feed } = context;
  const unfinished = (): { namespace: string; index: string }[] =>
    [...collections.values()].flatMap(({ namespace, described }) =>
      described.source.unfinishedIndexes.map((index) => ({ namespace, index })),
    );
  const building = (await collectionsBeingIndexed(feed)).map(publicNamespace);
  const names = [...building, ...unfinished().map(({ namespace }) => namespace)];
  await catalogs.refresh(new Set(names.filter((name) => collections.has(name))), new Set(), () => false);
  return unfinished().map(({ namespace, index }) => `${index} of ${namespace}`);
}

/** Undefined if there are none. */
export async function readRisks(context: Context, catalogs: Catalogs): Promise<SourceWrites | undefined> {
  const clients = await recentWriters(context);
  const indexBuilds = await unfinishedIndexes(context, catalogs);
  const expected = context.tracker.writes.expectedWrites(performance.now(), context.isIgnored);
  if (clients?.length === 0 && indexBuilds.length === 0 && Object.keys(expected).length === 0)
    return undefined;
  return {
    writes: [],
    inProgress: clients === null ? null : 0,
    clients: clients?.slice(0, LISTED_NAMES) ?? [],
    indexBuilds: indexBuilds.slice(0, LISTED_NAMES),
    ...expected,
  };
}
