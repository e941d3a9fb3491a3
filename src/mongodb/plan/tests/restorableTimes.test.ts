import { expect, test } from 'vitest';
import { Histories, STEP } from '../../../../test/support/plan/histories.ts';
import { hasCode } from '../../../base/error.ts';
import { makeRng, type Rng } from '../../../base/rng.ts';
import { DAY, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { storedNameOf } from '../../../model/kinds/backup.ts';
import { expectedExpiries } from '../preview/expiry.ts';
import { timesLostWith } from '../preview/lostTime.ts';
import { historiesOf } from '../protection/backup/catalog/lineage.ts';
import { restorableRanges } from '../protection/backup/catalog/ranges.ts';

const SEEDS = Number(process.env['BELAY_SEEDS'] ?? 12);

const offeredTimes = (world: Histories): readonly Millis[] => world.offered.map(({ time }) => time);

/** Without a continuation, the Backups show a new directory only from its first snapshot on. */
const showsCurrentDirectory = ({ backups, input }: Histories): boolean =>
  backups.some(({ status }) => status?.prefix === input.state.backupPrefix);

function expectRestorable(world: Histories): void {
  const offers = world.offered;
  const historyOf = historiesOf(world.backups.map(({ status }) => status ?? {}));
  const isTraceable = showsCurrentDirectory(world);
  for (const { time, backup } of offers) {
    const { prefix = '', ...status } = backup.status ?? {};
    expect(world.storage.restore(prefix, storedNameOf(status) ?? '', time)).toEqual(world.truth.get(time));
    const write = time - SECOND;
    const wrong = world.data.includes(write) ? 'replaced' : 'current';
    if (isTraceable) expect(historyOf({ time: write, increment: 1 })).not.toBe(wrong);
  }
  const ranges = restorableRanges(world.input);
  const shown = [...world.truth.keys()].filter((time) =>
    ranges.some(({ from, to }) => Date.parse(from) < time && time <= Date.parse(to)),
  );
  expect(offers.map(({ time }) => time)).toEqual(expect.arrayContaining(shown));
}

/** The deletion is refused, or loses exactly the times that it lists. */
async function deleteOne(world: Histories, rng: Rng): Promise<void> {
  if (world.backups.length === 0) return;
  const backup = rng.pick(world.backups);
  const [before, listed] = [offeredTimes(world), timesLostWith([backup], world.backups)];
  const isOpen = (): boolean => restorableRanges(world.input).some(({ to }) => Date.parse(to) >= world.now);
  const wasOpen = isOpen();
  const isRefused = await world.delete(backup).then(
    () => false,
    (error: unknown) => hasCode(error, 'Refused') || Promise.reject(error),
  );
  await world.settle({ retains: false });
  const isLost = (time: Millis): boolean =>
    !isRefused && listed.some(({ from, to }) => from < time && time <= to);
  expect(offeredTimes(world)).toEqual(before.filter((time) => !isLost(time)));
  expect(listed.flatMap(({ from, to }) => [from, to])).toEqual(
    listed.flatMap(({ from, to }) => [from, to]).toSorted(),
  );
  expect(isOpen()).toBe(wasOpen);
}

async function restoreOne(world: Histories, rng: Rng): Promise<void> {
  const offers = world.offered;
  if (offers.length === 0) return;
  const { backup, time } = rng.pick(offers);
  await world.restore(backup, time);
}

const EVENTS: readonly ((world: Histories, rng: Rng) => Promise<void>)[] = [
  restoreOne,
  restoreOne,
  deleteOne,
  deleteOne,
  (world, rng) => world.undo(rng.chance(0.5)),
  (world) => world.recover(),
  (world) => world.takeOver(),
  (world) => world.snapshot({ schedule: '@base' }),
  (world, rng) => world.snapshot(rng.pick([{}, { expireAfter: '1h' }, { expireAfter: '2d' }])),
  (world) => world.step(SECOND, true),
];

/** Retention takes no time out of the window. */
async function retain(world: Histories, window: Millis): Promise<void> {
  await world.settle({ retains: false });
  const { backupPrefix } = world.input.state;
  const inWindow = world.offered.flatMap(({ time, backup }) =>
    time > world.now - window && backup.status?.prefix === backupPrefix ? time : [],
  );
  await world.settle();
  expect(offeredTimes(world)).toEqual(expect.arrayContaining(inWindow));
  expectRestorable(world);
}

/** Each backup goes at the time that it showed or, because a snapshot can be a few seconds early, at the next. */
async function keepRunning(world: Histories, window: Millis, rng: Rng, steps: number): Promise<void> {
  const shown = showsCurrentDirectory(world) ? world.ownBackups : [];
  const said = expectedExpiries(shown as never[], world.input.desired.backup, world.now);
  for (let step = 0; step < steps; step++) {
    await world.step((1 + rng.below(5)) * SECOND);
    await retain(world, window);
    for (const [{ metadata }, time] of said as ReadonlyMap<Histories['backups'][number], Millis>) {
      const exists = world.backups.some((each) => each.metadata.uid === metadata.uid);
      const message = `${metadata.name} was to be kept for ${(time - world.now) / DAY} more days`;
      expect(exists ? world.now < time + DAY + STEP : world.now > time - MINUTE, message).toBe(true);
    }
  }
}

test.each(Array.from({ length: SEEDS }, (_, seed) => seed))(
  'every offered time can be restored, and each backup goes when it said: seed %i',
  async (seed) => {
    const rng = makeRng(seed);
    const window = (1 + rng.below(3)) * DAY;
    const world = new Histories(window);
    await world.snapshot({ schedule: '@base' });
    for (let event = 0; event < 14; event++) {
      await retain(world, window);
      await keepRunning(world, window, rng, rng.below(3));
      await rng.pick(EVENTS)(world, rng);
    }
    await retain(world, window);
    await keepRunning(world, window, rng, (2 * window) / STEP + 4);
    expect(offeredTimes(world).at(-1)).toBeGreaterThan(world.now - STEP);
  },
);
