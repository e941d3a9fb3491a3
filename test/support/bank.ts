/** Transfers between the shards of a cluster, whose sum is constant, and moments at which the shards disagree. */

import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClientSession, type Document, type MongoClient, Timestamp } from 'mongodb';
import { type Deployment, type ReplicaSet, withDeployment } from './comparison/deployment.ts';
import type { Database, Fields } from './database.ts';
import { MONGODB } from './mongodb.ts';
import { range } from './restores.ts';
import { kill } from './stack.ts';

const [ACCOUNTS, BALANCE] = [200, 1_000];
export const TOTAL: number = ACCOUNTS * BALANCE;
const COLLECTIONS = ['accounts', 'ledger', 'moving'];

const MONGOD = {
  additionalMongodConfig: {
    storage: { wiredTiger: { engineConfig: { cacheSizeGB: 0.25 } } },
    // The expected data is read from the source's history.
    setParameter: {
      minSnapshotHistoryWindowInSeconds: 3_600,
      transactionLifetimeLimitSeconds: 300,
      orphanCleanupDelaySecs: 0,
      // pbm-agent polls without a pause until an idle shard writes its next entry.
      periodicNoopIntervalSecs: 1,
    },
  },
};

/** Two shards, each with this many members. */
export const bankSpec = (members: number): Fields => ({
  type: 'ShardedCluster',
  version: MONGODB,
  shardCount: 2,
  mongodsPerShardCount: members,
  configServerCount: members,
  mongosCount: 1,
  shard: MONGOD,
  configSrv: MONGOD,
  ...(members < 3 && { maintenance: { interruption: 'Allowed' } }),
});

export function shardsOf({ sets }: Deployment): readonly [ReplicaSet, ReplicaSet] {
  const [first, second] = ['s0', 's1'].map((name) => sets.find(({ label }) => label === name)!);
  return [first!, second!];
}

const admin = (client: MongoClient, command: Document): Promise<Document> =>
  client.db('admin').command(command);
const collection = (client: MongoClient, name: string) =>
  client.db('bank').collection<{ _id: number; [field: string]: unknown }>(name);

/** The second shard has the upper half of each collection but the unsharded ledger. */
export const openBank = (db: Database): Promise<void> =>
  withDeployment(db, async (deployment) => {
    const { client } = deployment;
    const [first, second] = shardsOf(deployment);
    await admin(client, { enableSharding: 'bank', primaryShard: first.name });
    await client.db('bank').createCollection('ledger');
    for (const name of ['accounts', 'moving', 'indexed']) {
      await collection(client, name).insertMany(range(ACCOUNTS).map((_id) => ({ _id, balance: BALANCE })));
      await admin(client, { shardCollection: `bank.${name}`, key: { _id: 1 } });
      for (const _id of [50, 75, 100]) await admin(client, { split: `bank.${name}`, middle: { _id } });
      await admin(client, {
        moveChunk: `bank.${name}`,
        find: { _id: 100 },
        to: second.name,
        _waitForDelete: true,
      });
    }
  });

async function writeTransfer(
  client: MongoClient,
  session: ClientSession,
  from: number,
  to: number,
): Promise<void> {
  const amount = randomInt(1, 50);
  const accounts = client.db('bank').collection<{ _id: number; balance: number }>('accounts');
  await accounts.updateOne({ _id: from }, { $inc: { balance: -amount } }, { session });
  await accounts.updateOne({ _id: to }, { $inc: { balance: amount } }, { session });
  await client.db('bank').collection('ledger').insertOne({ from, to, amount }, { session });
}

export const transfer = (client: MongoClient, from: number, to: number): Promise<void> =>
  client.withSession((session) => session.withTransaction(() => writeTransfer(client, session, from, to)));

/** Runs `work` while clients transfer between the shards, and a chunk of the collection moves back and forth. */
export const underTransfers = <T>(
  db: Database,
  work: () => Promise<T>,
  { moved = 'accounts', clients = 2, pause = 200 } = {},
): Promise<T> =>
  withDeployment(db, async (deployment) => {
    const { client } = deployment;
    let running = true;
    // Tests kill members.
    const repeat = async (millis: number, action: (round: number) => Promise<unknown>): Promise<number> => {
      let done = 0;
      for (; running; await sleep(millis))
        done += await action(done).then(
          () => 1,
          () => 0,
        );
      return done;
    };
    const move = (round: number): Promise<unknown> =>
      admin(client, {
        moveChunk: `bank.${moved}`,
        find: { _id: 75 },
        to: shardsOf(deployment)[(round + 1) % 2]?.name,
        // The chunk can then return, whatever `orphanCleanupDelaySecs` is.
        _waitForDelete: true,
      });
    const loops = Promise.all([
      ...range(clients).map(() =>
        repeat(pause, () => transfer(client, randomInt(100), randomInt(100, ACCOUNTS))),
      ),
      repeat(10 * pause, move),
    ]);
    const result = await work().finally(() => {
      running = false;
      return loops;
    });
    if ((await loops).includes(0)) throw new Error(`transfers and migrations: ${await loops}`);
    return result;
  });

export interface Books {
  readonly total: number;
  readonly documents: Readonly<Record<string, readonly Document[]>>;
}

/** The documents now or, from the server's history, before the second `time`. */
export const readBooks = (db: Database, time?: string): Promise<Books> =>
  db.withClient(async (client) => {
    const atClusterTime = time && new Timestamp({ t: Date.parse(time) / 1000 - 1, i: 2 ** 31 - 1 });
    // The router refuses a time after the last write that it has heard of.
    const clusterTime = async (): Promise<Timestamp> =>
      (await client.db('admin').command({ ping: 1 }))['$clusterTime'].clusterTime;
    if (atClusterTime)
      await db.stack.until(async () => atClusterTime.lessThan(await clusterTime()), `a write after ${time}`);
    const readConcern = { level: 'snapshot', ...(atClusterTime && { atClusterTime }) };
    const documents: Record<string, readonly Document[]> = {};
    for (const find of COLLECTIONS)
      documents[find] = await client
        .db('bank')
        .runCursorCommand({ find, sort: { _id: 1 }, readConcern })
        .toArray();
    return { total: documents['accounts']!.reduce((sum, { balance }) => sum + balance, 0), documents };
  }, 'databaseAdmin');

/** Waits for the next second to begin, and returns it. */
export async function nextSecond(): Promise<string> {
  const second = Math.ceil((Date.now() + 1) / 1000) * 1000;
  await sleep(second + 50 - Date.now());
  return new Date(second).toISOString();
}

/** Runs `work` while the first shard has committed the index `tags_1`, and the second is still building it. */
async function betweenIndexCommits<T>(
  db: Database,
  deployment: Deployment,
  work: () => Promise<T>,
): Promise<T> {
  const { client } = deployment;
  const [first, second] = shardsOf(deployment);
  const listed = async ({ primary }: ReplicaSet): Promise<Document | undefined> =>
    (await primary.db('bank').command({ listIndexes: 'indexed', includeBuildUUIDs: true }))['cursor']
      .firstBatch[1];
  const indexed = collection(client, 'indexed');
  await indexed.updateMany({ _id: { $gte: 100 } }, [{ $set: { tags: { $range: [0, 5_000] } } }]);
  for (let attempt = 0; attempt < 3; attempt++) {
    const built = indexed.createIndex({ tags: 1 });
    while ((await listed(second)) === undefined) await sleep(5);
    // The build waits for this transaction before it commits.
    const done = await client.withSession(async (session) => {
      session.startTransaction();
      await indexed.updateOne({ _id: 100 }, { $set: { held: true } }, { session });
      if ((await listed(second))?.['buildUUID'] === undefined) return undefined;
      await db.stack.until(
        async () => (await listed(first))?.['name'] === 'tags_1',
        'the first shard has the index',
      );
      return { result: await work() };
    });
    await built;
    if (done) return done.result;
    await indexed.dropIndex('tags_1');
  }
  throw new Error('the index was built too fast');
}

/** The transactions whose commit entries on this shard match. */
const commits = async ({ primary }: ReplicaSet, ts: Document): Promise<readonly string[]> =>
  (await primary.db('local').collection('oplog.rs').find({ ts, 'o.commitTransaction': 1 }).toArray()).map(
    ({ lsid, txnNumber }) => `${lsid.id} ${txnNumber}`,
  );

/**
 * Returns a time at which the first shard has committed an index build and a transfer that the second has not, and at
 * which a migration is under way. The second shard's primary is suspended until such a moment is found.
 */
export const divideShards = (db: Database): Promise<string> =>
  withDeployment(db, async (deployment) => {
    const [first, second] = shardsOf(deployment);
    const pid = db.pidOf(await db.member({ replicaSet: second.name, state: 'PRIMARY' }))!;
    const count = (name: string, filter = {}): Promise<number> =>
      first.primary.db('config').collection(name).countDocuments(filter);
    const attempt = async (): Promise<string | null> => {
      await sleep(randomInt(100, 400));
      kill(pid, 'SIGSTOP');
      await sleep(150);
      const divided =
        (await count('transaction_coordinators', { 'decision.decision': 'commit' })) > 0 &&
        (await count('migrationCoordinators')) + (await count('migrationRecipients')) > 0;
      const time = divided ? await nextSecond() : null;
      kill(pid, 'SIGCONT');
      if (time === null) return null;
      await sleep(1_000);
      const at = (offset: number): Timestamp => new Timestamp({ t: Date.parse(time) / 1000 + offset, i: 0 });
      const later = await commits(second, { $gte: at(0) });
      return (await commits(first, { $gte: at(-5), $lt: at(0) })).some((id) => later.includes(id))
        ? time
        : null;
    };
    const search = async (): Promise<string> => {
      for (const end = Date.now() + db.stack.patience; Date.now() < end;) {
        const time = await attempt().finally(() => kill(pid, 'SIGCONT'));
        if (time !== null) return time;
      }
      throw new Error('no moment was found at which the shards disagree');
    };
    return betweenIndexCommits(db, deployment, () =>
      underTransfers(db, search, { moved: 'moving', clients: 4, pause: 1 }),
    );
  });

/**
 * The orphans that a shard deletes only after `orphanCleanupDelaySecs`. MongoDB applies that delay to a committed migration
 * that it recovers, even to one with `_waitForDelete`.
 */
async function delayedOrphans({ primary }: ReplicaSet, name: string): Promise<number> {
  const { orphanCleanupDelaySecs } = await admin(primary, { getParameter: 1, orphanCleanupDelaySecs: 1 });
  if (orphanCleanupDelaySecs === 0) return 0;
  const tasks = primary.db('config').collection('rangeDeletions');
  let count = 0;
  for await (const task of tasks.find({ nss: `bank.${name}`, pending: { $ne: true } }))
    count += (
      await collection(primary, name)
        .find({}, { ...task['range'], hint: '_id_' })
        .toArray()
    ).length;
  return count;
}

/** What must hold after any restore. It makes a transfer and a migration, so the books change. */
export const inspectBank = (db: Database): Promise<Fields> =>
  withDeployment(db, async (deployment) => {
    const { client } = deployment;
    const shards = shardsOf(deployment);
    await transfer(client, 3, 103);
    for (const { name } of shards)
      await admin(client, { moveChunk: 'bank.moving', find: { _id: 50 }, to: name, _waitForDelete: true });
    const sum = async (count: (shard: ReplicaSet) => Promise<number>): Promise<number> =>
      (await Promise.all(shards.map(count))).reduce((a, b) => a + b);
    const delayed = (name: string): Promise<number> => sum((shard) => delayedOrphans(shard, name));
    const stored = async (name: string): Promise<number> =>
      (await sum(({ primary }) => collection(primary, name).countDocuments())) - (await delayed(name));
    await db.stack.until(
      async () => (await stored('accounts')) + (await stored('moving')) === 2 * ACCOUNTS,
      'no orphans are left',
    );
    return {
      shards: await client.db('config').collection('shards').distinct('_id'),
      inconsistencies: await client
        .db('admin')
        .runCursorCommand({ checkMetadataConsistency: 1, checkIndexes: true })
        .toArray(),
      indexes: await Promise.all(
        shards.map(async ({ primary }) => (await collection(primary, 'indexed').indexes()).length),
      ),
      estimated:
        (await collection(client, 'accounts').estimatedDocumentCount()) - (await delayed('accounts')),
    };
  });

/** The result of `inspectBank` for a cluster without the index of `divideShards`. */
export const soundBank = ({ name }: Database): Fields => ({
  shards: [`${name}-s0`, `${name}-s1`],
  inconsistencies: [],
  indexes: [1, 1],
  estimated: ACCOUNTS,
});
