/** Logical restores of the long-lived sharded cluster. `BELAY_TEST_PBM` chooses another PBM release. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { unexplained } from '../../support/comparison/compare.ts';
import {
  createLongLived,
  dumpOf,
  type LongLived,
  ownOplogFiles,
  startStack,
} from '../../support/longLived/database.ts';
import {
  cloneWithCommand,
  cloneWithSpec,
  drill,
  restoreBackup,
  restoreToTime,
  undo,
  volumeLost,
} from '../../support/longLived/restores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let fixture: LongLived;

beforeAll(async () => {
  stack = await startStack('ShardedCluster', 'logical');
  fixture = await createLongLived(stack, 'ShardedCluster', 'logical');
  expect(await ownOplogFiles(fixture)).toBeGreaterThan(1);
});
afterAll(() => stack?.stop());

test('the comparison notices what changed after the time (core)', async () => {
  const found = unexplained(fixture.atTime, await dumpOf(fixture.db), { kinds: ['logical', 'clone'] }).join(
    '\n',
  );
  for (const key of [
    'cfg config.shards document <s0> tags',
    'cfg config.tags document',
    'cfg config.chunks document shop.customers',
    'cfg config.settings document chunksize value',
    'cfg config.settings document balancer activeWindow',
    's0-0 data shop.customers documents',
    's1 replSetConfig settings.catchUpTimeoutMillis',
  ])
    expect(found).toContain(key);
});

test('a drill succeeds and leaves the source alone', async () => {
  expect(await drill(fixture)).toEqual({ output: expect.stringContaining('Succeeded'), differences: [] });
});

test('a clone with the same spec equals the source', async () => {
  expect(await cloneWithSpec(fixture, 'copy')).toEqual([]);
});

test('belay restore clone names what it does not copy', async () => {
  expect(await cloneWithCommand(fixture, 'derived', 1)).toEqual([]);
});

test('a restore to a time equals the source, and so does its undo (core)', async () => {
  await fixture.db.operate({ type: 'StopBalancer' });
  const restored = await restoreToTime(fixture, 'all-up');
  expect.soft(restored.differences).toEqual([]);
  expect(await undo(fixture, restored)).toEqual([]);
});

test('a restore brings back a shard whose only member has lost its data', async () => {
  const restored = await restoreToTime(fixture, 'shard-lost', volumeLost(fixture.db, 's1-0'), 's1');
  expect(restored.differences).toEqual([]);
});

test('a backup with several oplog files is restored in order', async () => {
  const { counter, ...rest } = await restoreBackup(fixture, 'backup-only');
  expect(counter).toBeGreaterThan(0);
  expect(rest).toEqual({ jobs: [counter], differences: [] });
});
