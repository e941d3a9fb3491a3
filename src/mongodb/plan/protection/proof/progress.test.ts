import { expect, test } from 'vitest';
import { Archived } from '../../../../../test/support/plan/archived.ts';
import { DAY, GIB, HOUR, MIB, MINUTE } from '../../../../base/units.ts';
import type { ProofVerdict } from '../../../../model/kinds/proof.ts';
import type { MemberFacts } from '../../../../protocol/facts.ts';
import type { RecoveryReport } from '../../../../protocol/recovery.ts';
import { isProblem } from '../../core/problems.ts';
import { patchObstacle } from '../../patches/preparation.ts';
import { restorableRanges } from '../backup/catalog/ranges.ts';
import { timeOf } from '../backup/catalog/restorePoints.ts';
import { isRenewalDue } from '../backup/catalog/schedules.ts';
import { selectBackup } from '../backup/catalog/selection.ts';
import { backupReports } from '../backup/problems.ts';
import { isRetryDue } from './due.ts';
import { proofSummary } from './status.ts';

const PASSED: ProofVerdict = { state: 'Proven', message: 'read it', downloadedBytes: 1 };
const failed = (cause: NonNullable<ProofVerdict['cause']>): ProofVerdict => ({
  ...PASSED,
  state: 'Failed',
  cause,
});
const OUTAGE: Partial<RecoveryReport> = { state: 'failed', fault: 'member', message: 'no answer' };

class Fixture extends Archived {
  /** What differs in the reports of all members. */
  facts: Partial<MemberFacts> = {};
  /** The member and the report of each job that has run. */
  jobs: { member: string; report: RecoveryReport }[] = [];
  started: string[] = [];

  constructor() {
    super();
    this.features = [...this.features, 'proofs'];
    this.backups = [];
    this.snapshot('main');
  }

  override scene() {
    const { members: _, ...others } = this.observed;
    this.observed = others;
    const { state } = this;
    const members = super.scene().observed.members.map((member) => {
      const recoveries =
        this.jobs?.filter((job) => job.member === member.name).map(({ report }) => report) ?? [];
      return { ...member, facts: member.facts && { ...member.facts, recoveries, ...this.facts } };
    });
    [this.state, this.observed] = [state, { ...others, members }];
    return super.scene();
  }

  override snapshot(storage: string): void {
    super.snapshot(storage);
    const { uid, name, type, version } = this.desired;
    Object.assign(this.backups.at(-1)!.status, {
      source: { uid, name, type, replicaSets: [{ name, role: 'replicaSet' }] },
      snapshot: { id: 'a', path: '/', member: 'orders-1', restoredBytes: 1, addedBytes: 1, lockedMillis: 1 },
      mongodbVersion: version,
      featureCompatibilityVersion: version.slice(0, 3),
    });
  }

  /** Runs the proofs that are due. `outcome` gets the position of the snapshot in `backups`. */
  prove(
    outcome: (index: number) => ProofVerdict | Partial<RecoveryReport> = () => PASSED,
  ): readonly string[] {
    this.started = [];
    do {
      const steps = this.steps().filter(({ kind }) => kind.includes('Proof'));
      for (const step of this.perform(steps)) {
        if (step.kind === 'removeProofJob')
          this.jobs = this.jobs.filter(({ member }) => member !== step.member);
        if (step.kind !== 'startProof') continue;
        const index = this.backups.findIndex(({ uid }) => uid === step.proof.uid);
        const result = outcome(index);
        const job = {
          requestId: step.proof.requestId,
          kind: 'proof',
          stage: 'finish',
          doneBytes: 0,
          totalBytes: 0,
        };
        const end = 'downloadedBytes' in result ? { state: 'succeeded', message: '', proof: result } : result;
        this.jobs.push({ member: step.member, report: { ...job, ...end } as RecoveryReport });
        this.started.push(`${index} on ${step.member.at(-1)}`);
      }
      this.wait(1000);
    } while (this.jobs.length > 0 || this.scene().state.proofs?.active !== undefined);
    return this.started;
  }

  get summary() {
    return proofSummary(this.scene());
  }

  get problems(): readonly string[] {
    return backupReports(this.scene()).flatMap((report) => (isProblem(report) ? report.code : []));
  }

  get ranges() {
    return restorableRanges(this.scene());
  }
}

test('S23 a new snapshot is proven once, on a secondary, and BackupReady stays True meanwhile', () => {
  const db = new Fixture();
  expect([db.summary?.state, db.problems]).toEqual(['Pending', []]);
  expect(db.prove()).toEqual(['0 on 1']);
  expect(db.summary).toMatchObject({ state: 'Proven', lastProven: { backup: db.backups[0]?.name } });
  db.wait(2 * HOUR);
  expect([db.prove(), db.state.proofs, db.jobs]).toEqual([[], undefined, []]);
});

test.each<[string, (db: Fixture) => void]>([
  ['the password', (db) => Object.assign(db.storage, { passwordRevision: '2' })],
  ['the storage', (db) => Object.assign(db.storage, { revision: '2' })],
  ['the build', (db) => Object.assign(db.state.members[2]!, { deployedVersion: '8.0.99' })],
  ['the settings', (db) => Object.assign(db.state.members[2]!.activated!, { configHash: 'other' })],
])('S23 after a change of %s, the newest snapshot is proven again', (_, change) => {
  const db = new Fixture();
  db.snapshot('main');
  expect(db.prove()).toEqual(['0 on 1', '1 on 1']);
  change(db);
  expect(db.summary?.state).toBe('Pending');
  expect(db.prove()).toEqual(['1 on 1']);
});

test('of the snapshots from before proofs began, only the newest is proven', () => {
  const db = new Fixture();
  db.features = db.features.filter((feature) => feature !== 'proofs');
  db.state = { ...db.state, proofs: { results: [] } };
  db.snapshot('main');
  db.wait(1.5 * DAY);
  expect(db.summary).toMatchObject({ state: 'NotProven', message: expect.stringContaining('upgrade it') });
  db.features = [...db.features, 'proofs'];
  expect(db.prove()).toEqual(['1 on 1']);
});

test('a failure counts only if another member confirms it', () => {
  const db = new Fixture();
  expect(db.prove(() => (db.started.length === 0 ? failed('Setup') : PASSED))).toEqual(['0 on 1', '0 on 2']);
  expect([db.summary?.state, db.problems]).toEqual(['Proven', []]);
});

test('a fault of the setup leaves no range until a repeated proof passes', () => {
  const db = new Fixture();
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
  const db = new Fixture();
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
  const db = new Fixture();
  db.prove();
  db.snapshot('main');
  db.prove(() => failed('Oplog'));
  expect(db.ranges).toMatchObject([
    { to: db.backups[1]?.status.restoreTo, endReason: expect.stringContaining('proof') },
  ]);
  expect(timeOf(db.backups[0]?.status.restorableUntil)).toBeGreaterThan(timeOf(db.ranges[0]?.to));
});

test('a fault of the storage or the host condemns nothing, and is tried again on another member', () => {
  const db = new Fixture();
  expect(db.prove(() => OUTAGE)).toEqual(['0 on 1']);
  expect(db.summary).toMatchObject({ state: 'NotProven', message: expect.stringContaining('no answer') });
  expect([db.problems, db.ranges.length]).toEqual([[], 1]);
  db.wait(MINUTE);
  expect(db.prove()).toEqual(['0 on 2']);
});

test.each<[string, Partial<MemberFacts>]>([
  ['memory', { memory: { availableBytes: 300 * MIB } as NonNullable<MemberFacts['memory']> }],
  ['disk space', { volume: { id: 'v', totalBytes: 9 * GIB, freeBytes: GIB } }],
])('no proof takes the last %s, and patches wait with a way out', (resource, facts) => {
  const db = new Fixture();
  db.facts = facts;
  expect(db.prove()).toEqual([]);
  expect(db.summary).toMatchObject({ state: 'NotProven', message: expect.stringContaining(resource) });
  expect(patchObstacle(db.scene())?.remedies?.[0]).toMatchObject({ action: 'RunDrill' });
  Object.assign(db.backups[0]!, { validated: true });
  expect(patchObstacle(db.scene())).toBeNull();
});

test('retention keeps the last proven snapshot until a later one is proven', () => {
  const db = new Fixture();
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
  const db = new Fixture();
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
  const db = new Fixture();
  db.prove(() => failed('Snapshot'));
  db.desired = { ...db.desired, backup: { ...db.desired.backup!, proof: { enabled: false } } };
  db.wait(HOUR);
  expect([db.prove(), db.problems, db.ranges.length, db.summary?.state]).toEqual([[], [], 1, 'Disabled']);
  expect(patchObstacle(db.scene())).toBeNull();
});

test('a build with another ICU makes the range clone-only, and a new snapshot follows', () => {
  const db = new Fixture();
  const { host, deployedVersion } = db.state.members[0]!;
  db.observed = { icu: { [host!]: { [deployedVersion!]: 75 } } };
  const collation = { icu: 73, count: 1, objects: [] };
  Object.assign(db.backups[0]!.status, { settings: { replicaSets: [], collation } });
  expect([db.problems, db.ranges[0]?.cloneOnly]).toEqual([['LastBackupCloneOnly'], true]);
  expect([isRenewalDue(db.scene()), db.prove()]).toEqual([true, []]);
});
