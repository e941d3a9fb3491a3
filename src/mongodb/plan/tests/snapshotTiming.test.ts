import { expect, test } from 'vitest';
import { Nights } from '../../../../test/support/plan/nights.ts';
import { makeRng, type Rng } from '../../../base/rng.ts';
import { DAY, HOUR, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { timeOf } from '../protection/backup/catalog/restorePoints.ts';

const SEEDS = Number(process.env['BELAY_SEEDS'] ?? 6);
const WINDOW: Millis = 14 * DAY;
/** Two minutes of replay, at the assumed rate. */
const NEGLIGIBLE_ENTRIES = 600_000;

const offeredTimes = (db: Nights): readonly Millis[] => {
  const { ranges } = db;
  const times = Array.from({ length: 60 }, (_, index) => db.archivedUntil - 2 * SECOND - index * 6 * HOUR);
  return times.filter((time) => ranges.some(({ from, to }) => timeOf(from) < time && time <= timeOf(to)));
};

/** Damages a segment since the newest snapshot. The read-back finds older ones, however the snapshots are timed. */
function damage(db: Nights, rng: Rng): void {
  const newest = Math.max(...db.taken.keys());
  db.damaged.push(newest + MINUTE + SECOND * rng.below(Math.floor((db.now - newest) / SECOND) - 120));
}

const DAYTIME: readonly ((db: Nights, rng: Rng) => void)[] = [
  damage,
  (db, rng) => {
    db.entries += rng.pick([1e5, 5e5, 1e7]);
  },
  (db, rng) => {
    db.perDay = rng.pick([0, 1e4, 1e5, 2e5]);
  },
  // The control plane is down, while the members keep archiving.
  (db, rng) => db.wait(rng.below(3 * 24) * HOUR),
  (db) => {
    db.isStorageDown = true;
  },
  ...Array.from({ length: 5 }, () => () => {}),
];

test.each(Array.from({ length: SEEDS }, (_, seed) => seed))(
  'after each night, a restore is as safe as with a snapshot in that night: seed %i',
  (seed) => {
    const rng = makeRng(seed);
    const db = new Nights({}, WINDOW);
    let skipped = 0;
    for (let day = 0; day < 25; day++) {
      db.wait((1 + rng.below(20)) * HOUR);
      rng.pick(DAYTIME)(db, rng);
      db.untilNight();
      const [before, count] = [offeredTimes(db), db.taken.size];
      db.settle();
      if (db.isStorageDown) {
        expect(db.problems).toContain('LastBackupFailed');
        db.isStorageDown = false;
        continue;
      }
      db.wait(2 * MINUTE);
      db.settle();
      if (db.taken.size === count) skipped++;

      // A nightly snapshot would make the latest writes restorable now, whatever had happened before.
      const { from = 0, damage: unnoticed } = db.restoreTo(db.archivedUntil - 2 * SECOND) ?? {};
      expect(unnoticed).toEqual([]);
      expect(db.now - from).toBeLessThan(7 * DAY);
      expect(db.entries - (db.taken.get(from) ?? 0)).toBeLessThan(NEGLIGIBLE_ENTRIES);

      // Only a snapshot can hide damage from the proofs, as a nightly one would.
      const offered = offeredTimes(db);
      for (const time of offered) {
        const restore = db.restoreTo(time);
        expect(restore?.from).toBeGreaterThanOrEqual(db.prunedTo);
        expect(restore?.damage.filter((each) => db.marked.has(each) || each >= from)).toEqual([]);
      }
      const isIntact = (time: Millis): boolean => {
        const base = Math.max(...[...db.taken.keys()].filter((each) => each < time));
        return time > db.now - WINDOW && db.damaged.every((each) => each < base || each > time + SECOND);
      };
      const { ranges } = db;
      const lost = before.filter(
        (time) => isIntact(time) && !ranges.some(({ from, to }) => timeOf(from) < time && time <= timeOf(to)),
      );
      expect(lost).toEqual([]);
    }
    expect(skipped).toBeGreaterThan(5);
  },
  30_000,
);
