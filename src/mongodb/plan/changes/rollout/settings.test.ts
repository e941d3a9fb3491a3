import { expect, test } from 'vitest';
import { desired } from '../../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../../test/support/plan/play.ts';
import type { Step, StepOutcome } from '../../core/decisions.ts';
import type { OperationRequest } from '../../core/operations/types.ts';
import type { Desired, Observed } from '../../core/types.ts';
import { operationRefusal } from '../../operations.ts';
import { applyOutcome, startStep } from '../../steps.ts';

class Current extends Play {
  /** The next outcome of a command, by member. */
  readonly outcomes = new Map<string, StepOutcome>();
  preflights: NonNullable<Observed['preflights']> = [];

  override reading(): Observed {
    return { ...super.reading(), preflights: this.preflights };
  }

  override perform(step: Step): void {
    const outcome =
      step.kind === 'applySettings' || step.kind === 'switchover'
        ? this.outcomes.get(step.member)
        : undefined;
    if (outcome === undefined) super.perform(step);
    else
      this.state = applyOutcome(startStep(this.state, step, 'id', this.now), step, 'id', outcome, this.now);
  }

  change(fields: Partial<Desired>): this {
    this.desired = { ...this.desired, ...fields, generation: this.desired.generation + 1 };
    return this;
  }

  steps(): readonly string[] {
    return this.toTheEnd().filter((line) => !line.startsWith('wait'));
  }
}

const mongodConfig = { operationProfiling: { slowOpThresholdMs: 50 } };
const changed = (): Current => new Current(desired()).change({ mongodConfig });
const failed = (code: string): StepOutcome => ({ kind: 'failed', code, message: 'no', retry: 'never' });
const ALL = ['applySettings orders-2', 'applySettings orders-1', 'applySettings orders-0', 'converged'];

test('settings reach one member at a time, the primary last, even outside a maintenance window', () => {
  const windows = [{ cron: '0 2 * * 6', timeZone: 'UTC', durationMillis: 3_600_000, text: 'Sat' }];
  expect(changed().change({ windows }).toTheEnd()).toEqual(ALL);
});

test.each([{ kind: 'running', detail: 'checking' }, { kind: 'unknown' }] as const)(
  'a configuration check that is $kind lets no later member go first',
  (facts) => {
    const set = changed();
    set.preflights = [{ member: 'orders-1', host: 'db2', facts }];
    expect([set.pass(), set.pass()]).toEqual([ALL[0], 'wait OperationRunning']);
    set.preflights = [];
    expect(set.toTheEnd()).toEqual(ALL.slice(1));
  },
);

test.each<Partial<Desired>>([
  { memoryBytes: 2 ** 32 },
  { mongodConfig: { ...mongodConfig, net: { maxIncomingConnections: 500 } } },
  {
    mongodConfig: {
      ...mongodConfig,
      setParameter: { authenticationMechanisms: 'SCRAM-SHA-256,MONGODB-X509' },
    },
  },
])('with %j as well, every member restarts once', (fields) => {
  expect(changed().change(fields).steps().join()).toBe(
    'reload orders-2,reload orders-1,stepDown orders-0,reload orders-0,converged',
  );
});

test('a member that cannot make the change while it runs is restarted', () => {
  const set = changed();
  set.outcomes.set('orders-2', failed('RestartRequired'));
  expect(set.steps()).toEqual([...ALL.slice(0, 3), 'reload orders-2', 'converged']);
  expect(set.state.retries).toEqual([]);
});

test('a member that is down holds up no other, and gets the settings last', () => {
  const set = changed();
  set.crash(2);
  expect([set.pass(), set.pass(), set.pass()]).toEqual([...ALL.slice(1, 3), 'reload orders-2']);
});

test('a refused value reaches no other member, not even one that is down, and reverting ends the block', () => {
  const set = changed();
  set.crash(1);
  set.outcomes.set('orders-2', failed('SettingRefused'));
  expect([set.pass(), set.pass(), set.pass()]).toEqual([ALL[0], ...Array(2).fill('blocked ProcessFailing')]);
  set.crash(1, false);
  // A change in the cluster makes Belay ask the same member again.
  expect(set.toTheEnd()).toEqual([ALL[0], 'blocked SnapshotRejected']);
  expect(set.change({ mongodConfig: {} }).pass()).toBe('converged');
  expect(set.state.retries).toEqual([]);
});

test('reverting after a lost reply reaches the member that may have the change', () => {
  const set = changed();
  set.outcomes.set('orders-2', { kind: 'unknown', message: 'no reply' });
  set.pass();
  set.outcomes.clear();
  expect(set.change({ mongodConfig: {} }).toTheEnd()).toEqual([ALL[0], 'converged']);
});

const switchover = (member: string): OperationRequest => ({
  uid: 'op',
  name: 'op',
  spec: { type: 'Switchover', mongodbResourceRef: { name: 'orders' }, member },
  createdAt: 0,
  cancelRequested: false,
});

const withRow = (index: number, row: object) => (set: Current) => {
  set.config = {
    ...set.config,
    members: set.config.members.map((m, i) => (i === index ? { ...m, ...row } : m)),
  };
};

test.each<[string, (set: Current) => unknown]>([
  ['it is down', (set) => set.crash(1)],
  ['priority 0', withRow(1, { priority: 0 })],
  ['no vote', withRow(1, { priority: 0, votes: 0 })],
  ['orders-0 has a higher priority', withRow(0, { priority: 2 })],
])('a switchover is refused: %s', (reason, prepare) => {
  const set = new Current(desired());
  prepare(set);
  const input = { observed: set.reading(), desired: set.desired, state: set.state, now: 0 };
  expect(operationRefusal(input, switchover('orders-1'))).toContain(reason);
});

test('a switchover whose member is not elected fails after two attempts', () => {
  const set = new Current(desired());
  set.requests = [switchover('orders-1')];
  set.outcomes.set('orders-1', { kind: 'failed', code: 'NotElected', message: 'it lost', retry: 'later' });
  expect(set.toTheEnd(200).filter((line) => line.startsWith('switchover'))).toHaveLength(2);
  expect(set.state).toMatchObject({
    retries: [],
    ended: [{ state: 'Failed', message: expect.stringContaining('it lost') }],
  });
});
