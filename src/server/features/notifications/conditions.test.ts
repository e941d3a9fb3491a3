import { expect, test } from 'vitest';
import { specWith } from '../../../../test/support/notifications.ts';
import {
  EXITED,
  HOST_DOWN,
  LOCKED,
  RESTARTING,
  situation,
  statusOf,
  statusWith,
} from '../../../../test/support/plan/statuses.ts';
import { DAY, formatMoment, HOUR, MINUTE } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { ALERT_TYPES } from '../../../model/kinds/alertTypes.ts';
import type { ProblemCode } from '../../../model/kinds/problemTable.ts';
import type { Thresholds } from '../../../protocol/notifications.ts';
import { databaseFindings, serverFindings } from './conditions.ts';
import type { Measured } from './measurements.ts';
import { hostProblems } from './serverProblems.ts';
import { limitsOf } from './settings.ts';

const NOW = Date.parse('2026-03-10T12:00:00Z');
const ago = (millis: number): string => formatMoment(NOW - millis);
const condition = (type: string, status: string, reason: string, message = 'details') => ({
  conditions: [{ type, status, reason, message, lastTransitionTime: ago(3 * DAY) }],
});
const problems = (...codes: readonly ProblemCode[]) => ({
  problems: codes.map((code) => ({ code, since: ago(3 * DAY), message: code, remedies: [] })),
});
const backup = (cron: string) => ({ backup: { storage: 's3', schedules: [{ name: 'a', cron }], drill: {} } });
const lastBackup = (age: number, more = {}) => ({
  backup: { lastSuccessful: { restoreTo: ago(age) }, ...more },
});

function stored(status: unknown, spec = {}, annotations = {}): StoredObject<'MongoDB'> {
  const metadata = {
    namespace: 'shop',
    name: 'orders',
    uid: 'u',
    annotations,
    labels: {},
    deletionTimestamp: null,
  };
  return { kind: 'MongoDB', metadata, spec: specWith(spec), status } as unknown as StoredObject<'MongoDB'>;
}

function found(
  status: unknown,
  spec = {},
  annotations = {},
  thresholds: Thresholds = {},
  measured?: Measured,
): readonly string[] {
  const findings = databaseFindings(
    stored(status, spec, annotations),
    NOW,
    limitsOf(thresholds),
    measured,
  ).found;
  for (const { remedies } of findings) expect(remedies.some(({ command }) => command)).toBe(true);
  return findings.map(({ type, after }) => `${type} ${after / MINUTE}`);
}

test.each<[ProblemCode[], string[]]>([
  [['NoHosts'], ['Blocked 1']],
  [['NoHosts', 'PortTaken'], ['Blocked 1']],
  [['LastBackupFailed'], ['BackupFailing 0']],
  [['StorageUnavailable'], ['BackupFailing 5']],
  [['BackupsStarting'], ['BackupFailing 30']],
  [['BackupsAwaitRestore'], []],
  [['BackupMemberOutdated'], ['BackupFailing 0.5']],
  [['BackupsAwaitPrimary', 'BackupMemberRejected'], ['BackupFailing 0.5']],
  [['BackupsAwaitPrimary', 'StorageUnavailable'], []],
  [['StartedEmpty'], ['DataMissing 0']],
  [
    ['DiskSpaceLow', 'DiskFilling'],
    ['DiskSpaceLow 1', 'DiskFilling 1'],
  ],
  [['CertificateExpiring'], ['CertificateExpiring 60']],
  [['CertificateExpired'], ['CertificateExpiring 1']],
  [['NoBackup', 'OfALaterRelease' as ProblemCode], []],
])('the problems %j give %j', (codes, expected) => {
  expect(found(statusWith({}, problems(...codes)))).toEqual(expected);
});

// Open alerts store their causes, and would fire again for another one.
test.each<[ProblemCode[], string]>([
  [['NoHosts', 'PortTaken'], 'NoHosts'],
  [['LastBackupFailed'], 'LastBackupFailed'],
  [['StorageUnavailable', 'LastBackupFailed'], 'NotReady'],
  [['ArchiveUploadFailing'], ''],
  [['ArchiveOplogRunningOut', 'ArchiveUploadFailing'], ''],
  [['ClockSkew'], ''],
  [['StartedEmpty'], 'StartedEmpty'],
  [['DiskSpaceLow'], 'Low'],
  [['NoSpaceLeft', 'DiskSpaceLow'], 'DiskFull'],
  [['DiskFilling'], 'Growth'],
  [['CertificateExpiring'], 'ExpiresSoon'],
])('the problems %j have the released cause "%s"', (codes, cause) => {
  const status = statusWith({}, { ...archived(), ...problems(...codes) });
  expect(databaseFindings(stored(status), NOW).found).toMatchObject([{ cause }]);
});

test('a risk that the operator reports is a finding, also for a suspended database', () => {
  for (const phase of ['Ready', 'Suspended'])
    expect(found(statusWith({}, { phase, ...problems('DataAtRisk') }))).toEqual([`DataAtRisk ${1 / 6}`]);
});

test("an earlier release's status resolves no alert, and a backup can still be overdue", () => {
  const status = statusWith({}, { ...lastBackup(2 * DAY), problems: undefined });
  expect(databaseFindings(stored(status, backup('0 2 * * *')), NOW)).toMatchObject({
    found: [{ type: 'BackupOverdue' }],
    undecided: expect.arrayContaining([...ALERT_TYPES]),
  });
});

test('a planned restart is no finding, but a crash during one is', () => {
  expect(found(statusWith({ 1: RESTARTING }))).toEqual([]);
  expect(found(statusOf(situation({ 1: RESTARTING, 2: EXITED }, 5)))).toEqual(['Degraded 0']);
});

test('L6 a restart that keeps a replica set unwritable for a minute is critical', () => {
  expect(found(statusOf(situation({ 0: RESTARTING }, 1)))).toEqual(['NotWritable 1']);
});

test('L6 the loss of the majority is critical, but that of the agent of the primary is not', () => {
  expect(found(statusWith({ 1: HOST_DOWN, 2: HOST_DOWN }))).toContain('NotWritable 1');
  expect(found(statusWith({ 0: { lost: 'agent' } }))).toEqual(['Degraded 1']);
});

test('a process that its agent has just restarted has crashed; one that the agent has yet to reach has not', () => {
  const since = (time: number) =>
    ({ process: { kind: 'running', pid: 1, since: time, adopted: true } }) as const;
  expect(found(statusWith({ 1: since(-1000) }))).toEqual(['Degraded 0']);
  expect(found(statusWith({ 1: since(-DAY) }))).toEqual(['Degraded 1']);
});

test('forced maintenance of a majority is quiet', () => {
  const status = statusWith({ 0: LOCKED, 1: LOCKED });
  expect(status.blocks).toMatchObject([{ reason: 'QuorumLost' }]);
  expect(found(status)).toEqual([]);
});

test('during maintenance, only a block that concerns the locked member is quiet', () => {
  const failing = { process: { ...EXITED.process, failures: 5 } };
  const locked = { ...failing, locked: true };
  expect(statusWith({ 1: locked }).blocks).toMatchObject([{ reason: 'ProcessFailing' }]);
  expect(found(statusWith({ 1: locked }))).toEqual([]);
  expect(found(statusOf(situation({ 1: locked, 2: failing }, 5)))).toEqual(['Degraded 0', 'Blocked 1']);
  expect(found(statusWith({ 1: LOCKED }, problems('LastBackupFailed')))).toEqual(['BackupFailing 0']);
  expect(found(statusWith({ 1: LOCKED }, problems('SnapshotWaiting')))).toEqual([]);
});

test("the alert about an owner's change has the remedy of that change", () => {
  const remedies = [{ description: 'add it again', command: 'belay adopt resume orders -n shop' }];
  const [removed, behind] = problems('BackupMemberRemoved', 'BackupMemberBehind').problems;
  const status = { ...statusWith({}), problems: [{ ...removed, remedies }, behind] };
  expect(databaseFindings(stored(status), NOW, limitsOf({})).found).toMatchObject([
    { type: 'BackupFailing', remedies },
  ]);
});

test('a backup is overdue by its own schedule', () => {
  const status = statusWith({}, lastBackup(2 * DAY));
  expect(found(status, backup('0 2 * * *'))).toEqual(['BackupOverdue 1']);
  expect(found(status, backup('0 2 * * 6'))).toEqual([]);
  expect(found(statusWith({}, lastBackup(25 * HOUR)), backup('0 11 * * *'))).toEqual([]);
  expect(found(statusWith({}, lastBackup(34 * HOUR, { running: 'b' })), backup('0 2 * * *'))).toEqual([]);
  expect(found(statusWith({}, lastBackup(3 * DAY, { running: 'b' })), backup('0 2 * * *'))).toEqual([
    'BackupOverdue 1',
  ]);
  const never = statusWith({}, condition('BackupReady', 'True', 'Configured'));
  expect(found(never, backup('0 2 * * *'))).toEqual(['BackupOverdue 1']);
  expect(found(never, { backup: { storage: 's3' } })).toEqual([]);
});

test.each([
  [{ since: ago(30 * DAY) }, ['BackupOverdue 1']],
  [{ since: ago(30 * DAY), lastSuccessful: ago(10 * DAY) }, ['BackupOverdue 1']],
  [{ since: ago(30 * DAY), lastSuccessful: ago(3 * DAY) }, []],
  [{ since: ago(DAY), lastSuccessful: ago(10 * DAY) }, []],
])('beside a recent backup of another schedule, the weekly schedule %o gives %o', (weekly, expected) => {
  const status = statusWith({}, lastBackup(HOUR, { schedules: [{ name: 'a', ...weekly }] }));
  expect(found(status, backup('0 2 * * 6'))).toEqual(expected);
});

test('a drill fails or is overdue', () => {
  const drills = (summary: object) =>
    found(statusWith({}, { drills: summary, ...lastBackup(HOUR) }), backup('0 2 * * *'));
  const schedule = { cron: '0 1 * * *', next: ago(-13 * HOUR) };
  expect(drills({ lastFailed: { name: 'd1', message: 'no documents' } })).toEqual(['DrillFailed 0']);
  expect(drills({ ...schedule, lastProven: { at: ago(10 * HOUR) } })).toEqual([]);
  expect(drills({ ...schedule, lastProven: { at: ago(34 * HOUR) } })).toEqual(['DrillOverdue 1']);
  expect(drills({ ...schedule, next: ago(DAY) })).toEqual(['DrillOverdue 1']);
});

test('suspended and scratch databases have no findings', () => {
  expect(found(statusWith({ 1: EXITED }, { phase: 'Suspended' }))).toEqual([]);
  expect(found(statusWith({ 1: EXITED }), {}, { 'belay.dev/drill-uid': 'd' })).toEqual([]);
  const memberConfig = [{ tags: { 'belay-selftest': 'a1b2c3' } }, {}, {}];
  expect(found(statusWith({ 1: EXITED }), { memberConfig })).toEqual([]);
});

test("an agent's certificate is reported in its last week, and is undecided while unknown", () => {
  expect(serverFindings(hostProblems('db1', NOW + 8 * DAY, NOW)).found).toEqual([]);
  expect(serverFindings(hostProblems('db1', NOW + 6 * DAY, NOW)).found).toMatchObject([
    { cause: 'ExpiresSoon' },
  ]);
  expect(serverFindings(hostProblems('db1', undefined, NOW)).undecided).toEqual(['CertificateExpiring']);
});

test.each([
  [{}, {}, true],
  [{}, { replicationLag: '15m' }, false],
  [{}, { replicationLag: 'never' }, false],
  [{ secondaryDelaySecs: 540 }, {}, false],
  [{ secondaryDelaySecs: 60 }, {}, true],
  [{ fsyncLocked: true }, {}, true],
  [{ maintenance: { task: 'kernel', owner: 'ops' } }, {}, false],
  [{ state: 'STARTUP2' }, {}, false],
])('ten minutes of lag with %o and the thresholds %o is reported: %s', (fields, thresholds, expected) => {
  const status = statusWith({ 1: { lagMillis: 10 * MINUTE } });
  const members = status.members.map((member, i) => (i === 1 ? { ...member, ...fields } : member));
  expect(found({ ...status, members }, {}, {}, thresholds).includes('ReplicationLag 1')).toBe(expected);
});

test('the lag of a member that a snapshot has locked is not reported', () => {
  const status = statusWith({ 1: { lagMillis: 10 * MINUTE } });
  const faults = [{ cause: 'Snapshot', members: ['orders-1'], expected: true, message: '' }];
  expect(found({ ...status, health: { ...status.health, problems: faults }, problems: [] })).toEqual([]);
});

test.each([
  [{ oplogSeconds: 3600, oplogUsedRatio: 0.99 }, {}, ['OplogWindowShort 1']],
  [{ oplogSeconds: 3600, oplogUsedRatio: 0.1 }, {}, []],
  [{ oplogSeconds: 5.5 * 3600, oplogUsedRatio: 0.85 }, {}, []],
  [{ oplogSeconds: 7 * 3600, oplogUsedRatio: 3 }, {}, []],
  [{ oplogSeconds: 7 * 3600, oplogUsedRatio: 1 }, { oplogWindow: '1d' }, ['OplogWindowShort 1']],
  [{ oplogSeconds: 60, oplogUsedRatio: 1 }, { oplogWindow: 'never' }, []],
  [{ diskFreeRatio: 0.2 }, {}, []],
  [{ diskFreeRatio: 0.2 }, { diskFree: '25%' }, ['DiskSpaceLow 1']],
  [{}, { diskFree: '25%' }, []],
])('the measurement %o with the thresholds %o gives %o', (values, thresholds, expected) => {
  const measured = new Map([
    ['orders-1', { oplogSeconds: null, oplogUsedRatio: null, diskFreeRatio: null, ...values }],
  ]);
  expect(found(statusWith(), {}, {}, thresholds, measured)).toEqual(expected);
});

test('a measured stall is reported at once, and without the advice to enlarge the oplog', () => {
  const majorityWrites = { kind: 'stalled', waitsFor: 'secondaries', forMillis: 20_000 } as const;
  const measured = new Map([['orders-1', { oplogSeconds: 60, oplogUsedRatio: 3, diskFreeRatio: null }]]);
  expect(found(statusWith({ 0: { database: { majorityWrites } } }), {}, {}, {}, measured)).toEqual([
    'NotWritable 0',
  ]);
});

test('slow writes have their own alert', () => {
  expect(found(statusWith({ 0: { facts: { slowness: { writes: { millis: 3000 } } } } }))).toEqual([
    'SlowWrites 0',
  ]);
});

test('thresholds delay Degraded, except for a crash, and BackupOverdue', () => {
  const patient = { degradedFor: '10m', backupOverdue: '12h' };
  expect(found(statusWith({ 1: HOST_DOWN }), {}, {}, patient)).toEqual(['Degraded 10']);
  expect(found(statusWith({ 1: EXITED }), {}, {}, patient)).toEqual(['Degraded 0']);
  const late = statusWith({}, lastBackup(34 * HOUR));
  expect(found(late, backup('0 2 * * *'))).toEqual(['BackupOverdue 1']);
  expect(found(late, backup('0 2 * * *'), {}, patient)).toEqual([]);
});

const WINDOW = { backup: { storage: 's3', recoveryWindow: '14d' } };
const archived = (more = {}, age = HOUR): object =>
  lastBackup(age, { archive: { members: [] }, restorable: [], ...more });

test.each<[ProblemCode[], string[]]>([
  [['ArchiveUploadFailing'], ['ArchiveBehind 1']],
  [
    ['StorageUnavailable', 'ArchiveUploadFailing'],
    ['BackupFailing 5', 'ArchiveBehind 1'],
  ],
  [
    ['ArchiveUploadLate', 'LastBackupFailed'],
    ['BackupFailing 0', 'ArchiveBehind 0.5'],
  ],
  [
    ['WaitingForBase', 'ArchiveWithoutBase'],
    ['BackupFailing 30', 'ArchiveBehind 2'],
  ],
  [['ArchiveOplogRunningOut', 'ArchiveUploadFailing'], ['ArchiveOplogRunningOut 0']],
])('with a recovery window, the problems %j give %j', (codes, expected) => {
  expect(found(statusWith({}, { ...archived(), ...problems(...codes) }), WINDOW)).toEqual(expected);
});

test.each([
  ['NotSaved', MINUTE, true],
  ['NotSaved', DAY, false],
  ['SegmentLost', DAY, true],
  ['Other', MINUTE, true],
  ['Restored', MINUTE, false],
  ['Forked', MINUTE, false],
  ['FcvChanged', MINUTE, false],
] as const)('%s, and the next range began %i ms ago: reported %s', (endCode, age, reported) => {
  const restorable = [
    { from: ago(3 * DAY), to: ago(2 * DAY), endCode, endReason: 'it ended' },
    { from: ago(age), to: ago(0) },
  ];
  expect(found(statusWith({}, archived({ restorable })), WINDOW)).toEqual(
    reported ? ['RestorableRangeEnded 0'] : [],
  );
});

test('the daily snapshot of a window can be overdue', () => {
  expect(found(statusWith({}, archived({}, 2 * DAY)), WINDOW)).toEqual(['BackupOverdue 1']);
});

test.each([
  [HOUR, []],
  [2 * DAY, ['BackupOverdue 1']],
])('a proof %i ms ago in place of a snapshot gives %o', (age, expected) => {
  const schedules = [{ name: '@daily', since: ago(30 * DAY), provenUntil: ago(age) }];
  expect(found(statusWith({}, archived({ schedules }, 6 * DAY)), WINDOW)).toEqual(expected);
});

test('a further advisory is a new cause of an open alert', () => {
  const causeWith = (...critical: readonly string[]) => {
    const advisories = { count: critical.length, critical, others: [] };
    const status = { ...statusWith(), ...problems('CriticalAdvisory'), advisories };
    return databaseFindings(stored(status), NOW).found.map(({ cause }) => cause);
  };
  expect(new Set([causeWith('B'), causeWith('C'), causeWith('B', 'A')].flat()).size).toBe(3);
});
