import { expect, test } from 'vitest';
import { object } from '../../../test/support/operator.ts';
import { finishedStatus, unarchivedWrites } from './backups.ts';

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
