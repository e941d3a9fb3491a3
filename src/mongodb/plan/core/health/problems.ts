/** The entries of `status.problems` for a database's health. */
import { type Health, type HealthProblem, isMemberProblem } from '../../../../model/kinds/health.ts';
import { codeFor, type HealthCode } from '../../../../model/kinds/problemTable.ts';
import type { CrashStatus } from '../../../../model/kinds/statusProblem.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { MemberView } from '../interpret.ts';
import { crashOf, failureOf, readLog } from '../memberFailure.ts';
import type { ProblemDraft } from '../problems.ts';

const CRASH_CAUSES: readonly HealthProblem['cause'][] = [
  'OutOfMemory',
  'DataDamaged',
  'DiskFull',
  'ProcessExited',
];
const MAX_CRASHES = 3;

/**
 * Only the most urgent fault gets a remedy, and only while no other problem has better advice. Belay can read the logs of
 * the `managed` members.
 */
export function healthProblems(
  { problems }: Health,
  managed: readonly MemberView[],
  hasBetterAdvice: boolean,
): readonly ProblemDraft[] {
  const faults = problems.filter(({ expected }) => !expected);
  const mostUrgent = hasBetterAdvice ? undefined : (faults.find(isMemberProblem) ?? faults[0]);
  return problems.map((fault) => {
    const { cause, message, ...details } = fault;
    const crashes = crashesOf(fault, managed);
    return {
      code: codeFor('Health', cause) as HealthCode,
      subject: details.replicaSet ?? details.members.join(', '),
      message,
      remedies: fault === mostUrgent && cause !== 'RestoreFailed' ? [firstRemedy(fault, managed)] : [],
      details: { ...details, ...(crashes.length > 0 && { crashes }) },
    };
  });
}

function crashesOf(
  { cause, members }: HealthProblem,
  managed: readonly MemberView[],
): readonly CrashStatus[] {
  if (!CRASH_CAUSES.includes(cause)) return [];
  return managed
    .filter(({ member }) => members.includes(member.name))
    .flatMap((view) => crashOf(view) ?? [])
    .slice(0, MAX_CRASHES);
}

function firstRemedy({ cause, members: [member] }: HealthProblem, managed: readonly MemberView[]): Remedy {
  if (cause === 'WriteConcernUnsatisfiable')
    return manual('release any fsyncLock, or set a default write concern that the members can satisfy');
  if (member === undefined) return manual('if it lasts, check that the members can connect to each other');
  const view = managed.find((each) => each.member.name === member);
  if (view === undefined) return manual(`check ${member} on its host; Belay does not manage it`);
  const crashedAt =
    failureOf(view)?.crashedAt ?? (CRASH_CAUSES.includes(cause) ? view.facts?.crash?.at : undefined);
  return readLog(member, `read the log of ${member} for the cause`, crashedAt);
}
