import { expect, test } from 'vitest';
import { ALL, RehearsalFixture as Fixture } from '../../../../../test/support/plan/rehearsals.ts';
import { GIB, HOUR, MIB, MINUTE } from '../../../../base/units.ts';
import type { RehearsalResult, RehearsalSpec } from '../../../../model/kinds/rehearsal.ts';
import { withoutBackupSteps } from '../backup/plan.ts';
import { setUp } from './checks.ts';
import { previewRehearsal, rehearsalStatus } from './status.ts';

const SWEEPS = ['endSampling 0', 'removeRehearsalJob 1', 'endSampling 2'];

function running(): Fixture {
  const f = new Fixture();
  expect(f.next()).toEqual(['startRehearsal 1']);
  f.report();
  return f;
}

const resultOf = (verdict: string): RehearsalResult =>
  ({
    report: { verdict, message: 'the verdict', sampling: { warnings: ['a limit'] } },
  }) as unknown as RehearsalResult;

test.each([
  ['Regressions', 'Succeeded'],
  ['Failed', 'Failed'],
])('a secondary runs it beside other work, and the verdict %s ends it as %s', (verdict, state) => {
  expect(withoutBackupSteps(new Fixture().plan()).act).toBeNull();
  const f = running();
  expect(f.status).toMatchObject({
    state: 'Running',
    stage: 'Sampling',
    backup: 'nightly',
    toVersion: '8.3.7',
    toFCV: '8.3',
  });
  f.report({ state: 'succeeded', rehearsal: resultOf(verdict), warnings: ['an old copy'] });
  expect(f.status).toMatchObject({ state, message: 'the verdict', warnings: ['a limit', 'an old copy'] });
  expect(f.next()).toEqual(SWEEPS);
  f.facts([1], { recoveries: [] });
  f.observed = { ...f.observed, rehearsals: [] };
  expect(f.next()).toEqual(['endSampling 1']);
  expect(f.scene().state.rehearsal).toBeUndefined();
});

test('the profilers of the others are restored when its host is lost, and its own when the host returns', () => {
  const f = running();
  f.facts([1], null);
  expect(f.next()).toEqual([]);
  f.now += MINUTE;
  expect(f.next()).toEqual(['endSampling 0', 'endSampling 2']);
  expect(f.status).toMatchObject({ state: 'Failed', message: expect.stringContaining('not been connected') });
  f.observed = { ...f.observed, rehearsals: [] };
  f.facts([1], { recoveries: [] });
  expect(f.next()).toEqual(['endSampling 1']);
});

test.each<[string, (f: Fixture) => unknown]>([
  ['orders-1: text', (f) => f.report({ state: 'failed', fault: 'transient' })],
  ['cancelled on request', (f) => Object.assign(f.request, { cancelRequested: true })],
  [
    'version or FCV',
    (f) =>
      Object.assign(f, {
        state: {
          ...f.state,
          members: f.state.members.map((m, i) => (i === 2 ? { ...m, deployedVersion: '8.3.7' } : m)),
        },
      }),
  ],
])('it ends with "%s", and is not sent again', (message, change) => {
  const f = running();
  change(f);
  expect(f.status).toMatchObject({
    finishedAt: expect.any(String),
    message: expect.stringContaining(message),
  });
  expect(f.next()).toEqual(SWEEPS);
});

test('deleting the Rehearsal stops its job', () => {
  const f = running();
  f.observed = { ...f.observed, rehearsals: [] };
  expect(f.next()).toEqual(SWEEPS);
});

test.each<[string, Partial<RehearsalSpec>, (f: Fixture) => unknown]>([
  ['only an upgrade', { version: '7.0' }, () => {}],
  ['belay install 8.3.1', { version: '8.3.1' }, () => {}],
  ['runs no member of orders', { host: 'elsewhere' }, () => {}],
  ['belay backup create orders --type snapshot', {}, (f) => f.backups.splice(0)],
  ['with FCV 7.0, and orders now runs', {}, (f) => f.snapshot('7.0')],
  [
    'needs 1.5 GiB for the copy',
    {},
    (f) => f.facts(ALL, { volume: { id: 'v', totalBytes: GIB, freeBytes: GIB } }),
  ],
  ['of memory available', {}, (f) => f.facts(ALL, { memory: { availableBytes: 100 * MIB, memberBytes: 0 } })],
])('it is refused with "%s"', (message, spec, change) => {
  const f = new Fixture(spec);
  change(f);
  expect(f.status).toMatchObject({ state: 'Failed', message: expect.stringContaining(message) });
  expect(f.next()).toEqual([]);
});

test.each([
  ['8.3', 'a build of series 8.3'],
  ['8.3.7', 'MongoDB 8.3.7'],
])('static containers whose image lacks %s are refused, and other pods install it', (version, build) => {
  const statusWith = (installable: readonly string[]): unknown => {
    const f = new Fixture({ version });
    const builds = Object.keys(f.request.builds).map((host) => [host, { installed: ['8.0.1'], installable }]);
    const input = { ...f.scene(), state: { ...f.state, rehearsal: { ended: [], sampled: [] } } };
    const desired = { ...f.desired, kubernetes: {} as NonNullable<typeof f.desired.kubernetes> };
    return setUp({ ...input, desired }, { ...f.request, builds: Object.fromEntries(builds) });
  };
  expect(statusWith([])).toMatchObject({
    error: { field: 'version', message: expect.stringMatching(`do not have ${build} .* static containers`) },
  });
  expect(statusWith(['8.3.7'])).toMatchObject({ value: { toVersion: '8.3.7' } });
});

test('a sharded cluster is refused', () => {
  const f = new Fixture();
  const input = { ...f.scene(), state: { ...f.state, rehearsal: { ended: [], sampled: [] } } };
  const desired = { ...f.desired, sharded: {} as NonNullable<typeof f.desired.sharded> };
  expect(rehearsalStatus({ ...input, desired }, f.request).message).toContain('is a sharded cluster');
});

test('it uses the chosen member, and waits a limited time for it', () => {
  expect(new Fixture({ host: 'orders-0', raiseFCV: false }).status).toEqual(
    expect.objectContaining({ member: 'orders-0', toVersion: '8.3.7' }),
  );
  const f = new Fixture({ host: 'orders-2' });
  f.facts([2], null);
  expect(f.status).toMatchObject({ state: 'Waiting', message: 'orders-2 is not healthy' });
  f.now += 2 * HOUR;
  expect(f.status).toMatchObject({ state: 'Failed', message: expect.stringContaining('could not start') });
});

test('a second rehearsal waits for the first', () => {
  const f = running();
  const second = { ...f.request, uid: 's' };
  f.observed = { ...f.observed, rehearsals: [f.request, second] };
  expect(rehearsalStatus(f.scene(), second).message).toBe('rehearsal try is ahead in the queue');
});

test('it is not called cancelled while a pause keeps its job from being stopped', () => {
  const f = running();
  f.desired = { ...f.desired, paused: true };
  Object.assign(f.request, { cancelRequested: true });
  expect(f.status).toMatchObject({ state: 'Running', message: expect.stringContaining('paused') });
});

test("the plan warns that the database's own profiler limits the sampling", () => {
  const f = new Fixture();
  const input = f.scene();
  expect(previewRehearsal(input, f.request).warnings).toEqual([]);
  const desired = { ...f.desired, mongodConfig: { operationProfiling: { mode: 'slowOp' } } };
  expect(previewRehearsal({ ...input, desired }, f.request).warnings[0]?.message).toContain('system.profile');
});
