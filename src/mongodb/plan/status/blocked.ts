/** The Blocked condition, `status.blocks` and `status.remedies`. */

import { formatCount, MINUTE } from '../../../base/units.ts';
import type { BlockStatus, Health } from '../../../model/kinds/health.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import { DATA_RISK, manual, remedyCommand, safestFirst } from '../../../model/remedies/remedy.ts';
import type { Condition, Phase } from '../../../model/schema/meta.ts';
import { firstRemedy } from '../core/health/remedies.ts';
import { RETRY_KEEPS_FAILING } from '../core/limits.ts';
import { holderOf } from '../core/maintenanceLocks.ts';
import { isDiskFull } from '../core/memberFailure.ts';
import type { ConditionDraft, StatusWarning } from '../core/notices.ts';
import { freeDisk, recover, subjectOf } from '../core/planner.ts';
import { scopeOf } from '../core/remedyScope.ts';
import { everyMember, isUserAction } from '../core/state.ts';
import { stepName, stepText } from '../core/stepNames.ts';
import { isBackupAction } from '../protection/backup/state.ts';
import { remediesFor } from './advice/explain.ts';
import { grouped, type Problem } from './advice/grouping.ts';
import { hostRecovery } from './advice/recovery.ts';
import { deleteKeptData } from './space.ts';
import { type StallInput, stalledWaits } from './stalls.ts';

/** Users and backups report their own failures, unless they hold up a deletion. */
function failingSteps(input: StallInput): readonly Problem[] {
  const counts = (action: string): boolean =>
    !isUserAction(action) && (!isBackupAction(action) || input.desired.deleting !== null);
  return input.state.retries
    .filter(({ action, failures }) => failures >= RETRY_KEEPS_FAILING && counts(action))
    .map((retry) => ({
      by: 'KeepsFailing',
      ...subjectOf(input.state, retry.member),
      cause: `step "${stepName(retry.action)}" keeps failing: ${retry.message}`,
      detail: `${stepText(retry.action, retry.member)} keeps failing (${retry.failures} times): ${retry.message}`,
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
  if (blocks.length > 0) return blocks;
  const failing = failingSteps(input);
  if (failing.length > 0) return grouped(failing);
  return grouped(
    stalledWaits(input).map(({ advice, ...stall }) => ({
      ...stall,
      by: 'Stalled',
      remedies: remediesFor(input, advice),
    })),
  );
}

/** Everything that makes the Blocked condition True, grouped by cause. */
export const blocksOf = (input: StallInput): readonly BlockStatus[] =>
  blockingProblems(input).map(({ by, replicaSet, members = [], detail }) => ({
    reason: by,
    ...(replicaSet === undefined ? {} : { replicaSet }),
    members,
    message: detail,
  }));

export function blocksStatus(input: StallInput): Pick<MongoDBStatus, 'blocks'> {
  const blocks = blocksOf(input);
  return blocks.length === 0 ? {} : { blocks };
}

export function blockedCondition(
  input: StallInput,
): Pick<Condition, 'type' | 'status' | 'reason' | 'message'> {
  const [first, ...others] = blocksOf(input);
  if (first === undefined)
    return {
      type: 'Blocked',
      status: 'False',
      reason: 'NothingInTheWay',
      message: 'reconciliation is not blocked',
    };
  const more = others.length === 0 ? '' : ` (and ${formatCount(others.length, 'other problem')})`;
  return { type: 'Blocked', status: 'True', reason: first.reason, message: `${first.message}${more}` };
}

type RemedySource = Pick<Problem, 'by' | 'remedies'> & { readonly source?: string };

/** Silent agents get advice at once, also when a restore or a deletion hides their waits. */
function silentAgents(input: StallInput): readonly RemedySource[] {
  const { observed, state, desired } = input;
  return (desired.deleting === null ? state.members : everyMember(state))
    .filter(
      ({ name, host, resync }) =>
        !resync?.newVolume &&
        holderOf(observed, name) === null &&
        !observed.hosts.some((h) => h.name === host && h.connected),
    )
    .map((member) => ({ by: 'AgentNotConnected', remedies: hostRecovery(input, member) }));
}

/** A full disk also stops the repair of other damage. */
function fullDisks(input: StallInput): readonly RemedySource[] {
  // A step that is no longer retried says nothing about the disk now.
  const hasFailed = (name: string): boolean =>
    input.state.retries.some(
      ({ member, code, nextTryAt }) =>
        member === name && code === 'DiskFull' && input.now < nextTryAt + MINUTE,
    );
  return input.all
    .filter(({ member, facts }) => facts !== null && (isDiskFull(facts) || hasFailed(member.name)))
    .map(({ member }) => ({
      by: 'DiskFull',
      remedies: [freeDisk(input, member.name), ...deleteKeptData(input, member.name)],
    }));
}

/** The remedies that lose nothing come first. In each half, those for blocks and faults precede those for conditions and warnings. */
export function remediesStatus(
  input: StallInput,
  phase: Phase,
  health: Health,
  conditions: readonly ConditionDraft[],
  warnings: readonly StatusWarning[],
): Pick<MongoDBStatus, 'remedies'> {
  const listed = (sources: readonly RemedySource[]): NonNullable<MongoDBStatus['remedies']> =>
    sources
      .flatMap(({ by: reason, source, remedies }) =>
        remedies.map((remedy) => {
          const command = remedyCommand(remedy, scopeOf(input.desired));
          return {
            reason,
            ...(source === undefined ? {} : { source }),
            ...remedy,
            ...(command === null ? {} : { command }),
            losesData: DATA_RISK[remedy.action] > 0,
          };
        }),
      )
      .sort((a, b) => DATA_RISK[a.action] - DATA_RISK[b.action]);
  const notices = [
    ...conditions,
    ...warnings.flatMap((one) => (typeof one === 'string' ? [] : { ...one, type: 'Warning' })),
  ];
  const remedies = [
    ...listed(urgentRemedies(input, phase, health)),
    ...listed(notices.map(({ type, reason, remedies = [] }) => ({ by: reason, source: type, remedies }))),
  ].filter(
    (one, i, all) =>
      all.findIndex((r) => r.description === one.description && r.command === one.command) === i,
  );
  return remedies.length === 0 ? {} : { remedies: safestFirst(remedies) };
}

/** A lost majority needs no general advice if each lost member has a block of its own. */
function withoutGeneralAdvice(problem: Problem, _: number, all: readonly Problem[]): Problem {
  const hasOwn = (name: string): boolean =>
    all.some((other) => other !== problem && other.members?.includes(name));
  return problem.by === 'QuorumLost' && problem.members?.every(hasOwn)
    ? { ...problem, remedies: problem.remedies.filter(({ action }) => action !== 'Manual') }
    : problem;
}

function urgentRemedies(input: StallInput, phase: Phase, health: Health): readonly RemedySource[] {
  const settled = phase === 'Ready' || phase === 'Suspended';
  const known = [
    ...(settled ? [] : [...silentAgents(input), ...fullDisks(input)]),
    ...blockingProblems(input).map(withoutGeneralAdvice),
  ];
  if (known.some(({ remedies }) => remedies.length > 0)) return known;
  const first = firstRemedy(
    health,
    input.state.members.map(({ name }) => name),
  );
  return first === null ? [] : [{ by: first.reason, remedies: [first.remedy] }];
}
