import { expect, test } from 'vitest';
import { withoutDocuments } from '../../../../backup/redact.ts';
import { timeText } from './catalog.ts';
import { adviceAfter, markAfter, type RestoreResult, showsBadContents } from './failedRestores.ts';

const DUPLICATE = 'could not restore the data: mongorestore: E11000 duplicate key error';

test.each([
  [true, DUPLICATE],
  [true, 'b/rs/shop.orders.s2 is missing or damaged; no data was changed'],
  [true, 'applying an entry: op: (document omitted) on shop.a at 12:00 (BSONObjectTooLarge)'],
  [false, 'applying an entry: op: (document omitted) on shop.a at 12:00 (OutOfDiskSpace)'],
  [false, 'could not restart the members on the prepared data: shop-0 has not started'],
  [false, 'the temporary mongod ran out of memory and was killed'],
  [false, 'could not check the safety backup: s/rs/shop.orders.s2 is missing or damaged'],
  [false, 'the snapshot is missing or damaged: file too short; read tcp: i/o timeout'],
  [false, 'the snapshot is missing or damaged: no such file; open: too many open files'],
  [false, 'compose: read bson: unexpected EOF'],
  [false, 'pbmPitr/rs/20260101/1.2.oplog.s2 is missing or damaged'],
  [false, `the disk is full; the rollback ${DUPLICATE}`],
])('a failure marks its backup (%s): %s', (expected, failure) => {
  expect(showsBadContents(failure)).toBe(expected);
});

const result = (at: number, state: 'Failed' | 'Succeeded', time = 0, spec = {}): RestoreResult => ({
  name: `r${at}`,
  spec: { namespaces: [], ...spec },
  time,
  restoreTo: 10_000,
  status: { state, message: `${DUPLICATE}; rolled back`, finishedAt: timeText(at) },
});

test('a mark outlives its restore, until a later one gets as far', () => {
  const failed = result(2, 'Failed', 50);
  const mark = markAfter(undefined, [failed, result(1, 'Succeeded', 50)]);
  expect(mark?.failure?.message).toBe(`restore r2 failed: ${DUPLICATE}`);
  expect(markAfter(mark, [result(3, 'Succeeded', 49)])).toBe(mark);
  expect(markAfter(markAfter(mark, [result(4, 'Succeeded', 50)]), [failed])).toEqual({ at: 4 });
});

test.each([{ skipChecks: true }, { namespaces: ['shop.*'] }])('a restore with %j changes no mark', (spec) => {
  expect(markAfter(undefined, [result(1, 'Failed', 0, spec)])).toBeUndefined();
  expect(markAfter(undefined, [result(1, 'Failed'), result(2, 'Succeeded', 0, spec)])?.failure).toBeDefined();
});

test.each([
  [DUPLICATE, 'restore from backup b instead'],
  ['could not restore the data: a new error', 'if it fails in this way again, restore from backup b'],
  ['could not restore the data: no space left on device', null],
  ['could not block user writes: a new error', null],
])('the advice after "%s"', (message, advice) => {
  expect(adviceAfter({ ...result(1, 'Failed'), status: { state: 'Failed', message } }, 'b')).toBe(advice);
});

const atEntry = (second: number): string =>
  withoutDocuments(
    `reply oplog: replay chunk 1.60: applying an entry: op: {"Timestamp":{"T":${second},"I":1},"Namespace":"shop.a"} | merr <nil>: applyOps: (DuplicateKey) E11000`,
  );

function failedWith(message: string, time = 50_000, at = 1): RestoreResult {
  const failed = result(at, 'Failed', time);
  return { ...failed, status: { ...failed.status, message } };
}

test.each([
  [atEntry(30), 29_000],
  ['restore indexes: E11000 duplicate key error', 49_000],
  ['the restored data does not match the saved oplog: shop.a', 49_000],
  ['reply oplog: replay chunk 20.60: s2: corrupt input, crc mismatch', 49_000],
  [atEntry(9), undefined],
  ['s2: corrupt input, crc mismatch', undefined],
  ['b/rs/shop.orders.s2 is missing or damaged', undefined],
  [DUPLICATE, undefined],
])('after "%s", the range ends at %s or else the backup is marked', (message, until) => {
  const mark = markAfter(undefined, [failedWith(message)]);
  expect([mark?.replayLimit?.until, mark?.failure !== undefined]).toEqual([until, until === undefined]);
  expect(adviceAfter(failedWith(message), 'b')).toContain(until ? 'an earlier time' : 'b instead');
  expect(markAfter(undefined, [failedWith(message, 0)])?.failure).toBeDefined();
});

test('later restores do not extend a range that a restore has ended', () => {
  const later = [failedWith('E11000', 50_000, 2), result(3, 'Failed'), result(4, 'Succeeded')];
  expect(markAfter(undefined, [failedWith(atEntry(30)), ...later])?.replayLimit?.until).toBe(29_000);
});
