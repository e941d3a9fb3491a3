import { expect, test } from 'vitest';
import { failed, OUTAGE, PASSED, Proving } from '../../../../../test/support/plan/proving.ts';
import { DAY, GIB, HOUR, MIB, MINUTE } from '../../../../base/units.ts';
import { continuationName } from '../../../../protocol/continuation.ts';
import type { MemberFacts } from '../../../../protocol/facts.ts';
import { patchObstacle } from '../../patches/preparation.ts';
import { plan } from '../../plan.ts';
import { timeOf } from '../backup/catalog/restorePoints.ts';
import { isRenewalDue } from '../backup/catalog/schedules.ts';
import { selectBackup } from '../backup/catalog/selection.ts';
import { destinationsOf } from '../backup/destinations.ts';
import { isRetryDue } from './due.ts';
import { proofProblems, proofSummary } from './status.ts';

test('the last result stands while the next proof is pending, until that is overdue', () => {
  const db = new Proving();
  db.prove();
  db.snapshot('main');
  expect(db.summary).toMatchObject({ state: 'Pending', meanwhile: 'Proven' });
  db.wait(2 * HOUR);
  expect(db.summary?.meanwhile).toBeUndefined();
});

test('S23 a new snapshot is proven once, on a secondary, and BackupReady stays True meanwhile', () => {
  const db = new Proving();
  expect([db.summary?.state, db.problems]).toEqual(['Pending', []]);
  expect(db.prove()).toEqual(['0 on 1']);
  expect(db.summary).toMatchObject({ state: 'Proven', lastProven: { backup: db.backups[0]?.name } });
  db.wait(2 * HOUR);
  expect([db.prove(), db.state.proofs, db.jobs]).toEqual([[], undefined, []]);
});

test.each<[string, (db: Proving) => void]>([
  ['the password', (db) => Object.assign(db.storage, { passwordRevision: '2' })],
  ['the storage', (db) => Object.assign(db.storage, { revision: '2' })],
  ['the build', (db) => Object.assign(db.state.members[2]!, { deployedVersion: '8.0.99' })],
  ['the settings', (db) => Object.assign(db.state.members[2]!.activated!, { configHash: 'other' })],
])('S23 after a change of %s, the newest snapshot is proven again', (_, change) => {
  const db = new Proving();
  db.snapshot('main');
  expect(db.prove()).toEqual(['0 on 1', '1 on 1']);
  change(db);
  expect(db.summary?.state).toBe('Pending');
  expect(db.prove()).toEqual(['1 on 1']);
});

test('of the snapshots from before proofs began, only the newest is proven', () => {
  const db = new Proving();
  db.facts = { volume: { id: 'v', totalBytes: 1, freeBytes: 1 } };
  db.state = { ...db.state, proofs: { results: [] } };
  db.snapshot('main');
  db.wait(1.5 * DAY);
  expect(db.summary).toMatchObject({ state: 'NotProven', message: expect.stringContaining('disk space') });
  db.facts = {};
  expect(db.prove()).toEqual(['1 on 1']);
});

test('a failure counts only if another member confirms it', () => {
  const db = new Proving();
  expect(db.prove(() => (db.started.length === 0 ? failed('Setup') : PASSED))).toEqual(['0 on 1', '0 on 2']);
  expect([db.summary?.state, db.problems]).toEqual(['Proven', []]);
});

test('a fault of the setup leaves no range until a repeated proof passes', () => {
  const db = new Proving();
  db.prove();
  db.snapshot('main');
  db.prove(() => failed('Setup'));
  expect([db.problems, db.ranges, isRenewalDue(db.scene())]).toEqual([['ProofFailed'], [], false]);
  db.snapshot('main');
  expect(db.problems).toEqual(['ProofFailed']);
  expect(db.prove()).toEqual(['2 on 1', '1 on 1']);
  expect([db.problems, db.ranges.length]).toEqual([[], 1]);
});

test.each([
  [0, MINUTE],
  [10 * MINUTE, 10 * MINUTE],
  [DAY, HOUR],
])('after a fault has lasted %i ms, the next proof waits %i ms', (age, delay) => {
  expect([delay - 1, delay].map((waited) => isRetryDue(0, age, age + waited))).toEqual([false, true]);
});

test('a snapshot that fails is replaced, and restores use the one before it', () => {
  const db = new Proving();
  db.prove();
  db.snapshot('main');
  const [older, newer] = db.backups.map(({ name }) => name);
  const before = db.ranges[0]?.from;
  db.prove(() => failed('Snapshot'));
  expect([db.problems, isRenewalDue(db.scene()), db.ranges[0]?.from]).toEqual([
    ['ProofFailed'],
    true,
    before,
  ]);
  const chosen = (wanted: object) => selectBackup(db.backups, { database: 'orders', ...wanted });
  expect(chosen({ time: db.now - 2000 })).toMatchObject({ value: { name: older } });
  expect(chosen({ latest: true })).toMatchObject({ value: { name: older } });
  expect(chosen({ backup: newer })).toMatchObject({ value: { name: newer } });
  Object.assign(db.backups[1]!, { validated: true });
  expect([db.problems, db.summary?.state]).toEqual([[], 'Proven']);
});

test('S19 oplog that cannot be replayed also ends the range of an earlier snapshot', () => {
  const db = new Proving();
  db.prove();
  db.snapshot('main');
  db.prove(() => failed('Oplog'));
  expect(db.ranges).toMatchObject([
    { to: db.backups[1]?.status.restoreTo, endReason: expect.stringContaining('proof') },
  ]);
  expect(timeOf(db.backups[0]?.status.restorableUntil)).toBeGreaterThan(timeOf(db.ranges[0]?.to));
});

test('a fault of the storage or the host condemns nothing, and is tried again on another member', () => {
  const db = new Proving();
  expect(db.prove(() => OUTAGE)).toEqual(['0 on 1']);
  expect(db.summary).toMatchObject({ state: 'NotProven', message: expect.stringContaining('no answer') });
  expect([db.problems, db.ranges.length]).toEqual([['ProofUnfinished'], 1]);
  db.wait(MINUTE);
  expect(db.prove()).toEqual(['0 on 2']);
});

test.each([
  ['unfinished', OUTAGE],
  ['failed', failed('Setup')],
])('an idle database is planned again in time to repeat its %s proof', (_, outcome) => {
  const db = new Proving();
  const delay = (): number => {
    const { observed, desired, state, now } = db.scene();
    const steady = { ...observed, backup: { ...observed.backup!, isSteady: true } };
    return plan(steady, desired, state, now).retryAt! - now;
  };
  db.prove(() => outcome);
  expect(delay()).toBeLessThanOrEqual(MINUTE);
  db.wait(MINUTE);
  db.prove();
  expect(delay()).toBeGreaterThan(MINUTE);
});

test.each<[string, Partial<MemberFacts>]>([
  ['memory', { memory: { availableBytes: 300 * MIB } as NonNullable<MemberFacts['memory']> }],
  ['disk space', { volume: { id: 'v', totalBytes: 9 * GIB, freeBytes: GIB } }],
])('no proof takes the last %s, and patches wait with a way out', (resource, facts) => {
  const db = new Proving();
  db.facts = facts;
  expect(db.prove()).toEqual([]);
  expect(db.summary).toMatchObject({ state: 'NotProven', message: expect.stringContaining(resource) });
  expect(patchObstacle(db.scene())?.remedies?.[0]).toMatchObject({ action: 'RunDrill' });
  Object.assign(db.backups[0]!, { validated: true });
  expect(patchObstacle(db.scene())).toBeNull();
});

test('retention keeps the last proven snapshot until a later one is proven', () => {
  const db = new Proving();
  db.prove();
  for (let day = 0; day < 4; day++) {
    db.wait(DAY);
    db.snapshot('main');
    db.prove(() => OUTAGE);
  }
  const [proven = '', second] = db.backups.map(({ name }) => name);
  expect(db.expired()).toContain(second);
  expect(db.expired()).not.toContain(proven);
  db.wait(HOUR);
  db.prove();
  expect(db.expired()).toContain(proven);
});

test('the status says when failing proofs keep more oplog than the window', () => {
  const db = new Proving();
  db.prove();
  const problemsByDay = [1, 2, 3, 4].map(() => {
    db.wait(DAY);
    db.snapshot('main');
    db.prove(() => failed('Snapshot'));
    return db.problems;
  });
  expect(problemsByDay[0]).toEqual(['ProofFailed']);
  expect(problemsByDay[3]).toEqual(['ProofFailed', 'OplogKeptForProof']);
  db.desired = { ...db.desired, backup: { ...db.desired.backup!, proof: { enabled: false } } };
  expect(db.problems).toEqual([]);
  expect(db.expired()).toContain(db.backups[0]?.name);
});

test('turning proofs off stops them, and forgets their failures', () => {
  const db = new Proving();
  db.prove(() => failed('Snapshot'));
  db.desired = { ...db.desired, backup: { ...db.desired.backup!, proof: { enabled: false } } };
  db.wait(HOUR);
  expect([db.prove(), db.problems, db.ranges.length, db.summary?.state]).toEqual([[], [], 1, 'Disabled']);
  expect(patchObstacle(db.scene())).toBeNull();
});

test('a build with another ICU makes the range clone-only, and a new snapshot follows', () => {
  const db = new Proving();
  const { host, deployedVersion } = db.state.members[0]!;
  db.observed = { icu: { [host!]: { [deployedVersion!]: 75 } } };
  const collation = { icu: 73, count: 1, objects: [] };
  Object.assign(db.backups[0]!.status, { settings: { replicaSets: [], collation } });
  expect([db.problems, db.ranges[0]?.cloneOnly]).toEqual([['LastBackupCloneOnly'], true]);
  expect([isRenewalDue(db.scene()), db.prove()]).toEqual([true, []]);
});

test('a storage that refuses to be read has a problem, and holds up no other', () => {
  const db = new Proving();
  db.addCopy('second');
  db.snapshot('main');
  const refusal = { ...OUTAGE, fault: 'transient', message: 'Access Denied' } as const;
  db.prove((index) => (index === 1 ? PASSED : refusal));
  expect(destinationsOf(db.scene()).map((each) => proofSummary(each)?.state)).toEqual([
    'NotProven',
    'Proven',
  ]);
  expect(proofProblems(db.scene())).toMatchObject([
    { subject: 'main', message: expect.stringContaining('Access Denied') },
  ]);
  db.wait(MINUTE);
  db.prove();
  expect(db.problems).toEqual([]);
});

test('proofs that cannot start are a problem after an hour, however new the last snapshot is', () => {
  const db = new Proving();
  db.prove();
  db.facts = { volume: { id: 'v', totalBytes: 9 * GIB, freeBytes: GIB } };
  const problems = [1, 2, 3].map(() => {
    db.wait(40 * MINUTE);
    db.snapshot('main');
    return proofProblems(db.scene()).map(({ message }) => message);
  });
  expect(problems).toEqual([[], [], [expect.stringContaining('free disk space')]]);
});

test('the failed proof of an older snapshot is repeated without a new snapshot', () => {
  const db = new Proving();
  db.snapshot('main');
  db.prove((index) => (index === 0 ? failed('Damage') : PASSED));
  db.wait(MINUTE);
  expect(db.prove()).toEqual(['0 on 1']);
  expect(db.ranges[0]?.from).toBe(db.backups[0]?.status.restoreTo);
});

/** A proven snapshot, and a restore of it. */
function restored(): Proving {
  const db = new Proving();
  db.prove();
  db.wait(HOUR);
  db.state = { ...db.state, restore: { epoch: 7, restoredAt: db.now } };
  db.scene();
  return db;
}

function addContinuation(db: Proving): void {
  const { pbmName: snapshot = '', restoreTo: snapshotTime = '' } = db.backups[0]!.status;
  db.snapshot('main');
  Object.assign(db.backups[1]!.status, {
    pbmName: continuationName(7),
    continues: { snapshot, snapshotTime },
  });
}

test('after a restore, only a proof of its continuation or of a new snapshot counts', () => {
  const db = restored();
  expect([db.summary?.state, db.problems]).toEqual(['NotProven', expect.arrayContaining(['WaitingForBase'])]);
  addContinuation(db);
  db.wait(5_000);
  expect([db.summary?.state, db.summary?.meanwhile, db.prove()]).toEqual(['Pending', undefined, []]);
  expect(db.problems).toEqual([]);
  db.wait(MINUTE);
  expect(db.prove()).toEqual(['1 on 1']);
  expect(db.summary).toMatchObject({ state: 'Proven', backup: db.backups[1]?.name });
});

test('a continuation that fails its proof protects no writes', () => {
  const db = restored();
  addContinuation(db);
  db.wait(2 * MINUTE);
  db.prove(() => failed('Oplog'));
  expect(db.problems).toEqual(expect.arrayContaining(['ProofFailed', 'WaitingForBase']));
  expect(db.ranges.filter(({ to }) => timeOf(to) > timeOf(db.backups[1]?.status.restoreTo))).toEqual([]);
});

test('a continuation has no range once its snapshot has failed a drill', () => {
  const db = restored();
  addContinuation(db);
  db.wait(MINUTE);
  db.backups[0] = { ...db.backups[0]!, drillFailure: 'invalid' };
  expect(db.ranges).toEqual([]);
});
