// @module-tag archive
// @module-tag restore
/** Restores of the long-lived replica set with a recovery window. `BELAY_TEST_ARCHIVE=0` saves the oplog with PBM. The tests run in order. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { unexplained } from '../../support/comparison/compare.ts';
import { createLongLived, dumpOf, type LongLived, startStack } from '../../support/longLived/database.ts';
import {
  cloneWithCommand,
  cloneWithSpec,
  drill,
  memberDown,
  restoreToTime,
  undo,
} from '../../support/longLived/restores.ts';
import type { Stack } from '../../support/stack.ts';

vi.stubEnv('BELAY_TEST_ARCHIVE', process.env['BELAY_TEST_ARCHIVE'] ?? '1');

/** Parts of the differences between the time to restore and the end of the history. */
const LATER_CHANGES = [
  'cluster data queue.jobs documents',
  'rs-1 data shop.audit options',
  'cluster defaultRWConcern defaultReadConcern.level',
  'cluster parameter changeStreamOptions',
  'rs admin.system.users document admin.intern',
  'rs admin.system.roles document shop.clerk',
  'rs replSetConfig settings.catchUpTimeoutMillis',
];

let stack: Stack;
let fixture: LongLived;

beforeAll(async () => {
  stack = await startStack('ReplicaSet', 'snapshot');
  fixture = await createLongLived(stack, 'ReplicaSet');
});
afterAll(() => stack?.stop());

test('the comparison notices what changed after the time', async () => {
  const found = unexplained(fixture.atTime, await dumpOf(fixture.db), { kinds: ['logical', 'clone'] }).join(
    '\n',
  );
  for (const key of LATER_CHANGES) expect(found).toContain(key);
});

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
  const restored = await restoreToTime(fixture, 'all-up');
  expect.soft(restored.differences).toEqual([]);
  expect(await undo(fixture, restored)).toEqual([]);
});

test('a restore and its undo each leave out a member, which rejoins', async () => {
  const restored = await restoreToTime(fixture, 'one-down', memberDown(fixture.db, 0));
  expect.soft(restored.differences).toEqual([]);
  expect(await undo(fixture, restored, memberDown(fixture.db, 1))).toEqual([]);
});
