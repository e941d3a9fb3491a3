import { expect, test, vi } from 'vitest';
import { SECOND } from '../../../../base/units.ts';
import type { Nomination } from './collections.ts';
import { SlicingWatch } from './slicingWatch.ts';

const CLOSED = { round: 1, open: false, ready: [] };
const OPEN = { ...CLOSED, open: true };
/** The second, the primary, and PBM's state, as member `a` sees them. */
type Sight = readonly [number, string, Nomination | null];

// biome-ignore format: one case a line
test.each<[string, Sight[], number[], number]>([
  ['a promoted member restarts once', [[1, 'b', CLOSED], [2, 'a', CLOSED], [9, 'a', CLOSED]], [2], 1],
  ['but not while PBM works', [[1, 'b', null], [2, 'a', null], [9, 'a', CLOSED]], [], 0],
  ['an agent that started on the primary does not', [[1, 'a', CLOSED], [60, 'a', CLOSED]], [], 0],
  ['a secondary that does not answer a nomination restarts', [[1, 'b', OPEN], [20, 'b', OPEN], [30, 'b', OPEN], [35, 'b', OPEN]], [30], 0],
  ['one that has answered does not', [[1, 'b', OPEN], [30, 'b', { ...OPEN, ready: ['a'] }]], [], 0],
  ['each nomination has its own limit', [[1, 'b', OPEN], [30, 'b', { ...OPEN, round: 2 }]], [], 0],
])('%s', async (_, sights, restarts, closed) => {
  const closeNomination = vi.fn(async () => {});
  let current: Nomination | null = null;
  const watch = new SlicingWatch({ nomination: async () => current, closeNomination });
  const found: number[] = [];
  for (const [second, primary, nomination] of sights) {
    current = nomination;
    if (await watch.isStuck({ self: 'a', primary }, second * SECOND)) found.push(second);
  }
  expect(found).toEqual(restarts);
  expect(closeNomination).toHaveBeenCalledTimes(closed);
});
