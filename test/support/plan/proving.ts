/** A replica set with a recovery window, whose members run proofs. */
import type { ProofVerdict } from '../../../src/model/kinds/proof.ts';
import { isProblem } from '../../../src/mongodb/plan/core/problems.ts';
import { restorableRanges } from '../../../src/mongodb/plan/protection/backup/catalog/ranges.ts';
import { backupReports } from '../../../src/mongodb/plan/protection/backup/problems.ts';
import { proofProblems, proofSummary } from '../../../src/mongodb/plan/protection/proof/status.ts';
import type { MemberFacts } from '../../../src/protocol/facts.ts';
import type { RecoveryReport } from '../../../src/protocol/recovery.ts';
import { Archived } from './archived.ts';

export const PASSED: ProofVerdict = { state: 'Proven', message: 'read it', downloadedBytes: 1 };
export const failed = (cause: NonNullable<ProofVerdict['cause']>): ProofVerdict => ({
  ...PASSED,
  state: 'Failed',
  cause,
});
export const OUTAGE: Partial<RecoveryReport> = { state: 'failed', fault: 'member', message: 'no answer' };

export class Proving extends Archived {
  /** What differs in the reports of all members. */
  facts: Partial<MemberFacts> = {};
  /** The member and the report of each job that has run. */
  jobs: { member: string; report: RecoveryReport }[] = [];
  started: string[] = [];

  constructor() {
    super();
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
    return [...backupReports(this.scene()), ...proofProblems(this.scene())].flatMap((report) =>
      isProblem(report) ? report.code : [],
    );
  }

  get ranges() {
    return restorableRanges(this.scene());
  }
}
