/** Events between the bank's snapshot and the time that a test restores, and what they must leave behind. */

import { shardsOf, transfer } from './bank.ts';
import { type ReplicaSet, withDeployment } from './comparison/deployment.ts';
import type { Database, Fields } from './database.ts';
import { range } from './restores.ts';

const ROWS = 20;
const rows = () => range(ROWS).map((sensor) => ({ sensor, at: new Date(sensor) }));

/** Creates and drops databases, and shards and renames collections. */
export const changeCatalog = (db: Database): Promise<void> =>
  withDeployment(db, async (deployment) => {
    const { client } = deployment;
    const [admin, annex] = [client.db('admin'), client.db('annex')];
    await admin.command({ enableSharding: 'annex', primaryShard: shardsOf(deployment)[0].name });
    await annex.collection('notes').insertMany(rows());
    await admin.command({
      shardCollection: 'annex.readings',
      key: { sensor: 1 },
      timeseries: { timeField: 'at', metaField: 'sensor' },
    });
    await annex.collection('readings').insertMany(rows());
    await admin.command({ shardCollection: 'annex.draft', key: { _id: 'hashed' } });
    await annex.collection('draft').insertMany(rows());
    await annex.renameCollection('draft', 'final');
    await client.db('closed').collection('notes').insertMany(rows());
    await client.db('closed').dropDatabase();
  });

/** Runs `work` while the database `annex` is being moved to the second shard. `inside` is false if the move ended too early. */
export const insideMovePrimary = <T>(
  db: Database,
  work: () => Promise<T>,
): Promise<{ readonly result: T; readonly inside: boolean }> =>
  withDeployment(db, async (deployment) => {
    const { client } = deployment;
    const [first, second] = shardsOf(deployment);
    const coordinators = first.primary.db('config').collection('system.sharding_ddl_coordinators');
    const isMoving = async (): Promise<boolean> =>
      (await coordinators.findOne({ toShardId: second.name })) !== null;
    // The move waits for this transaction.
    const session = client.startSession();
    session.startTransaction();
    await client.db('annex').collection('notes').insertOne({}, { session });
    const moved = Promise.allSettled([client.db('admin').command({ movePrimary: 'annex', to: second.name })]);
    try {
      await db.stack.until(isMoving, 'movePrimary has begun');
      return { result: await work(), inside: await isMoving() };
    } finally {
      await session.endSession();
      await moved;
    }
  });

/** Reads the result of `changeCatalog`, and changes the database, which no unfinished command may block. */
export const inspectCatalog = (db: Database): Promise<Fields> =>
  withDeployment(db, async ({ client }) => {
    const annex = client.db('annex');
    await annex.createCollection('probe');
    await annex.dropCollection('probe');
    return {
      databases: await client
        .db('config')
        .collection<{ _id: string }>('databases')
        .distinct('_id', { _id: { $in: ['annex', 'closed'] } }),
      rows: await Promise.all(
        ['notes', 'readings', 'draft', 'final'].map((name) => annex.collection(name).countDocuments()),
      ),
    };
  });

export const CATALOG: Fields = { databases: ['annex'], rows: [ROWS, ROWS, 0, ROWS] };

/** The config servers and the first shard elect a primary, and a transfer follows. */
export const elect = (db: Database): Promise<void> =>
  withDeployment(db, async ({ client, sets }) => {
    const termOf = async ({ primary }: ReplicaSet): Promise<number> =>
      (await primary.db('admin').command({ replSetGetStatus: 1 }))['term'];
    for (const set of sets.filter(({ label }) => label !== 's1')) {
      const before = await termOf(set);
      const stepDown =
        set.members.length === 1 ? { replSetStepDown: 1, force: true } : { replSetStepDown: 30 };
      await set.primary.db('admin').command(stepDown);
      await db.stack.until(
        async () => (await termOf(set).catch(() => before)) > before,
        `${set.name} has a new primary`,
      );
    }
    await transfer(client, 1, 101);
  });
