import { expect, test } from 'vitest';
import { timeText } from './catalog.ts';
import { adviceAfter, markAfter, type RestoreResult, showsBadContents } from './failedRestores.ts';

const DUPLICATE = 'could not restore the data: E11000 duplicate key error';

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
  expect(adviceAfter({ spec: { namespaces: [] }, status: { state: 'Failed', message } }, 'b')).toBe(advice);
});
