import type { Decision } from '../decisions.ts';
import { primaryOf } from '../interpret.ts';
import { act, backingOff, type Planner, type Scene, soon, verdict, wait } from '../planner.ts';
import type { HandOverRequest } from '../types.ts';
import { heirOf, isUnderWay } from './rollout.ts';

/** Steps down primaries for maintenance tasks with `--step-down`, regardless of maintenance windows. */
export const planHandOver: Planner = (scene) => {
  if (scene.desired.deleting !== null || scene.desired.suspend) return null;
  const decisions = (scene.observed.handOvers ?? []).flatMap((asked) => stepDown(scene, asked) ?? []);
  return decisions.length === 0 ? null : verdict(decisions, false);
};

function stepDown(scene: Scene, { member, task, owner }: HandOverRequest): Decision | null {
  const view = scene.all.find((v) => v.member.name === member);
  if (view === undefined) return null;
  const members = scene.all.filter((v) => v.member.replicaSet === view.member.replicaSet);
  if (primaryOf(members) !== view) return null;
  const { replicaSet } = view.member;
  const busy = members.find((v) => isUnderWay(scene, v.member));
  if (busy !== undefined) {
    const detail = `${member} will step down for task ${task} (owner ${owner}) when ${busy.member.name} is available`;
    return wait('DisruptionInProgress', soon(scene), detail, member);
  }
  if (heirOf(view, members) === null) {
    const detail = `task ${task} (owner ${owner}) is waiting for ${member} to step down, but no electable secondary is caught up`;
    return wait('NoElectableSecondary', soon(scene), detail, member);
  }
  return (
    backingOff(scene, 'stepDown', replicaSet) ??
    act(
      'HostMaintenance',
      [{ kind: 'stepDown', replicaSet, member }],
      `step down ${member} for task ${task} (owner ${owner}); writes pause for an election`,
    )
  );
}
