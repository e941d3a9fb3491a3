// @module-tag sharding
/** Changes without restarts on every kind of process, in the oldest series. settings.test.ts runs on the others. */
import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { MONGODB_6 } from '../../support/mongodb.ts';
import { changeAsPlanned } from '../../support/plan.ts';
import { LONG, Stack } from '../../support/stack.ts';

test(
  'config servers, shards and routers change their settings while they run',
  async () => {
    const stack = await Stack.start();
    onTestFinished(() => stack.stop());
    const counts = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
    const db = await Database.create(stack, 'events', {
      type: 'ShardedCluster',
      version: MONGODB_6,
      maintenance: { interruption: 'Allowed' },
      ...counts,
    });
    const pids = stack.mongods();
    const common = {
      'operationProfiling.slowOpThresholdMs': 42,
      'setParameter.cursorTimeoutMillis': 1000,
      'setParameter.logComponentVerbosity': '{index: {verbosity: 1}}',
    };
    const mongod = { ...common, 'operationProfiling.mode': 'slowOp', 'storage.oplogMinRetentionHours': 2 };
    const { steps } = await changeAsPlanned(db, {
      configSrv: { additionalMongodConfig: common },
      shard: { additionalMongodConfig: { ...mongod, 'storage.wiredTiger.engineConfig.cacheSizeGB': 0.5 } },
      mongos: { additionalMongodConfig: common },
    });
    expect(steps).toEqual((await db.members()).map(({ name }) => `applySettings ${name}`));
    const parameters = () => db.commandOnEach({ getParameter: '*' });
    const each = (cursorTimeoutMillis: number, verbosity: number) =>
      Array(3).fill({ cursorTimeoutMillis, logComponentVerbosity: { index: { verbosity } } });
    expect(await parameters()).toMatchObject(each(1000, 1));

    // A router's values are not checked before they are set.
    await db.apply({ mongos: { additionalMongodConfig: { 'setParameter.cursorTimeoutMillis': 1.5 } } });
    expect(await db.blocked('SnapshotRejected')).toContain('cursorTimeoutMillis');
    expect(await parameters()).toMatchObject(each(1000, 1));

    await db.withClient((client) => client.db('created').collection('later').insertOne({}));
    const profiled = () =>
      db.withClient(async (client) => {
        await client.db('created').collection('later').find({ $where: 'sleep(100) || true' }).toArray();
        const names = await client.db('created').listCollections({}, { nameOnly: true }).toArray();
        return names.map(({ name }) => name);
      });
    await expect.poll(profiled, { timeout: 2 * stack.patience, interval: 1000 }).toContain('system.profile');

    await db.change({ configSrv: undefined, shard: undefined, mongos: undefined });
    expect(await parameters()).toMatchObject(each(600_000, -1));
    expect(stack.mongods()).toEqual(pids);
  },
  2 * LONG,
);
