import { expect, test } from 'vitest';
import { HOUR, type Millis } from '../../../../../base/units.ts';
import { nextDirectory } from '../../../../../protocol/backupDirectory.ts';
import { chooseRecoverySource, isDirectoryOf } from './recoverySource.ts';
import type { Candidate } from './selection.ts';

const at = (hour: number): Millis => Date.parse('2026-11-29T00:00:00Z') + hour * HOUR;
const text = (hour: number): string => new Date(at(hour)).toISOString();

const FIRST = 'default/shop-aaaaaaaa';
const SECOND = nextDirectory('default/shop-bbbbbbbb', at(5), 'continued');
const THIRD = nextDirectory('default/shop-cccccccc', at(9), 'continued');
const UNRESTORED = nextDirectory('default/shop-dddddddd', at(5), 'unrestored');

const backup = (
  name: string,
  prefix: string,
  [from, to]: [number, number],
  more: Candidate['status'] = {},
): Candidate => ({
  name,
  status: { state: 'Succeeded', prefix, restoreTo: text(from), restorableUntil: text(to), ...more },
});
const DAMAGED = { problem: { reason: 'Damaged', message: 'its data is missing' } } as const;
const FAILED = { problem: { reason: 'RestoreFailed', message: 'it did not load' } } as const;
const first = backup('first', FIRST, [1, 4]);

/** `withoutBackups` has the highest term of each directory that has only oplog. The others have the term 10. */
function choose(
  backups: readonly Candidate[],
  withoutBackups: Record<string, number> = {},
  name?: string,
): unknown {
  const terms = {
    ...Object.fromEntries(backups.map(({ status }) => [status.prefix ?? '', 10])),
    ...withoutBackups,
  };
  const directories = Object.entries(terms).map(([prefix, highestTerm]) => ({ prefix, highestTerm }));
  const chosen = chooseRecoverySource({ namespace: 'default', directories, backups }, name);
  return chosen.ok ? (chosen.value?.name ?? null) : chosen.error;
}

const refusal = (cause: string, ...choices: string[]): unknown => ({
  cause: expect.stringContaining(cause),
  choices: choices.map((name) => expect.objectContaining({ name })),
});

test('a database starts empty only if the storage has no directory of it', () => {
  expect(choose([])).toBeNull();
  expect(choose([], { [FIRST]: 1 })).toEqual(refusal('has no complete backup'));
  expect(choose([], {}, 'nightly')).toEqual(refusal('there is no backup nightly'));
});

test('the latest generation is restored', () => {
  expect(choose([first, backup('third', THIRD, [9, 10]), backup('second', SECOND, [5, 8])])).toBe('third');
  expect(choose([backup('second', SECOND, [5, 8])], { [FIRST]: 1 })).toBe('second');
});

test('an earlier snapshot replaces a damaged one only if it reaches as far', () => {
  expect(choose([first, backup('later', FIRST, [3, 4], DAMAGED)])).toBe('first');
  expect(choose([first, backup('later', FIRST, [5, 6], DAMAGED)])).toEqual(
    refusal('later cannot be', 'first'),
  );
  expect(choose([first, backup('second', SECOND, [5, 8], DAMAGED)])).toEqual(refusal('its data is missing'));
});

test('later writes that cannot be restored are not given up silently', () => {
  const ended = backup('first', FIRST, [1, 4], { rangeEndReason: 'a segment is missing' });
  expect(choose([ended])).toEqual(refusal('a segment is missing', 'first'));
  expect(choose([first], { [SECOND]: 0 })).toEqual(refusal(`${SECOND} has later writes`, 'first'));
  const clockBehind = nextDirectory('default/shop-bbbbbbbb', at(0), 'continued');
  expect(choose([first], { [clockBehind]: 11 })).toEqual(refusal('has later writes', 'first'));
});

test('Belay does not guess between the data from before and after an empty start', () => {
  const backups = [first, backup('empty', UNRESTORED, [5, 6])];
  expect(choose(backups)).toEqual(refusal('several databases', 'first', 'empty'));
  expect(choose(backups, {}, 'empty')).toBe('empty');
});

test('a backup is tried again after a failed restore, but not if it is damaged', () => {
  expect(choose([backup('first', FIRST, [1, 4], FAILED)])).toBe('first');
  expect(choose([first, backup('later', FIRST, [3, 4], FAILED)])).toBe('first');
  expect(choose([backup('first', FIRST, [1, 4], DAMAGED)], {}, 'first')).toEqual(
    refusal('its data is missing'),
  );
});

test('a directory belongs to one name', () => {
  const directories = [
    FIRST,
    SECOND,
    'default/shop-2-aaaaaaaa',
    'default/shop-aaaaaaaa-bbbbbbbb',
    'other/shop-aaaaaaaa',
  ];
  expect(directories.filter((directory) => isDirectoryOf('default', 'shop', directory))).toEqual([
    FIRST,
    SECOND,
  ]);
});

test.each([
  [5, 'again'],
  [3, undefined],
])('an adoption at hour %i continues only the backups that had ended', (hour, name) => {
  const again = backup('again', 'default/shop-bbbbbbbb', [hour, 8]);
  const directories = [FIRST, 'default/shop-bbbbbbbb'].map((prefix) => ({ prefix }));
  const found = { namespace: 'default', directories, backups: [first, again] };
  const chosen = chooseRecoverySource({ ...found, adopted: directories.map(({ prefix }) => prefix) });
  expect(chosen.ok ? chosen.value?.name : undefined).toBe(name);
  expect(chooseRecoverySource(found).ok).toBe(false);
});
