/** Clones of the long-lived sharded cluster's snapshot. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createLongLived, type LongLived, startStack } from '../../support/longLived/database.ts';
import { cloneWithCommand, cloneWithSpec, drill } from '../../support/longLived/restores.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let fixture: LongLived;

beforeAll(async () => {
  stack = await startStack('ShardedCluster', 'snapshot');
  fixture = await createLongLived(stack, 'ShardedCluster', 'snapshot');
});
afterAll(() => stack?.stop());

test('a clone with the same spec equals the source', async () => {
  expect(await cloneWithSpec(fixture, 'copy')).toEqual([]);
});

test('a drill succeeds and leaves the source alone', async () => {
  expect(await drill(fixture)).toEqual({ output: expect.stringContaining('Succeeded'), differences: [] });
});

test('belay restore clone names what it does not copy', async () => {
  expect(await cloneWithCommand(fixture, 'derived', 1)).toEqual([]);
});
