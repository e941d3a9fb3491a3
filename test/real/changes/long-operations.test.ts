import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { LONG, Stack } from '../../support/stack.ts';

let stack: Stack;
let db: Database;
const config = (maxIncomingConnections: number) => ({
  additionalMongodConfig: {
    net: { maxIncomingConnections },
  },
});
const restartedSince = (pids: readonly number[]) => stack.mongods().filter((pid) => !pids.includes(pid));

beforeAll(async () => {
  // Members take at least this long to shut down.
  stack = await Stack.start({ env: { BELAY_QUIESCE_MILLIS: '3000' } });
  db = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3, ...config(5001) });
}, LONG);
afterAll(() => stack?.stop());

test(
  'a rollout waits for an index build, and halts after a member is killed',
  () =>
    db.withClient(async (client) => {
      stack.patience = 120_000;
      const pids = stack.mongods();
      const items = client.db('shop').collection('items');
      await items.insertOne({ a: 1 });
      // The build cannot reach its commit quorum while a voter is locked.
      const locked = (await db.members({ state: 'SECONDARY' })).at(-1)!;
      const { host, port } = await db.member({ state: 'PRIMARY' });
      await db.commandOn(await db.member({ state: 'SECONDARY' }), { replSetSyncFrom: `${host}:${port}` });
      await db.commandOn(locked, { fsync: 1, lock: true });
      const build = items.createIndex({ a: 1 });
      build.catch(() => {});
      await stack.until(() => items.indexExists('a_1'), 'the start of the build');
      await db.apply({
        ...config(5002),
        timing: { maxReplicationLag: '10m', indexBuildTimeout: '2s', shutdownTimeout: '1s' },
      });
      expect(await db.blocked('Stalled')).toContain('the build of a_1 on shop.items');
      expect(
        (await stack.belay(['plan', '-f', '-'], JSON.stringify(db.document(config(5003))))).out,
      ).toContain('a_1 on shop.items');
      expect(restartedSince(pids)).toEqual([]);
      await db.commandOn(locked, { fsyncUnlock: 1 });
      expect(await build).toBe('a_1');

      expect(await db.blocked('ShutdownTimedOut')).toContain('spec.timing.shutdownTimeout');
      expect(restartedSince(pids)).toHaveLength(1);
      await db.change({ timing: { shutdownTimeout: '5m' } });
      expect(restartedSince(pids)).toHaveLength(3);
      expect((await stack.run('events')).match(/Warning\s+MemberKilled/g)).toHaveLength(1);
    }),
  2 * LONG,
);
