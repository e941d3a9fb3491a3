import { expect, test } from 'vitest';
import { silentLog } from '../../test/support/engine/bench.ts';
import { ManualClock } from '../../test/support/engine/clock.ts';
import { openMemoryStore } from '../../test/support/store/memory.ts';
import { BelayError } from '../base/error.ts';
import { SECOND } from '../base/units.ts';
import { LeaseKeeper, type LeaseOptions } from './leases.ts';
import type { Store } from './store.ts';

function scene() {
  const clock = new ManualClock();
  const store = openMemoryStore({ clock });
  const events: string[] = [];
  const keeper = (
    holder: string,
    over: LeaseOptions['store'] = store,
    more: Partial<LeaseOptions> = {},
  ): LeaseKeeper =>
    new LeaseKeeper({
      store: over,
      clock,
      log: silentLog,
      holder,
      partitions: 4,
      onGained: (partitions) => events.push(`${holder} gained ${partitions.size}`),
      onLost: (partitions) => events.push(`${holder} lost ${partitions.size}`),
      ...more,
    });
  return { clock, store, events, keeper };
}

/** A store that can be cut off. */
function cuttable(store: Store) {
  const state = { down: false };
  const heartbeat: Store['heartbeat'] = async (...args) => {
    if (state.down) throw new BelayError('StoreUnavailable', 'cut off');
    return store.heartbeat(...args);
  };
  return {
    state,
    store: {
      heartbeat,
      acquireLeases: store.acquireLeases.bind(store),
      releaseLeases: () => Promise.resolve(),
    },
  };
}

test('one write renews all leases, and the epoch stays while the holder does', async () => {
  const { clock, store, keeper } = scene();
  const one = keeper('one');
  await one.open();
  const fence = one.fence('x');
  const { writes } = store;
  await clock.advance(15 * SECOND);
  expect(store.writes - writes).toBe(10);
  expect(one.fence('x')).toEqual(fence);
  await one.close();
});

test('S9 a holder that cannot renew stops before another can start', async () => {
  const { clock, store, events, keeper } = scene();
  const cut = cuttable(store);
  const one = keeper('one', cut.store);
  const two = keeper('two');
  await one.open();
  await two.open();
  await clock.advance(2 * SECOND);
  cut.state.down = true;
  let gap = 0;
  for (let i = 0; i < 100; i++) {
    await clock.advance(100);
    const first = one.fence('x');
    const second = two.fence('x');
    expect(first !== null && second !== null).toBe(false);
    if (first === null && second === null) gap++;
  }
  expect(gap).toBeGreaterThan(0);
  expect(two.fence('x')?.epoch).toBe(2);
  expect(events).toEqual(['one gained 4', 'one lost 4', 'two gained 4']);
});

test('a short outage of the store costs nothing', async () => {
  const { clock, store, events, keeper } = scene();
  const cut = cuttable(store);
  const one = keeper('one', cut.store);
  await one.open();
  cut.state.down = true;
  await clock.advance(2 * SECOND);
  cut.state.down = false;
  await clock.advance(10 * SECOND);
  expect(one.fence('x')?.epoch).toBe(1);
  expect(events).toEqual(['one gained 4']);
});

test('L1 a lease that lapsed briefly is announced again, for the objects that were refused meanwhile', async () => {
  const { clock, store, events, keeper } = scene();
  let slow = 0;
  const heartbeat: Store['heartbeat'] = async (...args) => {
    if (slow > 0) await new Promise<void>((resolve) => clock.at(clock.now() + slow, resolve));
    return store.heartbeat(...args);
  };
  const one = keeper(
    'one',
    {
      heartbeat,
      acquireLeases: store.acquireLeases.bind(store),
      releaseLeases: () => Promise.resolve(),
    },
    { onGained: (_, isGained) => events.push(['x', 'y'].filter(isGained).join()) },
  );
  await one.open();
  expect(one.untilRenewed('x')).toBeNull();
  slow = 3 * SECOND;
  await clock.advance(4 * SECOND);
  expect(one.fence('x')).toBeNull();
  const renewed = one.untilRenewed('y')?.then(() => one.fence('y'));
  slow = 0;
  await clock.advance(1 * SECOND);
  expect(one.fence('x')?.epoch).toBe(1);
  expect(events).toEqual(['x,y', 'x']);
  expect(await renewed).toMatchObject({ epoch: 1 });
});

test('a clock that is set back does not make a lease longer', async () => {
  const { clock, store, keeper } = scene();
  const cut = cuttable(store);
  let shift = 0;
  const jumping = {
    now: () => clock.now() + shift,
    monotonic: () => clock.now(),
    at: (time: number, call: () => void) => clock.at(time - shift, call),
  };
  const one = new LeaseKeeper({
    store: cut.store,
    clock: jumping,
    log: silentLog,
    holder: 'one',
    onGained: () => {},
    onLost: () => {},
  });
  await one.open();
  const two = keeper('two');
  cut.state.down = true;
  shift = -3600 * SECOND;
  await clock.advance(4 * SECOND);
  expect(one.fence('x')).toBeNull();
  await two.open();
});

test('released leases are free at once', async () => {
  const { keeper, events } = scene();
  const one = keeper('one');
  await one.open();
  await one.close();
  const two = keeper('two');
  await two.open();
  expect(two.held).toBe(4);
  expect(events).toEqual(['one gained 4', 'two gained 4']);
});

test('partitions are shared evenly, follow the agents, and never have two holders', async () => {
  const { clock, store, keeper } = scene();
  const reach = [0, 1, 2].map(() => ({ agents: 3, unreachable: [] as number[] }));
  const keepers = [0, 1, 2].map((i) =>
    keeper(`p${i}`, store, { partitions: 16, reachability: () => reach[i]! }),
  );
  const after = async (seconds: number) => {
    for (let tick = 0; tick < seconds * 10; tick++) {
      await clock.advance(100);
      const held = keepers.flatMap((k) => k.partitions.flatMap((holds, p) => (holds ? [p] : [])));
      expect(new Set(held).size).toBe(held.length);
    }
    return keepers.map((k) => k.held);
  };
  for (const each of keepers) await each.open().then(() => after(0.4));
  expect((await after(15)).sort()).toEqual([5, 5, 6]);
  const epochs = () => keepers[0]!.last!.leases.map((lease) => lease.epoch);
  const settled = epochs();
  reach[0] = { agents: 0, unreachable: [] };
  await after(2);
  reach[0] = { agents: 3, unreachable: [] };
  await after(15);
  expect(epochs()).toEqual(settled);

  reach[0] = { agents: 0, unreachable: [] };
  expect(await after(8)).toEqual([0, 8, 8]);
  expect(keepers.map((k) => k.isolated)).toEqual([true, false, false]);

  // Only the isolated control plane reaches the members of partition 1.
  reach.splice(
    0,
    3,
    { agents: 1, unreachable: [3] },
    { agents: 3, unreachable: [1, 1] },
    { agents: 3, unreachable: [0, 1] },
  );
  await after(15);
  expect(keepers.map((k) => k.partitions.slice(0, 2))).toEqual([
    [false, true],
    [false, false],
    [true, false],
  ]);
});

test('balancing waits for running reconciles, with a bound', async () => {
  const { clock, store, keeper } = scene();
  const one = keeper('one', store, { isBusy: () => true });
  await one.open();
  await keeper('two').open();
  await clock.advance(50 * SECOND);
  expect(one.held).toBe(4);
  await clock.advance(15 * SECOND);
  expect(one.held).toBe(2);
});

test('the leases of a release without heartbeats are left alone until they expire', async () => {
  const { clock, store, keeper } = scene();
  await store.acquireLeases(['clusters/0', 'clusters/1'], 'old', 60 * SECOND, clock.now());
  const one = keeper('one');
  await one.open();
  await clock.advance(59 * SECOND);
  expect(one.partitions).toEqual([false, false, true, true]);
  await clock.advance(3 * SECOND);
  expect(one.held).toBe(4);
});
