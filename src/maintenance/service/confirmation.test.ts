import { expect, onTestFinished, test } from 'vitest';
import { FakeFleet, fakeReplicaSet, quiet } from '../../../test/support/maintenance/fakeFleet.ts';
import { HOSTS, host, member, stage, states, task } from '../../../test/support/maintenance/stage.ts';
import type { FreshHealth } from '../../mongodb/plan/core/freshHealth.ts';
import { Confirmation, Unconfirmed } from './confirmation.ts';
import { LiveFleet } from './fleet.ts';
import { CONFIRMATION_AGE, CONFIRMATION_ROUNDS } from './limits.ts';
import { MaintenanceService } from './service.ts';

const HEALTHY: FreshHealth = { healthy: true, primary: false };

/** A replica set whose status says that all members are healthy, whatever an observation finds. */
class ObservedFleet extends FakeFleet {
  readonly health = new Map(['a-0', 'a-1', 'a-2'].map((name) => [name, HEALTHY]));
  answered: Promise<void> = Promise.resolve();
  observations = 0;

  async observe(): Promise<ReadonlyMap<string, FreshHealth>> {
    this.observations++;
    await this.answered;
    return new Map(this.health);
  }
}

async function open() {
  const { store, clock } = stage();
  const source = new ObservedFleet({ 'mongodb/default/a': fakeReplicaSet('a', HOSTS) });
  const maintenance = new MaintenanceService({ store, clock, log: quiet, source });
  await maintenance.open();
  onTestFinished(() => maintenance.close());
  return { maintenance, source, clock };
}

test('S13 no request is granted while a fresh observation misses another voter', async () => {
  const { maintenance, source } = await open();
  source.health.delete('a-2');
  expect(states(await maintenance.create(task('dry', ['h1'], { dryRun: true }), undefined))).toEqual([
    'h1 PENDING',
  ]);
  expect((await maintenance.acquire(member('a-1'))).kind).toBe('refused');
  await maintenance.release(member('a-1').id);
  expect(states(await maintenance.create(task('t', ['h1']), undefined))).toEqual(['h1 PENDING']);
  source.health.set('a-2', { healthy: false, primary: false });
  expect(states(await maintenance.refresh('t'))).toEqual(['h1 PENDING']);
  source.health.set('a-2', HEALTHY);
  expect(states(await maintenance.refresh('t'))).toEqual(['h1 PERFORMED']);
});

test('S3 a member that has just been elected steps down first', async () => {
  const { maintenance, source } = await open();
  source.health.set('a-1', { healthy: true, primary: true });
  const reply = await maintenance.create(task('t', ['h1'], { stepDown: true }), undefined);
  expect(reply.groups.flat()[0]?.refusal?.reason).toBe('PrimaryStepsDown');
});

test('a slow observation delays no other request, and a lock granted meanwhile counts', async () => {
  const { maintenance, source } = await open();
  const { promise, resolve } = Promise.withResolvers<void>();
  source.answered = promise;
  const slow = maintenance.create(task('slow', ['h1']), undefined);
  expect(states(await maintenance.create(task('forced', ['h0'], { mode: 'force' }), undefined))).toEqual([
    'h0 PERFORMED',
  ]);
  resolve();
  expect(states(await slow)).toEqual(['h1 PENDING']);
  await maintenance.refresh('slow');
  expect(source.observations).toBe(1);
});

test('an expired observation is repeated a bounded number of times; then the members are unknown', async () => {
  const { source, clock } = await open();
  let now = 0;
  const confirmation = new Confirmation(source, { now: () => now, at: (time, call) => clock.at(time, call) });
  const live = new LiveFleet(source);
  live.refresh(now);
  for (let round = 0; round <= CONFIRMATION_ROUNDS; round++) {
    expect(() => confirmation.require(live.fleet, [{ action: host('h1') }])).toThrow(Unconfirmed);
    await confirmation.observe();
    now += CONFIRMATION_AGE + 1;
  }
  confirmation.require(live.fleet, [{ action: host('h1') }]);
  expect(
    confirmation
      .parts(live)
      .get('mongodb/default/a')
      ?.nodes.map((node) => node.state),
  ).toEqual(['unknown', 'unknown', 'unknown']);
});

test('S13 requests that are made together share one observation, and count each other', async () => {
  const { maintenance, source } = await open();
  const requests = [member('a-1'), member('a-2')];
  expect((await maintenance.acquireEach(requests)).map(({ kind }) => kind)).toEqual(['granted', 'refused']);
  expect(source.observations).toBe(1);
  await maintenance.release(...requests.map(({ id }) => id));
  expect(maintenance.holds('')).toEqual([]);
});
