/** Sets the TTLs that a restore has left out. The record holds the progress, so any member can continue the work. */
import { Binary, BSON, type Collection, type MongoClient, MongoServerError, UUID } from 'mongodb';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { createIndexes } from '../../../../collections/indexBuild.ts';
import { liveIndexes } from '../../../../collections/liveCatalog.ts';
import { TTL } from '../../../../collections/options.ts';
import { type Fields, RawDocument } from '../../../../collections/rawDocument.ts';
import { ttlText } from '../../../../model/display/omissions.ts';
import { collectionOf, databaseOf } from '../../../../model/kinds/restoreNames.ts';
import type { CommandOf, CommandOutcome } from '../../../../protocol/goalConfig.ts';
import type { TtlProgress } from '../../../../protocol/recovery.ts';
import { done } from '../../../core/database/commandContext.ts';
import { refusal } from '../../../core/database/mongo.ts';
import { refusedHere } from '../../commands/localRefusals.ts';
import { Catalog, scopeOf, type TtlRow, withTtl } from './expiry.ts';
import { findStored, type Listed, type Live, mayPass, write } from './live.ts';
import { rowsIn } from './omissionRecord.ts';

/** A command begins no further TTL after the first time, and gives up after the second. The control plane then sends the next. */
const BATCH_TIME: Millis = 4 * SECOND;
const COMMAND_TIME: Millis = 12 * SECOND;
const MAX_EXAMPLES = 5;

interface Outcome {
  /** `kept`: somebody else has set a TTL. `gone`: the collection or its index was not found. */
  readonly state: 'set' | 'kept' | 'gone' | 'refused';
  readonly reason?: string;
}

interface TrackedRow extends TtlRow, Partial<Outcome> {
  /** The uid of the operation that arrived at `state`. A later one tries again, unless the TTL is set or kept. */
  readonly operation?: string;
  /** The definition of a time series index, saved before the index is dropped. */
  readonly rebuild?: Binary;
}

interface Batch {
  readonly client: MongoClient;
  readonly rows: Collection<TrackedRow>;
  readonly catalog: Catalog;
  /** The UUIDs of the copies of all restores. */
  readonly copies: () => Promise<ReadonlySet<string>>;
}

interface Located extends Listed {
  readonly namespace: string;
}

/**
 * A rename into another database gives a collection a new UUID. A collection that has taken the source's name since the restore
 * therefore counts as the copy, unless it is the copy of another restore.
 */
async function movedCopy({ catalog, copies }: Batch, row: TtlRow): Promise<string | null> {
  if (databaseOf(row.from) === databaseOf(row.entry.namespace)) return null;
  const uuid = await catalog.uuidOf(row.from);
  const isNew = uuid !== '' && uuid !== row.sourceUuid && !(await copies()).has(uuid);
  return isNew ? row.from : null;
}

async function locate(batch: Batch, row: TtlRow): Promise<Located | null> {
  const { client, catalog } = batch;
  const givenName = row.entry.namespace;
  const unchanged = await findStored(client, givenName);
  if (unchanged?.uuid === row.uuid) return { ...unchanged, namespace: givenName };
  const namespace =
    (await catalog.namespaceOf(databaseOf(givenName), row.uuid)) ?? (await movedCopy(batch, row));
  if (namespace === null) return null;
  const found = await findStored(client, namespace);
  return found && { ...found, namespace };
}

/** `collMod` takes the name of a time series collection, which does not have the UUID of its buckets. */
function modify(
  client: MongoClient,
  { namespace, options, uuid }: Located,
  change: object,
): Promise<unknown> {
  const identity = options.has('timeseries') ? {} : { collectionUUID: new UUID(uuid) };
  return write(client.db(databaseOf(namespace)), {
    collMod: collectionOf(namespace),
    ...identity,
    ...change,
  });
}

/** `collMod` refuses to set the TTL of a time series index, so the index is built again. */
async function rebuildIndex(
  { client, rows }: Batch,
  row: TrackedRow,
  { namespace, stored, options, uuid }: Located,
  existing: Fields | undefined,
): Promise<void> {
  const db = client.db(databaseOf(namespace));
  const identity = { collectionUUID: new UUID(uuid), ...stored.access };
  const index = existing ?? new RawDocument(Buffer.from(row.rebuild?.value() ?? [])).fields();
  if (existing !== undefined) {
    await rows.updateOne({ _id: row._id }, { $set: { rebuild: new Binary(BSON.serialize(existing)) } });
    await write(db, { dropIndexes: stored.name, index: row.entry.index, ...identity });
  }
  const wanted = withTtl(index, row);
  await write(db, { ...createIndexes({ name: stored.name, options }, [wanted]), ...identity });
}

async function setTtl(batch: Batch, row: TrackedRow): Promise<Outcome> {
  const { client } = batch;
  const { index: name, expireAfterSeconds } = row.entry;
  const copy = await locate(batch, row);
  if (copy === null) return { state: 'gone', reason: 'the collection was dropped, moved or resharded' };
  const index =
    name === undefined
      ? undefined
      : (await liveIndexes(client.db(databaseOf(copy.namespace)), copy.stored)).get(name);
  const current = (name === undefined ? copy.options : index)?.get(TTL);
  if (current !== undefined) return { state: Number(current) === expireAfterSeconds ? 'set' : 'kept' };
  const hasIndex = index === undefined ? row.rebuild !== undefined : scopeOf(index) === row.scope;
  if (name === undefined) await modify(client, copy, { expireAfterSeconds });
  else if (!hasIndex) return { state: 'gone', reason: 'the index was dropped or redefined' };
  else if (copy.options.has('timeseries')) await rebuildIndex(batch, row, copy, index);
  else await modify(client, copy, { index: { name, expireAfterSeconds } });
  return { state: 'set' };
}

function asRefused(error: unknown): Outcome {
  if (!(error instanceof MongoServerError) || mayPass(error)) throw error;
  return { state: 'refused', reason: error.message };
}

async function progressOf(rows: Batch['rows'], restore: string, operation: string): Promise<TtlProgress> {
  const all = { restore, list: 'ttls' } as const;
  const count = (filter: object): Promise<number> => rows.countDocuments({ ...all, ...filter });
  // A refusal sorts first.
  const unset = await rows
    .find({ ...all, operation, state: { $in: ['refused', 'gone'] } })
    .sort({ state: -1 })
    .limit(MAX_EXAMPLES)
    .toArray();
  return {
    total: await count({}),
    set: await count({ state: 'set' }),
    kept: await count({ state: 'kept' }),
    gone: await count({ state: 'gone', operation }),
    refused: await count({ state: 'refused', operation }),
    examples: unset.map(({ entry, reason }) => `${ttlText(entry)} (${reason})`),
  };
}

/** Sets as many TTLs as fit into one command. */
export async function setTtls(
  live: Live,
  { restore, operation }: Pick<CommandOf<'setTtls'>, 'restore' | 'operation'>,
): Promise<CommandOutcome> {
  const [batchEnd, commandEnd] = [AbortSignal.timeout(BATCH_TIME), AbortSignal.timeout(COMMAND_TIME)];
  let activity = 'reading the record';
  const work = async (client: MongoClient): Promise<TtlProgress> => {
    const rows = rowsIn<TrackedRow>(client);
    let copies: Promise<ReadonlySet<string>> | undefined;
    const batch: Batch = {
      client,
      rows,
      catalog: new Catalog(client),
      copies: () => (copies ??= rows.distinct('uuid').then((uuids) => new Set(uuids))),
    };
    const due = rows.find({
      restore,
      list: 'ttls',
      state: { $nin: ['set', 'kept'] },
      operation: { $ne: operation },
    });
    for await (const row of due) {
      activity = `setting the TTL of ${ttlText(row.entry)}`;
      const outcome = await setTtl(batch, row).catch(asRefused);
      await rows.updateOne({ _id: row._id }, { $set: { reason: '', ...outcome, operation } });
      if (batchEnd.aborted) break;
    }
    return progressOf(rows, restore, operation);
  };
  return live(commandEnd, work).then(done, (error: unknown) =>
    commandEnd.aborted
      ? refusedHere('Timeout', `still ${activity}`, 'transient')
      : { ...refusal(error), class: 'transient' },
  );
}
