/** A member that a rollout had to kill halts the rollout, because its peers would probably be killed too. */
import { formatDuration } from '../../../../base/units.ts';
import { capabilitiesOf } from '../../../../model/kinds/platforms.ts';
import { editSpec } from '../../../../model/remedies/remedy.ts';
import type { Block, Decision } from '../../core/decisions.ts';
import { isRestarting } from '../../core/pendingChange.ts';
import { memberBlocked, type PlannerInput } from '../../core/planner.ts';
import { withMember } from '../../core/state.ts';
import type { State } from '../../core/types.ts';

/** Runs before the stages are updated, while a recovered member still counts as restarting. */
export function trackKills({ state, desired, observed, all }: PlannerInput): State {
  const { generation } = desired;
  const requests = observed.requests.filter(({ spec }) => spec.type === 'Restart').map(({ uid }) => uid);
  const halt = state.haltedByKill;
  const resumes =
    halt && (halt.generation !== generation || requests.some((uid) => !halt.requests.includes(uid)));
  let next = resumes ? { ...state, haltedByKill: undefined } : state;
  for (const { member, facts } of all) {
    if (facts?.killed === undefined || facts.killed.at === member.killedAt) continue;
    const { name } = member;
    const { at, responsive, timeoutMillis } = facts.killed;
    next = withMember(next, name, { killedAt: at });
    // A frozen process says nothing about how long its peers need.
    if (isRestarting(state, member) && responsive)
      next = { ...next, haltedByKill: { member: name, timeoutMillis, generation, requests } };
  }
  return next;
}

export function haltedByKill({ state, desired }: PlannerInput): Decision | null {
  if (state.haltedByKill === undefined) return null;
  const { member, timeoutMillis } = state.haltedByKill;
  const detail = `${member} was killed because it did not shut down within ${formatDuration(timeoutMillis)}, so no other healthy member is restarted`;
  const restart = {
    action: 'RestartMembers',
    member,
    description: 'if the cause is gone, continue by requesting another restart',
  } as const;
  const raise = editSpec('raise spec.timing.shutdownTimeout', 'spec.timing.shutdownTimeout');
  const advice: Block['advice'] = capabilitiesOf(desired).externalRuntimes ? [restart] : [raise, restart];
  return memberBlocked(member, 'ShutdownTimedOut', detail, ...advice);
}
