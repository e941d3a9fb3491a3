import { findView } from '../../core/cluster.ts';
import { hasHangingDisk, isStopping } from '../../core/interpret.ts';
import { ended, type OperationRule } from '../../core/operations/rule.ts';
import type { OperationRequest } from '../../core/operations/types.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { killableProcess } from '../damage.ts';

/** The process ids by member, if the request restarts only frozen members; otherwise null. */
export function frozenTargets(
  input: PlannerInput,
  { spec }: OperationRequest,
): Record<string, number> | null {
  if (spec.type !== 'Restart' || spec.members.length === 0) return null;
  const pids: Record<string, number> = {};
  for (const name of spec.members) {
    const view = findView(input, name);
    const pid = view === undefined ? null : killableProcess(input, view);
    if (pid === null) return null;
    pids[name] = pid;
  }
  return pids;
}

/** A Restart of frozen or stuck members. They serve no one, so they are killed together and outside the rollout. */
export const KILL: OperationRule<'Restart', 'Kill'> = {
  kind: () => 'Kill',
  begin: (input, request) => {
    const pids = frozenTargets(input, request) ?? {};
    return { members: Object.keys(pids), work: { kind: 'Kill', pids } };
  },
  progress: (input, { members, work, startedAt }) => {
    const isHanging = (name: string): boolean =>
      input.all.some((view) => view.member.name === name && hasHangingDisk(view));
    const completed = members.filter((name) => {
      const view = findView(input, name);
      if (view === undefined) return true;
      // The process cannot exit before its disk responds.
      if (isHanging(name) && (view.member.killRequestedAt ?? 0) >= startedAt) return true;
      if (
        view.database !== null &&
        !isStopping(view) &&
        !isHanging(name) &&
        view.member.stuckSince === undefined
      )
        return true;
      const reported = view.facts?.process;
      return reported !== undefined && !('pid' in reported && reported.pid === work.pids[name]);
    });
    const message = members.some(isHanging)
      ? `ended ${members.join(', ')}; a member starts again when its disk responds`
      : `no longer frozen: ${members.join(', ')}`;
    return { completed, ...(completed.length === members.length && ended('Succeeded', message)) };
  },
};
