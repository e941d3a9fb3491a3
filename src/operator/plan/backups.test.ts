import { expect, test } from 'vitest';
import { finishedStatus } from './backups.ts';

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
