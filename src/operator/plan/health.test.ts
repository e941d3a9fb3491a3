import { expect, test } from 'vitest';
import { resourceOf } from '../../../test/support/operator.ts';
import { healthEvent, withOutage, withRemedy } from './health.ts';
import { failed, pending, ready, statusOf } from './status.ts';

const healthy = { state: 'Healthy', problems: [] };
const down = { state: 'Down', problems: [{ cause: 'MajorityLost', message: 'orders has no majority' }] };
const degraded = {
  state: 'Degraded',
  problems: [{ cause: 'DiskFull', message: 'orders-1 has a full disk' }],
};
const statusWith = (health: unknown, before = {}, now = 0) =>
  statusOf({ ...resourceOf(), status: before }, pending('GoalStateNotReached', 'waiting'), { health }, now);

test.each([
  [healthy, 'True', 'Healthy'],
  [degraded, 'True', 'DiskFull'],
  [down, 'False', 'MajorityLost'],
  [{ state: 'Inactive', problems: [] }, 'False', 'Inactive'],
  [{ state: 'OfANewerRelease', problems: [] }, 'Unknown', 'OfANewerRelease'],
])('Available follows Ready and reports %j', (health, status, reason) =>
  expect(statusWith(health)['conditions']).toMatchObject([
    { type: 'Ready' },
    { type: 'Available', status, reason },
    { type: 'Reconciling' },
  ]),
);

test('a server that reports no health gets no Available condition', () =>
  expect(statusWith(undefined, statusWith(healthy))['conditions']).toMatchObject([
    { type: 'Ready' },
    { type: 'Reconciling' },
  ]));

test.each([
  [
    failed('InvalidSpec', 'wrong'),
    [{ type: 'Stalled', status: 'True', reason: 'InvalidSpec', observedGeneration: 1 }],
  ],
  [pending('Suspended', 'spec.suspend is true'), []],
  [ready('Running'), []],
])('after %j, Reconciling gives way to %j', (outcome, more) => {
  const resource = { ...resourceOf(), status: statusWith(undefined) };
  expect(statusOf(resource, outcome, {}, 0)['conditions']).toMatchObject([{ type: 'Ready' }, ...more]);
});

test('each condition keeps its own transition time', () => {
  const before = statusWith(healthy);
  expect(statusWith(healthy, before, 60_000)).toEqual(before);
  expect(statusWith(down, before, 60_000)['conditions']).toMatchObject([
    { lastTransitionTime: '1970-01-01T00:00:00Z' },
    { lastTransitionTime: '1970-01-01T00:01:00Z' },
    { lastTransitionTime: '1970-01-01T00:00:00Z' },
  ]);
});

test('a lost majority is one Warning, and its end one Normal Event', () => {
  const states = [undefined, healthy, down, down, healthy, healthy];
  expect(states.flatMap((health, i) => healthEvent(states[i - 1], health) ?? [])).toMatchObject([
    { type: 'Warning', reason: 'MajorityLost', message: 'The database is Down: orders has no majority' },
    { type: 'Normal', reason: 'Healthy' },
  ]);
});

test('a rollout does not hide an outage', () => {
  const health = { ...down, message: 'writes are stopped' };
  expect(withOutage('Waiting for orders-0', health)).toBe('writes are stopped. Waiting for orders-0');
  expect(withOutage('writes are stopped; repairing', health)).toBe('writes are stopped; repairing');
  expect(withOutage('Waiting for orders-0', degraded)).toBe('Waiting for orders-0');
});

test('an Event has the first remedy, but never a part of its command', () => {
  const remedies = [{ description: 'continue alone', command: 'kubectl create -f -', losesData: true }];
  expect(withRemedy('down', remedies)).toContain('continue alone (can lose data): kubectl create -f -');
  expect(withRemedy('x'.repeat(950), remedies)).toMatch(/x\. See status\.remedies$/);
});

const DATA_MISSING = { type: 'DataMissing', status: 'True', reason: 'StartedEmpty', message: '' };
const problems = (...codes: readonly string[]) => codes.map((code) => ({ code, since: '', message: '' }));

test.each([
  [{ health: healthy, problems: problems('NoBackup', 'BackupsStarting') }, undefined, undefined],
  [{ health: healthy, problems: problems('ArchiveUploadFailing') }, 'BackupFailing', 'ArchiveUploadFailing'],
  [
    { health: healthy, conditions: [DATA_MISSING], problems: problems('StartedEmpty') },
    'DataMissing',
    'DataMissing',
  ],
  [{ health: healthy, risks: [{}], problems: problems('DataAtRisk') }, 'DataAtRisk', 'DataAtRisk'],
  [{ health: down, risks: [{}], problems: problems('MajorityLost') }, undefined, 'DataAtRisk,MajorityLost'],
  [
    { health: down, problems: problems('Lagging', 'Stalled', 'DiskSpaceLow', 'NoPrimary') },
    undefined,
    'NoPrimary,Lagging,Stalled,+1',
  ],
])('the columns for %j are %s and %s', (fields, summary, problemSummary) => {
  const status = statusOf(resourceOf(), ready('Running'), fields, 0);
  expect(status).toMatchObject({ health: { state: fields.health.state, summary }, problemSummary });
  const recovered = { conditions: [], risks: [], problems: [] };
  expect(statusOf({ ...resourceOf(), status }, ready('Running'), recovered, 0)).toMatchObject({
    health: { summary: undefined },
    problemSummary: undefined,
  });
});

test('a MongoDB that waits for its deletion does not show as Healthy', () => {
  const resource = resourceOf();
  const metadata = { ...resource.metadata, deletionTimestamp: '1970-01-01T00:00:00Z' };
  expect(statusOf({ ...resource, metadata }, ready('Running'), { health: healthy }, 0)).toMatchObject({
    health: { state: 'Healthy', summary: 'Deleting' },
    problemSummary: 'Deleting',
  });
});
