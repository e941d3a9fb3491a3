/** The cost of converged objects: how often they are planned, and how often they wake the process. */
import { expect, test } from 'vitest';
import { createToy, startToyEngine, toyKey } from '../../test/support/engine/bench.ts';
import { ManualClock, settle } from '../../test/support/engine/clock.ts';
import { type ToyHooks, ToyWorld } from '../../test/support/engine/toy.ts';
import { openMemoryStore } from '../../test/support/store/memory.ts';
import { MINUTE, SECOND } from '../base/units.ts';
import { REQUEUE_CONVERGED, REQUEUE_JITTER, REQUEUE_TICK } from './limits.ts';

/** Starts an engine on toys that need no step. */
async function start(clock: ManualClock, count: number, hooks: ToyHooks, world = new ToyWorld()) {
  let uids = 0;
  const store = openMemoryStore({ clock, makeUid: () => `uid-${++uids}` });
  for (let index = 0; index < count; index++) await createToy(store, `toy-${index}`, []);
  const engine = await startToyEngine({ store, clock, world, holder: 'one', hooks });
  await settle();
  return { store, engine };
}

test('an object whose first observation fills the caches is not reconciled again', async () => {
  const clock = new ManualClock();
  let observations = 0;
  const { engine } = await start(clock, 1, {
    cachedInputs: () => (observations === 0 ? null : ['loaded']),
    observe: () => void observations++,
  });
  const atStart = observations;
  await clock.advance(4 * MINUTE);
  expect(observations).toBe(atStart);
  await engine.close();
});

test('a change at the end of the observation that fills the caches reaches the status', async () => {
  const clock = new ManualClock();
  const world = new ToyWorld();
  let isLoaded = false;
  const hooks: ToyHooks = {
    observe: () => {
      isLoaded = true;
    },
    cachedInputs: () => {
      if (!isLoaded) return null;
      world.open.add('late');
      return [world.open.size];
    },
  };
  const { store, engine } = await start(clock, 1, hooks, world);
  await clock.advance(REQUEUE_CONVERGED);
  expect((await store.get(toyKey('toy-0')))?.status).toMatchObject({ open: 1 });
  await engine.close();
});

test('converged objects are checked together, and none later than its interval', async () => {
  const clock = new ManualClock();
  const checks: number[] = [];
  const { engine } = await start(clock, 200, {
    cachedInputs: () => {
      checks.push(clock.now());
      return [];
    },
  });
  await clock.advance(SECOND);
  checks.length = 0;
  await clock.advance(REQUEUE_CONVERGED - SECOND);
  expect(checks).toHaveLength(200);
  expect(new Set(checks).size).toBeLessThanOrEqual((REQUEUE_CONVERGED * REQUEUE_JITTER) / REQUEUE_TICK + 1);
  await engine.close();
});
