// @builds 8.0
/** Moves an unsharded collection off a shard while an application reuses a unique key. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { bankSpec } from '../../support/bank.ts';
import { Database, type Fields } from '../../support/database.ts';
import { Stack } from '../../support/stack.ts';

const withParameters = (setParameter: Fields): Fields => ({ additionalMongodConfig: { setParameter } });

test('a move waits for its locks, explains a key conflict, and succeeds with the remedy', async () => {
  const stack = await Stack.start({ agents: ['local'] });
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'hall', {
    ...bankSpec(1),
    maintenance: { interruption: 'Allowed', shardRemoval: 'Allowed' },
    shard: withParameters({ reshardingOplogBatchTaskCount: 4 }),
    configSrv: withParameters({
      reshardingMinimumOperationDurationMillis: 5_000,
      reshardingCriticalSectionTimeoutMillis: 60_000,
      reshardingDelayBeforeRemainingOperationTimeQueryMillis: 0,
    }),
  });
  await db.command({ enableSharding: 'hall', primaryShard: 'hall-s1' });

  async function remove(): Promise<void> {
    await stack.run('maintenance', 'create', '--nodes', 'hall-s0-0', '--name', 'kernel', '--wait');
    await db.apply({ shardCount: 1 });
    await new Backups(db).untilDatabase(({ now = '' }) => /move.*kernel|kernel.*move/.test(now));
    await stack.run('maintenance', 'drop', 'kernel');
    expect(await db.blocked('CannotRemoveShard')).toMatch(
      /pass a unique key.*seat_1.*reshardingOplogBatchTaskCount/,
    );
    await db.change({ shard: withParameters({ reshardingOplogBatchTaskCount: 1 }) });
  }

  await db.withClient(async (client) => {
    const bookings = client.db('hall').collection<{ _id: number; seat: number }>('bookings');
    await bookings.createIndex({ seat: 1 }, { unique: true });
    let [running, last] = [true, 0];
    async function rebook(): Promise<void> {
      for (; running; await sleep(100)) {
        await bookings.deleteOne({ _id: last });
        await bookings.insertOne({ _id: ++last, seat: 1 });
      }
    }
    await Promise.all([
      rebook(),
      remove().finally(() => {
        running = false;
      }),
    ]);
    expect(await bookings.find().toArray()).toEqual([{ _id: last, seat: 1 }]);
  }, 'databaseAdmin');
  expect((await db.command({ listShards: 1 }))['shards']).toHaveLength(1);
});
