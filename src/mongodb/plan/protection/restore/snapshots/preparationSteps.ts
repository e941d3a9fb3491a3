/** Starts the jobs that prepare a snapshot's data, and removes those that no restore needs. */

import type { RecoveryReport } from '../../../../../protocol/recovery.ts';
import { recoveryOf, withAttempt } from '../../../core/agentJob.ts';
import { findView } from '../../../core/cluster.ts';
import { refuse } from '../../../core/guard.ts';
import type { MemberView } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { MEMBER_JOB, type StepTable } from '../../../core/stepDefinition.ts';
import { keptMember } from '../members.ts';
import { withRestore } from '../state.ts';
import type { PreparationStep } from '../types.ts';
import { entryOf, membersToStart, PREPARATION_ID, requestIdOf } from './preparation.ts';

/** Cancelling a job deletes its directory, which the member may be about to switch to, or keep for an undo. */
function isUnwanted({ state, now }: PlannerInput, { member }: MemberView, job: RecoveryReport): boolean {
  const { preparation, kept = [], keepAllUntil = 0 } = state.restore ?? {};
  if (!job.requestId.startsWith(PREPARATION_ID)) return false;
  if (preparation !== undefined && job.requestId === requestIdOf(preparation))
    return entryOf(preparation, member)?.state === 'leftOut';
  if (job.state !== 'succeeded' || job.directory === undefined) return true;
  return (
    keepAllUntil <= now &&
    job.directory !== member.data?.directory &&
    !kept.some(({ directories }) => keptMember(directories, member)?.directory === job.directory)
  );
}

export function preparationSteps(input: PlannerInput): readonly PreparationStep[] {
  const { preparation } = input.state.restore ?? {};
  const cancels = input.all.flatMap((view): readonly PreparationStep[] => {
    const job = view.facts?.recoveries?.find((each) => isUnwanted(input, view, each));
    return job ? [{ kind: 'cancelPreparation', member: view.member.name, requestId: job.requestId }] : [];
  });
  const starts =
    preparation === undefined
      ? []
      : membersToStart(input, preparation).map(
          (member): PreparationStep => ({ kind: 'prepareData', member, requestId: requestIdOf(preparation) }),
        );
  return [...cancels, ...starts];
}

export const PREPARATION_STEPS: StepTable<PreparationStep> = {
  prepareData: {
    ...MEMBER_JOB,
    guard: ({ requestId }, { state: { restore } }) =>
      restore?.preparation !== undefined && requestIdOf(restore.preparation) === requestId
        ? null
        : refuse('Stale', 'the restore no longer needs this data'),
    onIntent: (state, { member }, { now }) => {
      const preparation = state.restore?.preparation;
      if (preparation === undefined) return state;
      const members = preparation.members.map((entry) =>
        entry.name === member
          ? { ...(entry.atOnce !== undefined && { startedAt: now }), ...withAttempt(entry, now) }
          : entry,
      );
      return withRestore(state, { preparation: { ...preparation, members } });
    },
  },
  cancelPreparation: {
    ...MEMBER_JOB,
    guard: ({ member, requestId }, input) => {
      const view = findView(input, member);
      const job = recoveryOf(view, requestId);
      return view && job && isUnwanted(input, view, job)
        ? null
        : refuse('Stale', 'the job is gone or needed');
    },
  },
};
