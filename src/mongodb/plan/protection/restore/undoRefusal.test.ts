import { expect, test } from 'vitest';
import { type KnownRestore, undoRefusal } from './undoRefusal.ts';

const ended = { state: 'Succeeded', startedAt: '2026-11-29T10:05:00Z' } as const;
const rewind: KnownRestore = { name: 'rewind', spec: {}, status: ended };
const undoWith = (status: KnownRestore['status']): KnownRestore => ({
  name: 'back',
  spec: { undo: 'rewind' },
  status: { ...ended, startedAt: '2026-11-29T10:05:00.500Z', ...status },
});
const refusal = (...restores: KnownRestore[]): string | undefined =>
  undoRefusal({ namespace: 'default', name: 'shop' }, 'rewind', restores);

test('names the earlier undo, and the command that reverses it while that is possible', () => {
  const undone = 'shop has no data from before restore rewind: restore back has already undone it';
  expect(refusal(rewind, undoWith({}))).toBe(undone);
  expect(refusal(rewind, undoWith({ undoUntil: '2026-11-30T10:06:00Z' }))).toBe(
    `${undone}; to reverse that, run belay restore undo back -n default`,
  );
});

test.each<[Partial<KnownRestore>, string]>([
  [{ spec: { restoreAs: 'old.*', users: 'Include' } }, 'only adds copies as old.*'],
  [{ spec: { users: 'Only' } }, 'only adds missing users and roles'],
  [{ spec: { previousData: 'Discard' } }, 'asked to discard'],
  [{ status: { state: 'Running' } }, 'is still running'],
  [{ status: null }, 'has not started yet'],
])('explains a restore with %j', (change, cause) => {
  expect(refusal({ ...rewind, ...change })).toContain(cause);
});

test('ignores a failed undo, and the undo of an earlier Restore with the same name', () => {
  expect(refusal(rewind, undoWith({ state: 'Failed' }))).toBeUndefined();
  expect(refusal(rewind, undoWith({ startedAt: '2026-11-28T10:00:00Z' }))).toBeUndefined();
  expect(refusal(undoWith({}))).toBeUndefined();
});
