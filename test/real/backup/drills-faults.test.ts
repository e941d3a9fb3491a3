// @module-tag restore
/** Drills that fail or are cancelled, and a scheduled drill of a sharded cluster. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { DrillStatus } from '../../../src/model/kinds/drill.ts';
import { Backups, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { backUp, insert, ONE_MEMBER, range, startWithStorage } from '../../support/restores.ts';
import type { TestS3 } from '../../support/s3.ts';
import type { Stack } from '../../support/stack.ts';

const backup = { storage: 's3' };
let stack: Stack;
let s3: TestS3;

const untilDrill = (name: string, reached: (status: DrillStatus) => boolean): Promise<DrillStatus> =>
  untilStatus(
    stack,
    'restoredrills',
    name,
    (status: DrillStatus) => reached(status) || status.finishedAt !== undefined,
  );

beforeAll(async () => {
  ({ stack, s3 } = await startWithStorage());
  stack.patience *= 2;
});
afterAll(async () => {
  await stack?.stop();
  await s3?.close();
});

test.concurrent('a cancelled drill, a bad query and a damaged backup all clean up', async () => {
  const db = await Database.create(stack, 'orders', { ...ONE_MEMBER, backup });
  await insert(db, 'shop.orders', range(5));
  const { prefix } = await backUp(db, 'first');
  const files = await s3.keys(prefix);
  const failure = async (...args: readonly string[]): Promise<string | undefined> => {
    const { code, out, err } = await stack.belay([
      'backup',
      'drill',
      'orders',
      '-o',
      'json',
      '--timeout',
      '5m',
      ...args,
    ]);
    expect(code, err).toBe(1);
    const status: DrillStatus = JSON.parse(out).status;
    expect(await stack.object('mongodb', String(status.scratch))).toBeNull();
    expect(status.failure).not.toContain('delete this database');
    return status.failure;
  };

  await stack.run('backup', 'drill', 'orders', '--name', 'cancelled', '--no-wait');
  const { scratch } = await untilDrill('cancelled', ({ message = '' }) => message.includes('restore '));
  await stack.run('delete', 'drill', 'cancelled');
  expect(await stack.run('get', 'mongodb,restores', '-o', 'name')).not.toContain(scratch);

  expect(await failure('--collection', 'shop.orders', '--filter', '{"n": {"$nope": 1}}')).toMatch(
    /querying shop.orders: .*\$nope/,
  );
  expect(await s3.keys(prefix)).toEqual(files);

  await s3.empty(String(files.find((key) => key.includes('shop.orders'))));
  expect(await failure()).toContain('shop.orders');
  expect(await stack.run('describe', 'mongodb', 'orders')).toMatch(
    /^Last proven +never.*\nDrill failed .*shop.orders/m,
  );
});

test.concurrent('a scheduled drill validates a sharded cluster, and its backup can be imported', async () => {
  const db = await Database.create(stack, 'events', {
    type: 'ShardedCluster',
    version: MONGODB,
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
    maintenance: { interruption: 'Allowed' },
    backup,
  });
  await db.command({ shardCollection: 'log.events', key: { _id: 'hashed' } });
  await insert(db, 'log.events', range(40));
  await db.withClient(async (client) => {
    const samples = await client.db('log').createCollection('samples', { timeseries: { timeField: 'at' } });
    await samples.insertOne({ at: new Date() });
  });
  const taken = await backUp(db, 'sharded');
  await db.apply({
    backup: { ...backup, drill: { cron: '* * * * *', query: { collection: 'log.events', minCount: 40 } } },
  });
  const { drills } = await new Backups(db).untilDatabase(
    (status) => (status.drills?.lastProven ?? status.drills?.lastFailed) !== undefined,
  );
  await db.apply({ backup });
  expect(drills?.lastFailed).toBeUndefined();
  expect(await untilDrill(String(drills?.lastProven?.name), () => false)).toMatchObject({
    state: 'Succeeded',
    backup: 'sharded',
    documents: 41,
    matched: 40,
  });

  await stack.run('backup', 'delete', 'sharded', '--keep-backups');
  const { items } = JSON.parse(await stack.run('backup', 'import', 's3', '-o', 'json'));
  expect(items).toMatchObject([
    { status: { prefix: taken.prefix, source: { name: 'events', replicaSets: taken.source?.replicaSets } } },
  ]);
});
