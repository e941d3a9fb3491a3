/** Observes the writes on a source: for a quiet period before the cutover, and for late writes after it. */
import { inLanes } from '../../base/lanes.ts';
import { publicNamespace } from '../../collections/collectionKind.ts';
import { inTime, rawDocuments } from '../../collections/cursor.ts';
import { formatId, type Id, idFrom } from '../../collections/ids.ts';
import { isDumped, splitNamespace } from '../../collections/namespace.ts';
import { NAMESPACE_NOT_FOUND, unless } from '../../driver/command.ts';
import { LISTED_NAMES } from '../../protocol/migrationProgress.ts';
import { expires } from '../catalog/changes.ts';
import { readCatalogParts } from '../catalog/read.ts';
import { CATALOG_LANES } from '../limits.ts';
import { sourceClients, writesInProgress } from './clients.ts';
import { migratedDatabases } from './commands.ts';
import { timestampOf } from './position.ts';
import type { Feed, FeedPosition, NamespaceWrites, SourceActivity, WriteMark } from './types.ts';

const LISTED_IDS = 5;
/** An observation keeps this many `_id`s. */
export const MOST_IDS = 100_000;

export type NamespaceTest = (namespace: string) => boolean;

type Counters = Readonly<Record<string, string>>;

/** The number of clients' writes on each shard. The TTL monitor does not raise it, and a time series counts under its public name. */
async function writeCounter({ client }: Feed, namespace: string): Promise<string> {
  const [database, name] = splitNamespace(publicNamespace(namespace));
  const pipeline = [
    { $collStats: { latencyStats: {} } },
    { $project: { shard: 1, ops: '$latencyStats.writes.ops' } },
  ];
  const stats = inTime(client.db(database).collection(name).aggregate(pipeline).toArray());
  return ((await unless([NAMESPACE_NOT_FOUND], stats)) ?? [])
    .filter(({ ops }) => ops > 0)
    .map(({ shard = '', ops }) => `${shard} ${ops}`)
    .sort()
    .join();
}

async function writeCounters(feed: Feed, namespaces: readonly string[]): Promise<Counters> {
  const counters: Record<string, string> = {};
  await inLanes(namespaces, CATALOG_LANES, async (namespace) => {
    counters[namespace] = await writeCounter(feed, namespace);
  });
  return counters;
}

async function expiryCounters(feed: Feed, databases: Iterable<string>): Promise<Counters> {
  // Without a feed, the TTL monitor's deletes are not seen.
  if (feed.kind === 'none') return {};
  const parts = [...databases].map((db) => ({ db }));
  const { entries } = await readCatalogParts(feed.client, parts, { shardKeys: false });
  return writeCounters(
    feed,
    [...entries.values()].filter(expires).map(({ namespace }) => namespace),
  );
}

/** The counters of the collections that the feed omits. It omits their creation too, so they are listed each time. */
async function uncoveredCounters(feed: Feed): Promise<Counters> {
  const databases = (await migratedDatabases(feed)).filter((db) => !feed.covers(`${db}.system.js`));
  const namespaces: string[] = [];
  await inLanes(databases, CATALOG_LANES, async (db) => {
    const listed = await rawDocuments(feed.client.db(db), { listCollections: 1, nameOnly: true });
    const names = listed.map((each) => each.text('name')).filter(isDumped);
    namespaces.push(...names.map((name) => `${db}.${name}`).filter((namespace) => !feed.covers(namespace)));
  });
  return writeCounters(feed, namespaces);
}

/** `withExpiry` names the collections that have a TTL. It saves reading the whole catalog. */
export async function markWrites(feed: Feed, withExpiry?: readonly string[]): Promise<WriteMark> {
  const expiring =
    withExpiry === undefined || feed.kind === 'none'
      ? await expiryCounters(feed, await migratedDatabases(feed))
      : await writeCounters(feed, withExpiry);
  return { expiring, uncovered: await uncoveredCounters(feed), position: await feed.latestPosition() };
}

function sumByNamespace(writes: readonly NamespaceWrites[]): NamespaceWrites[] {
  return [...Map.groupBy(writes, ({ namespace }) => namespace)].map(([namespace, group]) => ({
    namespace,
    count: group.reduce((sum, { count }) => sum + count, 0),
    ids: [...new Set(group.flatMap(({ ids }) => ids))].slice(0, LISTED_IDS),
  }));
}

/** The sum of two reports, limited to the namespaces with the most writes. */
export const addWrites = (
  earlier: readonly NamespaceWrites[],
  later: readonly NamespaceWrites[],
): NamespaceWrites[] =>
  sumByNamespace([...earlier, ...later])
    .sort((a, b) => b.count - a.count)
    .slice(0, LISTED_NAMES);

interface Changed {
  position: FeedPosition;
  writes: readonly NamespaceWrites[];
  readonly documents: Map<string, Id[]>;
  /** The namespaces with a change that the TTL monitor cannot have made. */
  readonly written: Set<string>;
  /** The databases whose collections or indexes changed. */
  readonly redefined: Set<string>;
  readonly userDigests: Set<string>;
}

/** Reads past every write that the source has acknowledged so far. */
async function changedSince(feed: Feed, position: FeedPosition, isIgnored: NamespaceTest): Promise<Changed> {
  const end = feed.kind === 'none' ? 0n : timestampOf(await feed.latestPosition());
  const changed: Changed = {
    position,
    writes: [],
    documents: new Map(),
    written: new Set(),
    redefined: new Set(),
    userDigests: new Set(),
  };
  let room = MOST_IDS;
  do {
    const batch = await feed.read(changed.position);
    const writes: NamespaceWrites[] = [];
    for (const [stored, { total, plainDeletes, userDigests }] of batch.writes) {
      const namespace = publicNamespace(stored);
      if (isIgnored(namespace)) continue;
      if (total > plainDeletes) changed.written.add(namespace);
      for (const digest of userDigests) changed.userDigests.add(digest);
      const documents = batch.documents.get(stored)?.slice(0, Math.max(room, LISTED_IDS)) ?? [];
      const ids = documents.map(({ id }) => idFrom(id));
      room -= ids.length;
      changed.documents.set(namespace, (changed.documents.get(namespace) ?? []).concat(ids));
      writes.push({ namespace, count: total, ids: ids.slice(0, LISTED_IDS).map(formatId) });
    }
    for (const namespace of [...batch.replaced, ...batch.altered])
      changed.redefined.add(splitNamespace(namespace)[0]);
    changed.writes = sumByNamespace([...changed.writes, ...writes]);
    changed.position = batch.position;
  } while (timestampOf(changed.position) < end);
  return changed;
}

/**
 * The deletes of the TTL monitor look like those of `deleteMany`. They are excused in a collection with expiry whose write
 * counter stood still from before the mark's position until after the deletes were read.
 */
async function withoutExpiry(
  feed: Feed,
  mark: WriteMark,
  changed: Changed,
): Promise<readonly NamespaceWrites[]> {
  const candidates = changed.writes
    .map(({ namespace }) => namespace)
    .filter((namespace) => !changed.written.has(namespace) && namespace in mark.expiring);
  if (candidates.length === 0) return changed.writes;
  // A write is counted only when it ends.
  const running = (await writesInProgress(feed))?.map(({ ns }) => publicNamespace(String(ns))) ?? [];
  const counters = await writeCounters(feed, candidates);
  const isExpiry = (namespace: string): boolean =>
    candidates.includes(namespace) &&
    counters[namespace] === mark.expiring[namespace] &&
    !running.includes(namespace);
  return changed.writes.filter(({ namespace }) => !isExpiry(namespace));
}

/** The writes since a mark. It throws while a write that the source has acknowledged cannot reach a majority. */
export async function activitySince(
  feed: Feed,
  mark: WriteMark,
  isIgnored: NamespaceTest = () => false,
): Promise<SourceActivity> {
  // A write that ends after this call is among the changes that are read below.
  const inProgress = (await writesInProgress(feed))?.filter(
    ({ ns }) => !isIgnored(publicNamespace(String(ns))),
  );
  const expiring = await writeCounters(feed, Object.keys(mark.expiring));
  const uncovered = await uncoveredCounters(feed);
  const changed = await changedSince(feed, mark.position, isIgnored);
  const unnamed = Object.keys({ ...mark.uncovered, ...uncovered })
    .filter((namespace) => uncovered[namespace] !== mark.uncovered[namespace])
    .map((namespace) => ({ namespace: publicNamespace(namespace), count: 1, ids: [] }))
    .filter(({ namespace }) => !isIgnored(namespace));
  const named = await withoutExpiry(feed, mark, changed);
  const writes = addWrites(named, unnamed);
  const newlyExpiring = await expiryCounters(feed, changed.redefined);
  const quiet = writes.length === 0 && (inProgress?.length ?? 0) === 0;
  return {
    mark: { position: changed.position, expiring: { ...newlyExpiring, ...expiring }, uncovered },
    quiet,
    writes,
    documents: new Map(
      [...named, ...unnamed].map(({ namespace }) => [namespace, changed.documents.get(namespace) ?? []]),
    ),
    inProgress: inProgress?.length ?? null,
    clients: quiet
      ? []
      : ((await sourceClients(feed, inProgress ?? [], changed.userDigests)) ?? []).slice(0, LISTED_NAMES),
  };
}
