import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { BackupFixture } from '../../../../../../test/support/plan/backups.ts';
import { failed, OUTAGE, PASSED, Proving } from '../../../../../../test/support/plan/proving.ts';
import { DAY, HOUR } from '../../../../../base/units.ts';
import { knownEnd } from '../../../../../model/kinds/rangeEnd.ts';
import { withFailure } from '../../../core/state.ts';
import { archivePruning } from '../archive/retention.ts';
import { deletionProblems } from '../deletions.ts';
import { endedBy, timeOf } from './restorePoints.ts';
import { oldestBase, safeguardsOf } from './retention.ts';

const LIES = ['none', 'missing', 'damaged', 'gap', 'unchecked'] as const;
type Lie = (typeof LIES)[number];

/** The listing tells these lies about the backups, in turn. */
function list(db: BackupFixture, lies: readonly Lie[]): void {
  const hit = (lie: Lie) => db.backups.filter((_, i) => lies[i % lies.length] === lie).map(({ uid }) => uid);
  const findings = [
    ...hit('damaged').map((uid) => ({ uid, problem: 'damaged' })),
    ...hit('gap').map((uid) => ({ uid, ...endedBy(knownEnd('SegmentLost')) })),
  ];
  db.storage = { ...db.storage, missing: hit('missing'), unchecked: hit('unchecked'), findings };
}

function applyRetention(db: Proving): void {
  const expired = db.expired();
  db.perform(archivePruning(db.scene()));
  db.backups = db.backups.filter(({ name }) => !expired.includes(name));
}

const offers = (db: Proving, time: number): boolean =>
  db.ranges.some(({ from, to }) => timeOf(from) <= time && timeOf(to) === db.now);

test('after a storage has lied, every snapshot and time of the window is offered again', async () => {
  const verdicts = [PASSED, OUTAGE, ...(['Damage', 'Oplog', 'Setup', 'Snapshot'] as const).map(failed)];
  const round = fc.record({
    hours: fc.integer({ min: 2, max: 20 }),
    takesSnapshot: fc.boolean(),
    lies: fc.array(fc.constantFrom(...LIES), { minLength: 1, maxLength: 3 }),
    proofs: fc.array(fc.constantFrom(...verdicts), { minLength: 1, maxLength: 3 }),
  });
  await fc.assert(
    fc.property(fc.boolean(), fc.array(round, { minLength: 2, maxLength: 8 }), (beginsOnDemand, rounds) => {
      const db = new Proving();
      const [first] = db.backups;
      if (beginsOnDemand) Object.assign(first!.spec, { schedule: undefined, expireAfter: '1h' });
      const taken = [first!];
      for (const { hours, takesSnapshot, lies, proofs } of rounds) {
        if (takesSnapshot) {
          db.snapshot('main');
          taken.push(db.backups.at(-1)!);
        }
        list(db, lies);
        db.wait(hours * HOUR);
        db.prove((index) => proofs[index % proofs.length]!);
        applyRetention(db);
      }
      const start = Math.max(db.now - DAY, timeOf(first?.status.restoreTo));
      list(db, ['none']);
      db.wait(DAY);
      db.prove();
      const inWindow = taken.filter(({ status }) => timeOf(status.restoreTo) >= start);
      const usable = db.backups.filter(
        ({ status }) => status.phase === 'Ready' && status.proof?.state !== 'Failed',
      );
      expect(usable.map(({ name }) => name)).toEqual(
        expect.arrayContaining(inWindow.map(({ name }) => name)),
      );
      expect([offers(db, start), db.problems]).toEqual([true, []]);
    }),
    { numRuns: 12, seed: 1 },
  );
});

test('no lie about the listing deletes a backup or oplog that the schedules would keep', async () => {
  const schedules = ['daily', 'monthly'].map(
    (name) => ({ name, cron: '0 0 1 1 *', type: 'logical', keep: 2 }) as const,
  );
  const spec = fc.constantFrom(...['daily', 'monthly', '@base'].map((schedule) => ({ schedule })), {
    expireAfter: '1h',
  });
  await fc.assert(
    fc.property(fc.array(fc.tuple(spec, fc.constantFrom(...LIES)), { minLength: 1 }), (backups) => {
      const db = new BackupFixture({ pitr: true, schedules });
      for (const [index, [fields]] of backups.entries()) db.add(`backup-${index}`, 'Succeeded', fields);
      db.now += DAY;
      const oplogStart = (input = db.scene()) =>
        timeOf(oldestBase(input, safeguardsOf(input))?.status.restoreTo);
      const [expired, start] = [db.expired(), oplogStart()];
      list(
        db,
        backups.map(([, lie]) => lie),
      );
      expect(expired).toEqual(expect.arrayContaining([...db.expired()]));
      expect(oplogStart()).toBeLessThanOrEqual(start);
    }),
    { numRuns: 200, seed: 1 },
  );
});

test('the window stays whole if the snapshot before it has failed its proof', () => {
  const db = new Proving();
  for (const hours of [10, 20, 10]) {
    db.wait(hours * HOUR);
    db.snapshot('main');
    db.prove((index) => (index === 1 ? failed('Snapshot') : PASSED));
  }
  applyRetention(db);
  expect(offers(db, db.now - DAY)).toBe(true);
  db.wait(DAY);
  db.snapshot('main');
  db.prove((index) => (index === 1 ? failed('Snapshot') : PASSED));
  expect(db.expired()).toHaveLength(3);
});

test('the window stays whole if the snapshot before it is on a removed copy', () => {
  const db = new Proving();
  const { desired } = db;
  db.addCopy('second');
  db.desired = desired;
  db.wait();
  for (const hours of [20, 10]) {
    db.wait(hours * HOUR);
    db.snapshot('main');
  }
  applyRetention(db);
  expect(offers(db, db.now - DAY)).toBe(true);
});

test('a running restore keeps the snapshot and the oplog that it would turn to on another storage', () => {
  const db = new Proving();
  db.addCopy('second');
  Object.assign(db.backups[1]!, { neededBy: 'a restore' });
  const [fallback] = db.backups;
  for (let day = 0; day < 3; day++) {
    db.wait(DAY);
    db.snapshot('main');
    applyRetention(db);
  }
  db.wait();
  expect(db.backups[0]).toMatchObject({
    name: fallback?.name,
    status: { restorableUntil: expect.any(String) },
  });
  Object.assign(db.backups[1]!, { neededBy: null });
  expect(db.expired()).toContain(fallback?.name);
});

test('a range on an earlier storage returns when its segments are listed again', () => {
  const db = new Proving();
  db.moveTo('second');
  db.wait(HOUR);
  db.snapshot('second');
  db.wait();
  db.wait();
  const { uid, status } = db.backups[0]!;
  list(db, ['gap', 'none']);
  db.wait();
  expect(offers(db, timeOf(status.restoreTo))).toBe(false);
  db.storage = { ...db.storage, findings: [{ uid, restorableUntil: status.restorableUntil }] };
  expect(offers(db, timeOf(status.restoreTo))).toBe(true);
});

test('deletions that keep failing are one problem for each storage', () => {
  const db = new Proving();
  db.observed = {
    failedDeletions: ['a', 'b'].map((backup) => ({ backup, storage: 'main', error: 'locked' })),
  };
  for (let attempt = 0; attempt < 3; attempt++)
    db.state = withFailure(db.state, 'pruneOplog', 'second', 'StorageAccessDenied', 'denied', db.now);
  expect(deletionProblems(db.scene()).map(({ message }) => message)).toEqual([
    'on BackupStorage main, backup a and 1 more cannot be deleted: locked',
    'on BackupStorage second, the old oplog cannot be deleted: denied',
  ]);
});
