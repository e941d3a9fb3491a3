/** The last part of replacing a config server: the routers restart with the new list of config servers. */
import type { Decision } from '../decisions.ts';
import type { Scene } from '../planner.ts';
import { isUnderWay, lacksSnapshot, planRollout } from '../rollout/rollout.ts';
import { isRouter } from '../topology.ts';
import type { MemberState } from '../types.ts';

/** The routers that have yet to restart after `substitute` joined. */
export const routersToRestart = (scene: Scene, substitute: MemberState): readonly string[] =>
  substitute.role !== 'configServer'
    ? []
    : scene.state.members
        .filter((m) => isRouter(m) && (lacksSnapshot(scene.state, m) || isUnderWay(scene, m)))
        .map((m) => m.name);

/**
 * Why the routers cannot restart now; null if they can. The operation does not wait in that case, because the repair may be
 * another operation, which would queue behind it.
 */
export function restartObstacle(scene: Scene): string | null {
  if (scene.desired.suspend) return 'the cluster is suspended';
  const failed = scene.all.find((v) => isRouter(v.member) && v.facts?.process.kind === 'exited');
  if (failed !== undefined) return `${failed.member.name} is down`;
  return (
    planRollout(scene)
      ?.decisions.map(obstacleOf)
      .find((text) => text !== null) ?? null
  );
}

function obstacleOf(decision: Decision): string | null {
  if (decision.kind === 'blocked') return `${decision.detail}; ${decision.fix}`;
  if (decision.kind !== 'wait') return null;
  const { on, detail } = decision;
  return on === 'MaintenanceWindow' || on === 'AgentNotConnected' || on === 'WouldLoseMajority'
    ? detail
    : null;
}
