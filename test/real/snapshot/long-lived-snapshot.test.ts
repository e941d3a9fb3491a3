/** Snapshot restores of the long-lived replica set. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createLongLived, type LongLived, startStack } from '../../support/longLived/database.ts';
import {
  cloneWithCommand,
  cloneWithSpec,
  drill,
  memberDown,
  restoreToTime,
  undo,
} from '../../support/longLived/restores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let fixture: LongLived;

beforeAll(async () => {
  stack = await startStack('ReplicaSet', 'snapshot');
  fixture = await createLongLived(stack, 'ReplicaSet', 'snapshot');
});
afterAll(() => stack?.stop());

test('a drill succeeds and leaves the source alone', async () => {
  expect(await drill(fixture)).toEqual({ output: expect.stringContaining('Succeeded'), differences: [] });
});

test('a clone with the same spec equals the source', async () => {
  expect(await cloneWithSpec(fixture, 'copy')).toEqual([]);
});

test('a clone with one member resets the write concern that it cannot satisfy (core)', async () => {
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
