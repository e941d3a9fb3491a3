/** The restores that every long-lived database must pass. They share one fixture and run in order. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { unexplained } from '../comparison/compare.ts';
import type { Stack } from '../stack.ts';
import {
  createLongLived,
  dumpOf,
  type LongLived,
  type Method,
  ownOplogFiles,
  startStack,
  type Topology,
} from './database.ts';
import {
  cloneWithCommand,
  cloneWithSpec,
  drill,
  memberDown,
  restoreBackup,
  restoreToTime,
  undo,
  volumeLost,
} from './restores.ts';

/** Parts of the differences between the time to restore and the end of the history. */
const LATER_CHANGES: Readonly<Record<Topology, readonly string[]>> = {
  ReplicaSet: [
    'cluster data queue.jobs documents',
    'rs-1 data shop.audit options',
    'cluster defaultRWConcern defaultReadConcern.level',
    'cluster parameter changeStreamOptions',
    'rs admin.system.users document admin.intern',
    'rs admin.system.roles document shop.clerk',
    'rs replSetConfig settings.catchUpTimeoutMillis',
  ],
  ShardedCluster: [
    'cfg config.shards document <s0> tags',
    'cfg config.tags document',
    'cfg config.chunks document shop.customers',
    'cfg config.settings document chunksize value',
    'cfg config.settings document balancer activeWindow',
    's0-0 data shop.customers documents',
    's1 replSetConfig settings.catchUpTimeoutMillis',
  ],
};

export function testLongLived(topology: Topology, method: Method): void {
  const sharded = topology === 'ShardedCluster';
  let stack: Stack;
  let fixture: LongLived;

  beforeAll(async () => {
    stack = await startStack(topology, method);
    fixture = await createLongLived(stack, topology, method);
    if (sharded && method === 'logical') expect(await ownOplogFiles(fixture)).toBeGreaterThan(1);
  });
  afterAll(() => stack?.stop());

  test('the comparison notices what changed after the time', async () => {
    const found = unexplained(fixture.atTime, await dumpOf(fixture.db), { kinds: ['logical', 'clone'] }).join(
      '\n',
    );
    for (const key of LATER_CHANGES[topology]) expect(found).toContain(key);
  });

  // A drill restores like a clone, so each topology and each method has one.
  if (sharded || method === 'snapshot')
    test('a drill succeeds and leaves the source alone', async () => {
      expect(await drill(fixture)).toEqual({ output: expect.stringContaining('Succeeded'), differences: [] });
    });

  test('a clone with the same spec equals the source', async () => {
    expect(await cloneWithSpec(fixture, 'copy')).toEqual([]);
  });

  test('a clone with one member names the settings that it resets or does not copy', async () => {
    expect(await cloneWithCommand(fixture, 'single', 1)).toEqual([]);
  });

  test('a restore to a time equals the source, and so does its undo', async () => {
    if (sharded) await fixture.db.operate({ type: 'StopBalancer' });
    const restored = await restoreToTime(fixture, 'all-up');
    expect.soft(restored.differences).toEqual([]);
    expect(await undo(fixture, restored)).toEqual([]);
  });

  if (sharded)
    test('a restore brings back a shard whose only member has lost its data', async () => {
      const restored = await restoreToTime(fixture, 'shard-lost', volumeLost(fixture.db, 's1-0'), 's1');
      expect(restored.differences).toEqual([]);
    });
  else
    test('a restore and its undo each leave out a member, which rejoins', async () => {
      const restored = await restoreToTime(fixture, 'one-down', memberDown(fixture.db, 0));
      expect.soft(restored.differences).toEqual([]);
      expect(await undo(fixture, restored, memberDown(fixture.db, 1))).toEqual([]);
    });

  if (sharded && method === 'logical')
    test('a backup with several oplog files is restored in order', async () => {
      const { counter, ...rest } = await restoreBackup(fixture, 'backup-only');
      expect(counter).toBeGreaterThan(0);
      expect(rest).toEqual({ jobs: [counter], differences: [] });
    });
}
