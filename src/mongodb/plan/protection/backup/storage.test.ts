import { describe, expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { backupCondition, backupWarnings } from '../../../../../test/support/plan/problems.ts';
import { MINUTE } from '../../../../base/units.ts';
import { endFields, knownEnd, RANGE_ENDS } from '../../../../model/kinds/rangeEnd.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import type { BackupInfo } from '../../../../protocol/backupInfo.ts';
import { restorableRanges } from './catalog/ranges.ts';
import { areGoalsAcknowledged } from './goals.ts';
import { BASE_ATTEMPTS } from './pbm/method.ts';
import { backupReports } from './problems.ts';
import { withBackup } from './state.ts';
import { backupStatuses } from './status.ts';
import type { BackupStatus } from './types.ts';

const UNMOUNTED = { agent: 'stopped', unmounted: ['/main'] } as const;

const statusOf = (f: BackupFixture, name: string): Partial<BackupStatus> | undefined =>
  backupStatuses(f.scene(), f.plan()).find((backup) => backup.name === name)?.status;

describe('a host without the marker', () => {
  test.each(['orders-1', 'orders-2'])('is named, holds up no restore, and takes no snapshot: %s', (name) => {
    const f = new BackupFixture();
    f.pbm = { [name]: UNMOUNTED };
    const { host } = f.state.members.find((member) => member.name === name) ?? {};
    expect(backupCondition(f.scene())).toMatchObject({
      reason: 'StorageNotMounted',
      message: expect.stringContaining(`host ${host} does not see`),
    });
    expect(areGoalsAcknowledged(f.scene())).toBe(true);
    f.add('s', 'Waiting', { type: 'snapshot' });
    expect(f.steps()).toMatchObject([{ kind: 'pbmJob', via: name === 'orders-1' ? 'orders-2' : 'orders-1' }]);
  });

  test('holds up a logical backup only if it has the primary, or PBM could choose it', () => {
    const f = new BackupFixture();
    f.add('b', 'Waiting');
    f.pbm = { 'orders-1': UNMOUNTED };
    expect(f.steps()).toMatchObject([{ kind: 'pbmJob' }]);
    f.pbm = { 'orders-0': UNMOUNTED };
    expect([f.steps(), statusOf(f, 'b')?.message]).toEqual([[], expect.stringContaining('is the primary')]);
    f.pbm = {};
    f.storage = { hostsWithoutMarker: [f.state.members[1]?.host ?? ''] };
    expect([f.steps(), statusOf(f, 'b')?.message]).toEqual([[], expect.stringContaining('does not see')]);
  });
});

test('an earlier storage that no host sees has the advice of its check', () => {
  const f = new BackupFixture();
  const hostsWithoutMarker = f.state.members.flatMap(({ host }) => host ?? []);
  const problem = { reason: 'StorageNotMounted', message: 'if it was emptied, create the marker' };
  f.otherStorages = { old: { hostsWithoutMarker, problem } };
  expect(backupReports(f.scene())).toContainEqual(
    expect.objectContaining({
      code: 'StorageMarkerMissing',
      subject: 'old',
      remedies: [manual(`BackupStorage old: ${problem.message}`)],
    }),
  );
});

test('base backups that succeed and then turn out to be missing use up the attempts', () => {
  const f = new BackupFixture({ pitr: true });
  const missing: string[] = [];
  for (let round = 0; round < 3 * BASE_ATTEMPTS; round++) {
    f.now += 10 * MINUTE;
    f.configure();
    const created = f.perform().find((step) => step.kind === 'createBackup');
    if (created === undefined) continue;
    f.storage = { missing, checkedAt: f.now };
    f.add(created.name, 'Succeeded');
    f.configure();
    expect(backupCondition(f.scene()).reason).toBe('WaitingForBase');
    missing.push(created.name);
    f.storage = { missing };
  }
  expect(missing).toHaveLength(BASE_ATTEMPTS);
  expect(backupCondition(f.scene()).reason).toBe('BaseBackupFailed');
});

test.each([0, 10 * MINUTE])(
  'a backup that no agent reports for %i ms succeeds once the storage has it',
  (silence) => {
    const f = new BackupFixture();
    f.add('b', 'Waiting');
    f.perform();
    const { now } = f;
    f.now += silence;
    expect(statusOf(f, 'b')?.state).toBe(silence === 0 ? 'Running' : 'Failed');
    const metadata: BackupInfo = {
      ...{
        name: 'found',
        type: 'logical',
        state: 'succeeded',
        sizeBytes: 1,
        mongodbVersion: '8.0.0',
        fcv: '8.0',
      },
      ...{ startedAt: now, finishedAt: now, restoreTo: now, replicaSets: [] },
    };
    f.storage = { unreported: [{ uid: 'b', metadata }] };
    expect(statusOf(f, 'b')).toMatchObject({ state: 'Succeeded', pbmName: 'found' });
  },
);

test('only the range that a restore ended says so', () => {
  const f = new BackupFixture({ pitr: true });
  const ranges = ['first', 'second', 'third'].map((name) => {
    f.now += 10 * MINUTE;
    f.add(name, 'Succeeded');
    return { start: f.now, end: f.now + MINUTE, ...endFields(knownEnd('NotSaved')) };
  });
  f.configure();
  f.inventory = { ...f.inventory, pitr: { enabled: true, running: true, ranges } };
  f.state = withBackup(f.state, { restores: [f.now - MINUTE] });
  f.now += MINUTE;
  expect(restorableRanges(f.scene()).map(({ endReason }) => endReason)).toEqual([
    RANGE_ENDS.NotSaved,
    'the database was restored',
    RANGE_ENDS.NotSaved,
  ]);
});

describe('a storage with a password', () => {
  test('gets a snapshot as its base, and in the advice, without a schedule', () => {
    const f = new BackupFixture({ pitr: true });
    expect(f.steps()).toMatchObject([{ kind: 'createBackup', type: 'logical' }]);
    f.storage = { encrypted: true };
    expect(f.steps()).toMatchObject([{ kind: 'createBackup', type: 'snapshot' }]);
    expect(backupWarnings(f.scene())[0]).toMatchObject({
      remedies: [{ action: 'CreateBackup', backupType: 'snapshot' }],
    });
  });

  test('warns about the oplog, schedules and backups that are not encrypted', () => {
    const f = new BackupFixture({
      pitr: true,
      schedules: [{ name: 'nightly', cron: '0 2 1 1 *', type: 'logical', keep: 1 }],
    });
    f.add('run', 'Succeeded', { schedule: 'nightly' });
    f.add('snapshot', 'Succeeded', { type: 'snapshot' });
    f.add('safety', 'Waiting');
    expect([backupWarnings(f.scene()), statusOf(f, 'run')?.warnings]).toEqual([[], []]);
    f.storage = { encrypted: true };
    expect(backupWarnings(f.scene()).map(({ message }) => message)).toEqual([
      'the password of BackupStorage main encrypts only snapshots, and not the oplog or the logical backups of schedule nightly or logical backup safety',
    ]);
    expect(['run', 'snapshot', 'safety'].map((name) => statusOf(f, name)?.warnings?.length)).toEqual([
      1, 0, 1,
    ]);
  });
});
