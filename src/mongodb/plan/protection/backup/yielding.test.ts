import { describe, expect, test } from 'vitest';
import { Archived } from '../../../../../test/support/plan/archived.ts';
import { BackupFixture } from '../../../../../test/support/plan/backups.ts';
import { operationStatus } from '../../status/operationStatus.ts';
import { restoreStatus } from '../restore/status.ts';
import { backupsOf } from './catalog/backups.ts';
import { backupStatuses } from './status.ts';

const NIGHTLY = { name: 'nightly', cron: '0 2 * * *', keep: 1, type: 'snapshot' } as const;
const SOURCE = {
  namespace: 'default',
  name: 'old',
  pbmName: 'old',
  physical: false,
  storage: 'main',
  prefix: 'p',
  database: 'orders',
  replicaSets: [{ name: 'orders', shardIndex: null }],
  version: '8.0.23',
  fcv: '8.0',
  restoreTo: 0,
  restorableUntil: null,
};
const RESTORE = { uid: 'r', name: 'back', source: SOURCE, time: null, namespaces: [] };

const kinds = (f: BackupFixture) => f.steps().flatMap(({ kind }) => (kind === 'findEarlierTerm' ? [] : kind));
const waitOf = (f: BackupFixture) => restoreStatus('r', f.scene(), f.plan()).message;

function report(f: BackupFixture, state: 'running' | 'cancelled'): void {
  f.requests = [{ id: f.state.backup!.job!.requestId, state, startedAt: f.now, message: '' }];
}

function start(f: BackupFixture, schedule?: string): BackupFixture {
  f.perform();
  f.add('running', 'Waiting', { type: 'snapshot', ...(schedule && { schedule }) });
  f.perform(f.steps().filter(({ kind }) => kind === 'pbmJob'));
  report(f, 'running');
  return f;
}

/** Sends the cancellation, and lets the agent confirm it. */
function cancel(f: BackupFixture): void {
  expect(kinds(f)).toEqual(['cancelBackup']);
  f.perform();
  report(f, 'cancelled');
  f.backups = [...backupStatuses(f.scene(), f.plan())];
}

const scheduled = () => new BackupFixture({ schedules: [NIGHTLY] });

describe('a restore', () => {
  test('cancels a scheduled backup, begins, and leaves the run due', () => {
    const f = start(scheduled(), 'nightly');
    f.observed = { restores: [RESTORE] };
    expect(waitOf(f)).toBe('the automatic backup running is being cancelled');
    cancel(f);
    expect(backupsOf(f.scene())[0]?.status).toMatchObject({
      state: 'Cancelled',
      message: 'cancelled for restore back; a new backup follows',
    });
    expect(f.steps()).toMatchObject([
      { kind: 'beginRestore' },
      { kind: 'createBackup', schedule: 'nightly' },
    ]);
    for (let round = 0; round < 4; round++) {
      f.configure();
      f.perform(f.steps().slice(1));
    }
    expect(kinds(f)).toEqual(['beginRestore']);
  });

  test('that discards the data cancels a snapshot if the archive has that data', () => {
    const f = start(new Archived(), '@base');
    f.observed = { restores: [{ ...RESTORE, previousData: 'Discard' }] };
    expect(kinds(f)).toEqual(['cancelBackup']);
  });

  test.each([
    ['a person has started', undefined, 'Keep'],
    ['would be the only copy of the discarded data', 'nightly', 'Discard'],
  ] as const)('BKP-03 waits for a backup that %s, and names the command', (_, schedule, previousData) => {
    const f = start(scheduled(), schedule);
    f.observed = { restores: [{ ...RESTORE, ...(previousData === 'Discard' && { previousData }) }] };
    expect(kinds(f)).toEqual([]);
    expect(waitOf(f)).toBe(
      'backup running is running; to end the wait, run belay backup cancel running -n default',
    );
  });

  test('that has another obstacle cancels nothing', () => {
    const f = start(scheduled(), 'nightly');
    f.observed = { restores: [{ ...RESTORE, source: { ...SOURCE, version: '9.9.0', fcv: '9.9' } }] };
    expect(kinds(f)).not.toContain('cancelBackup');
  });
});

describe('an operation', () => {
  function request(f: BackupFixture, fields: object): void {
    const spec = { mongodbResourceRef: { name: 'orders' }, ...fields } as never;
    f.observed = { requests: [{ uid: 'o', name: 'fix', spec, createdAt: f.now, cancelRequested: false }] };
  }

  test.each([
    { type: 'Restart', members: ['orders-1'] },
    { type: 'Resync', member: 'orders-1' },
    { type: 'Switchover', member: 'orders-1' },
  ])('$type cancels the first snapshot, which does not count as a failed attempt', (spec) => {
    const f = new Archived();
    f.perform();
    f.backups = [];
    f.perform(f.steps().filter(({ kind }) => kind === 'createBackup'));
    f.backups = f.backups.map((each) => ({ ...each, spec: { ...each.spec, type: 'snapshot' } }));
    f.perform();
    report(f, 'running');
    expect(f.state.backup?.base?.attempts).toBe(1);
    request(f, spec);
    cancel(f);
    expect(f.state.backup?.base?.attempts).toBe(0);
    expect(kinds(f).slice(1)).toEqual(['createBackup']);
  });

  test('that restarts all members waits, and names the command', () => {
    const f = start(scheduled(), 'nightly');
    request(f, { type: 'Restart', members: [] });
    expect(kinds(f)).toEqual([]);
    const { message } = operationStatus(f.observed.requests![0]!, { ...f.scene(), plan: f.plan() });
    expect(message).toContain('belay backup cancel running');
  });
});
