/** Status warnings about spec fields that are not in effect on running members. */

import { requiresClientCertificates } from '../../../model/clientCertificates.ts';
import { enforcedMechanisms } from '../../../model/mechanisms.ts';
import { capabilitiesOf } from '../../../model/platforms.ts';
import { pendingOplogSize, resizeObstacle } from '../changes/rollout/oplog.ts';
import { goalHash } from '../core/configInputs.ts';
import { type MemberView, runsAssignedConfig } from '../core/interpret.ts';
import { commandText } from '../core/remedyScope.ts';
import { componentOf } from '../core/topology.ts';
import type { Desired, State } from '../core/types.ts';

/** One warning per cause, with the members that it affects. */
export function unappliedFields(
  desired: Desired,
  state: State,
  all: readonly MemberView[],
): readonly string[] {
  const affected = new Map<string, string[]>();
  for (const view of all.filter((v) => v.member.stage === 'active' && runsAssignedConfig(v))) {
    for (const warning of warningsOf(desired, state, view))
      affected.set(warning, [...(affected.get(warning) ?? []), view.member.name]);
  }
  return [
    ...(desired.earlierRevision?.warnings ?? []),
    ...[...affected].map(([warning, names]) => `${warning} (${names.join(', ')})`),
  ];
}

function warningsOf(desired: Desired, state: State, view: MemberView): readonly string[] {
  const { member, facts } = view;
  const warnings: string[] = [];
  const upToDate = state.goal !== null && member.activated?.configHash === goalHash(state.goal, member);
  const { cpus, memoryBytes, mongodConfig } = componentOf(desired, member) ?? desired;
  if (upToDate && enforcedMechanisms(mongodConfig) !== null && facts?.enforced?.authenticationModes !== true)
    warnings.push(
      `spec.security.authentication.modes: is not enforced on members that an older agent started; upgrade the agent, then run ${commandText(desired, 'RestartMembers')}`,
    );
  if (
    !capabilitiesOf(desired).schedulesMembers &&
    (cpus !== null || memoryBytes !== null) &&
    facts?.enforced?.resourceLimits === false
  )
    warnings.push(
      'spec.resources: CPU and memory are not limited on hosts without systemd, or where it lacks their cgroup controllers; memory still sizes the cache',
    );
  if (
    upToDate &&
    member.activated?.tlsMode === 'requireTLS' &&
    requiresClientCertificates(mongodConfig) &&
    facts?.enforced?.clientCertificates !== true
  )
    warnings.push(
      `spec.security.authentication.requireClientTLSAuthentication: is not enforced on members that an older agent started; upgrade the agent, then run ${commandText(desired, 'RestartMembers')}`,
    );
  if (facts?.pbm?.unconfined !== undefined && state.backup?.storagePaths?.length)
    warnings.push(
      `spec.backup: the host cannot confine pbm-agent (${facts.pbm.unconfined}), so administrators of other databases on it can read this one's filesystem backups; allow unprivileged user namespaces, or use S3`,
    );
  const obstacle = pendingOplogSize(desired, member) === null ? null : resizeObstacle(desired, view);
  if (obstacle !== null)
    warnings.push(`replication.oplogSizeMB: existing oplogs have not been resized; ${obstacle}`);
  return warnings;
}
