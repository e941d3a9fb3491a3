import { expect, test } from 'vitest';
import { RANGE_ENDS } from '../../../../../model/kinds/rangeEnd.ts';
import type { RestoreCause } from '../../../../../model/kinds/restoreCause.ts';
import {
  BACKUP_UNUSABLE,
  oplogDamaged,
  REPLAY_FAILED,
  UNKNOWN,
  UNRELATED,
} from '../../../../../protocol/restoreCause.ts';
import {
  adviceAfter,
  correctedMark,
  markAfter,
  type RelatedResult,
  type RestoreMark,
} from './failedRestores.ts';
import { timeText } from './restorePoints.ts';

const SNAPSHOT = { restoreTo: 10_000, continuous: true };
const DUPLICATE = 'could not restore the data: mongorestore: E11000 duplicate key error';
const DAMAGED_SEGMENT =
  'could not prepare the data on shop-0: cannot restore to 1970-01-01T00:00:50Z: after 1970-01-01T00:00:30Z, oplog/shop/1970010100/0001_0000000030.0000000001.1_0000000040.0000000002.1_0a1b2c3d_500_700.bson.zst.age is missing or damaged';
const DAMAGE = oplogDamaged(30_000, 40_000);

/** Without a cause, the restore has succeeded. */
const result = (at: number, cause: RestoreCause | null, time = 0, spec = {}): RelatedResult => ({
  name: `r${at}`,
  own: true,
  spec: { namespaces: [], ...spec },
  time,
  restoreTo: SNAPSHOT.restoreTo,
  status: {
    ...(cause ? { state: 'Failed', cause: { ...cause, message: DUPLICATE } } : { state: 'Succeeded' }),
    message: `${DUPLICATE}; rolled back`,
    finishedAt: timeText(at),
  },
});
const after = (...results: readonly RelatedResult[]): RestoreMark | undefined =>
  markAfter(undefined, SNAPSHOT, results);

test('a mark outlives its restore, until a later one gets as far', () => {
  const failed = result(2, BACKUP_UNUSABLE, 50);
  const mark = after(failed, result(1, null, 50));
  expect(mark?.failure?.message).toBe(`restore r2 failed: ${DUPLICATE}`);
  expect(markAfter(mark, SNAPSHOT, [result(3, null, 49)])).toBe(mark);
  const cleared = markAfter(mark, SNAPSHOT, [result(4, null, 50)]);
  expect(markAfter(cleared, SNAPSHOT, [failed])).toEqual({ at: 4, damageFoundAt: 2 });
});

test.each([{ skipChecks: true }, { namespaces: ['shop.*'] }])(
  'a restore with %j does not judge its backup',
  (spec) => {
    expect(after(result(1, BACKUP_UNUSABLE, 0, spec))).toBeUndefined();
    expect(after(result(1, BACKUP_UNUSABLE), result(2, null, 0, spec))?.failure).toBeDefined();
  },
);

test('a collection restore marks a damaged snapshot, but reads too little to clear the mark', () => {
  const spec = { namespaces: ['shop.a'], restoreAs: 'shop.b' };
  expect(after(result(1, BACKUP_UNUSABLE, 0, spec))?.failure).toBeDefined();
  expect(after(result(1, BACKUP_UNUSABLE), result(2, null, 0, spec))?.failure).toBeDefined();
});

test.each<[RestoreCause, Partial<RestoreMark> | undefined, string | null]>([
  [BACKUP_UNUSABLE, { failure: expect.anything(), damageFoundAt: 1 }, 'restore from backup b instead'],
  [{ code: 'RepositoryDamaged' }, { damageFoundAt: 1 }, null],
  [
    DAMAGE,
    { replayLimit: { until: 30_000, message: RANGE_ENDS.SegmentLost, damagedUntil: 40_000 } },
    'restore to an earlier time, or from a later backup',
  ],
  [{ code: 'OplogMissing' }, {}, 'restore to an earlier time, or from a later backup'],
  [
    { code: 'ReplayFailed', from: timeText(30_000) },
    { replayLimit: expect.objectContaining({ until: 29_000 }) },
    'restore to an earlier time or without a time, or try backup b',
  ],
  [
    REPLAY_FAILED,
    { replayLimit: expect.objectContaining({ until: 49_000 }) },
    'restore to an earlier time or without a time, or try backup b',
  ],
  [
    { code: 'ReplayFailed', from: timeText(9_000) },
    { failure: expect.anything(), damageFoundAt: 1 },
    'restore from backup b instead',
  ],
  [UNKNOWN, undefined, 'if it fails in this way again, restore from backup b'],
  [UNRELATED, undefined, null],
])('the cause %j decides the mark and the advice, whatever the message says', (cause, mark, advice) => {
  const failed = result(1, cause, 50_000);
  expect(after(failed)).toEqual(mark && { at: 1, ...mark });
  expect(adviceAfter(failed, 'b')).toBe(advice);
});

test('a failed replay without a target time is in the backup itself', () => {
  expect(after(result(1, REPLAY_FAILED))?.failure).toBeDefined();
});

test.each([
  [5_000, 30_000],
  [35_000, 30_000],
  [41_000, undefined],
])('a damaged segment ends the range of another snapshot of %i at %s', (restoreTo, until) => {
  const others = [result(1, DAMAGE, 50_000), result(2, BACKUP_UNUSABLE)].map((each) => ({
    ...each,
    own: false,
  }));
  const mark = markAfter(undefined, { restoreTo, continuous: true }, others);
  expect([mark?.replayLimit?.until, mark?.failure]).toEqual([until, undefined]);
});

test('a time that needs the damaged segment for the outcome of a transaction is withdrawn too', () => {
  expect(after(result(1, DAMAGE, 30_000))?.replayLimit?.until).toBe(29_000);
});

test('only a restore across a damaged file extends the range again', () => {
  const failed = result(1, DAMAGE, 50_000);
  const fromLater = { ...result(3, null, 60_000), own: false, restoreTo: 45_000 };
  expect(after(failed, result(2, null, 35_000), fromLater)?.replayLimit?.until).toBe(30_000);
  const across = result(2, null, 50_000, { skipChecks: true });
  expect(after(failed, across)?.replayLimit).toBeUndefined();
  expect(after(result(1, REPLAY_FAILED, 30_000), across)?.replayLimit?.until).toBe(29_000);
});

test('a snapshot that Belay 0.4.0 blamed for a damaged segment is usable again', () => {
  const stored = { at: 1, failure: { message: `restore r1 failed: ${DAMAGED_SEGMENT}`, time: 50_000 } };
  expect(correctedMark(stored, SNAPSHOT)).toEqual(after(result(1, DAMAGE, 50_000)));
  const deserved = { at: 1, failure: { message: DUPLICATE, time: 0 } };
  expect(correctedMark(deserved, SNAPSHOT)).toBe(deserved);
});
