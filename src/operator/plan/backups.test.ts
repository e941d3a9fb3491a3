import { expect, test } from 'vitest';
import { database, object } from '../../../test/support/operator.ts';
import { finishedStatus, hasRecoveryWindow, unarchivedWrites, writtenBackup } from './backups.ts';

const finished = { state: 'Succeeded', message: 'restored; it can be undone until tomorrow; 1 user returns' };

test('a finished Restore that was deleted in the control plane promises no undo', () =>
  expect(finishedStatus({ ...finished, undoUntil: 'tomorrow' }, undefined)).toEqual({
    state: 'Succeeded',
    message:
      'restored; it can no longer be undone, because the control plane no longer has this Restore; 1 user returns',
  }));

test.each(['Unknown', 'Running'])('it keeps its result when a recovered control plane says %s', (state) =>
  expect(finishedStatus(finished, { state, undoUntil: 'later' })).toMatchObject({
    ...finished,
    undoUntil: 'later',
  }),
);

test.each<[string, object | undefined, string, boolean]>([
  ['a confirmed upload', { databaseReady: true }, 'Healthy', false],
  [
    'a failed upload',
    { databaseReady: true, problems: [{ code: 'LastUploadFailed', since: '', message: '' }] },
    'Healthy',
    true,
  ],
  ['members that have not stopped', { databaseReady: false }, 'Healthy', true],
  ['members that were down', { databaseReady: true }, 'Down', true],
  ['a silent control plane', undefined, 'Healthy', true],
])('after %s, the last writes of a deleted MongoDB are judged', (_, belay, state, isUnarchived) => {
  const deleted = object('MongoDB', 'orders', {
    status: { runningGeneration: 1, health: { state, problems: [] } },
  });
  expect(unarchivedWrites(deleted, belay && ({ belay } as never)) !== undefined).toBe(isUnarchived);
});

test('a storage alone gives a window, which the control plane adds itself', () => {
  const short = database({ backup: { mode: 'enabled', storage: 's3' } });
  expect(short.model.backup?.recoveryWindow).toBe('14d');
  expect(writtenBackup(short)).toEqual({ enabled: true, storage: 's3' });
});

test.each([
  [{ storage: 's3' }, undefined, true],
  [{ storage: 's3' }, { archive: {} }, true],
  [{ storage: 's3' }, { restorable: [] }, false],
  [{ storage: 's3', schedules: [] }, undefined, false],
  [{ mode: 'enabled' }, undefined, false],
])('the deletion of %j with the status %j waits for the archive: %s', (backup, reported, waits) => {
  const resource = object('MongoDB', 'orders', { spec: { backup }, status: { backup: reported } });
  expect(hasRecoveryWindow(resource)).toBe(waits);
});
