import { expect, test } from 'vitest';
import { Pacer } from './pacer.ts';
import { systemClock } from './systemClock.ts';

test('work that resumes at once is spread over turns of the event loop', async () => {
  let computed = 0;
  const pacer = new Pacer({ ...systemClock, monotonic: () => computed });
  let turn = 0;
  const count = () => {
    turn++;
    immediate = setImmediate(count);
  };
  let immediate = setImmediate(count);
  const ids = Array.from({ length: 40 }, (_, id) => id);
  const done: { id: number; turn: number }[] = [];
  await Promise.all(
    ids.map(async (id) => {
      await pacer.nextTurn();
      // Like a plan, which follows an observation.
      await Promise.resolve();
      computed += 6;
      done.push({ id, turn });
    }),
  );
  clearImmediate(immediate);
  expect(done.map(({ id }) => id).toSorted((a, b) => a - b)).toEqual(ids);
  for (const sameTurn of Map.groupBy(done, (each) => each.turn).values())
    expect(sameTurn.length).toBeLessThanOrEqual(4);
});
