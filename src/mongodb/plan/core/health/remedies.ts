import { type Health, isMemberProblem } from '../../../../model/kinds/health.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';

/** The first thing to do about the most urgent fault, while no block gives better advice. `managed` members have logs. */
export function firstRemedy(
  { problems }: Health,
  managed: readonly string[],
): { readonly reason: string; readonly remedy: Remedy } | null {
  const faults = problems.filter(({ expected }) => !expected);
  const problem = faults.find(isMemberProblem) ?? faults[0];
  if (problem === undefined || problem.cause === 'RestoreFailed') return null;
  const reason = problem.cause;
  if (reason === 'WriteConcernUnsatisfiable')
    return {
      reason,
      remedy: manual('release any fsyncLock, or set a default write concern that the members can satisfy'),
    };
  const [member] = problem.members;
  if (member === undefined)
    return { reason, remedy: manual('if it lasts, check that the members can connect to each other') };
  const remedy: Remedy = managed.includes(member)
    ? { action: 'ReadLogs', member, description: `read the log of ${member} for the cause` }
    : manual(`check ${member} on its host; Belay does not manage it`);
  return { reason, remedy };
}
