import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { desired } from '../../../../../test/support/plan/fixtures.ts';
import { DAY, HOUR, MINUTE } from '../../../../base/units.ts';
import { EPOCH_STEP } from '../../../../protocol/dataDirectory.ts';
import type { DatabaseFacts } from '../../../../protocol/facts.ts';
import { epochAt, withPredecessor } from '../../core/activity/clients.ts';
import type { StepOutcome } from '../../core/decisions.ts';
import type { RunningOperation } from '../../core/operations/types.ts';
import { withViews } from '../../core/planner.ts';
import { applyOutcome } from '../../steps.ts';
import { withBackup } from '../backup/state.ts';
import { nextEpoch } from './memberData.ts';
import { restartWarnings, trackTerms } from './terms.ts';

const NOW = Date.parse('2027-01-01');
const AHEAD = epochAt(NOW) + 3 * EPOCH_STEP;
const FAILED = { kind: 'failed', code: 'NoAnswer', message: 'timed out', retry: 'later' } as const;

class Fixture extends BackupFixture {
  constructor() {
    super({}, (change) => desired({ ...change, tlsMode: 'disabled' }));
    this.now = NOW;
    // No scheduled backup is due after this leap in time.
    this.state = withBackup(this.state, { schedules: [] });
    this.perform();
  }

  follow(term: number, addresses: readonly string[] = []): void {
    this.state = withPredecessor(this.state, { term, addresses }, this.now);
  }

  end(kind: string, outcome: StepOutcome): void {
    const step = this.steps().find((each) => each.kind === kind) ?? expect.unreachable(kind);
    this.state = applyOutcome(this.state, step, 'id', outcome, this.now);
  }

  report(change: Partial<Extract<DatabaseFacts, { kind: 'reachable' }>>): void {
    this.observed = {};
    const members = this.scene().observed.members.map(({ facts, ...member }) => ({
      ...member,
      facts:
        facts?.database?.kind === 'reachable'
          ? { ...facts, database: { ...facts.database, ...change } }
          : facts,
    }));
    this.observed = { members };
  }

  missEarlierData(): void {
    const missing = [{ directory: 'default/orders-0badcafe', backup: 'old', time: 0, replaysOplog: true }];
    this.state = { ...this.state, earlierData: { missing } };
  }

  get warnings(): string {
    return restartWarnings(this.scene())
      .map(({ message }) => message)
      .join();
  }
}

test.each([
  ['was ahead of the clock', AHEAD, AHEAD + EPOCH_STEP],
  ['only had elections', 0, epochAt(NOW)],
])('a database exceeds the term of a predecessor that %s, before its first backup', (_, earlier, term) => {
  const f = new Fixture();
  f.follow(earlier);
  f.add('first', 'Waiting');
  expect(f.perform()).toMatchObject([{ kind: 'raiseTerm', via: 'orders-0', term }]);
  expect(f.steps().map(({ kind }) => kind)).toContain('pbmJob');
  expect(f.warnings).toBe('');
  f.now -= 100 * DAY;
  expect(nextEpoch({ ...f.scene(), all: [] })).toBe(term + EPOCH_STEP);
});

test('without a record of the predecessor, its term comes from the storage', () => {
  const f = new Fixture();
  f.missEarlierData();
  expect(f.steps()).toEqual([{ kind: 'findEarlierTerm', storage: 'main', parent: 'default' }]);
  f.end('findEarlierTerm', { kind: 'done', result: { term: AHEAD } });
  expect(f.perform()).toMatchObject([{ kind: 'raiseTerm', term: AHEAD + 3 * EPOCH_STEP }]);
});

test('a term that is already above the recorded one causes no second election', () => {
  const f = new Fixture();
  f.follow(AHEAD);
  f.perform();
  f.missEarlierData();
  f.end('findEarlierTerm', { kind: 'done', result: { term: AHEAD + 5 } });
  expect(f.scene().state.clients?.raises).toBeUndefined();
});

test('steps that keep failing hold up no backup, and the status asks for a restart for a day', () => {
  const f = new Fixture();
  f.missEarlierData();
  f.add('first', 'Waiting');
  for (const kind of ['findEarlierTerm', 'raiseTerm'])
    for (let attempt = 0; attempt < 4; attempt++) {
      f.end(kind, FAILED);
      f.now += MINUTE;
    }
  expect(f.steps().map(({ kind }) => kind)).toContain('pbmJob');
  expect(f.warnings).toMatch(/^restart the applications .* lower election term/);
  f.now += DAY;
  expect(f.warnings).toBe('');
});

test('a forced reconfiguration skips the elections that the lost members may have held', () => {
  const f = new Fixture();
  f.report({ term: 7 });
  const { state, observed } = f.scene();
  const work = { kind: 'ForceReconfig', replicaSet: 'orders', via: 'orders-0', keep: [], sentAt: NOW };
  const operation = { uid: 'o', work } as unknown as RunningOperation;
  const input = withViews({ state: { ...state, operation }, desired: f.desired, observed, now: NOW });
  f.state = { ...trackTerms(input), operation: null };
  expect(f.steps()).toMatchObject([{ kind: 'raiseTerm', term: 1007 }]);
});

test('the status names a new CA and new addresses', () => {
  const f = new Fixture();
  f.desired = { ...f.desired, tlsMode: 'requireTLS' };
  f.follow(0, ['elsewhere:27017']);
  expect(f.warnings).toContain('has a new CA and has other addresses');
});

test('the status names a cluster time in the future that the members no longer have', () => {
  const f = new Fixture();
  f.report({ futureClusterTime: NOW + HOUR });
  expect(f.warnings).toBe('');
  f.report({ term: null });
  expect(f.warnings).toBe('');
  f.report({});
  expect(f.warnings).toContain('may refuse their cluster time until 2027-01-01T01:00:00Z');
  f.now += HOUR;
  expect(f.warnings).toBe('');
});
