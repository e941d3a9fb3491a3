import { expect, test } from 'vitest';
import { situation } from '../../../../../../test/support/plan/statuses.ts';
import { DAY } from '../../../../../base/units.ts';
import type { MemberState } from '../../../core/types.ts';
import type { BackupRequest } from '../types.ts';
import { timeText } from './restorePoints.ts';
import { withSuspects } from './suspects.ts';

const DAMAGED = { damagedFiles: [{ file: 'index-9.wt' }] };

const snapshot = (day: number, member: string, change: Partial<BackupRequest> = {}): BackupRequest => ({
  uid: `${day}`,
  name: `day-${day}`,
  createdAt: day * DAY,
  spec: { mongodbResourceRef: { name: 'orders' }, type: 'snapshot' },
  status: {
    startedAt: timeText(day * DAY),
    snapshot: { id: 'a', path: '/', member, restoredBytes: 1, addedBytes: 1, lockedMillis: 1 },
  },
  cancelRequested: false,
  deleting: false,
  neededBy: null,
  ...change,
});

/** `persisted` is the state of orders-1. */
const marked = (day: number, persisted: Partial<MemberState>, backups: readonly BackupRequest[]) =>
  withSuspects({ ...situation({ 1: { persisted } }), now: day * DAY, all: [] }, backups);

const suspects = (backups: readonly BackupRequest[]): string[] =>
  backups.filter(({ status }) => status.suspect).map(({ name }) => name);

test('S22 the snapshots of a damaged member are suspect back to the last validated one', () => {
  const backups = [
    snapshot(1, 'orders-1'),
    snapshot(2, 'orders-1', { validated: true }),
    snapshot(3, 'orders-1'),
    snapshot(4, 'orders-2', { validated: true }),
  ];
  expect(suspects(marked(5, DAMAGED, backups))).toEqual(['day-3']);
});

test("they stay suspect after the resync, also when a snapshot of the member's new data is validated", () => {
  const old = marked(2, DAMAGED, [snapshot(1, 'orders-1')]);
  expect(suspects(marked(4, {}, [...old, snapshot(3, 'orders-1', { validated: true })]))).toEqual(['day-1']);
  expect(suspects(marked(4, {}, [{ ...old[0]!, validated: true }]))).toEqual([]);
});

test('the snapshot that a damaged member was seeded from is suspect too', () => {
  const initialSync = { method: 'Snapshot', backup: 'day-1', reason: '' } as const;
  const backups = [snapshot(1, 'orders-2'), snapshot(2, 'orders-2')];
  expect(suspects(marked(3, { ...DAMAGED, initialSync }, backups))).toEqual(['day-1']);
});
