/** Runs the agent's collection jobs on plain servers, which also provide the recovered data. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type Db, type Document, MongoClient } from 'mongodb';
import { expect } from 'vitest';
import {
  type CopyRecord,
  endAttempt,
  firstRecord,
  restoreCollections,
} from '../../src/agent/features/snapshotRestore/collections/job.ts';
import type { Live } from '../../src/agent/features/snapshotRestore/collections/live.ts';
import { setTtls } from '../../src/agent/features/snapshotRestore/collections/setTtls.ts';
import type { withNamespaces } from '../../src/agent/features/snapshotRestore/namespaces.ts';
import type { RecoveryContext } from '../../src/agent/jobs/context.ts';
import { GIB } from '../../src/base/units.ts';
import { namesIn } from '../../src/collections/liveCatalog.ts';
import { NO_OMISSIONS } from '../../src/model/display/omissions.ts';
import type { Omissions } from '../../src/model/kinds/restoreOmissions.ts';
import { type CollectionJob, type TtlProgress, ttlProgress } from '../../src/protocol/recovery.ts';
import { recordData } from '../../src/selftest/state.ts';
import { ROOT, Source } from './migration/source.ts';
import { MONGODB } from './mongodb.ts';
import { range } from './restores.ts';
import { stateUnder } from './tenants.ts';

export const SERIES = { timeseries: { timeField: 'at', metaField: 'sensor' } };
export const measurements = (count: number): Document[] =>
  range(count).map((n) => ({ at: new Date(1e12 + n * 1_000), sensor: { id: n % 4 }, n }));

export let servers: Source;
export let client: MongoClient;
/** Direct connections by the name of the replica set. Empty unless the servers are a sharded cluster. */
export const replicaSets = new Map<string, MongoClient>();
/** The same connections by their address. */
const byAddress = new Map<string | undefined, MongoClient>();

const live: Live = (_, work) => work(client);

/** One job with its record, as an agent keeps it. */
export class Job {
  readonly warnings: string[] = [];
  omissions: Omissions = NO_OMISSIONS;
  record: CopyRecord;
  /** Runs once when the copies are complete. The servers are the backup until then, and the live database afterwards. */
  afterCopy?: () => Promise<unknown>;
  /** A test may put the code of a release here, with that release's driver. */
  code = { restoreCollections, MongoClient };
  readonly #job: CollectionJob;

  /** `to` is the new name, or else further fields of the job. */
  constructor(from: readonly string[], to: string | object, key = randomBytes(8).toString('hex')) {
    const cluster = replicaSets.size > 0 && {
      cluster: { shards: [{ replicaSet: 's0' }, { replicaSet: 's1' }] },
    };
    this.#job = {
      kind: 'collections',
      from,
      source: { replicaSet: 'cfg' },
      restore: key,
      ...cluster,
      ...(typeof to === 'string' ? { to } : to),
    } as unknown as CollectionJob;
    this.record = firstRecord(this.#job, key);
  }

  /** `during` runs before the next command after the job has shown this progress. Without it, the job ends there like a killed agent. */
  async run(progress?: string, during?: () => Promise<unknown>): Promise<string> {
    const abort = new AbortController();
    let [interruption, isReached] = [Promise.resolve() as Promise<unknown>, false];
    const context = {
      directory: `${servers.dir}/job`,
      options: {},
      memory: () => GIB,
      measures: new Set(),
      signal: abort.signal,
      members: { client: (peer) => byAddress.get(peer) ?? client, archive: () => undefined },
      warn: (message) => void this.warnings.push(message),
      omitted: (omissions) => {
        this.omissions = omissions;
      },
      progress: (_stage, _done, _total, message) => {
        if (isReached || progress === undefined || !message?.includes(progress)) return;
        isReached = true;
        if (during === undefined) abort.abort();
        else interruption = during();
        abort.signal.throwIfAborted();
      },
    } as RecoveryContext;
    // Like the agent's client, it repeats nothing.
    const own = await new this.code.MongoClient(servers.uri(ROOT), {
      ca: servers.caPem,
      maxPoolSize: 2,
      retryReads: false,
      retryWrites: false,
    }).connect();
    // Each command of the job takes a connection from the pool.
    for (const { pool } of (own as never as Document)['topology'].s.servers.values()) {
      const checkOut = pool.checkOut.bind(pool);
      pool.checkOut = (options: unknown) => interruption.then(() => checkOut(options));
    }
    const target = {
      live: ((_, work) => work(own)) as Live,
      record: () => this.record,
      save: (record: CopyRecord) => {
        this.record = record;
      },
    };
    let remaining = Math.max(1, replicaSets.size);
    const recover: typeof withNamespaces = async (_, { source }, __, work) => {
      const recovered = replicaSets.get(source.replicaSet) ?? client;
      const result = await work({
        client: recovered,
        last: { ts: 0n, term: 0n },
        namesIn: (db) => namesIn(recovered.db(db)),
      });
      if (--remaining === 0) await this.afterCopy?.();
      return result;
    };
    return this.code.restoreCollections(context, this.#job, target, recover).finally(() => own.close());
  }

  /** Repeats the agent's command like an operation. */
  async setTtls(): Promise<TtlProgress> {
    const command = { restore: this.#job.restore ?? '', operation: randomBytes(4).toString('hex') };
    for (;;) {
      const outcome = await setTtls(live, command);
      if (outcome.kind !== 'done') throw new Error(outcome.message);
      const progress = ttlProgress.parse(outcome.result);
      if (progress.set + progress.kept + progress.gone + progress.refused === progress.total) return progress;
    }
  }

  async cancel(): Promise<void> {
    await expect.poll(() => endAttempt(live, this.record), { timeout: 300_000 }).toBe(true);
  }
}

export const visibleNames = async (db: string): Promise<string[]> =>
  (await namesIn(client.db(db))).filter((name) => name !== 'system.views').sort();

export async function expectEqual(original: string, copy: string): Promise<void> {
  const state = await recordData(client);
  expect(stateUnder(state, original)).not.toEqual({});
  expect(stateUnder(state, copy)).toEqual(stateUnder(state, original));
}

export async function fillTenant(db: Db): Promise<void> {
  for (const name of ['a', 'b'])
    await db.collection(name).insertMany(range(20).map((n) => ({ _id: n as never, name })));
  await db.collection('a').createIndex({ name: 1, _id: -1 });
  await db.createCollection('series', SERIES);
  await db.collection('series').insertMany(measurements(40));
  await db.collection('series').createIndex({ n: 1 });
  const lookup = { from: 'b', localField: '_id', foreignField: '_id', as: 'b' };
  const graph = { from: 'b', startWith: '$_id', connectFromField: '_id', connectToField: '_id', as: 'g' };
  const pipeline = [{ $lookup: lookup }, { $graphLookup: graph }, { $unionWith: 'b' }];
  await db.createCollection('joined', { viewOn: 'a', pipeline });
}

export const admin = (command: Document): Promise<Document> => client.db('admin').command(command);

export async function shardKeys(db: string): Promise<Document> {
  const filter = { _id: new RegExp(`^${db}\\.`) as never, unsplittable: { $ne: true } };
  const entries = await client.db('config').collection('collections').find(filter).toArray();
  return Object.fromEntries(entries.map(({ _id, key }) => [String(_id).slice(db.length), key]));
}

/** Both shards have documents of `a` and buckets of `spread`. */
export async function fillShardedTenant(name: string): Promise<void> {
  await admin({ enableSharding: name, primaryShard: 's1' });
  const db = client.db(name);
  await fillTenant(db);
  await db.createCollection('spread', SERIES);
  await admin({ shardCollection: `${name}.spread`, key: { 'sensor.id': 1, at: 1 } });
  await db.collection('spread').insertMany(measurements(40));
  await admin({ shardCollection: `${name}.a`, key: { _id: 1 } });
  // The donor keeps the moved documents as orphans for 15 minutes.
  await admin({ moveRange: `${name}.a`, min: { _id: 10 }, toShard: 's0' });
  const min = { 'meta.id': 2, 'control.min.at': new Date(0) };
  await admin({ moveRange: `${name}.system.buckets.spread`, min, toShard: 's0' });
}

export async function startServers(topology?: 'sharded', members = 1): Promise<void> {
  servers = await Source.start({ version: MONGODB, members, ...(topology && { topology }) });
  client = await servers.connect();
  if (topology === undefined) return;
  const auth = { username: '__system', password: readFileSync(`${servers.dir}/keyfile`, 'utf8') };
  const options = { auth, authSource: 'local', tls: true, ca: servers.caPem, directConnection: true };
  for (const address of Object.values<string>((await admin({ getShardMap: 1 }))['map'])) {
    const [name = '', host] = address.split('/');
    const direct = new MongoClient(`mongodb://${host}`, options);
    replicaSets.set(name, direct);
    byAddress.set(host, direct);
  }
  await admin({ balancerStop: 1 });
}

export async function stopServers(): Promise<void> {
  await Promise.all([...replicaSets.values()].map((each) => each.close()));
  replicaSets.clear();
  await servers?.stop();
}
