import { expect, test } from 'vitest';
import type { Clock } from '../../../../../base/clock.ts';
import { SECOND } from '../../../../../base/units.ts';
import { FolderListings, type Listing } from './storageListings.ts';

/** The seconds of the first half hour at which a folder with this result is listed. */
async function listedAt(
  finding: Listing['findings'][number],
  inputsChangeUntil = 0,
): Promise<readonly number[]> {
  let second = 0;
  const clock: Clock = { now: () => second * SECOND, at: () => () => {} };
  const listings = new FolderListings(clock, 1, () => {});
  const seconds: number[] = [];
  const list = async (): Promise<Listing> => {
    seconds.push(second);
    return { checked: [finding.uid], missing: [], findings: [finding] };
  };
  for (; second < 1_800; second++) {
    const inputs = String(Math.min(second, inputsChangeUntil));
    await listings.latest(new Map([['shop', { inputs, postpone: false, list }]]), SECOND);
  }
  return seconds;
}

test('a range that lost files have ended is checked again soon, and then less often', async () => {
  expect(await listedAt({ uid: 'a', rangeEndCode: 'SegmentLost' })).toEqual([
    0, 15, 45, 105, 225, 465, 945, 1_545,
  ]);
  expect(await listedAt({ uid: 'a', rangeEndCode: 'Restored' })).toEqual([0, 600, 1_200]);
});

test('listings that a change causes do not lengthen the interval after a loss', async () => {
  const seconds = await listedAt({ uid: 'a', rangeEndCode: 'SegmentLost' }, 5);
  expect(seconds.slice(0, 9)).toEqual([0, 1, 2, 3, 4, 5, 20, 50, 110]);
});
