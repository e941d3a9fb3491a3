/** Whether the newest snapshot is proven, and why not. */
import type { ProofSummary } from '../../../../model/kinds/proof.ts';
import { recoveryOf } from '../../core/agentJob.ts';
import { findView } from '../../core/cluster.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { areProofsOff, currentFailures } from '../backup/catalog/proofs.ts';
import type { BackupRequest } from '../backup/types.ts';
import { firstMember, otherWork } from './checks.ts';
import { provableSnapshots, setupOf } from './due.ts';

type Finding = Pick<ProofSummary, 'state' | 'message'>;

/** Says why a snapshot has no result for the current setup. */
function withoutResult(input: PlannerInput, backup: BackupRequest): Finding {
  const { active, postponed } = input.state.proofs ?? {};
  if (postponed !== undefined)
    return { state: 'NotProven', message: `${postponed.reason}; the proof is retried` };
  if (active !== undefined) {
    const report = recoveryOf(findView(input, active.member), active.requestId);
    const error = report?.state === 'failed' ? `, and is retried after: ${report.message}` : '';
    return { state: 'Pending', message: `a proof is running on ${active.member}${error}` };
  }
  const work = otherWork(input);
  if (work !== null) return { state: 'Pending', message: `the proof waits, because ${work}` };
  const member = firstMember(input, backup);
  return member.ok
    ? { state: 'Pending', message: 'the proof begins shortly' }
    : { state: 'NotProven', message: member.error };
}

function findingOf(input: PlannerInput, backup: BackupRequest): Finding {
  if (areProofsOff(input)) return { state: 'Disabled', message: 'spec.backup.proof.enabled is false' };
  const { proof } = backup.status;
  const stands = proof !== undefined && (proof.state === 'Failed' || proof.setup === setupOf(input, backup));
  return stands ? { state: proof.state, message: proof.message } : withoutResult(input, backup);
}

/** Undefined without a snapshot. A failure stands until a later snapshot has passed. */
export function proofSummary(input: PlannerInput): ProofSummary | undefined {
  const snapshots = provableSnapshots(input);
  const subject = currentFailures(snapshots).at(-1) ?? snapshots.at(-1);
  if (subject === undefined) return undefined;
  const passed = snapshots.findLast(({ status }) => status.proof && status.proof.state !== 'Failed');
  return {
    ...findingOf(input, subject),
    backup: subject.name,
    ...(passed?.status.proof && { lastProven: { backup: passed.name, at: passed.status.proof.at } }),
  };
}
