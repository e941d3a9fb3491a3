/** Commands that give a running deployment the state of one that has been in use for years. They do not depend on Belay. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Document, Double, MaxKey, MinKey, type MongoClient } from 'mongodb';
import type { Deployment, ReplicaSet } from '../comparison/deployment.ts';
import { PATIENCE } from '../stack.ts';
import {
  AT_RUN_TIME,
  CLUSTER_PARAMETERS,
  RESERVED_CLUSTER_PARAMETERS,
  replicaSetSettings,
  WRITE_MODE,
} from './options.ts';

const CUSTOMERS = 'shop.customers';
const YEAR_SECONDS = 365 * 86_400;
const MAJORITY = { writeConcern: { w: 'majority' } };
const LOOPBACK = [{ clientSource: ['127.0.0.0/8', '::1'] }];

async function run(client: MongoClient, database: string, ...commands: Document[]): Promise<void> {
  for (const command of commands) {
    // A router refuses to manage accounts with a custom default write concern.
    const isAccount = /(User|Role)$/.test(Object.keys(command)[0] ?? '');
    const { writeErrors } = await client
      .db(database)
      .command(isAccount ? { ...command, ...MAJORITY } : command);
    if (writeErrors) throw new Error(`${JSON.stringify(command)}: ${writeErrors[0].errmsg}`);
  }
}

const upsert = (collection: string, _id: string, fields: Document): Document => ({
  update: collection,
  updates: [{ q: { _id }, u: { $set: fields }, upsert: true }],
  ...MAJORITY,
});

async function until(what: string, reached: () => Promise<boolean>): Promise<void> {
  for (const end = Date.now() + PATIENCE; !(await reached()); await sleep(250))
    if (Date.now() > end) throw new Error(`not reached: ${what}`);
}

async function reconfigure(
  { primary }: ReplicaSet,
  settings: Document,
  fields: Document = {},
): Promise<void> {
  const { config } = await primary.db('admin').command({ replSetGetConfig: 1 });
  await run(primary, 'admin', {
    replSetReconfig: {
      ...config,
      ...fields,
      version: config.version + 1,
      settings: { ...config.settings, ...settings },
    },
  });
}

const shardsOf = ({ sets }: Deployment): readonly ReplicaSet[] =>
  sets.filter(({ label }) => /^s\d/.test(label));

const concerns = (level: string, wtimeout: number): Document => ({
  setDefaultRWConcern: 1,
  defaultReadConcern: { level },
  defaultWriteConcern: { w: WRITE_MODE, wtimeout },
});

/** An hour that begins in at least five, so that the balancer moves nothing during a test. */
function balancerWindow(hoursFromNow: number): Document {
  const at = (hours: number): string => `${String((new Date().getHours() + hours) % 24).padStart(2, '0')}:00`;
  return { activeWindow: { start: at(hoursFromNow), stop: at(hoursFromNow + 1) } };
}

/** The source of a migration can be older than any release that Belay runs. */
const majorVersion = async (client: MongoClient): Promise<number> =>
  (await client.db('admin').command({ buildInfo: 1 }))['versionArray'][0];

async function configure({ client, sets }: Deployment): Promise<void> {
  const { sizeMB, minRetentionHours, ...parameters } = AT_RUN_TIME;
  for (const set of sets) {
    // Config servers need the default, and so do shards that run transactions.
    const fields = sets.length > 1 ? {} : { writeConcernMajorityJournalDefault: false };
    await reconfigure(set, replicaSetSettings(set.members.length), fields);
    for (const member of set.members)
      await run(
        member.client,
        'admin',
        { replSetResizeOplog: 1, size: new Double(sizeMB), minRetentionHours: new Double(minRetentionHours) },
        { setParameter: 1, ...parameters },
      );
  }
  const { clusterParameters = [] } =
    (await majorVersion(client)) < 6 ? {} : await client.db('admin').command({ getClusterParameter: '*' });
  for (const { _id } of clusterParameters) {
    if (RESERVED_CLUSTER_PARAMETERS.includes(_id)) continue;
    if (!(_id in CLUSTER_PARAMETERS))
      throw new Error(`add the cluster parameter ${_id} to CLUSTER_PARAMETERS`);
    await run(client, 'admin', { setClusterParameter: { [_id]: CLUSTER_PARAMETERS[_id] } });
  }
  await run(client, 'admin', concerns('majority', 50_000));
}

async function createAccounts(deployment: Deployment): Promise<void> {
  const find = (db: string): Document[] => [{ resource: { db, collection: '' }, actions: ['find'] }];
  await run(
    deployment.client,
    'admin',
    {
      createRole: 'auditor',
      privileges: find(''),
      roles: ['clusterMonitor'],
      authenticationRestrictions: LOOPBACK,
    },
    { createUser: 'operator', pwd: 'operator-1', roles: ['auditor'], customData: { team: 'platform' } },
    { createUser: 'contractor', pwd: 'contractor-1', roles: ['readAnyDatabase'] },
  );
  await run(
    deployment.client,
    'shop',
    { createRole: 'clerk', privileges: find('shop'), roles: [] },
    { createUser: 'legacy', pwd: 'legacy-1', roles: ['clerk'], mechanisms: ['SCRAM-SHA-1'] },
    { createUser: 'till', pwd: 'till-1', roles: ['readWrite'], authenticationRestrictions: LOOPBACK },
  );
  for (const { primary, label } of shardsOf(deployment))
    await run(primary, 'admin', { createUser: `local-${label}`, pwd: 'local-1', roles: ['clusterMonitor'] });
}

const customers = (from: number, count: number): Document => ({
  insert: 'customers',
  documents: Array.from({ length: count }, (_, i) => ({ _id: from + i, region: (from + i) % 100 })),
});

async function createData({ client }: Deployment): Promise<void> {
  const now = new Date();
  const images = (await majorVersion(client)) >= 6 && { changeStreamPreAndPostImages: { enabled: true } };
  await run(
    client,
    'shop',
    customers(0, 1_000),
    { createIndexes: 'customers', indexes: [{ name: 'region_1', key: { region: 1 } }] },
    {
      createIndexes: 'carts',
      indexes: [{ name: 'expiry', key: { at: 1 }, expireAfterSeconds: YEAR_SECONDS }],
    },
    {
      insert: 'carts',
      documents: [
        { _id: 'expired', at: new Date(0) },
        { _id: 'current', at: now },
      ],
    },
    { create: 'audit', capped: true, size: 65_536 },
    { insert: 'audit', documents: [{ _id: 2 }, { _id: 1 }] },
    { create: 'prices', ...images, validator: { cents: { $gte: 0 } } },
    upsert('prices', 'tea', { cents: 100 }),
    upsert('prices', 'tea', { cents: 120 }),
    { create: 'visits', timeseries: { timeField: 'at' }, expireAfterSeconds: YEAR_SECONDS },
    { insert: 'visits', documents: [{ _id: 1, at: now }] },
    { create: 'northern', viewOn: 'customers', pipeline: [{ $match: { region: 1 } }] },
  );
  await run(client, 'queue', { create: 'jobs' }, upsert('counter', 'jobs', { n: 0 }));
}

/** Query settings exist from MongoDB 8.0 on. */
async function pinQuery({ client }: Deployment): Promise<void> {
  if ((await majorVersion(client)) < 8) return;
  await run(client, 'admin', {
    setQuerySettings: { find: 'customers', filter: { region: 1 }, $db: 'shop' },
    settings: { indexHints: { ns: { db: 'shop', coll: 'customers' }, allowedIndexes: ['region_1'] } },
  });
}

const zoneRange = (min: unknown, max: unknown, zone: string | null): Document => ({
  updateZoneKeyRange: CUSTOMERS,
  min: { region: min },
  max: { region: max },
  zone,
});

/** Returns when the migration has finished. The donor keeps its copies until `orphanCleanupDelaySecs` has passed. */
const migrate = (min: number, max: unknown, { name }: ReplicaSet): Document => ({
  moveRange: CUSTOMERS,
  min: { region: min },
  max: { region: max },
  toShard: name,
});

async function shard(deployment: Deployment, first: ReplicaSet, second: ReplicaSet): Promise<void> {
  const { client } = deployment;
  await run(
    client,
    'config',
    upsert('settings', 'balancer', {
      ...balancerWindow(6),
      _secondaryThrottle: { w: 'majority' },
      attemptToBalanceJumboChunks: true,
    }),
    upsert('settings', 'chunksize', { value: 32 }),
  );
  await run(
    client,
    'admin',
    { addShardToZone: first.name, zone: 'EU' },
    { addShardToZone: second.name, zone: 'US' },
    { shardCollection: CUSTOMERS, key: { region: 1 } },
    { shardCollection: 'shop.events', key: { _id: 'hashed' } },
    migrate(50, new MaxKey(), second),
    zoneRange(new MinKey(), 20, 'EU'),
    zoneRange(50, new MaxKey(), 'US'),
    { configureCollectionBalancing: CUSTOMERS, chunkSize: 16, enableAutoMerger: false },
  );
  await run(client, 'config', upsert('collections', 'shop.events', { noBalance: true }));
  await run(client, 'shop', {
    insert: 'events',
    documents: Array.from({ length: 100 }, (_, _id) => ({ _id })),
  });
  const config = client.db('config');
  await until(
    'config.system.sessions is sharded',
    async () =>
      (await config.collection<{ _id: string }>('collections').findOne({ _id: 'config.system.sessions' })) !==
      null,
  );
}

/** The deployment must have the options and members of `options.ts`, and a sharded one at least two shards. */
export async function age(deployment: Deployment): Promise<void> {
  const { client } = deployment;
  const [first, second] = shardsOf(deployment);
  if (first && second)
    await run(
      client,
      'admin',
      { enableSharding: 'shop', primaryShard: first.name },
      { enableSharding: 'queue', primaryShard: second.name },
    );
  await configure(deployment);
  await createAccounts(deployment);
  await createData(deployment);
  if (first && second) await shard(deployment, first, second);
  await pinQuery(deployment);
  await until(
    'the TTL monitor has run',
    async () => (await client.db('shop').collection('carts').countDocuments()) === 1,
  );
  await until(
    'a session is saved',
    async () => (await client.db('config').collection('system.sessions').findOne()) !== null,
  );
}

/** Changes settings, accounts and documents. Tests run it between a backup and the time that they restore. */
export async function changeOnce(deployment: Deployment): Promise<void> {
  const { client } = deployment;
  await run(
    client,
    'admin',
    concerns('majority', 55_000),
    { setClusterParameter: { changeStreamOptions: { preAndPostImages: { expireAfterSeconds: 10_800 } } } },
    { dropUser: 'contractor' },
    { createUser: 'analyst', pwd: 'analyst-1', roles: ['auditor'] },
    { updateUser: 'operator', pwd: 'operator-2' },
  );
  await run(
    client,
    'shop',
    { grantRolesToRole: 'clerk', roles: ['dbAdmin'] },
    customers(1_000, 200),
    { createIndexes: 'prices', indexes: [{ name: 'cents_1', key: { cents: 1 } }] },
    { collMod: 'carts', index: { name: 'expiry', expireAfterSeconds: 2 * YEAR_SECONDS } },
  );
  const [first, second] = shardsOf(deployment);
  if (!first || !second) return;
  await run(
    client,
    'config',
    upsert('settings', 'chunksize', { value: 48 }),
    upsert('settings', 'balancer', balancerWindow(8)),
  );
  await run(
    client,
    'admin',
    { addShardToZone: second.name, zone: 'APAC' },
    migrate(40, 50, second),
    zoneRange(40, 50, 'APAC'),
    { configureCollectionBalancing: CUSTOMERS, chunkSize: 24 },
  );
}

/** Changes them again, and the replica set settings. Tests run it after the time that they restore. */
export async function changeAgain(deployment: Deployment): Promise<void> {
  const { client, sets } = deployment;
  for (const set of sets) await reconfigure(set, { catchUpTimeoutMillis: 40_000 });
  await run(
    client,
    'admin',
    concerns('local', 58_000),
    { setClusterParameter: { changeStreamOptions: { preAndPostImages: { expireAfterSeconds: 14_400 } } } },
    { dropUser: 'analyst' },
    { createUser: 'intern', pwd: 'intern-1', roles: [] },
  );
  await run(
    client,
    'shop',
    { dropRole: 'clerk' },
    { drop: 'audit' },
    customers(1_200, 100),
    upsert('late', 'one', { n: 1 }),
  );
  const [first, second] = shardsOf(deployment);
  if (!first || !second) return;
  await run(
    client,
    'config',
    upsert('settings', 'chunksize', { value: 96 }),
    upsert('settings', 'balancer', balancerWindow(10)),
  );
  await run(
    client,
    'admin',
    zoneRange(40, 50, null),
    { removeShardFromZone: second.name, zone: 'APAC' },
    { addShardToZone: first.name, zone: 'UK' },
    migrate(30, 40, second),
  );
}

/**
 * Replaces job n - 1 with job n, and counts it, until `done`. Only a replay in the right order leaves the one job that
 * the counter names. The jobs cannot be compressed.
 */
export async function workQueue(
  { client }: Deployment,
  jobBytes: number,
  done: (jobs: number) => boolean,
): Promise<void> {
  const jobs = client.db('queue').collection<{ _id: number; payload: Buffer }>('jobs');
  const counter = client.db('queue').collection<{ n: number }>('counter');
  const first = (await counter.findOne())?.n ?? 0;
  for (let n = first + 1; !done(n - first - 1); n++) {
    await client.withSession((session) =>
      session.withTransaction(async () => {
        await jobs.insertOne({ _id: n, payload: randomBytes(jobBytes) }, { session });
        await jobs.deleteOne({ _id: n - 1 }, { session });
        await counter.updateOne({}, { $set: { n } }, { session });
      }),
    );
    await sleep(20);
  }
}

export async function readQueue({ client }: Deployment): Promise<{ counter: number; jobs: unknown[] }> {
  const queue = client.db('queue');
  return {
    counter: (await queue.collection('counter').findOne())?.['n'],
    jobs: await queue.collection('jobs').distinct('_id'),
  };
}
