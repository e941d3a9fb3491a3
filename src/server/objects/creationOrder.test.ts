/** A database and its requests, after the clock was set back by a day. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type ApiRig, makeApi, orders } from '../../../test/support/server/rig.ts';
import { DAY, MINUTE } from '../../base/units.ts';
import { admit } from './admission.ts';
import { earliestCreation } from './creationOrder.ts';

let api: ApiRig;
beforeEach(async () => {
  api = await makeApi();
});
afterEach(() => api.close());

const KEY = { kind: 'Operation', namespace: 'default', name: 'restart' } as const;
const RESTART = { type: 'Restart', mongodbResourceRef: { name: 'orders' } };
const stateOfRestart = async () => (await api.store.get(KEY))?.status?.state;

async function createDatabaseAt(time: number): Promise<void> {
  const admitted = admit(orders(), null, api.clock.now());
  if (admitted.kind !== 'object') throw new Error(`admitted as ${admitted.kind}`);
  const { key, object, finalizers } = admitted;
  await api.store.create({ ...key, spec: object.spec, finalizers, notBefore: time });
  await api.clock.advance(MINUTE);
}

test('a database that was created while the clock was ahead runs its operations', async () => {
  await createDatabaseAt(api.clock.now() + DAY);
  const body = { metadata: { name: KEY.name }, spec: RESTART };
  await api.call('POST', '/api/v1/namespaces/default/operations', { body });
  await api.clock.advance(10 * MINUTE);
  expect(await stateOfRestart()).toBe('Succeeded');
});

test.each(['Restore', 'Rehearsal'])('a %s is not dated before its database', async (kind) => {
  const tomorrow = api.clock.now() + DAY;
  await createDatabaseAt(tomorrow);
  const deps = { store: api.store, informer: { get: () => null, all: () => [], onChange: () => () => {} } };
  expect(await earliestCreation(deps, { ...KEY, kind }, RESTART)).toBe(tomorrow);
});

test("a new database does not run an earlier one's operation from the time when the clock was ahead", async () => {
  await api.store.create({
    ...KEY,
    spec: RESTART,
    status: { state: 'Waiting' },
    notBefore: api.clock.now() + DAY,
  });
  await api.clock.advance(MINUTE);
  await api.call('POST', '/api/v1/apply', { body: orders() });
  await api.clock.advance(10 * MINUTE);
  expect(await stateOfRestart()).toBe('Waiting');
});
