import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { EXTENDED_FROM } from './extended/scenario.ts';
import { SITES_FROM } from './extended/sites.ts';
import { replayCommand } from './replay.ts';
import type { RunKind } from './scenario.ts';
import { REGRESSION_SEEDS } from './seeds.ts';
import { Thread } from './threads.ts';

const thread = new Thread();
afterAll(() => thread.close());

async function expectToPass(seed: number, kind: RunKind): Promise<void> {
  expect((await thread.run({ seed, kind })).failure, replayCommand(seed, kind)).toBeNull();
}

describe('the invariants hold', { timeout: 120_000 }, () => {
  test.each([1, 2, 3, 4, 5])('A2 A3 A13 S1–S16 L1–L4 for replica sets, seed %i', (seed) =>
    expectToPass(seed, 'replicaSets'),
  );
  test.each([3001, 3002, 3003])('A5.3 A6.5 A8.2 A8.3 for a sharded cluster, seed %i', (seed) =>
    expectToPass(seed, 'sharded'),
  );
  test.each([1, 2, 3, 4, 5])('C1 C2 C3 C6.1 for replica sets under maintenance, seed %i', (seed) =>
    expectToPass(seed, 'maintained'),
  );
  test.each([3001, 3002, 3003])('C6.1 A8.3 for a sharded cluster under maintenance, seed %i', (seed) =>
    expectToPass(seed, 'maintainedSharded'),
  );
  test.each([1, 2, 3, 4, 5, 6, 7, 8, 14, 16, 28, 46])(
    'A12.7 for a damaged replica set whose user follows the remedies, seed %i',
    (seed) => expectToPass(seed, 'damaged'),
  );
  test.each([14, 35, 53, 100, 371])(
    'A12.7 for a damaged sharded cluster whose user follows the remedies, seed %i',
    (seed) => expectToPass(seed, 'damagedSharded'),
  );
  test.each<[RunKind, number]>([
    ['replicaSets', 2],
    ['replicaSets', 6],
    ['replicaSets', 26],
    ['replicaSets', 28],
    ['maintained', 10],
    ['damaged', 0],
  ])(
    'L6 S18 with snapshots, run-time settings, switchovers and long outages: %s, extended seed %i',
    (kind, offset) => expectToPass(EXTENDED_FROM + offset, kind),
  );
  test.each<[RunKind, number]>([
    ['replicaSets', 0],
    ['replicaSets', 1],
    ['replicaSets', 2],
    ['sharded', 0],
  ])('SITES with sites that are cut off, return and are reordered: %s, seed %i', (kind, offset) =>
    expectToPass(SITES_FROM + offset, kind),
  );
  test.each([1, 2, 3])('S2 S13 A8.2 for shards that restart in parallel, seed %i', (seed) =>
    expectToPass(seed, 'parallel'),
  );
  test.each([4, 6, 7, 25, 33, 73, 114, 1457, 100_000_205])(
    'HISTORY for a site and old volumes that return, seed %i',
    (offset) => expectToPass(1_000_000_000 + offset, 'returning'),
  );
  test.each(REGRESSION_SEEDS)('for regression seed $seed: $found', ({ seed, kind = 'replicaSets' }) =>
    expectToPass(seed, kind),
  );
});

test('the trace depends on the seed alone', { timeout: 120_000 }, async () => {
  const unused = new Thread();
  onTestFinished(() => unused.close());
  const digest = async (on: Thread, seed: number): Promise<string> =>
    (await on.run({ seed, kind: 'replicaSets' })).digest;
  const first = await digest(thread, 11);
  expect(await digest(thread, 3)).not.toBe(first);
  expect(await digest(thread, 11)).toBe(first);
  expect(await digest(unused, 11)).toBe(first);
});
