/** Logical restores of the long-lived replica set. `BELAY_TEST_PBM` chooses another PBM release. */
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
  memberDown,
  restoreBackup,
  restoreToTime,
  undo,
} from '../../support/longLived/restores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let fixture: LongLived;

beforeAll(async () => {
  stack = await startStack('ReplicaSet', 'logical');
  fixture = await createLongLived(stack, 'ReplicaSet', 'logical');
  expect(await ownOplogFiles(fixture)).toBeGreaterThan(1);
});
afterAll(() => stack?.stop());

test('the comparison notices what changed after the time (core)', async () => {
  const found = unexplained(fixture.atTime, await dumpOf(fixture.db), { kinds: ['logical', 'clone'] }).join(
    '\n',
  );
  for (const key of [
    'cluster data queue.jobs documents',
    'rs-1 data shop.audit options',
    'cluster defaultRWConcern defaultReadConcern.level',
    'cluster parameter changeStreamOptions',
    'rs admin.system.users document admin.intern',
    'rs admin.system.roles document shop.clerk',
    'rs replSetConfig settings.catchUpTimeoutMillis',
  ])
    expect(found).toContain(key);
});

test('a drill succeeds and leaves the source alone', async () => {
  expect(await drill(fixture)).toEqual({ output: expect.stringContaining('Succeeded'), differences: [] });
});

test('a clone with the same spec equals the source', async () => {
  expect(await cloneWithSpec(fixture, 'copy')).toEqual([]);
});

test('a clone with one member resets the write concern that it cannot satisfy', async () => {
  expect(await cloneWithCommand(fixture, 'single', 1)).toEqual([]);
});

test('a restore to a time equals the source, and so does its undo (core)', async () => {
  const restored = await restoreToTime(fixture, 'all-up');
  expect.soft(restored.differences).toEqual([]);
  expect(await undo(fixture, restored)).toEqual([]);
});

test('a restore and its undo each leave out a member, which rejoins', async () => {
  const restored = await restoreToTime(fixture, 'one-down', memberDown(fixture.db, 0));
  expect.soft(restored.differences).toEqual([]);
  expect(await undo(fixture, restored, memberDown(fixture.db, 1))).toEqual([]);
});

test('a backup with several oplog files is restored in order', async () => {
  const { counter, ...rest } = await restoreBackup(fixture, 'backup-only');
  expect(counter).toBeGreaterThan(0);
  expect(rest).toEqual({ jobs: [counter], differences: [] });
});
