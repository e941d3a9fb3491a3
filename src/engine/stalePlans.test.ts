/** Changes that happen between a plan and its effect. */
import { expect, test } from 'vitest';
import { createToy, silentLog, startToyEngine, toyKey } from '../../test/support/engine/bench.ts';
import { ManualClock, settle } from '../../test/support/engine/clock.ts';
import { type ToyHooks, ToyWorld, toyProvider } from '../../test/support/engine/toy.ts';
import { openMemoryStore } from '../../test/support/store/memory.ts';
import { Engine } from './engine.ts';
import { Executor } from './executor.ts';

/** Runs until convergence. `meanwhile` runs once, during the first observation. */
async function play(meanwhile: (store: ReturnType<typeof openMemoryStore>) => Promise<unknown>) {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const world = new ToyWorld();
  const order: string[] = [];
  let once = true;
  const hooks: ToyHooks = {
    observe: async (_, fresh) => {
      order.push(fresh ? 'fresh' : 'look');
      if (once) await meanwhile(store);
      once = false;
    },
    perform: (step, effect) => {
      order.push(`${step.kind} ${step.box}`);
      effect();
    },
  };
  await createToy(store, 'a', ['x']);
  const engine = await startToyEngine({ store, clock, world, holder: 'one', hooks });
  await settle();
  await engine.close();
  return order;
}

test.each([
  ['an annotation', { annotations: { asked: 'yes' } }],
  ['the spec', { spec: { boxes: ['x'], more: true } }],
])('S11 S15 %s that arrives meanwhile is planned before any effect', async (_, change) => {
  const order = await play((store) => store.update(toyKey('a'), change));
  expect(order.slice(0, 4)).toEqual(['look', 'look', 'fresh', 'make x']);
});

test('S4 S11 a plan is not applied to an object that was recreated under the same name', async () => {
  const order = await play(async (store) => {
    await store.update(toyKey('a'), { finalizers: [], delete: true });
    await createToy(store, 'a', ['y']);
  });
  expect(order).toContain('open y');
  expect(order.join()).not.toContain('x');
});

test('an object that is still in the cache after its deletion is not planned with a new state', async () => {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const watch = store.watch.bind(store);
  store.watch = async function* (options) {
    for await (const event of watch(options)) if (event.type !== 'DELETED') yield event;
  };
  const order: string[] = [];
  const hooks: ToyHooks = {
    observe: () => void order.push('look'),
    perform: ({ kind }, effect) => {
      order.push(kind);
      effect();
    },
  };
  const { uid } = (await createToy(store, 'a', ['x'])).metadata;
  const engine = await startToyEngine({ store, clock, world: new ToyWorld(), holder: 'one', hooks });
  await store.update(toyKey('a'), { delete: true });
  await settle();
  engine.wake('Toy', uid);
  await settle();
  await engine.close();
  expect([order.at(-1), await store.loadState(uid)]).toEqual(['forget', null]);
});

/** An engine whose lease epoch the test can raise, as if the lease was lost and regained unnoticed. */
async function renewed(boxes: readonly string[], hooks: ToyHooks) {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const world = new ToyWorld();
  let later = 0;
  const engine = new Engine({ store, clock, log: silentLog, holder: 'one', kinds: ['Toy'] });
  const { informer, leases, metrics } = engine;
  const fence = (uid: string) => {
    const held = leases.fence(uid);
    return held === null ? null : { ...held, epoch: held.epoch + later };
  };
  const provider = toyProvider(world, hooks);
  const parts = { provider, store, informer, leases: { fence }, clock, log: silentLog, metrics };
  engine.add(new Executor(parts));
  const { metadata } = await createToy(store, 'a', boxes);
  const move = (): void => {
    later = 1;
  };
  const journal = async () => {
    await engine.open();
    await settle();
    await engine.close();
    const entries = await store.journal({ clusterUid: metadata.uid, limit: 10 });
    return entries.map((e) => `${e.step} ${e.target}`);
  };
  return { world, move, journal };
}

test('S9 a lease that is lost and regained during the guard allows no effect of the old epoch', async () => {
  let move = (): void => {};
  const { world, journal, ...scene } = await renewed(['x', 'y'], {
    guard: () => {
      move();
      return null;
    },
  });
  move = scene.move;
  expect(await journal()).toEqual(['make x', 'make y']);
  expect(world.effects).toEqual([]);
});

test('S9 S16 no step starts after the lease ended during the previous one', async () => {
  let move = (): void => {};
  const { journal, ...scene } = await renewed(['x'], {
    perform: (_, effect) => {
      effect();
      move();
    },
  });
  move = scene.move;
  // Opening it takes another round.
  expect(await journal()).toEqual(['make x']);
});
