/** The entries of `status.problems` for a database's health. */
import { type Health, type HealthProblem, isMemberProblem } from '../../../../model/kinds/health.ts';
import { codeFor, type HealthCode } from '../../../../model/kinds/problemTable.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { ProblemDraft } from '../problems.ts';

/**
 * Only the most urgent fault gets a remedy, and only while no other problem has better advice. Belay can read the logs of
 * the `managed` members.
 */
export function healthProblems(
  { problems }: Health,
  managed: readonly string[],
  hasBetterAdvice: boolean,
): readonly ProblemDraft[] {
  const faults = problems.filter(({ expected }) => !expected);
  const mostUrgent = hasBetterAdvice ? undefined : (faults.find(isMemberProblem) ?? faults[0]);
  return problems.map((fault) => {
    const { cause, message, ...details } = fault;
    return {
      code: codeFor('Health', cause) as HealthCode,
      subject: details.replicaSet ?? details.members.join(', '),
      message,
      remedies: fault === mostUrgent && cause !== 'RestoreFailed' ? [firstRemedy(fault, managed)] : [],
      details,
    };
  });
}

function firstRemedy({ cause, members: [member] }: HealthProblem, managed: readonly string[]): Remedy {
  if (cause === 'WriteConcernUnsatisfiable')
    return manual('release any fsyncLock, or set a default write concern that the members can satisfy');
  if (member === undefined) return manual('if it lasts, check that the members can connect to each other');
  return managed.includes(member)
    ? { action: 'ReadLogs', member, description: `read the log of ${member} for the cause` }
    : manual(`check ${member} on its host; Belay does not manage it`);
}
