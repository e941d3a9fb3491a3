import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { seen } from '../../../../../test/support/plan/fixtures.ts';
import { backupCondition } from '../../../../../test/support/plan/problems.ts';
import { MINUTE } from '../../../../base/units.ts';
import { STILL_DROPPING } from '../../../../protocol/dataDirectory.ts';
import { withFailure, withMember, withReplicaSet } from '../../core/state.ts';
import { preview } from '../../preview/preview.ts';
import { previewRestoreLoss } from '../../preview/restore.ts';
import { status } from '../../status/status.ts';
import { restoreObstacle } from './queue.ts';
import { newRestore, withRestore } from './state.ts';

const REQUEST = {
  uid: 'r',
  name: 'back',
  source: null,
  time: null,
  namespaces: [],
  switches: true,
  keeps: 'directories',
} as const;

test('a restore succeeds with a warning if the default concerns cannot be set', () => {
  const f = new BackupFixture();
  const outcome = { state: 'Succeeded', message: 'restored', at: f.now } as const;
  f.state = withRestore(f.state, {
    active: { ...newRestore(REQUEST, f.now), stage: 'setDefaultConcerns', exclusive: false, outcome },
  });
  f.observed = { restores: [REQUEST], members: seen(f.state, f.desired, [null, null, 'SECONDARY']).members };
  expect(f.scene().state.restore?.active).toBeDefined();
  f.now += MINUTE;
  expect(f.scene().state.restore).toMatchObject({
    ended: [{ state: 'Succeeded', message: expect.stringContaining('warning: could not set the default') }],
  });
});

test('a restore into a database that waits for its earlier data destroys nothing, unless it may have kept claims', () => {
  const scene = new BackupFixture().scene();
  const waiting = { ...scene, state: { ...scene.state, searchesOwnData: true as const } };
  expect(previewRestoreLoss(waiting, REQUEST)).toEqual({});
  const capabilities = { ...scene.observed.capabilities, externalRuntimes: true };
  const inPods = { ...waiting, observed: { ...scene.observed, capabilities } };
  expect(previewRestoreLoss(inPods, REQUEST).destroys).toContain('all databases');
});

test.each([[null], [0], [2]])(
  'a restore warns about unsaved oplog only if the primary has just died: %s',
  (dead) => {
    const f = new BackupFixture({ pitr: true });
    f.inventory = {
      ...f.inventory,
      nodes: [{ host: 'db3:27017', ok: true } as never],
      pitr: { enabled: true, running: true, ranges: [] },
    };
    f.observed = {
      members: f
        .scene()
        .observed.members.map((m, i) => (i === dead ? { ...m, connected: false, facts: null } : m)),
    };
    expect(previewRestoreLoss(f.scene(), REQUEST).destroys?.includes('saved oplog')).toBe(dead === 0);
    f.state = withRestore(f.state, { active: newRestore(REQUEST, f.now) });
    expect(f.scene().state.restore?.active?.warnings ?? []).toHaveLength(dead === 0 ? 1 : 0);
  },
);

test('a member that missed a restore degrades the database, and a plan says why it starts', () => {
  const f = new BackupFixture();
  f.state = withMember(f.state, 'orders-2', { stage: 'healthy', awaitsStart: true });
  expect(preview(f.scene().observed, f.desired, f.state, f.now).steps[0]?.detail).toContain(
    'missed a restore',
  );
  f.observed = { members: seen(f.state, f.desired, ['PRIMARY', 'SECONDARY', null]).members };
  expect(status({ ...f.scene(), plan: f.plan(), warnings: [], before: null }).phase).toBe('Degraded');
});

test('a stalled oplog without an error from PBM says where to look', () => {
  const f = new BackupFixture({ pitr: true });
  f.add('base', 'Succeeded');
  f.configure();
  f.scene();
  f.now += 10 * MINUTE;
  expect(backupCondition(f.scene())).toMatchObject({
    reason: 'PitrStopped',
    message: expect.stringContaining('pbm-agent logs'),
  });
});

test('a restore waits one minute for a backup whose agent has gone silent', () => {
  const f = new BackupFixture();
  f.configure();
  f.add('running', 'Waiting');
  f.perform();
  const source = {
    namespace: 'default',
    name: 'old',
    pbmName: 'old',
    physical: false,
    storage: 's3',
    prefix: 'p',
    database: 'orders',
    replicaSets: [{ name: 'orders', shardIndex: null }],
    version: '8.0.23',
    fcv: '8.0',
    restoreTo: 0,
    restorableUntil: null,
  };
  f.observed = { restores: [{ ...REQUEST, source, previousData: 'Discard' }] };
  f.requests = [];
  expect(f.scene().state.backup?.job?.task.kind).toBe('backup');
  f.now += MINUTE;
  f.scene();
  expect(f.scene().state.backup).toMatchObject({
    job: null,
    ended: [
      { status: { state: 'Failed', message: expect.stringContaining('restore back replaces its data') } },
    ],
  });
});

test('a restore waits for the election after a planned step-down, but not for long', () => {
  const f = new BackupFixture();
  f.state = withReplicaSet(f.state, 'orders', { handedOverAt: f.now });
  f.observed = { members: seen(f.state, f.desired, ['SECONDARY', 'SECONDARY', 'SECONDARY']).members };
  expect(restoreObstacle(f.scene(), REQUEST)).toContain('being elected');
  f.now += MINUTE;
  expect(restoreObstacle(f.scene(), REQUEST)).toBeNull();
});

test('dropping the data continues while less of it is left', () => {
  const f = new BackupFixture();
  const request = { ...REQUEST, switches: false, source: { name: 'old', replicaSets: [] } as never };
  f.state = withRestore(f.state, {
    active: { ...newRestore(request, f.now), stage: 'dropData', touched: true },
  });
  const tenMinutesLater = (left: number) => {
    f.now += 10 * MINUTE;
    f.state = withFailure(f.state, 'dropData', 'orders', STILL_DROPPING, `${left} left`, f.now);
    return f.scene().state.restore;
  };
  for (const left of [5, 4, 3, 2, 2, 2]) expect(tenMinutesLater(left)?.active?.stage).toBe('dropData');
  expect(tenMinutesLater(2)?.hold?.message).toContain('2 left (gave up after 15 min)');
});

test.each(['verifyBackup', 'verifySafetyBackup', 'checkResult'] as const)(
  'a slow check may fail three times in %s, and the fourth failure ends the restore',
  (stage) => {
    const f = new BackupFixture();
    const request = { ...REQUEST, source: { name: 'old', replicaSets: [] } as never };
    f.state = withRestore(f.state, { active: { ...newRestore(request, f.now), stage, blocked: true } });
    const after = (minutes: number, code: string) => {
      f.now += minutes * MINUTE;
      f.state = withFailure(f.state, stage, 'orders', code, code, f.now);
      return f.scene().state.restore?.active;
    };
    const attempt = () => {
      for (const minutes of [0.5, 600]) expect(after(minutes, 'CheckInProgress')?.stage).toBe(stage);
      return after(1, 'StorageUnavailable');
    };
    for (let n = 0; n < 3; n++) expect(attempt()?.stage).toBe(stage);
    expect(attempt()).toMatchObject({
      stage: 'unblockWrites',
      outcome: { state: 'Failed', message: expect.stringContaining('StorageUnavailable') },
    });
  },
);
