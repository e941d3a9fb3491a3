/** The last part of replacing a config server: the routers restart with the new list of config servers. */

import { planRollout } from '../../changes/rollout/rollout.ts';
import type { Decision } from '../../core/decisions.ts';
import { isUnderWay, needsConfig } from '../../core/pendingChange.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { blockText } from '../../core/remedyScope.ts';
import { isRouter } from '../../core/topology.ts';
import type { MemberState } from '../../core/types.ts';

/** The routers that have yet to restart after `substitute` joined. */
export const routersToRestart = (input: PlannerInput, substitute: MemberState): readonly string[] =>
  substitute.role !== 'configServer'
    ? []
    : input.state.members
        .filter((m) => isRouter(m) && (needsConfig(input.state, m) || isUnderWay(input, m)))
        .map((m) => m.name);

/**
 * Why the routers cannot restart now; null if they can. The operation does not wait in that case, because the repair may be
 * another operation, which would queue behind it.
 */
export function restartObstacle(input: PlannerInput): string | null {
  if (input.desired.suspend) return 'the cluster is suspended';
  const failed = input.all.find((v) => isRouter(v.member) && v.facts?.process.kind === 'exited');
  if (failed !== undefined) return `${failed.member.name} is down`;
  return (
    planRollout(input)
      ?.decisions.map((decision) => obstacleOf(input, decision))
      .find((text) => text !== null) ?? null
  );
}

function obstacleOf(input: PlannerInput, decision: Decision): string | null {
  if (decision.kind === 'blocked') return blockText(input, decision);
  if (decision.kind !== 'wait') return null;
  const { on, detail } = decision;
  return on === 'MaintenanceWindow' ||
    on === 'AgentNotConnected' ||
    on === 'WouldLoseMajority' ||
    on === 'ClusterNotHealthy'
    ? detail
    : null;
}
