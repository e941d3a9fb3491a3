import { expect, test } from 'vitest';
import type { Candidate } from './selection.ts';
import { selectInStorage } from './storageSource.ts';

const at = (hour: number): string => `2026-11-29T0${hour}:00:00Z`;
const backup = (name: string, prefix: string, from: number, until?: number, more = {}): Candidate => ({
  name,
  status: {
    state: 'Succeeded',
    prefix,
    source: { uid: prefix, name: 'orders', type: 'ReplicaSet', replicaSets: [] },
    restoreTo: at(from),
    restorableUntil: until === undefined ? undefined : at(until),
    ...more,
  },
});
const damaged = { problem: { reason: 'Damaged', message: '' } };
const ALL = [
  backup('old', 'prod', 1, 5),
  backup('new', 'prod', 3, 5),
  backup('bad', 'prod', 4, 5, damaged),
  backup('other', 'staging', 6),
];
const select = (fields: object) => selectInStorage(ALL, { storage: 'main', database: 'orders', ...fields });

test.each([
  [{ directory: 'prod' }, 'new', at(5)],
  [{ directory: 'prod', pointInTime: at(2) }, 'old', at(2)],
  [{ directory: 'staging' }, 'other', undefined],
  [{ backup: 'old', database: 'copy' }, 'old', undefined],
])('%j selects %s', (fields, name, pointInTime) => {
  expect(select(fields)).toMatchObject({ value: { backup: { name }, pointInTime } });
});

test.each([
  [{}, 'set directory to prod or staging'],
  [{ pointInTime: at(2) }, 'set directory to'],
  [{ database: 'users' }, 'no backup of users; it has backups of orders in prod, orders in staging'],
  [{ directory: 'prod', backup: 'other' }, 'no backup named other in prod'],
  [{ directory: 'prod', pointInTime: at(7) }, 'cannot be restored to'],
])('%j is refused', (fields, text) => {
  expect(select(fields)).toMatchObject({ error: expect.stringContaining(text) });
});
