import { expect, test } from 'vitest';
import { desired } from '../../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../../test/support/plan/play.ts';
import { HOUR, MIB, MINUTE } from '../../../../base/units.ts';
import { type CompactionReport, INHERITED_JOB } from '../../../../protocol/compaction.ts';
import type { Step } from '../../core/decisions.ts';
import type { OperationRequest } from '../../core/operations/types.ts';
import type { Observed } from '../../core/types.ts';
import { operationRefusal } from '../../operations.ts';
import { plan } from '../../plan.ts';
import { underWay } from '../../steps.ts';

const REQUEST: OperationRequest = {
  uid: 'c',
  name: 'orders-compact',
  spec: { type: 'Compact', collections: [], mongodbResourceRef: { name: 'orders' } },
  createdAt: 0,
  cancelRequested: false,
};

/** A job runs until the test ends it, or the planner stops it. */
class Compaction extends Play {
  override requests = [REQUEST];
  readonly reports = new Map<string, CompactionReport>();

  override reading(): Observed {
    const observed = super.reading();
    const members = observed.members.map((member) => {
      const compaction = this.reports.get(member.name);
      return {
        ...member,
        facts: member.facts && {
          ...member.facts,
          ...(compaction && { compaction }),
        },
      };
    });
    return { ...observed, members };
  }

  override perform(step: Step): void {
    super.perform(step);
    const empty = { message: 'compacting a.b', found: [], freedBytes: 0, largest: [], unusedBytes: 0 };
    if (step.kind === 'compact') this.reports.set(step.member, { ...empty, id: step.id, state: 'running' });
    if (step.kind === 'stopCompaction') this.end('stopped');
  }

  /** Ends the running job, and returns the next steps or waits. */
  end(state: CompactionReport['state'], freedBytes = 0): this {
    const largest = [{ namespace: 'a.b', bytes: freedBytes }];
    for (const [name, report] of this.reports)
      if (report.state === 'running') this.reports.set(name, { ...report, state, freedBytes, largest });
    return this;
  }

  get locked(): readonly string[] {
    return underWay(this.state, this.desired);
  }
}

test('the secondaries go first, one at a time, and the primary steps down once', () => {
  const set = new Compaction(desired());
  expect([set.pass(), set.pass(), set.locked]).toEqual(['compact orders-1', 'wait Compacting', ['orders-1']]);
  expect(set.end('succeeded', MIB).pass()).toBe('compact orders-2');
  expect(set.end('succeeded', MIB).pass()).toBe('stepDown orders-0');
  set.states = ['PRIMARY', 'SECONDARY', 'SECONDARY'];
  expect(set.pass()).toBe('compact orders-0');
  expect([set.end('succeeded', 2 * MIB).pass(), set.locked]).toEqual(['converged', []]);
  expect(set.state.ended[0]?.message).toBe(
    'returned 4 MiB: 2 MiB on orders-0, 1 MiB on orders-1, 1 MiB on orders-2; in all, 4 MiB of a.b',
  );
});

test('with nothing to return there is no election', () => {
  const set = new Compaction(desired());
  expect([set.pass(), set.end('succeeded').pass(), set.end('succeeded').pass()].at(-1)).toBe(
    'compact orders-0',
  );
});

test('a job stops while another member is down, and continues afterwards', () => {
  const set = new Compaction(desired());
  set.pass();
  set.crash(2);
  expect(set.pass()).toBe('stopCompaction orders-1');
  expect([set.pass(), set.locked]).toEqual([expect.stringMatching(/^(wait|blocked)/), []]);
  set.crash(2, false);
  expect(set.toTheEnd(5)).toContain('compact orders-1');
});

test('a job ends with the maintenance window, and the next waits for another', () => {
  const windows = [{ cron: '0 0 * * *', timeZone: 'UTC', durationMillis: 10 * MINUTE, text: 'daily' }];
  const set = new Compaction(desired({ windows }));
  set.pass();
  expect(set.state.operation?.work).toMatchObject({ job: { until: 10 * MINUTE } });
  set.now = 10 * MINUTE;
  expect([set.pass(), set.pass(), set.locked]).toEqual([
    'stopCompaction orders-1',
    'wait MaintenanceWindow',
    [],
  ]);
  set.now = 24 * HOUR;
  expect(set.pass()).toBe('compact orders-1');
});

test('a change of the spec stops the job and goes first', () => {
  const set = new Compaction(desired());
  set.pass();
  set.desired = desired({ generation: 2, mongodConfig: { net: { maxIncomingConnections: 5_000 } } });
  const lines = set.toTheEnd(20).filter((line) => !line.startsWith('wait'));
  expect(lines.map((line) => line.split(' ')[0]).slice(0, 5)).toEqual([
    'reload',
    'reload',
    'stepDown',
    'reload',
    'compact',
  ]);
});

test('a cancellation keeps the lock until the job has stopped', () => {
  const set = new Compaction(desired());
  set.pass();
  set.requests = [{ ...REQUEST, cancelRequested: true }];
  expect([set.pass(), set.locked]).toEqual(['stopCompaction orders-1', ['orders-1']]);
  expect([set.pass(), set.locked, set.state.ended[0]?.state]).toEqual(['converged', [], 'Cancelled']);
});

test.for([
  ['failed', 'orders-1 failed while compacting a.b'],
  ['expired', 'orders-1 freed nothing while compacting a.b'],
] as const)('the operation gives up after three jobs that have %s without progress', ([state, message]) => {
  const set = new Compaction(desired());
  set.pass();
  for (let i = 0; i < 5; i++) expect(set.end('expired', MIB).pass()).toBe('compact orders-1');
  for (let i = 0; i < 3; i++) set.end(state).pass();
  expect(set.state.ended).toMatchObject([{ state: 'Failed', message: expect.stringContaining(message) }]);
});

test('a job stops when its member is elected, and the secondaries go first', () => {
  const set = new Compaction(desired());
  set.pass();
  set.states = ['SECONDARY', 'PRIMARY', 'SECONDARY'];
  expect([set.pass(), set.pass()]).toEqual(['stopCompaction orders-1', 'compact orders-0']);
});

test('the command of a killed agent keeps the lock until the server has ended it', () => {
  const set = new Compaction(desired());
  set.pass();
  set.reports.set('orders-1', { ...set.reports.get('orders-1')!, id: INHERITED_JOB, isStopping: true });
  set.now += 2 * HOUR;
  set.requests = [{ ...REQUEST, cancelRequested: true }];
  expect([set.pass(), set.locked]).toEqual(['wait Compacting', ['orders-1']]);
  expect([set.end('stopped').pass(), set.locked]).toEqual(['converged', []]);
});

test('a job that no operation wants is stopped', () => {
  const set = new Compaction(desired());
  const before = set.state;
  set.pass();
  set.requests = [];
  expect(plan(set.reading(), set.desired, before, set.now).act?.steps).toEqual([
    { kind: 'stopCompaction', member: 'orders-1' },
  ]);
});

test('a member that writes depend on is compacted only if interruptions are allowed', () => {
  const refusalOf = (interruption: boolean): string | null => {
    const set = new Compaction(desired({ members: desired().members.slice(0, 1), interruption }));
    return operationRefusal({ ...set, observed: set.reading() }, REQUEST);
  };
  expect([refusalOf(false), refusalOf(true)]).toEqual([
    expect.stringContaining('spec.maintenance.interruption'),
    null,
  ]);
});
