import { expect, test } from 'vitest';
import { clusterKey, create, makeRig, replicaSet } from '../../../../test/support/effects/rig.ts';
import { BelayError } from '../../../base/error.ts';
import { SECOND } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { State } from '../../plan/core/types.ts';

/** A running set, and how the provider reads the world around it. */
async function input() {
  const rig = makeRig();
  const control = await rig.start('one');
  await create(rig.store, 'MongoDB', 'orders', replicaSet());
  await rig.clock.advance(5 * SECOND);
  const { provider } = control.provider;
  const observation = async (fresh: boolean) => {
    const object = (await rig.store.get(clusterKey('orders'))) as StoredObject<'MongoDB'>;
    const state = (await rig.store.loadState(object.metadata.uid))?.value as State;
    return provider.observe({ object, desired: provider.desired(object), state }, fresh);
  };
  return { ...rig, control, reading: observation };
}

test('S4 while a cluster is taken down, one host that does not list its services leaves all services unknown', async () => {
  const { store, fleet, control, reading: observation } = await input();
  await store.update(clusterKey('orders'), { spec: { ...(await specOf(store)), paused: true } });
  await store.update(clusterKey('orders'), {
    spec: { ...(await specOf(store)), suspend: true, paused: true },
  });
  expect((await observation(true)).services).toHaveLength(6);
  const services = fleet.services.bind(fleet);
  fleet.services = async (host) => {
    if (host === 'db3') throw new BelayError('NoAnswer', 'silence');
    return services(host);
  };
  expect((await observation(true)).services).toBeNull();
  fleet.connect('db3', false);
  expect((await observation(true)).services).toHaveLength(4);
  await control.close();
});

test('S4 a reading before an effect asks the hosts of the members again, whatever is remembered', async () => {
  const { store, fleet, control, reading: observation } = await input();
  await store.update(clusterKey('orders'), {
    spec: { ...(await specOf(store)), suspend: true, paused: true },
  });
  await observation(false);
  const asked = fleet.listings;
  await observation(false);
  expect(fleet.listings).toBe(asked);
  await observation(true);
  expect(fleet.listings).toBe(asked + 3);
  await control.close();
});

test('S15 facts are as good as the channel they came over', async () => {
  const { fleet, control, reading: observation } = await input();
  expect((await observation(false)).members.map((m) => m.connected)).toEqual([true, true, true]);
  fleet.connect('db2', false);
  const { members } = await observation(false);
  expect(members.map((m) => m.connected)).toEqual([true, false, true]);
  await control.close();
});

async function specOf(store: { get: (key: ReturnType<typeof clusterKey>) => Promise<StoredObject | null> }) {
  return ((await store.get(clusterKey('orders')))?.spec ?? {}) as Readonly<Record<string, unknown>>;
}
