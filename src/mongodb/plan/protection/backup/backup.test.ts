import { describe, expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { backupCondition } from '../../../../../test/support/plan/problems.ts';
import { DAY, HOUR, MINUTE } from '../../../../base/units.ts';
import { cancelStep, guard, startStep } from '../../steps.ts';
import { oplogPruning } from './pbm/jobs.ts';
import { withoutBackupSteps } from './plan.ts';
import { withBackup } from './state.ts';
import { backupStatuses, backupSummary } from './status.ts';
import type { BackupStatus, DesiredBackup } from './types.ts';

const STARTS = [{ kind: 'pbmJob', task: { kind: 'backup' } }];
const NIGHTLY = { schedule: 'nightly' };
const keeping = (keep: number, cron = '0 2 1 1 *'): Partial<DesiredBackup> => ({
  schedules: [{ name: 'nightly', cron, type: 'logical', keep }],
});

const statusOf = (f: BackupFixture, name: string): Partial<BackupStatus> | undefined =>
  backupStatuses(f.scene(), f.plan()).find((backup) => backup.name === name)?.status;

function report(f: BackupFixture, state: 'running' | 'failed'): void {
  f.requests = [{ id: f.state.backup?.job?.requestId ?? '', state, startedAt: f.now, message: state }];
}

function saveOplog(f: BackupFixture, start: number, end: number): void {
  f.inventory = { ...f.inventory, pitr: { enabled: true, running: true, ranges: [{ start, end }] } };
}

describe('queueing', () => {
  test('starting a backup leaves the database converged, and an idle one keeps its state', () => {
    const f = new BackupFixture(keeping(1));
    const { state } = f.scene();
    f.now += HOUR;
    expect(f.scene().state).toBe(state);
    f.add('b', 'Waiting');
    expect(f.steps()).toMatchObject(STARTS);
    expect(withoutBackupSteps(f.plan())).toMatchObject({ act: null, converged: true });
  });

  test('BKP-01 a rollout waits for the running backup, and then goes before the next one', () => {
    const f = new BackupFixture();
    f.add('first', 'Waiting');
    f.add('second', 'Waiting');
    f.perform();
    report(f, 'running');
    f.desired = { ...f.desired, mongodConfig: { net: { maxIncomingConnections: 500 } } };
    f.now += 5 * HOUR;
    expect(f.plan()).toMatchObject({ act: null, waits: [{ on: 'BackupRunning' }] });
    report(f, 'failed');
    expect(f.steps()).toMatchObject([{ kind: 'reload' }]);
    expect(statusOf(f, 'second')?.message).toContain('waiting for a rollout');
    f.now += HOUR;
    expect(f.steps()).toMatchObject(STARTS);
  });

  test.each(['holds a member', 'waits'])(
    'a maintenance task that %s delays a backup for at most an hour',
    (how) => {
      const f = new BackupFixture();
      if (how === 'waits') f.waitingTask = 'kernel';
      else f.observed = { maintenance: [{ member: 'orders-1', task: 'kernel', owner: 'ops', until: null }] };
      f.add('b', 'Waiting');
      expect([f.steps(), statusOf(f, 'b')?.message]).toEqual([[], 'waiting for maintenance task kernel']);
      f.now += HOUR;
      expect(f.steps()).toMatchObject(STARTS);
    },
  );

  test('A2.7 an unreported job is resent under its id, and in the end fails', () => {
    const f = new BackupFixture();
    f.add('b', 'Waiting');
    const [step] = f.steps();
    f.state = startStep(f.state, step!, 'id', f.now);
    f.now += MINUTE;
    const [again] = f.steps();
    expect(again).toEqual({ ...step, resend: true });
    expect(cancelStep(f.state, again!, 'id').backup?.job).not.toBeNull();
    f.now += 5 * MINUTE;
    expect(statusOf(f, 'b')).toMatchObject({ state: 'Failed', message: expect.stringContaining('orders-0') });
    expect(f.steps()).toEqual([]);
  });

  test('a cancellation is sent once', () => {
    const f = new BackupFixture();
    f.add('b', 'Waiting');
    f.perform();
    report(f, 'running');
    f.add('b', 'Waiting', {}, { cancelRequested: true });
    expect([f.perform(), f.perform()]).toMatchObject([[{ kind: 'cancelBackup' }], []]);
  });

  test('BKP-06 a schedule queues one run while its backup takes all day', () => {
    const f = new BackupFixture(keeping(3, '*/10 * * * *'));
    for (let tick = 0; tick < 144; tick++) {
      f.now += 10 * MINUTE;
      f.perform();
      report(f, 'running');
    }
    expect([f.backups.length, f.state.backup?.schedules[0]?.skipped]).toEqual([1, 143]);
    report(f, 'failed');
    f.now += 10 * MINUTE;
    expect(f.steps()).toMatchObject([{ kind: 'createBackup' }]);
  });

  test('a backup that cannot start fails with the obstacle', () => {
    const f = new BackupFixture();
    f.add('b', 'Waiting', { storage: 'typo' });
    f.now += 2 * HOUR;
    expect(statusOf(f, 'b')).toMatchObject({
      state: 'Failed',
      message: expect.stringContaining('typo does not exist'),
    });
  });
});

describe('retention', () => {
  test('BKP-23 counts only good backups, and prunes failed ones by age', () => {
    const f = new BackupFixture(keeping(3));
    f.add('manual', 'Succeeded');
    for (const name of ['ok1', 'ok2', 'bad1', 'bad2', 'ok3', 'ok4'])
      f.add(name, name.startsWith('ok') ? 'Succeeded' : 'Failed', NIGHTLY);
    expect(f.expired()).toEqual(['ok1']);
    f.now += 8 * DAY;
    expect(f.expired()).toEqual(['bad1', 'bad2', 'ok1']);
  });

  test('A11.6 keeps a backup that a restore needs, or whose successor was not found on the storage', () => {
    const f = new BackupFixture(keeping(1));
    f.add('needed', 'Succeeded', NIGHTLY, { neededBy: 'Restore default/r' });
    f.add('old', 'Succeeded', NIGHTLY);
    f.add('new', 'Succeeded', NIGHTLY);
    expect(f.expired()).toEqual(['old']);
    for (const storage of [{ missing: ['new'] }, { unchecked: ['new'] }, { checkedAt: f.now - 1 }]) {
      f.storage = storage;
      expect(f.expired()).toEqual([]);
    }
  });

  test('BKP-23 keeps the base of the point-in-time window until oplog follows a newer one', () => {
    const f = new BackupFixture({ ...keeping(1), pitr: true });
    f.add('old', 'Succeeded', NIGHTLY);
    const start = f.now;
    saveOplog(f, start, start + HOUR);
    f.now += DAY;
    f.add('new', 'Succeeded', { ...NIGHTLY, expireAfter: '1s' });
    const newest = f.now;
    f.now += MINUTE;
    expect([f.expired(), oplogPruning(f.scene())]).toEqual([[], null]);
    saveOplog(f, start, f.now);
    expect([f.expired(), oplogPruning(f.scene())]).toEqual([
      ['old'],
      { kind: 'deletePitr', olderThan: newest },
    ]);
  });

  test('a backup on a full storage can be deleted', () => {
    const f = new BackupFixture();
    f.storage = { problem: { reason: 'StorageUnavailable', message: 'no space left' } };
    f.add('b', 'Succeeded', {}, { deleting: true });
    expect(statusOf(f, 'b')?.state).toBe('Deleting');
    f.backups = [];
    f.storage = {};
    expect(f.steps()).toMatchObject([{ task: { kind: 'configure', resync: true } }]);
  });
});

describe('after a restore', () => {
  function restored(pitr: boolean, type?: 'logical' | 'snapshot'): BackupFixture {
    const schedules = type ? [{ name: 'rare', cron: '0 0 29 2 *', type, keep: 7 }] : [];
    const f = new BackupFixture({ pitr, schedules });
    f.add('before', 'Succeeded');
    f.now += HOUR;
    f.state = { ...f.state, restore: { restoredAt: f.now } };
    return f;
  }

  test('a database with backups on demand gets no base backup', () => {
    expect(restored(false).steps()).toEqual([]);
  });

  test('no dump replaces a failing snapshot unless the spec names PBM', () => {
    const f = restored(false, 'snapshot');
    for (let attempt = 0; attempt < 4; attempt++) {
      expect(f.perform()).toMatchObject([{ kind: 'createBackup', type: 'snapshot' }]);
      f.add(f.backups.at(-1)!.name, 'Failed', { type: 'snapshot' });
      f.now += HOUR;
    }
  });

  test('A11.3 one base backup is queued, also without point-in-time recovery', () => {
    const f = restored(false, 'logical');
    expect(f.perform()).toMatchObject([{ kind: 'createBackup', schedule: '@base' }]);
    expect(f.steps()).toMatchObject(STARTS);
    f.add(f.backups.at(-1)!.name, 'Succeeded');
    expect(f.steps()).toEqual([]);
  });

  test('A11.3 BKP-15 a failed base is replaced three times, and oplog slicing waits for a manual one', () => {
    const f = restored(true);
    for (let attempt = 0; attempt < 4; attempt++) {
      expect(f.perform()).toMatchObject([{ kind: 'createBackup' }]);
      f.add(f.backups.at(-1)!.name, 'Failed');
      f.now += HOUR;
    }
    expect(f.plan().converged).toBe(true);
    expect(backupCondition(f.scene()).reason).toBe('BaseBackupFailed');
    expect(backupSummary(f.scene(), f.plan()).backup?.pitr).toBe('WaitingForBase');
    f.add('manual', 'Succeeded');
    expect(f.steps()).toMatchObject([{ task: { config: { pitr: { enabled: true } } } }]);
  });

  test('nothing is written while PBM points at a borrowed folder', () => {
    const f = new BackupFixture();
    f.add('b', 'Waiting');
    const [start] = f.steps();
    f.inventory = { ...f.inventory, storage: '/source' };
    f.now += 2 * MINUTE;
    expect(f.steps()).toMatchObject([{ task: { kind: 'configure', resync: true } }]);
    expect(guard(start!, f.scene().observed, f.desired, f.state, f.now)?.reason).toBe('Stale');
  });
});

test('A14.1 A14.3 deletion stops pbm-agent, waits for restores, and visits only the storages that were used', () => {
  const f = new BackupFixture();
  f.state = withBackup(f.state, { used: ['former'] });
  f.desired = { ...f.desired, deleting: { keepVolumes: false } };
  f.add('b', 'Succeeded', {}, { neededBy: 'MongoDB default/clone' });
  expect(f.perform()).toMatchObject(Array(3).fill({ kind: 'pbmGoal', run: false }));
  expect(f.plan()).toMatchObject({ act: null, blocks: [{ by: 'BackupCleanup' }] });
  f.add('b', 'Succeeded');
  expect(f.perform()).toEqual([{ kind: 'purgeBackups', storage: 'former' }]);
  f.observed = { services: [] };
  expect(f.steps().map(({ kind }) => kind)).not.toContain('purgeBackups');
});

test('a deletion while PBM is first configured removes what PBM has written to the storage', () => {
  const f = new BackupFixture();
  f.state = withBackup(f.state, { used: [], applied: null });
  expect(f.perform()).toMatchObject([{ task: { kind: 'configure' } }]);
  f.desired = { ...f.desired, deleting: { keepVolumes: false } };
  expect(f.perform()).toMatchObject(Array(3).fill({ kind: 'pbmGoal', run: false }));
  expect(f.perform()).toEqual([{ kind: 'purgeBackups', storage: 'main' }]);
});

test.each([
  ['AgentNotConnected', 'start the agent of a host that can reach the storage'],
  ['Internal', 'repair the storage'],
])('backups that cannot be deleted because of %s get the remedy: %s', (code, description) => {
  const f = new BackupFixture();
  f.state = withBackup(f.state, { used: ['former'] });
  f.desired = { ...f.desired, deleting: { keepVolumes: false } };
  f.perform();
  const retry = { action: 'purgeBackups', member: 'former', failures: 1, code, message: 'failed' };
  f.state = { ...f.state, retries: [{ ...retry, nextTryAt: f.now + MINUTE }] };
  expect(f.plan().blocks).toMatchObject([
    { by: 'BackupCleanup', remedies: [{ description }, { action: 'DeleteDatabase' }] },
  ]);
});

test.each([
  ['physical', {}],
  ['logical', undefined],
] as const)('a %s backup records the file layout %j', (type, layout) => {
  const f = new BackupFixture();
  f.add('b', 'Waiting', { type });
  f.perform();
  expect(statusOf(f, 'b')?.source?.replicaSets.map((set) => set.fileLayout)).toEqual([layout]);
});
