import { describe, expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { backupCondition, backupWarnings } from '../../../../../../test/support/plan/problems.ts';
import { GIB, MINUTE } from '../../../../../base/units.ts';
import type { SnapshotProgress } from '../../../../../protocol/snapshot.ts';
import type { DesiredMember } from '../../../core/types.ts';
import { cancelStep, disruptionsOf, guard, startStep, underWay } from '../../../steps.ts';
import { configTask } from '../pbm/config.ts';
import { oplogPruning } from '../pbm/jobs.ts';
import { withoutBackupSteps } from '../plan.ts';
import { withBackup, withSentJob } from '../state.ts';
import { backupStatuses, backupSummary } from '../status.ts';
import type { BackupStatus, DesiredBackup } from '../types.ts';
import { snapshotProblems } from './problems.ts';

const SNAPSHOT = { type: 'snapshot' } as const;
const SCHEDULED: Partial<DesiredBackup> = {
  pitr: true,
  schedules: [{ name: 'nightly', cron: '0 2 1 1 *', keep: 1, ...SNAPSHOT }],
};

const LOCKED = { snapshotMethod: 'Locked' } as const;

const nameOf = (f: BackupFixture, index: number): string => f.state.members[index]?.name ?? '';
const statusOf = (f: BackupFixture, name: string): Partial<BackupStatus> | undefined =>
  backupStatuses(f.scene(), f.plan()).find((backup) => backup.name === name)?.status;

function changeMember(f: BackupFixture, index: number, change: Partial<DesiredMember>): void {
  f.desired = {
    ...f.desired,
    members: f.desired.members.map((m, i) => (i === index ? { ...m, ...change } : m)),
  };
}

function disconnect(f: BackupFixture, index: number): void {
  f.observed = {};
  f.observed = { members: f.scene().observed.members.map((m, i) => ({ ...m, connected: i !== index })) };
}

function report(
  f: BackupFixture,
  stage: SnapshotProgress['stage'],
  method?: SnapshotProgress['method'],
): void {
  const progress = { stage, ...(method && { method }), doneBytes: 1, totalBytes: 2 };
  const id = f.state.backup?.job?.requestId ?? '';
  f.requests = [{ id, state: 'running', startedAt: f.now, message: stage, progress }];
}

function addTaken(
  f: BackupFixture,
  name: string,
  index: number,
  spec = {},
  lockedMillis = 0,
  fields = {},
): void {
  f.add(name, 'Succeeded', { ...SNAPSHOT, ...spec });
  const snapshot = {
    id: '',
    path: '',
    member: nameOf(f, index),
    restoredBytes: 0,
    addedBytes: 0,
    lockedMillis,
    ...fields,
  };
  f.backups = f.backups.map((b) => (b.name === name ? { ...b, status: { ...b.status, snapshot } } : b));
}

function started(f = new BackupFixture()): BackupFixture {
  f.add('s', 'Waiting', SNAPSHOT);
  f.perform(f.steps().filter(({ kind }) => kind === 'pbmJob'));
  return f;
}

test('backups are not ready while the running snapshot cannot use its storage', () => {
  const f = started();
  f.add('earlier', 'Succeeded');
  const progress = { stage: 'copying', doneBytes: 1, totalBytes: 2, storageError: 'refused' } as const;
  report(f, 'copying');
  expect(backupCondition(f.scene()).status).toBe('True');
  f.requests = f.requests.map((request) => ({ ...request, progress }));
  expect(backupCondition(f.scene())).toMatchObject({ status: 'False', reason: 'StorageUnavailable' });
});

test.each([
  ['a new goal', { kind: 'pbmGoal' }],
  ['a new config of PBM', { kind: 'pbmJob', task: { kind: 'configure' } }],
])('a snapshot that its agent lacks returns to the queue if it needs %s', (need, step) => {
  const f = started(new BackupFixture(SCHEDULED));
  if (need === 'a new goal') f.pbm = { [f.state.backup!.job!.via]: { goalVersion: 0 } };
  else f.inventory = { ...f.inventory, storage: '/elsewhere' };
  f.now += MINUTE / 6;
  expect(f.steps()).toMatchObject([{ resend: true }]);
  f.now += MINUTE;
  expect(f.steps()).toMatchObject([step]);
  expect(statusOf(f, 's')?.state).toBe('Waiting');
});

test('a job that another incarnation has accepted is lost at once', () => {
  const f = started();
  const { via } = f.state.backup!.job!;
  f.pbm = { [via]: { goalVersion: 0 } };
  f.state = withSentJob(f.state, via, { acceptedBy: 'earlier' });
  expect(f.steps()).toMatchObject([{ kind: 'pbmGoal' }]);
  expect(statusOf(f, 's')?.state).toBe('Waiting');
});

describe('the member', () => {
  test('is a secondary, and the one of the previous snapshot unless that is primary now', () => {
    for (const [previous, chosen] of [
      [2, 2],
      [0, 1],
    ] as const) {
      const f = new BackupFixture();
      addTaken(f, 'earlier', previous);
      expect(started(f).state.backup?.job?.via).toBe(nameOf(f, chosen));
    }
  });

  test.each([
    [undefined, 2],
    [MINUTE, 1],
    [20 * MINUTE, 2],
  ])('saves the oplog only if its last lock was short: %s ms', (locked, chosen) => {
    const f = new BackupFixture();
    if (locked !== undefined) addTaken(f, 'earlier', 1, {}, locked);
    f.inventory = { ...f.inventory, pitr: { ...f.inventory.pitr, hosts: ['db2:27017'] } };
    expect(started(f).state.backup?.job?.via).toBe(nameOf(f, chosen));
  });

  test('is a hidden one first, but never a delayed one', () => {
    const hidden = { hidden: true, priority: 0 };
    const f = new BackupFixture();
    addTaken(f, 'earlier', 1);
    changeMember(f, 2, hidden);
    expect(started(f).state.backup?.job?.via).toBe(nameOf(f, 2));
    const delayed = new BackupFixture();
    changeMember(delayed, 2, { ...hidden, secondaryDelaySecs: 60 });
    expect(started(delayed).state.backup?.job).toBeNull();
    expect(statusOf(delayed, 's')?.message).toContain('is delayed');
  });

  test('has the chosen tags, or the snapshot waits', () => {
    const tagged = (index: number): BackupFixture => {
      const f = new BackupFixture({ snapshotMemberTags: { use: 'backup' } });
      addTaken(f, 'earlier', 1);
      changeMember(f, index, { tags: { use: 'backup', zone: 'a' } });
      return started(f);
    };
    const [secondary, primary] = [tagged(2), tagged(0)];
    expect(secondary.state.backup?.job?.via).toBe(nameOf(secondary, 2));
    expect(statusOf(primary, 's')?.message).toMatch(/lacks the tags .* is the primary/);
  });

  test('is not one that majority writes need, with the method Locked', () => {
    const f = new BackupFixture(LOCKED);
    disconnect(f, 2);
    expect(started(f).state.backup?.job).toBeNull();
    expect(statusOf(f, 's')?.message).toContain(`writes would stall without ${nameOf(f, 1)}`);
  });

  test('cannot be found: the database warns, and suggests a logical backup', () => {
    const f = new BackupFixture();
    addTaken(f, 'earlier', 1);
    f.add('s', 'Waiting', SNAPSHOT);
    expect(backupWarnings(f.scene())).toEqual([]);
    disconnect(f, 2);
    expect(backupWarnings(f.scene())).toMatchObject([
      {
        message: expect.stringMatching(/^snapshot s /),
        remedies: [{ action: 'CreateBackup', backupType: 'logical' }],
      },
    ]);
  });

  test('cannot be found for five minutes: BackupReady is False until another backup has succeeded', () => {
    const f = new BackupFixture();
    addTaken(f, 'earlier', 1);
    f.add('s', 'Waiting', SNAPSHOT);
    disconnect(f, 2);
    expect(backupCondition(f.scene()).status).toBe('True');
    f.now += 6 * MINUTE;
    expect(backupCondition(f.scene())).toMatchObject({
      status: 'False',
      reason: 'SnapshotWaiting',
      message: expect.stringContaining('a logical backup needs no lock'),
    });
    f.add('logical', 'Succeeded');
    expect(backupCondition(f.scene()).status).toBe('True');
  });

  test.each<[Partial<DesiredBackup>, boolean, object]>([
    [{}, false, { interrupts: false, stallLimit: 5000, online: { isFirst: false } }],
    [{}, true, { interrupts: false, stallLimit: 5000, online: { isFirst: false } }],
    [{ maxWriteStall: '3s' }, true, { interrupts: false, stallLimit: 3000, online: { isFirst: false } }],
    [LOCKED, true, { interrupts: true }],
    [LOCKED, false, /interruption: Allowed/],
    [{ ...LOCKED, maxWriteStall: '3s' }, true, /remove spec.backup.snapshotMethod .* reflinks/],
  ])('is the only one: %o, interruption %s', (policy, interruption, expected) => {
    const f = new BackupFixture(policy);
    f.desired = { ...f.desired, interruption, members: f.desired.members.slice(0, 1) };
    f.state = { ...f.state, members: f.state.members.slice(0, 1) };
    f.volume = { id: 'v', totalBytes: 80 * GIB, freeBytes: 40 * GIB, reflinks: false };
    const { task } = started(f).state.backup?.job ?? {};
    if (expected instanceof RegExp) return expect(statusOf(f, 's')?.message).toMatch(expected);
    const { interrupts, stallLimit, online } = (task?.kind === 'backup' && task.snapshot) || {};
    expect({ interrupts, stallLimit, online }).toEqual(expected);
  });
});

test.each([
  [{}, 4000, {}, /^$/],
  [{}, 9000, { method: 'reflink' }, /^$/],
  [{}, 9000, {}, /SnapshotLockedLong .* for 9 s; index builds, and causally/],
  [{}, 9000, { stalledWrites: true }, /SnapshotLockedLong .* all majority writes/],
  [{ snapshotMethod: 'Online' }, 900, { methodReason: 'a checkpoint' }, /SnapshotNotOnline .*: a checkpoint/],
] as const)('with %o, the status explains a lock of %i ms with %o', (policy, millis, fields, expected) => {
  const f = new BackupFixture(policy);
  f.volume = { id: 'v', totalBytes: 80 * GIB, freeBytes: 40 * GIB };
  addTaken(f, 'last', 1, {}, millis, { method: 'twoPass', ...fields });
  expect(
    snapshotProblems(f.scene())
      .map(({ code, message }) => `${code} ${message}`)
      .join(),
  ).toMatch(expected);
});

test.each([
  [{}, 40, { spoolBytes: 30 * GIB }, /^$/],
  [
    {},
    20,
    { spoolBytes: 30 * GIB },
    /needs about 34.3 GiB .* upload what does not fit while the member is locked$/,
  ],
  [{}, 8, {}, /needs about 9.3 GiB/],
  [
    { snapshotMethod: 'Online' },
    20,
    { spoolBytes: 10 * GIB, growthBytes: 10 * GIB },
    /checkpoints are paused$/,
  ],
  [{ snapshotMethod: 'Online' }, 10, { spoolBytes: 0, growthBytes: 10 * GIB }, /give up the pause/],
] as const)(
  'with %o and %i GiB free after a snapshot with %o, the status says what the next one does',
  (policy, free, fields, expected) => {
    const f = new BackupFixture({ ...SCHEDULED, ...policy });
    f.volume = { id: 'v', totalBytes: 80 * GIB, freeBytes: free * GIB, usedBytes: 50 * GIB, reflinks: false };
    addTaken(f, 'last', 1, {}, 0, fields);
    const problems = snapshotProblems(f.scene()).filter(({ code }) => code === 'SnapshotSpaceLow');
    expect(problems.map(({ message }) => message).join()).toMatch(expected);
  },
);

test('a member that writes need, and whose volume rules out an online snapshot, is named beforehand', () => {
  const f = new BackupFixture(SCHEDULED);
  f.volume = { id: 'v', totalBytes: 80 * GIB, freeBytes: GIB, usedBytes: 50 * GIB, reflinks: false };
  disconnect(f, 2);
  expect(snapshotProblems(f.scene()).find(({ code }) => code === 'SnapshotSpaceLow')?.message).toContain(
    'it cannot be online, and waits',
  );
});

test('the job gets the limit of the rate in bytes', () => {
  const f = started(new BackupFixture({ maxUploadRate: '1Gi' }));
  expect(f.state.backup?.job?.task).toMatchObject({ snapshot: { maxUploadRate: GIB } });
});

describe('with a member down', () => {
  const XFS = { id: 'v', totalBytes: 80 * GIB, freeBytes: 12 * GIB, usedBytes: 10 * GIB, reflinks: true };

  function degraded(policy: Partial<DesiredBackup>, volume = {}, interruption = false): BackupFixture {
    const f = new BackupFixture(policy);
    f.desired = { ...f.desired, interruption };
    f.volume = { ...XFS, ...volume };
    disconnect(f, 2);
    return started(f);
  }

  test('the default limit is no warning until a snapshot runs', () => {
    const f = new BackupFixture(SCHEDULED);
    f.volume = XFS;
    disconnect(f, 2);
    expect(snapshotProblems(f.scene()).map(({ code }) => code)).not.toContain('SnapshotStallsWrites');
  });

  test('a large volume needs no more free space for a clone than a small one', () => {
    const f = degraded({ maxWriteStall: '3s' }, { totalBytes: 2000 * GIB });
    expect(f.state.backup?.job?.task).toMatchObject({ snapshot: { stallLimit: 3000 } });
  });

  test.each([
    [{ maxWriteStall: '3s' }, false, 3000, '3s'],
    [{ maxWriteStall: '3s' }, true, 3000, '3s'],
    [{}, false, 5000, '5s'],
    [LOCKED, true, 5000, '5s'],
  ])(
    '%o and interruption %s permit a bounded stall, and the status says so',
    (policy, allowed, stallLimit, text) => {
      const f = degraded(policy, {}, allowed);
      expect(f.state.backup?.job?.task).toMatchObject({
        snapshot: { member: nameOf(f, 1), interrupts: false, stallLimit },
      });
      expect(backupSummary(f.scene(), f.plan()).backup?.maxWriteStall).toBe(text);
      expect(backupWarnings(f.scene())).toContainEqual(
        expect.objectContaining({ message: expect.stringContaining('writes stall for up to') }),
      );
    },
  );

  test.each([
    [{}, true],
    [{ reflinks: false }, true],
    [{ freeBytes: GIB }, false],
  ])('the default method is advised only if it helps: volume %o', (volume, helps) => {
    const waiting = degraded(LOCKED, volume);
    expect(waiting.state.backup?.job).toBeNull();
    expect(statusOf(waiting, 's')?.message?.includes('remove spec.backup.snapshotMethod')).toBe(helps);
    expect(degraded({}, volume).state.backup?.job !== null).toBe(helps);
  });

  test('without reflinks, the snapshot is online if the volume has room', () => {
    expect(degraded({}, { reflinks: false }).state.backup?.job?.task).toMatchObject({
      snapshot: { online: { isFirst: false }, stallLimit: 5000 },
    });
    expect(statusOf(degraded({}, { reflinks: false, freeBytes: GIB }), 's')?.message).toContain(
      'of free space',
    );
  });

  test('only a clone gets the lock, and only while the spec still accepts its limit', () => {
    const f = degraded({ maxWriteStall: '3s' });
    const ask = (method: SnapshotProgress['method']) => {
      report(f, 'awaitingLock', method);
      disconnect(f, 2);
      return f.steps().flatMap((step) => disruptionsOf(step, f.state, f.scene().observed, f.desired));
    };
    expect(ask('twoPass')).toEqual([]);
    expect(ask('reflink')).toMatchObject([{ member: nameOf(f, 1), mode: 'weak', stallsWrites: true }]);
    f.desired = {
      ...f.desired,
      backup: { ...(f.desired.backup ?? expect.unreachable()), maxWriteStall: '1s' },
    };
    expect(ask('reflink')).toEqual([]);
  });
});

describe('the maintenance lock', () => {
  test('is requested after the first pass, and held until the member is unlocked', () => {
    const f = started();
    const held = (): readonly string[] => underWay(f.scene().state, f.desired);
    report(f, 'copying');
    expect([f.steps(), held()]).toEqual([[], []]);
    expect(statusOf(f, 's')?.progress).toEqual({ doneBytes: 1, totalBytes: 2 });
    report(f, 'awaitingLock');
    const disruptions = f
      .perform()
      .flatMap((step) => disruptionsOf(step, f.state, f.scene().observed, f.desired));
    expect(disruptions).toMatchObject([{ member: nameOf(f, 1) }]);
    report(f, 'locked');
    expect(held()).toEqual([nameOf(f, 1)]);
    expect(withoutBackupSteps(f.plan()).converged).toBe(true);
    report(f, 'confirming');
    expect(held()).toEqual([]);
  });

  test('stays when a repeated permission is refused', () => {
    const f = started();
    report(f, 'awaitingLock');
    f.perform();
    const [again = expect.unreachable()] = f.steps();
    const state = cancelStep(startStep(f.state, again, 'id', f.now), again, 'id');
    expect(underWay(state, f.desired)).toEqual([nameOf(f, 1)]);
  });

  test('is refused if another member failed during the first pass', () => {
    const f = started(new BackupFixture(LOCKED));
    report(f, 'awaitingLock');
    const [lock = expect.unreachable()] = f.steps();
    disconnect(f, 2);
    expect(guard(lock, f.scene().observed, f.desired, f.state, f.now)?.reason).toBe('WouldInterrupt');
    expect(f.steps()).toEqual([]);
    expect(statusOf(f, 's')?.message).toContain('writes would stall');
  });
});

describe('the oplog', () => {
  test('is saved before the first snapshot, which is the base', () => {
    const f = new BackupFixture(SCHEDULED);
    expect(f.state.backup?.applied?.config).toMatchObject({ oplogOnly: true, pitr: { enabled: true } });
    expect(f.steps()).toMatchObject([{ kind: 'createBackup', ...SNAPSHOT }]);
  });

  test('is configured as before for a database without snapshots, until one is requested', () => {
    const f = new BackupFixture({ pitr: true });
    f.add('base', 'Succeeded');
    f.configure();
    expect(f.state.backup?.applied?.config).not.toHaveProperty('oplogOnly');
    f.add('s', 'Waiting', SNAPSHOT);
    const base = f.backups[0]?.status.pbmName;
    expect(f.steps()).toMatchObject([{ task: { kind: 'configure', oplogOnly: { restart: false, base } } }]);
  });

  test('starts again after a gap', () => {
    const f = new BackupFixture(SCHEDULED);
    expect(configTask(f.scene())).toBeNull();
    f.inventory = { ...f.inventory, pitr: { ...f.inventory.pitr, needsBase: true } };
    expect(configTask(f.scene())).toMatchObject({ kind: 'configure', oplogOnly: {} });
  });

  test('gets a logical base while no member can be locked, even behind a waiting snapshot', () => {
    const f = new BackupFixture(SCHEDULED);
    disconnect(f, 2);
    f.add('s', 'Waiting', SNAPSHOT);
    expect(f.steps()).toEqual([]);
    f.now += MINUTE / 2;
    expect(f.steps()).toMatchObject([{ kind: 'createBackup', type: 'logical' }]);
  });

  test('is pruned up to the oldest kept snapshot', () => {
    const f = new BackupFixture(SCHEDULED);
    f.inventory = {
      ...f.inventory,
      pitr: { enabled: true, running: true, ranges: [{ start: 0, end: f.now + MINUTE }] },
    };
    addTaken(f, 'kept', 1, { schedule: 'nightly' });
    const scene = f.scene();
    expect(oplogPruning(scene)).toEqual({ kind: 'deletePitr', olderThan: f.now, snapshot: true });
    Object.assign(f.backups[0]!.status, { snapshot: { ...f.backups[0]!.status.snapshot, parts: [] } });
    expect(oplogPruning(f.scene())).toMatchObject({ olderThan: f.now - MINUTE });
  });

  test('gets a logical base if the storage has no password', () => {
    const f = new BackupFixture(SCHEDULED);
    f.storage = { encrypted: false };
    f.state = withBackup(f.state, { applied: null });
    f.configure();
    expect(f.steps()).toMatchObject([{ kind: 'createBackup', type: 'logical' }]);
    expect(backupCondition(f.scene()).reason).toBe('SnapshotRefused');
  });
});

test.each([
  ['resizeOplog', { replication: { oplogSizeMB: 2000 } }],
  ['applySettings', { operationProfiling: { mode: 'all' } }],
])('%s skips the member that a snapshot locks, until it is unlocked', (kind, mongodConfig) => {
  const f = new BackupFixture();
  f.add('s', 'Waiting', SNAPSHOT);
  f.perform();
  const locked = f.state.backup?.job?.via;
  report(f, 'awaitingLock');
  f.desired = { ...f.desired, mongodConfig };
  const changed = (): readonly string[] =>
    f.perform().flatMap((step) => (step.kind === kind && 'member' in step ? step.member : []));
  const others = [...changed()];
  report(f, 'locked');
  others.push(...changed(), ...changed());
  expect(others.toSorted()).toEqual(f.state.members.flatMap(({ name }) => (name === locked ? [] : name)));
  expect(f.plan()).toMatchObject({ converged: false, waits: [{ on: 'BackupRunning' }] });
  report(f, 'confirming');
  expect(changed()).toEqual([locked]);
});
