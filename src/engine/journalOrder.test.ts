import { expect, test } from 'vitest';
import { createToy, silentLog, startToyEngine } from '../../test/support/engine/bench.ts';
import { ManualClock, settle } from '../../test/support/engine/clock.ts';
import { type ToyHooks, type ToyState, ToyWorld, toyProvider } from '../../test/support/engine/toy.ts';
import { openMemoryStore } from '../../test/support/store/memory.ts';
import { BelayError } from '../base/error.ts';
import { Engine } from './engine.ts';
import { Executor } from './executor.ts';
import { LeaseKeeper } from './leases.ts';
import { LEASE_MARGIN, LEASE_TTL } from './limits.ts';
import type { Batch, Store } from './store.ts';

const same = (state: ToyState): ToyState => state;

function scene(commit: (batch: Batch, go: () => ReturnType<Store['commit']>) => ReturnType<Store['commit']>) {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const world = new ToyWorld();
  const inner = store.commit.bind(store);
  store.commit = (batch) => commit(batch, () => inner(batch));
  const start = (hooks: ToyHooks = {}) => startToyEngine({ store, clock, world, holder: 'one', hooks });
  return { clock, store, world, start };
}

test('S16 A2.7 no effect begins before its intent is committed', async () => {
  let release = (): void => {};
  const gate = new Promise<void>((resolve) => {
    release = resolve;
  });
  const { store, world, start } = scene(async (batch, go) => {
    if (batch.intents !== undefined) await gate;
    return go();
  });
  await createToy(store, 'a', ['x']);
  const engine = await start();
  await settle();
  expect(world.effects).toEqual([]);
  release();
  await settle();
  expect(world.effects.map((e) => e.kind)).toEqual(['make', 'open']);
  await engine.close();
});

test('S16 an intent that cannot be written has no effect', async () => {
  const { clock, store, world, start } = scene(async (batch, go) => {
    if (batch.intents !== undefined) throw new BelayError('StoreUnavailable', 'cut off');
    return go();
  });
  await createToy(store, 'a', ['x']);
  const engine = await start();
  await clock.advance(60_000);
  expect(world.effects).toEqual([]);
  await engine.close();
});

test('S9 every commit of an engine carries its fence', async () => {
  const unfenced: Batch[] = [];
  const { store, world, start } = scene((batch, go) => {
    if (batch.fence === undefined) unfenced.push(batch);
    return go();
  });
  await createToy(store, 'a', ['x']);
  const engine = await start();
  await settle();
  expect([world.effects.length, unfenced]).toEqual([2, []]);
  await engine.close();
});

test('S1 S6 the guard checks a fresh observation, taken between the intent and the effect', async () => {
  const order: string[] = [];
  const { store, start } = scene((batch, go) => {
    if (batch.intents !== undefined) order.push('intent');
    return go();
  });
  await createToy(store, 'a', ['x']);
  const engine = await start({
    observe: (_, fresh) => {
      order.push(fresh ? 'fresh' : 'look');
    },
    guard: () => {
      order.push('guard');
      return null;
    },
    perform: (step, effect) => {
      order.push(step.kind);
      effect();
    },
  });
  await settle();
  const one = (effect: string): readonly string[] => ['look', 'intent', 'fresh', 'guard', effect];
  expect(order).toEqual([...one('make'), ...one('open'), 'look']);
  await engine.close();
});

test("S9 a lease that ends during the guard's observation allows no effect", async () => {
  const { store, world, start } = scene((_, go) => go());
  await createToy(store, 'a', ['x']);
  let stop = (): void => {};
  const engine = await start({
    guard: () => {
      stop();
      return null;
    },
    observe: () => {},
  });
  stop = () => engine.leases.stop();
  await store.update({ kind: 'Toy', namespace: 'default', name: 'a' }, { spec: { boxes: ['x', 'y'] } });
  const before = world.effects.length;
  await settle();
  expect(world.effects.slice(before)).toEqual([]);
  expect(
    await store.openIntents((await store.list({ kind: 'Toy' })).items[0]?.metadata.uid ?? ''),
  ).toHaveLength(1);
  await engine.close();
});

test('S10 a repeated step is a new attempt with its own id, even if the state is unchanged', async () => {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const world = new ToyWorld();
  const forgetful = { ...toyProvider(world), start: same, cancel: same, applyOutcome: same };
  const life = async (holder: string): Promise<Engine> => {
    const engine = new Engine({ store, clock, log: silentLog, holder, kinds: ['Toy'] });
    const { informer, leases, metrics } = engine;
    engine.add(
      new Executor({ provider: forgetful, store, informer, leases, clock, log: silentLog, metrics }),
    );
    await engine.open();
    await clock.advance(2_000);
    return engine;
  };
  const { metadata } = await createToy(store, 'a', ['x']);
  const ids: string[] = [];
  let engine = await life('one');
  for (let effort = 0; effort < 4; effort++) {
    if (effort === 2) {
      await engine.close();
      engine = await life('two');
    }
    world.made.delete('x');
    engine.wake('Toy', metadata.uid);
    await clock.advance(2_000);
    expect(world.made.has('x'), `effort ${effort}`).toBe(true);
  }
  ids.push(...world.effects.filter((e) => e.kind === 'make').map((e) => e.stepId));
  expect([ids.length, new Set(ids).size]).toEqual([5, 5]);
  await engine.close();
});

test('S9 a lease counts from its request, not from the response', async () => {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  let asked = 0;
  const slow = async (...args: Parameters<Store['heartbeat']>) => {
    // Only the first request gets a response, and it is late.
    if (asked++ > 0) throw new BelayError('StoreUnavailable', 'cut off');
    const leases = await store.heartbeat(...args);
    await new Promise<void>((resolve) => clock.at(clock.now() + LEASE_MARGIN, resolve));
    return leases;
  };
  const keeper = new LeaseKeeper({
    store: {
      heartbeat: slow,
      acquireLeases: store.acquireLeases.bind(store),
      releaseLeases: () => Promise.resolve(),
    },
    clock,
    log: silentLog,
    holder: 'one',
    onGained: () => {},
    onLost: () => {},
  });
  const opening = keeper.open();
  await clock.advance(LEASE_MARGIN);
  await opening;
  expect(keeper.fence('x')).not.toBeNull();
  await clock.advance(LEASE_TTL - 2 * LEASE_MARGIN - 1);
  expect(keeper.fence('x')).not.toBeNull();
  await clock.advance(1);
  expect(keeper.fence('x')).toBeNull();
  await keeper.close();
});
