import { describe, expect, test } from 'vitest';
import { type HistoryKind, nextDirectory } from '../../../../../protocol/backupDirectory.ts';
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
const select = (fields: object) =>
  selectInStorage(ALL, { storage: 'main', database: 'orders', ...fields }, 'shop');

test.each([
  [{ directory: 'prod' }, 'new', at(5)],
  [{ directory: 'prod', pointInTime: at(2) }, 'old', at(2)],
  [{ directory: 'staging' }, 'other', undefined],
  [{ backup: 'old', database: 'copy' }, 'old', undefined],
])('%j selects %s', (fields, name, pointInTime) => {
  expect(select(fields)).toMatchObject({ value: { backup: { name }, pointInTime } });
});

test.each([
  [{}, `set directory to staging (as of ${at(6)}) or prod`],
  [{ pointInTime: at(2) }, 'set directory to'],
  [{ database: 'users' }, 'no backup of users; it has backups of orders in prod, orders in staging'],
  [{ directory: 'prod', backup: 'other' }, 'no backup named other in prod'],
  [{ directory: 'prod', pointInTime: at(7) }, 'cannot be restored to'],
])('%j is refused', (fields, text) => {
  expect(select(fields)).toMatchObject({ error: expect.stringContaining(text) });
});

describe('several histories of one name', () => {
  const later = (directory: string, hour: number, kind?: HistoryKind): string =>
    nextDirectory(directory, Date.parse(at(hour)), kind);
  const [first, second] = ['shop/orders-1a2b3c4d', 'shop/orders-5e6f7a8b'];
  const lost = backup('lost', first, 1, 3);
  const empty = backup('empty', later(second, 4, 'unrestored'), 4, 7);
  const recovered = backup('recovered', later(second, 6, 'continued'), 7, 8);
  const chosen = (all: readonly Candidate[], fields: object): string => {
    const result = selectInStorage(all, { storage: 'main', database: 'orders', ...fields }, 'shop');
    return result.ok ? result.value.backup.name : result.error;
  };

  test.each([
    ['a second recovery continues the first', [lost, empty, recovered], {}, /^recovered$/],
    ['a time selects an earlier history', [lost, recovered], { pointInTime: at(2) }, /^lost$/],
    ['a name does too', [lost, recovered], { backup: 'lost' }, /^lost$/],
    [
      'an empty start is never chosen',
      [empty, lost],
      {},
      /directory to shop.orders-1a2b3c4d .* or .*begun without/,
    ],
    ['nor is that of an earlier release', [lost, backup('b', later(first, 4), 5)], {}, /set directory/],
    ['a directory settles it', [lost, empty], { directory: first }, /^lost$/],
    ['an outdated directory is refused', [lost, recovered], { directory: first }, /no longer has the newest/],
    [
      'a source that kept running is not replaced',
      [backup('a', first, 1, 9), recovered],
      {},
      /set directory/,
    ],
    [
      'a copy in another namespace replaces nothing',
      [lost, backup('b', later('test/orders-5e6f7a8b', 6, 'continued'), 7)],
      {},
      /^lost$/,
    ],
    [
      'a copy is refreshed from its source',
      [lost, backup('b', 'prod/orders-5e6f7a8b', 1)],
      { fromNamespace: 'prod' },
      /^b$/,
    ],
    ['a namespace without backups is refused', [lost], { fromNamespace: 'prod' }, /no backup of prod.orders/],
    [
      'an own empty start is no reason to ignore other data',
      [empty, backup('b', 'prod/orders-5e6f7a8b', 1)],
      {},
      /set directory/,
    ],
    [
      "the database's own namespace comes before newer data in another",
      [backup('b', 'test/orders-5e6f7a8b', 7), lost],
      {},
      /^lost$/,
    ],
  ])('%s', (_, all, fields, expected) => {
    expect(chosen(all, fields)).toMatch(expected);
  });
});
