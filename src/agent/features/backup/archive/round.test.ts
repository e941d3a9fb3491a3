import { describe, expect, test } from 'vitest';
import { SECOND } from '../../../../base/units.ts';
import { timestampAt } from '../../../../collections/oplog/timestamp.ts';
import { type Action, firstUnrestorable, nextAction, type RoundState } from './round.ts';

const ts = (second: number, increment = 1): bigint => timestampAt(second * SECOND, increment);

/** A primary that uploaded one interval ago, and has had a write since. */
const PRIMARY: RoundState = {
  now: 100 * SECOND,
  interval: 10 * SECOND,
  patience: 15 * SECOND,
  sharded: false,
  role: 'primary',
  uploaderRole: 'primary',
  isFirstOrLastUpload: false,
  committed: ts(1_010),
  archived: ts(1_000),
  advancedAt: 90 * SECOND,
  advancedByOther: false,
  hasWrites: true,
  dueSince: null,
  checkedStorage: false,
  note: 'none',
};
const STANDBY: RoundState = { ...PRIMARY, role: 'secondary', uploaderRole: null };

/** The actions of one round. `found` is what a look at the storage changes. */
function round(start: RoundState, found: Partial<RoundState> = {}): readonly Action['kind'][] {
  const { kind } = nextAction(start);
  if (kind === 'standBy' || kind === 'upload' || kind === 'rest') return [kind];
  const effects = {
    findTip: { checkedStorage: true, ...found },
    lookForOtherUploader: { checkedStorage: true, ...found },
    takeOver: { uploaderRole: start.role, isFirstOrLastUpload: true },
    appendNote: { note: 'committed' },
  } as const;
  return [kind, ...round({ ...start, ...effects[kind] }, found)];
}

describe.for([
  ['a right clock', ts(1_010)],
  ['timestamps that stand still in one second', ts(1_000, 9)],
  ['timestamps that jump an hour ahead', ts(4_600)],
] as const)('with %s', ([, committed]) => {
  const [primary, standby] = [
    { ...PRIMARY, committed },
    { ...STANDBY, committed },
  ];

  test('the primary uploads a write without listing', () => {
    expect(round(primary)).toEqual(['appendNote', 'upload']);
  });

  test('an idle replica set uploads at every sixth interval, and a shard at every one', () => {
    const idle = { ...primary, hasWrites: false };
    expect(round({ ...idle, advancedAt: 41 * SECOND })).toEqual(['appendNote', 'rest']);
    expect(round({ ...idle, advancedAt: 40 * SECOND })).toEqual(['appendNote', 'upload']);
    expect(round({ ...idle, sharded: true })).toEqual(['appendNote', 'upload']);
    expect(round({ ...idle, isFirstOrLastUpload: true })).toEqual(['appendNote', 'upload']);
  });

  test('a standby checks the storage and takes over only after its patience', () => {
    expect(nextAction(standby)).toEqual({ kind: 'standBy', dueSince: standby.now });
    expect(nextAction({ ...standby, dueSince: 86 * SECOND })).toEqual({
      kind: 'standBy',
      dueSince: 86 * SECOND,
    });
    expect(round({ ...standby, dueSince: 85 * SECOND })).toEqual([
      'findTip',
      'takeOver',
      'appendNote',
      'upload',
    ]);
  });
});

test('a new primary finds the tip, and uploads at once', () => {
  for (const uploaderRole of [null, 'secondary'] as const)
    expect(round({ ...PRIMARY, uploaderRole, hasWrites: false })).toEqual([
      'findTip',
      'takeOver',
      'appendNote',
      'upload',
    ]);
});

test('a former primary stands by', () => {
  expect(round({ ...STANDBY, uploaderRole: 'primary' })).toEqual(['standBy']);
});

test('an announced segment restarts the wait of a standby, without a request to the storage', () => {
  expect(nextAction({ ...STANDBY, dueSince: 0, advancedByOther: true })).toEqual({
    kind: 'standBy',
    dueSince: STANDBY.now,
  });
});

test('a standby does not take over from an agent that uploads without announcing it', () => {
  expect(round({ ...STANDBY, dueSince: 0 }, { advancedByOther: true })).toEqual(['findTip', 'standBy']);
});

test('a standby that lags behind the archive does not wait to take over', () => {
  expect(nextAction({ ...STANDBY, dueSince: 0, committed: ts(990) })).toEqual({
    kind: 'standBy',
    dueSince: null,
  });
});

test('a secondary uploads until another member does', () => {
  const uploader: RoundState = { ...STANDBY, uploaderRole: 'secondary' };
  expect(round(uploader)).toEqual(['lookForOtherUploader', 'appendNote', 'upload']);
  expect(round(uploader, { advancedByOther: true })).toEqual(['lookForOtherUploader', 'standBy']);
  expect(round({ ...uploader, advancedByOther: true })).toEqual(['standBy']);
});

test('only a primary with a committed note uploads when the archive ends after its oplog', () => {
  const behind = { ...PRIMARY, archived: ts(5_000), isFirstOrLastUpload: true, checkedStorage: true };
  expect(nextAction({ ...behind, note: 'committed' }).kind).toBe('upload');
  expect(nextAction({ ...behind, note: 'failed' }).kind).toBe('rest');
  expect(
    nextAction({ ...behind, note: 'committed', role: 'secondary', uploaderRole: 'secondary' }).kind,
  ).toBe('rest');
});

test('archived writes of the last second need another upload only once a later second exists', () => {
  expect(firstUnrestorable(ts(1_000, 5), ts(1_001))).toBe(ts(1_000, 0));
  expect(firstUnrestorable(ts(1_000, 5), ts(1_000, 9))).toBe(ts(1_000, 6));
});

test('a secondary that is the sole uploader waits for no other member', () => {
  const sole = { ...STANDBY, isSoleUploader: true };
  expect(round(sole)).toEqual(['findTip', 'takeOver', 'appendNote', 'upload']);
  expect(round({ ...sole, uploaderRole: 'secondary' })).toEqual(['appendNote', 'upload']);
});
