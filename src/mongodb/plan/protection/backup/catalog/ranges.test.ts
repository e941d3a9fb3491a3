import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { backupCondition, backupWarnings } from '../../../../../../test/support/plan/problems.ts';
import { DAY, HOUR, MINUTE } from '../../../../../base/units.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import type { OplogRange } from '../../../../../protocol/oplogRanges.ts';
import { rangeOf } from '../pbm/ranges.ts';
import { withBackup } from '../state.ts';
import { backupsOf } from './backups.ts';
import { listedRangeOf, restorableRanges } from './ranges.ts';
import { timeText } from './restorePoints.ts';
import { renewalReason } from './schedules.ts';
import { selectBackup } from './selection.ts';

function withBase(): BackupFixture {
  const fixture = new BackupFixture({ pitr: true });
  fixture.add('base', 'Succeeded');
  fixture.configure();
  return fixture;
}

function addRange(fixture: BackupFixture, fields: Partial<OplogRange> = {}): void {
  const { inventory, now } = fixture;
  const ranges = [...inventory.pitr.ranges, { start: now, end: now + MINUTE, ...fields }];
  fixture.inventory = { ...inventory, pitr: { enabled: true, running: true, ranges } };
}

const listed = (time: number): BackupInfo => ({
  name: timeText(time),
  type: 'logical',
  state: 'succeeded',
  sizeBytes: 1,
  startedAt: time,
  finishedAt: time,
  restoreTo: time,
  mongodbVersion: '8.0.23',
  fcv: '8.0',
  replicaSets: [],
});

test('a range that keeps ending gets a new base at once, then ever less often, down to one a day', () => {
  const fixture = withBase();
  const start = fixture.now;
  const hours: number[] = [];
  addRange(fixture, { endReason: 'an unknown operation' });
  while (fixture.now < start + 4 * DAY) {
    fixture.now += 20 * MINUTE;
    const [step] = fixture.perform(fixture.steps().filter(({ kind }) => kind === 'createBackup'));
    if (step?.kind !== 'createBackup') continue;
    hours.push(Math.floor((fixture.now - start) / HOUR));
    fixture.add(step.name, 'Succeeded');
    addRange(fixture, { endReason: 'an unknown operation' });
  }
  expect(hours).toEqual([0, 1, 3, 7, 15, 31, 55, 79]);
  expect(restorableRanges(fixture.scene())).toHaveLength(9);
  expect(backupCondition(fixture.scene())).toMatchObject({
    reason: 'PitrRangeEnded',
    message: expect.stringContaining('an unknown operation'),
  });
  fixture.add('manual', 'Succeeded');
  expect(backupCondition(fixture.scene()).status).toBe('True');
});

test('the storage shortens the range at a missing chunk, and extends it while PBM cannot report', () => {
  const fixture = withBase();
  const [earlier, later] = [timeText(fixture.now + 5_000), timeText(fixture.now + HOUR)];
  addRange(fixture);
  fixture.now += HOUR;
  fixture.storage = { findings: [{ uid: 'base', restorableUntil: earlier, rangeEndReason: 'gap' }] };
  expect(restorableRanges(fixture.scene())).toMatchObject([{ to: earlier, endReason: 'gap' }]);
  fixture.state = withBackup(fixture.state, { applied: null });
  fixture.storage = { findings: [{ uid: 'base', restorableUntil: later }] };
  expect(restorableRanges(fixture.scene())).toMatchObject([{ to: later }]);
});

test('a backup that a drill could not restore replaces no good one', () => {
  const fixture = new BackupFixture({
    schedules: [{ name: 'daily', cron: '0 3 * * *', keep: 1, type: 'logical' }],
  });
  expect(backupWarnings(fixture.scene())).toHaveLength(1);
  fixture.add('good', 'Succeeded', { schedule: 'daily' });
  fixture.add('bad', 'Succeeded', { schedule: 'daily' }, { drillFailure: 'failed' });
  expect([fixture.expired(), backupWarnings(fixture.scene())]).toEqual([[], []]);
  expect(backupCondition(fixture.scene()).reason).toBe('LastBackupDrillFailed');
  fixture.add('next', 'Succeeded', { schedule: 'daily' });
  expect(fixture.expired()).toEqual(['bad', 'good']);
});

test('a failed backup that PBM finishes later succeeds, and an unknown one is adopted once', () => {
  const fixture = new BackupFixture();
  fixture.add('late', 'Failed');
  const [unknown, late] = [listed(fixture.now + HOUR), listed(fixture.now)];
  fixture.inventory = { ...fixture.inventory, backups: [unknown, late] };
  expect(backupsOf(fixture.scene())[0]?.status.state).toBe('Succeeded');
  expect(fixture.perform()).toEqual([{ kind: 'adoptBackup', storage: 'main', backup: unknown }]);
  fixture.backups = [];
  expect(fixture.steps()).toEqual([]);
});

test('a time before a database was recreated selects a kept backup', () => {
  const source = { uid: 'old', name: 'shop', type: 'ReplicaSet', replicaSets: [] } as const;
  const kept = {
    name: 'kept',
    status: { state: 'Succeeded', source, restoreTo: timeText(0), restorableUntil: timeText(HOUR) },
  } as const;
  expect(selectBackup([kept], { database: 'shop', uid: 'new', time: MINUTE })).toEqual({
    ok: true,
    value: kept,
  });
  expect(selectBackup([kept], { database: 'shop', uid: 'new' }).ok).toBe(false);
});

test('the new base waits until resharding has finished', () => {
  const fixture = withBase();
  addRange(fixture, { endReason: 'resharded' });
  fixture.inventory = { ...fixture.inventory, resharding: true };
  expect(fixture.steps()).toEqual([]);
  fixture.inventory = { ...fixture.inventory, resharding: false };
  expect(fixture.steps()).toMatchObject([{ kind: 'createBackup' }]);
});

test.each([
  ['logical', MINUTE],
  ['snapshot', HOUR],
  ['physical', MINUTE / 2],
] as const)('a %s backup has the range of its type', (type, length) => {
  const fixture = new BackupFixture({ pitr: true });
  fixture.add('base', 'Succeeded', { type });
  fixture.configure();
  addRange(fixture, { endReason: 'PBM cannot replay it' });
  const { inventory, now } = fixture;
  const snapshotRanges = [{ start: now, end: now + HOUR }];
  fixture.inventory = {
    ...inventory,
    pitr: { ...inventory.pitr, snapshotRanges, physicalRanges: [{ start: now, end: now + MINUTE / 2 }] },
  };
  fixture.now += HOUR;
  expect(restorableRanges(fixture.scene())).toMatchObject([{ to: timeText(now + length) }]);
});

test.each([
  ['majority', { restorableUntil: timeText(HOUR) }],
  [2, { rangeEndCode: 'Other', rangeEndReason: expect.stringContaining('default write concern is 2') }],
])('the range of a physical backup whose default write concern is %s', (w, expected) => {
  const settings = { cluster: { defaultWriteConcern: JSON.stringify({ w }) } } as never;
  expect(
    rangeOf({ ranges: [{ start: 0, end: HOUR }] }, { type: 'physical', restoreTo: MINUTE, settings }),
  ).toEqual(expected);
});

test.each([5_000, 0])('a failed replay ends the range after %i ms, and its backup stays usable', (length) => {
  const fixture = new BackupFixture({ pitr: true });
  const until = fixture.now + length;
  fixture.add('base', 'Succeeded', {}, { replayLimit: { until, message: 'failed' } });
  fixture.configure();
  addRange(fixture);
  fixture.now += MINUTE;
  const scene = fixture.scene();
  expect(restorableRanges(scene).map(({ to }) => to)).toEqual(length ? [timeText(until)] : []);
  expect([backupsOf(scene)[0]?.status.problem, renewalReason(scene)]).toEqual([undefined, 'failed']);
});

test('the saved oplog of a removed shard limits only the backups that have it', () => {
  const earlierTopologies = { 'cfg,s0,s1': { ranges: [{ start: 0, end: HOUR }] } };
  const range = (...names: string[]) =>
    listedRangeOf(
      { ranges: [{ start: 0, end: DAY }], earlierTopologies },
      { ...listed(MINUTE), replicaSets: names.map((name) => ({ name, configServer: name === 'cfg' })) },
    );
  expect(range('s1', 's0', 'cfg')).toEqual({
    restorableUntil: timeText(HOUR),
    rangeEndReason: 'a shard was removed',
    rangeEndCode: 'ShardRemoved',
  });
  expect(range('s0', 'cfg')).toEqual({ restorableUntil: timeText(DAY) });
});
