/** The Blocked condition and `status.remedies`. */

import { MINUTE } from '../../../base/units.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { Condition, Phase } from '../../../model/meta.ts';
import { DATA_RISK, manual, type Remedy, remedyCommand, remedyText } from '../../../model/remedy.ts';
import { RETRY_KEEPS_FAILING } from '../core/limits.ts';
import { holderOf } from '../core/maintenanceLocks.ts';
import { failureText, freeDisk, recover } from '../core/planner.ts';
import { scopeOf } from '../core/remedyScope.ts';
import { everyMember, isUserAction } from '../core/state.ts';
import { stepText } from '../core/stepNames.ts';
import { isDiskFull } from '../lifecycle/provisioning/exits.ts';
import { isBackupAction } from '../protection/backup/state.ts';
import { remediesFor } from './advice/explain.ts';
import { hostRecovery } from './advice/recovery.ts';
import { type StallInput, stalledWaits } from './stalls.ts';

interface Problem {
  readonly reason: string;
  readonly detail: string;
  readonly remedies: readonly Remedy[];
}

/** Users and backups report their own failures, unless they hold up a deletion. */
function failingSteps(input: StallInput): readonly Problem[] {
  const counts = (action: string): boolean =>
    !isUserAction(action) && (!isBackupAction(action) || input.desired.deleting !== null);
  return input.state.retries
    .filter(({ action, failures }) => failures >= RETRY_KEEPS_FAILING && counts(action))
    .map((retry) => ({
      reason: 'KeepsFailing',
      detail: `${stepText(retry.action, retry.member)} keeps failing (${retry.failures} times): ${failureText(retry)}`,
      remedies:
        retry.code === 'DiskFull'
          ? [freeDisk(input, retry.member)]
          : remediesFor(input, [
              manual('correct the reported error; the step is retried'),
              recover(retry.member),
            ]),
    }));
}

function blockingProblems(input: StallInput): readonly Problem[] {
  const { blocks } = input.plan;
  if (blocks.length > 0) return blocks.map(({ by, detail, remedies }) => ({ reason: by, detail, remedies }));
  const [failing] = failingSteps(input);
  if (failing !== undefined) return [failing];
  return stalledWaits(input).map(({ detail, advice }) => ({
    reason: 'Stalled',
    detail,
    remedies: remediesFor(input, advice),
  }));
}

export function blockedCondition(
  input: StallInput,
): Pick<Condition, 'type' | 'status' | 'reason' | 'message'> {
  const problems = blockingProblems(input);
  const reason = problems[0]?.reason;
  if (reason === undefined)
    return {
      type: 'Blocked',
      status: 'False',
      reason: 'NothingInTheWay',
      message: 'reconciliation is not blocked',
    };
  const scope = scopeOf(input.desired);
  const message = problems
    .map(({ detail, remedies }) => `${detail}; ${remedyText(remedies, scope)}`)
    .join(' · ');
  return { type: 'Blocked', status: 'True', reason, message };
}

/** Silent agents get advice at once, also when a restore or a deletion hides their waits. */
function silentAgents(input: StallInput): readonly Omit<Problem, 'detail'>[] {
  const { observed, state, desired } = input;
  return (desired.deleting === null ? state.members : everyMember(state))
    .filter(
      ({ name, host }) =>
        holderOf(observed, name) === null && !observed.hosts.some((h) => h.name === host && h.connected),
    )
    .map((member) => ({ reason: 'AgentNotConnected', remedies: hostRecovery(input, member) }));
}

/** A full disk also stops the repair of other damage. */
function fullDisks(input: StallInput): readonly Omit<Problem, 'detail'>[] {
  // A step that is no longer retried says nothing about the disk now.
  const hasFailed = (name: string): boolean =>
    input.state.retries.some(
      ({ member, code, nextTryAt }) =>
        member === name && code === 'DiskFull' && input.now < nextTryAt + MINUTE,
    );
  return input.all
    .filter(({ member, facts }) => facts !== null && (isDiskFull(facts) || hasFailed(member.name)))
    .map(({ member }) => ({ reason: 'DiskFull', remedies: [freeDisk(input, member.name)] }));
}

/** From the least to the most destructive. */
export function remediesStatus(input: StallInput, phase: Phase): Pick<MongoDBStatus, 'remedies'> {
  const settled = phase === 'Ready' || phase === 'Suspended';
  const remedies = [
    ...(settled ? [] : [...silentAgents(input), ...fullDisks(input)]),
    ...blockingProblems(input),
  ]
    .flatMap(({ reason, remedies }) =>
      remedies.map((remedy) => {
        const command = remedyCommand(remedy, scopeOf(input.desired));
        return {
          reason,
          ...remedy,
          ...(command === null ? {} : { command }),
          losesData: DATA_RISK[remedy.action] > 0,
        };
      }),
    )
    .filter(
      (one, i, all) =>
        all.findIndex((r) => r.description === one.description && r.command === one.command) === i,
    )
    .sort((a, b) => DATA_RISK[a.action] - DATA_RISK[b.action]);
  return remedies.length === 0 ? {} : { remedies };
}
