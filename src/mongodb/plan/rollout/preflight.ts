/** No running member is stopped for a change until the connected hosts have its binary and that binary accepts its configuration. */
import type { Decision } from '../decisions.ts';
import { blocked, helpFor, type Scene, soon, wait } from '../planner.ts';
import { goalHash, goalOf, type SnapshotInputs, snapshotInputs } from '../snapshotInputs.ts';
import { isBeingReplaced } from '../topology.ts';
import type { Desired, State } from '../types.ts';

/** The target version and configuration of each member that does not have them yet. */
export function preflightsNeeded(
  state: State,
  desired: Desired,
): readonly { readonly host: string; readonly inputs: SnapshotInputs }[] {
  if (desired.deleting !== null || desired.suspend || desired.paused) return [];
  // Observation comes before the state is updated, so the stored goal may be that of the previous spec.
  const goal = goalOf(state, desired);
  return state.members.flatMap((member) => {
    const { host, activated, deployedVersion, role, stage } = member;
    if (host === null || activated === null || stage === 'removing' || isBeingReplaced(state, member))
      return [];
    if (deployedVersion === desired.version && activated.configHash === goalHash(goal, role)) return [];
    const inputs = snapshotInputs({ ...state, goal }, desired, member, state.configVersion);
    return [{ host, inputs: { ...inputs, version: desired.version } }];
  });
}

/** The block or wait that holds the rollout; null when every check has passed. */
export function preflightHold(scene: Scene): Decision | null {
  const checks = scene.observed.preflights ?? [];
  for (const { member, host, facts } of checks) {
    if (facts.kind !== 'failed') continue;
    if (facts.code === 'SnapshotRejected')
      return blocked(
        'SnapshotRejected',
        'spec',
        `MongoDB ${scene.desired.version} rejects the configuration of ${member}: ${facts.message}`,
        'correct that option in additionalMongodConfig, or revert the change; the members keep running',
      );
    const detail = `host ${host}: ${facts.message}`;
    return (
      helpFor(scene, facts.code, member, detail) ??
      blocked('Refused', 'person', detail, 'repair the host, or revert the change; the check is retried')
    );
  }
  const pending = checks.find(({ facts }) => facts.kind !== 'succeeded');
  if (pending === undefined) return null;
  const detail =
    pending.facts.kind === 'running' ? pending.facts.detail : 'waiting for the configuration check';
  return wait('OperationRunning', soon(scene), `host ${pending.host}: ${detail}`);
}
