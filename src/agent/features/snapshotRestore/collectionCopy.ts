/** Copies a recovered collection into the running database. It is built under a temporary name, and then renamed. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Db, type Document, type MongoClient, MongoServerError, UUID } from 'mongodb';
import { publicName, splitNamespace } from '../../../backup/oplog/operation.ts';
import type { Fields } from '../../../backup/rawDocument.ts';
import { liveIndexes, rawBatch } from '../../../backup/settings/liveCatalog.ts';
import { succeeds } from '../../../base/attempt.ts';
import { formatCount } from '../../../base/units.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import type { RecoveryJob, RouterAccess } from '../../../protocol/recovery.ts';
import { abortable, bounded, systemClock } from '../../../system/clock.ts';
import { isSmall } from '../../../system/memoryBudget.ts';
import { dropClient, endpointOf, internalLogin, openClient, refusal } from '../../core/database/mongo.ts';
import { measuring, type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import {
  BATCH_BYTES,
  BATCH_DOCUMENTS,
  CLEANUP_TIMEOUT,
  COPY_ATTEMPTS,
  COPY_RETRY,
  WRITE_TIMEOUT,
} from '../../jobs/limits.ts';
import { type RecoveredNamespaces, withNamespaces } from './namespaces.ts';
import { insertRaw } from './rawInsert.ts';

const BUCKETS = 'system.buckets.';
/** NamespaceNotFound, IndexBuildAborted, CollectionUUIDMismatch: an attempt on another member dropped the temporary collection. */
const REPLACED: readonly unknown[] = [26, 276, 361];
const TTL = 'expireAfterSeconds';
const MAJORITY = { writeConcern: { w: 'majority', wtimeout: WRITE_TIMEOUT / 2 } } as const;

/** Survives a restart of the agent. */
export interface CopyRecord {
  /** `db.collection`, the same for every attempt. */
  readonly temporary: string;
  /** The complete copy, recorded before it is renamed; empty for a view. */
  readonly uuid?: string;
}

export interface CopyTarget {
  readonly config: () => MemberGoalConfig | null;
  readonly record: () => CopyRecord;
  readonly save: (record: CopyRecord) => void;
}

export type Job = Extract<RecoveryJob, { kind: 'collection' }>;

export interface Listed {
  readonly type: string;
  /** In hex; empty for a view. */
  readonly uuid: string;
  readonly options: Fields;
}

async function find(db: Db, name: string): Promise<Listed | null> {
  const [entry] = await rawBatch(db, { listCollections: 1, filter: { name } }, { timeoutMS: WRITE_TIMEOUT });
  if (entry === undefined) return null;
  const uuid = entry.document('info').uuid('uuid');
  return { type: entry.text('type'), uuid, options: entry.document('options').fields() };
}

export async function write(db: Db, command: Document): Promise<void> {
  const { writeConcernError } = await db.command({ ...command, ...MAJORITY });
  if (writeConcernError) throw new MongoServerError(writeConcernError);
}

/** Connects where clients do: to the router, or else to the primary. */
export async function onLive<T>(
  config: MemberGoalConfig | null,
  router: RouterAccess | undefined,
  signal: AbortSignal,
  work: (client: MongoClient) => Promise<T>,
): Promise<T> {
  if (config === null) throw new RecoveryFailure('transient', 'the member has no configuration');
  const [endpoint, login] = [endpointOf(config), internalLogin(config)];
  let client = router
    ? openClient({ ...endpoint, peer: router.address }, router.as)
    : openClient(endpoint, login);
  const close = (): void => dropClient(client);
  signal.addEventListener('abort', close);
  try {
    const { isWritablePrimary, primary } = await bounded(
      systemClock,
      abortable(client.db('admin').command({ hello: 1 }), signal),
    );
    if (!isWritablePrimary) {
      if (primary === undefined) throw new RecoveryFailure('transient', 'the database has no primary');
      close();
      client = openClient({ ...endpoint, peer: primary }, login);
    }
    signal.throwIfAborted();
    return await abortable(work(client), signal);
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}

export async function dropTemporary(client: MongoClient, { temporary }: CopyRecord): Promise<void> {
  const [db, name] = splitNamespace(temporary);
  for (const drop of [name, BUCKETS + name])
    if ((await find(client.db(db), drop)) !== null) await write(client.db(db), { drop });
}

/** Returns false if the primary or a router could not be reached. */
export function removeUnfinishedCopy(
  config: MemberGoalConfig | null,
  router: RouterAccess | undefined,
  record: CopyRecord,
): Promise<boolean> {
  if (router === undefined && config !== null && config.role !== 'replicaSet') return Promise.resolve(false);
  const signal = AbortSignal.timeout(CLEANUP_TIMEOUT);
  return succeeds(onLive(config, router, signal, (client) => dropTemporary(client, record)));
}

/** True if an earlier attempt has renamed its copy. Refuses any other use of the name. */
export async function isCopied(client: MongoClient, to: string, { uuid }: CopyRecord): Promise<boolean> {
  const [db, name] = splitNamespace(to);
  const existing = (await find(client.db(db), BUCKETS + name)) ?? (await find(client.db(db), name));
  if (existing === null || existing.uuid === uuid) return existing !== null;
  throw new RecoveryFailure('source', `${to} already exists; choose another name`);
}

export async function readSource(
  { client: scratch, namesIn }: RecoveredNamespaces,
  { from }: Job,
): Promise<Listed> {
  const [db, name] = splitNamespace(from);
  const source = await find(scratch.db(db), name);
  if (source?.options.has('encryptedFields'))
    throw new RecoveryFailure('source', `${from} uses Queryable Encryption, so it cannot be copied alone`);
  // Before MongoDB 9.0, a time series collection is a view, which has no UUID.
  if (source?.options.has('timeseries') && source.uuid !== '')
    throw new RecoveryFailure(
      'source',
      `${from} is a time series collection in the format of MongoDB 9.0, which cannot be copied alone; clone the snapshot`,
    );
  if (source !== null) return source;
  const names = (await namesIn(db)).filter((each) => !each.startsWith('system.'));
  const listed = names.sort().slice(0, 20).join(', ') + (names.length > 20 ? ', …' : '');
  throw new RecoveryFailure(
    'source',
    `${from} did not exist at that time; ${db} had ${listed || 'no collections'}`,
  );
}

/** A TTL would delete the restored documents within a minute. */
export function withoutExpiry(fields: Fields, subject: string, context: RecoveryContext): Fields {
  if (fields.has(TTL))
    context.warn(`${subject} had ${TTL} ${fields.get(TTL)}, which is left out so that no document expires`);
  return new Map([...fields].filter(([name]) => name !== TTL && name !== 'temp'));
}

export async function indexesOf(
  context: RecoveryContext,
  db: Db,
  name: string,
  source: Listed,
): Promise<Fields[]> {
  const indexes = [...(await liveIndexes(db.client, db.databaseName, name))];
  return indexes
    .filter(([, spec]) => !spec.has('clustered'))
    .map(([index, spec]) => {
      // Without one, the index would inherit the collection's.
      if (source.options.has('collation') && !spec.has('collation'))
        spec.set('collation', { locale: 'simple' });
      return withoutExpiry(spec, `index ${index}`, context);
    });
}

/** By default, a cursor's batches have 16 MiB. */
const batchSizeFor = (size: number, count: number): number =>
  Math.max(1, Math.min(BATCH_DOCUMENTS, Math.floor((BATCH_BYTES * count) / (size + 1)) || BATCH_DOCUMENTS));

/** The temporary collection. Every write names its UUID, so that it fails if another attempt has replaced the collection. */
export interface Copy {
  readonly db: Db;
  readonly name: string;
  readonly options: Document;
  readonly uuid: string;
}

export async function createCopy(db: Db, name: string, options: Document): Promise<Copy> {
  await write(db, { create: publicName(name), ...options });
  const uuid = (await find(db, name))?.uuid ?? '';
  // A new time series collection gets an index that the source may lack.
  await write(db, { dropIndexes: name, index: '*', collectionUUID: new UUID(uuid) });
  return { db, name, options, uuid };
}

/** Copies the results of these queries. Returns the number of documents. */
export async function copyDocuments(
  context: RecoveryContext,
  from: { readonly db: Db; readonly name: string },
  to: Copy,
  queries: readonly Document[] = [{ hint: { $natural: 1 } }],
): Promise<number> {
  const { size, count } = await from.db.command({ collStats: from.name });
  const insert = {
    insert: to.name,
    collectionUUID: new UUID(to.uuid),
    bypassDocumentValidation: 'validator' in to.options,
    ...MAJORITY,
  };
  // Otherwise the server replaces an empty timestamp with the time. Older patch releases lack the option.
  const exact = await to.db.command({ ...insert, documents: [], bypassEmptyTsReplacement: true }).then(
    () => true,
    (error: Error) => !error.message.includes('bypassEmptyTsReplacement'),
  );
  async function* documents(): AsyncGenerator<Uint8Array> {
    const options = { raw: true, ...(isSmall(context.memory()) && { batchSize: batchSizeFor(size, count) }) };
    for (const query of queries)
      yield* from.db.collection(from.name).find<Uint8Array>({}, { ...query, ...options });
  }
  context.progress('copy', 0, size);
  const command = { ...insert, ...(exact && { bypassEmptyTsReplacement: true }) };
  return insertRaw(to.db, command, documents(), (done) =>
    context.progress('copy', done, Math.max(done, size)),
  );
}

/** The running database has progress as long as it answers, and lists an operation on the copy. */
export function whileListed<T>(context: RecoveryContext, { db, name }: Copy, work: Promise<T>): Promise<T> {
  let sightings = 0;
  const measure = async (): Promise<number> => {
    const filter = { active: true, ns: `${db.databaseName}.${name}` };
    const { inprog } = await db.admin().command({ currentOp: 1, ...filter }, { timeoutMS: CLEANUP_TIMEOUT });
    const phase = (inprog as readonly Document[]).find((op) => op['progress'])?.['msg'];
    if (phase && context.measures.has(measure))
      context.progress('indexes', 0, 0, `building the indexes: ${phase.replace(/.*Index Build: /, '')}`);
    sightings += inprog.length;
    return sightings;
  };
  return measuring(context, measure, work);
}

export async function createIndexes(
  context: RecoveryContext,
  to: Copy,
  indexes: readonly Fields[],
): Promise<void> {
  if (indexes.length === 0) return;
  context.progress('indexes');
  // By default the build waits for every voting member, also for one that is down.
  const build = write(to.db, {
    createIndexes: to.name,
    indexes,
    collectionUUID: new UUID(to.uuid),
    commitQuorum: 'majority',
  });
  await whileListed(context, to, build);
}

export async function renameCopy(
  context: RecoveryContext,
  job: Job,
  target: CopyTarget,
  { db, name, uuid }: Copy,
): Promise<void> {
  context.signal.throwIfAborted();
  await isCopied(db.client, job.to, target.record());
  target.save({ ...target.record(), uuid });
  await write(db.client.db('admin'), {
    renameCollection: `${db.databaseName}.${name}`,
    to: `${db.databaseName}.${name.startsWith(BUCKETS) ? BUCKETS : ''}${splitNamespace(job.to)[1]}`,
    collectionUUID: new UUID(uuid),
  });
}

export const timeSeriesRefusal = ({ from }: Job): RecoveryFailure =>
  new RecoveryFailure(
    'source',
    `${from} is a time series collection, which a sharded cluster cannot rename; clone the snapshot and copy the collection`,
  );

async function copy(
  context: RecoveryContext,
  job: Job,
  target: CopyTarget,
  recovered: RecoveredNamespaces,
  live: MongoClient,
): Promise<string> {
  const scratch = recovered.client;
  const [[fromDb, fromName], [toDb, toName]] = [splitNamespace(job.from), splitNamespace(job.to)];
  const listed = await readSource(recovered, job);
  const options = Object.fromEntries(withoutExpiry(listed.options, job.from, context));
  const db = live.db(toDb);
  const copied = await isCopied(live, job.to, target.record());
  if (listed.type === 'view') {
    const reads = `${fromDb}.${options['viewOn']}`;
    if (fromDb !== toDb)
      throw new RecoveryFailure('source', `${job.from} is a view on ${reads}, so it must stay in ${fromDb}`);
    target.save({ ...target.record(), uuid: '' });
    await write(db, { create: toName, ...options });
    return `restored the view ${job.from} as ${job.to}; it shows the current documents of ${reads}`;
  }
  if (listed.type === 'timeseries' && job.cluster) throw timeSeriesRefusal(job);
  const prefix = listed.type === 'timeseries' ? BUCKETS : '';
  if (!copied) {
    const name = prefix + splitNamespace(target.record().temporary)[1];
    await dropTemporary(live, target.record());
    const from = { db: scratch.db(fromDb), name: prefix + fromName };
    const to = await createCopy(db, name, options);
    await copyDocuments(context, from, to);
    await createIndexes(context, to, await indexesOf(context, from.db, from.name, listed));
    await renameCopy(context, job, target, to);
  }
  // On existing buckets this creates the view. Like a repeated collMod, it waits for a majority to have the rename.
  if (prefix !== '') await write(db, { create: toName, ...options });
  else if (copied) await write(db, { collMod: toName });
  // The temporary view of a time series collection remains.
  await dropTemporary(live, target.record());
  const count = await scratch.db(fromDb).collection(fromName).countDocuments();
  return `restored ${formatCount(count, 'document')} of ${job.from} as ${job.to}`;
}

function isTransient(error: unknown): boolean {
  if (error instanceof RecoveryFailure) return error.fault === 'transient';
  return (
    !(error instanceof MongoServerError) ||
    refusal(error).class === 'transient' ||
    REPLACED.includes(error.code)
  );
}

/** A refusal by the running database fails the job for good. */
export const copyFailure = (error: unknown, { to }: Job): unknown =>
  error instanceof MongoServerError && !isTransient(error)
    ? new RecoveryFailure('source', `cannot create ${to}: ${error.message}`)
    : error;

/** Returns the result in words. */
export async function restoreCollection(
  context: RecoveryContext,
  job: Job,
  target: CopyTarget,
): Promise<string> {
  const { signal } = context;
  const retried = async <T>(work: (live: MongoClient) => Promise<T>): Promise<T> => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await onLive(target.config(), job.cluster?.router, signal, work);
      } catch (error) {
        if (!isTransient(error) || attempt === COPY_ATTEMPTS) throw copyFailure(error, job);
        await sleep(COPY_RETRY, undefined, { signal });
      }
    }
  };
  // Not retried here: nothing is lost yet, and the control plane may choose another member.
  await onLive(target.config(), job.cluster?.router, signal, (live) =>
    isCopied(live, job.to, target.record()),
  );
  return withNamespaces(context, job, [job.from], (recovered) =>
    retried((live) => copy(context, job, target, recovered, live)),
  );
}
