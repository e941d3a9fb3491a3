import { afterEach, beforeEach, expect, test } from 'vitest';
import { NotifiedFleet } from '../../../../test/support/notifications.ts';
import { EXITED, statusWith } from '../../../../test/support/plan/statuses.ts';
import { MINUTE, SECOND } from '../../../base/units.ts';
import { withheld } from './heartbeat.ts';

const HEARTBEAT = { format: 'heartbeat' } as const;
let fleet: NotifiedFleet;
/** The store's method that fails. */
let broken: string | null;

beforeEach(async () => {
  fleet = new NotifiedFleet();
  broken = null;
  const store = new Proxy(fleet.store, {
    get: (target, name) =>
      name === broken
        ? () => Promise.reject(new Error('the store is unavailable'))
        : (Reflect.get(target, name) as () => unknown).bind(target),
  });
  await fleet.start('one', store);
});
afterEach(() => fleet.stop());

async function beatsIn(millis: number): Promise<number> {
  const before = fleet.attempts.length;
  await fleet.clock.advance(millis);
  return fleet.attempts.length - before;
}

test('two control planes send one heartbeat per interval, and no alerts', async () => {
  await fleet.start('two');
  await fleet.addDestination(undefined, HEARTBEAT);
  await fleet.report('shop/orders', statusWith({ 1: EXITED }));
  expect(await beatsIn(10 * MINUTE + 30 * SECOND)).toBe(10);
  await fleet.stop(fleet.attempts.at(-1)?.by);
  expect(await beatsIn(5 * MINUTE)).toBe(5);
  expect(fleet.alerts).toEqual([]);
  expect(await fleet.delivery()).toMatchObject({ queued: 0, delivered: [{ summary: 'heartbeat' }] });
});

test.each(['commit', 'heartbeat', 'getSetting'])(
  'heartbeats stop while the store fails in %s',
  async (method) => {
    await fleet.addDestination(undefined, HEARTBEAT);
    expect(await beatsIn(90 * SECOND)).toBe(1);
    broken = method;
    expect(await beatsIn(10 * MINUTE)).toBe(0);
    broken = null;
    expect(await beatsIn(3 * MINUTE)).toBeGreaterThan(0);
    expect(await beatsIn(3 * MINUTE)).toBe(3);
  },
);

test.each([{ store: 'StoreDamaged' }, { rolledBack: true }, { agents: 'Isolated' as const }])(
  'a heartbeat is withheld with %o',
  (fault) => {
    const ready = { store: 'ok', agents: 'ok', rolledBack: false, leases: 1, controlPlanes: 1 } as const;
    expect(withheld(ready)).toBeNull();
    expect(withheld({ ...ready, ...fault })?.message).toMatch(/^withheld/);
  },
);

test('a failed heartbeat is shown and retried within its interval, and a shorter interval applies at once', async () => {
  fleet.answer = async () => ({ message: 'refused', retryAfter: 60 * MINUTE });
  await fleet.addDestination(undefined, HEARTBEAT);
  expect(await beatsIn(150 * SECOND)).toBe(2);
  expect((await fleet.delivery())?.failure).toMatchObject({ message: 'refused', attempts: 3 });
  fleet.answer = async () => null;
  await fleet.addDestination(undefined, { ...HEARTBEAT, interval: '1h' });
  expect((await fleet.delivery())?.failure).toBeUndefined();
  await fleet.addDestination(undefined, { ...HEARTBEAT, interval: '10s' });
  expect(await beatsIn(65 * SECOND)).toBe(6);
});

test('a destination changes from alerts to heartbeats and back', async () => {
  fleet.answer = async () => ({ message: 'refused' });
  await fleet.addDestination();
  await fleet.report('shop/orders', statusWith({ 1: EXITED }));
  await fleet.clock.advance(MINUTE);
  await fleet.addDestination(undefined, HEARTBEAT);
  expect(await fleet.delivery()).toMatchObject({ firing: 0, queued: 0 });
  await fleet.report('shop/orders', statusWith());
  await fleet.addDestination();
  await fleet.clock.advance(MINUTE);
  expect(await fleet.delivery()).toEqual({ firing: 0, queued: 0, delivered: [] });
});
