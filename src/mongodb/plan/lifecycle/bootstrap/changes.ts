import { missingCertificate } from '../../core/certificates/missing.ts';
import { goalHash } from '../../core/configInputs.ts';
import type { Step } from '../../core/decisions.ts';
import { hasUnacknowledgedConfig } from '../../core/interpret.ts';
import { act, backingOff, blockForRetry, type Planner, type PlannerInput } from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { pendingOf } from '../../core/state.ts';
import { isBeforeInitiate } from '../../core/topology.ts';
import type { MemberState } from '../../core/types.ts';
import { firstVersion } from '../../core/versions.ts';
import { olderThanData } from '../provisioning/infrastructure.ts';

const isUninitiated = (input: PlannerInput, set: ReplicaSetState): boolean =>
  isBeforeInitiate(set) &&
  !input.all.some((v) => v.member.replicaSet === set.name && v.database?.initiated === true);

/** Until initiation is sent, a change goes to all members at once, so that a wrong first spec can be corrected. */
export const planChangedBeforeBootstrap: Planner = (input) => {
  const { goal } = input.state;
  if (goal === null) return null;
  const fresh = new Set(
    input.state.replicaSets.filter((set) => isUninitiated(input, set)).map((r) => r.name),
  );
  const versionOf = (m: MemberState): string => firstVersion(input.desired, input.state, m);
  const given = input.state.members.filter(
    (m) => m.activated !== null && m.stage !== 'removing' && fresh.has(m.replicaSet),
  );
  // A replica set starts on one version. Binaries come first, so that no member starts twice.
  const redeploy = given.filter((m) => m.deployedVersion !== versionOf(m));
  const stale = given.filter(
    (m) => hasUnacknowledgedConfig(m) || m.activated?.configHash !== goalHash(goal, m),
  );
  const action = redeploy.length > 0 ? 'deploy' : 'publish';
  const todo = (redeploy.length > 0 ? redeploy : stale).filter(
    (m) => pendingOf(input.state, m.name) === null,
  );
  const held = todo.map(
    (m) =>
      (action === 'deploy' ? olderThanData(input, m) : missingCertificate(input, m)) ??
      backingOff(input, action, m.name),
  );
  const help = todo.map((m) => blockForRetry(input, action, m.name));
  const steps = todo
    .filter((_, i) => held[i] === null)
    .map((m): Step => {
      const member = m.name;
      return action === 'deploy'
        ? { kind: 'deploy', member, version: versionOf(m) }
        : { kind: 'publish', member, configVersion: input.state.configVersion + 1 };
    });
  const change = 'the spec changed before the replica set was initiated';
  const go = steps.length > 0 ? act('ConfigurationChanged', steps, change) : null;
  const settled = redeploy.length === 0 && stale.length === 0;
  return settled ? null : { decisions: [go, ...held, ...help].filter((d) => d !== null), barrier: true };
};
