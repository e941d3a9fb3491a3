import { expect, test } from 'vitest';
import { DAY, GIB, HOUR, MINUTE } from '../../../../base/units.ts';
import { restoreMillisAt, savingText } from '../../../../model/display/predictionText.ts';
import { type MeasuredSnapshot, type Measurements, type Policy, predict } from './predict.ts';

const GB = 1e9;
const snapshot = (minutes: number, gigabytes = 100, added = 5) => ({
  takenAt: 0,
  millis: minutes * MINUTE,
  holdMillis: (minutes * MINUTE) / 10,
  restoredBytes: gigabytes * GB,
  addedBytes: added * GB,
  downloadedBytes: 0,
});
/** The last one is taken at the time 0. */
const every = (days: number, ...snapshots: readonly MeasuredSnapshot[]): readonly MeasuredSnapshot[] =>
  snapshots.map((each, index) => ({ ...each, takenAt: (index + 1 - snapshots.length) * days * DAY }));
const writesOf = (hours: number) => [
  { entries: 500 * 3600 * hours, oplogBytes: 36e7 * hours, storedBytes: (GB * hours) / 24 },
];
const MEASURED: Measurements = {
  storage: 'main',
  snapshots: every(1, snapshot(100, 100, 80), snapshot(10)),
  drill: undefined,
  later: undefined,
  usualDay: writesOf(24),
};
const DAILY: Policy = {
  snapshotsPerMonth: 30,
  keptBySchedules: 1,
  provesNights: false,
  window: 14 * DAY,
  drillsPerMonth: 0,
  readBackPeriod: 0,
  proofBytes: 0,
};

test('the next snapshot is like the recent ones at the current size, and not like the first', () => {
  expect(predict({ ...MEASURED, snapshots: [] }, DAILY)).toBeNull();
  expect(predict(MEASURED, DAILY)).toMatchObject({ snapshotMillis: 10 * MINUTE, holdMillis: MINUTE });
  const snapshots = [snapshot(10), snapshot(10), snapshot(50, 200)];
  expect(predict({ ...MEASURED, snapshots }, DAILY)?.snapshotMillis).toBe(20 * MINUTE);
});

test('snapshots of a very different size do not count for the next one', () => {
  const millisAfter = (...snapshots: Measurements['snapshots']) =>
    predict({ ...MEASURED, snapshots }, DAILY)?.snapshotMillis;
  expect(millisAfter(snapshot(1, 0.001), snapshot(1, 0.001), snapshot(10))).toBe(10 * MINUTE);
  expect(millisAfter(snapshot(10), snapshot(1, 0.001))).toBe(MINUTE);
});

test('a restore like that of the last drill takes as long, and a later time takes longer', () => {
  const drill = { millis: 2 * HOUR, restoredBytes: 100 * GB, replay: { ...writesOf(4)[0]!, millis: HOUR } };
  const prediction = predict({ ...MEASURED, drill }, DAILY)!;
  expect(prediction.restore.measuredBy).toBe('Drill');
  expect(restoreMillisAt(prediction, 4 * HOUR) / HOUR).toBeCloseTo(2, 1);
  expect(restoreMillisAt(prediction, DAY) / HOUR).toBeCloseTo(7, 1);
  expect(restoreMillisAt(prediction, -DAY)).toBe(prediction.restore.snapshotMillis);
});

test('a drill with few writes says nothing about the rate of a replay', () => {
  const drill = {
    millis: HOUR,
    restoredBytes: 100 * GB,
    replay: { entries: 10, oplogBytes: 1000, millis: 3000 },
  };
  const rateOf = (measured: Measurements) => predict(measured, DAILY)?.restore.millisPerHour;
  expect(rateOf({ ...MEASURED, drill })).toBe(rateOf(MEASURED));
});

test('without a drill, a restore downloads all files at the speed of the fastest large upload', () => {
  const minutes = (...snapshots: Measurements['snapshots']) =>
    Math.round(predict({ ...MEASURED, snapshots }, DAILY)!.restore.snapshotMillis / MINUTE);
  // Quick snapshots of data that hardly changes do not make a slow link faster.
  expect(minutes(snapshot(100, 100, 70), snapshot(2, 100, 0.01), snapshot(2, 100, 0.01))).toBe(100);
  // A snapshot that waits for the CPUs does not make a fast link slower.
  expect(minutes({ ...snapshot(100, 100, 70), upload: { bytes: 7 * GB, millis: MINUTE } })).toBe(10);
  expect(minutes({ ...snapshot(10, 100, 0.001), upload: { bytes: 1e6, millis: MINUTE } })).toBe(5);
});

test.each([
  [{}, 30],
  [{ proofBytes: GIB }, 62],
  [{ readBackPeriod: 30 * DAY }, 210],
  [{ drillsPerMonth: 4 }, 430],
])('with %o, a month downloads %i GB', (policy, gigabytes) => {
  const {
    storedBytes = 0,
    uploadedBytes,
    downloadedBytes = 0,
  } = predict(MEASURED, { ...DAILY, ...policy })?.monthly ?? {};
  expect([Math.abs(storedBytes - 185 * GB), uploadedBytes]).toEqual([5 * GB, 210 * GB]);
  expect(Math.abs(downloadedBytes / GB - gigabytes)).toBeLessThanOrEqual(gigabytes / 20);
});

test('a snapshot that uploads its files several times keeps them once', () => {
  const measured = { ...MEASURED, snapshots: every(1, snapshot(10), snapshot(10, 100, 300)), usualDay: [] };
  expect(predict(measured, DAILY)?.monthly).toMatchObject({
    storedBytes: 1500 * GB,
    uploadedBytes: 9000 * GB,
  });
});

test('snapshots that outlast the window keep no oplog', () => {
  const measured = { ...MEASURED, snapshots: every(1, snapshot(10, 5, 0), snapshot(10, 5, 0)) };
  expect(predict(measured, { ...DAILY, keptBySchedules: 365 })?.monthly?.storedBytes).toBe(20 * GB);
});

test.each<[string, Partial<Measurements>]>([
  ['the usual writes are not known', { usualDay: undefined }],
  ['there is only a first snapshot', { snapshots: [snapshot(10)] }],
  [
    'the second snapshot has followed a load',
    { snapshots: every(1, snapshot(1, 1, 1), snapshot(10, 100, 70)) },
  ],
  ['the snapshots are minutes apart', { snapshots: every(0.01, snapshot(10), snapshot(10)) }],
])('the bytes are unknown if %s', (_, change) => {
  expect(predict({ ...MEASURED, ...change }, DAILY)).not.toHaveProperty('monthly');
});

test("a tiny database's empty journal file is no load, and takes no storage", () => {
  const snapshots = every(1, snapshot(1, 0.001, 0.0002), snapshot(1, 0.1, 0.0001));
  const measured = { ...MEASURED, snapshots, usualDay: [], storedBytes: 300_000 };
  expect(predict(measured, DAILY)?.monthly?.storedBytes).toBe(1_700_000);
});

test('a burst since the snapshot counts once in the time of a restore', () => {
  const later = { until: MINUTE, writes: writesOf(10) };
  const prediction = predict({ ...MEASURED, later, usualDay: undefined }, DAILY)!;
  const added = (time: number): number =>
    restoreMillisAt(prediction, time) - prediction.restore.snapshotMillis;
  expect([added(MINUTE), added(DAY)]).toEqual([HOUR, HOUR]);
});

test('weekly snapshots save much of scattered updates, and little of inserts', () => {
  const weekly = { ...DAILY, snapshotsPerMonth: 30 / 7, provesNights: true };
  const predicted = (days: number, added: number) =>
    predict({ ...MEASURED, snapshots: every(days, snapshot(10), snapshot(10, 100, added)) }, weekly)!;
  expect(savingText(predicted(1, 63))).toMatch(/^7\d % less stored, 8\d % less uploaded and \d+ % more/);
  const { monthly, nightly } = predicted(7, 7);
  expect(monthly!.uploadedBytes / nightly!.uploadedBytes).toBeGreaterThan(0.9);
  expect(predict(MEASURED, DAILY)).not.toHaveProperty('nightly');
});
