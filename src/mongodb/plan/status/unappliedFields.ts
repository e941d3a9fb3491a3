/** Status warnings about spec fields that are not in effect on running members. */

import { capabilitiesOf } from '../../../model/kinds/platforms.ts';
import { requiresClientCertificates } from '../../../model/mongodb/clientCertificates.ts';
import { enforcedMechanisms } from '../../../model/mongodb/mechanisms.ts';
import { pendingOplogSize, resizeObstacle } from '../changes/rollout/oplog.ts';
import { goalHash } from '../core/configInputs.ts';
import { type MemberView, runsAssignedConfig } from '../core/interpret.ts';
import { type StatusWarning, warning, warningText } from '../core/notices.ts';
import { componentOf } from '../core/topology.ts';
import type { Desired, State } from '../core/types.ts';

/** One warning per cause, with the members that it affects. */
export function unappliedFields(
  desired: Desired,
  state: State,
  all: readonly MemberView[],
): readonly StatusWarning[] {
  const found = all
    .filter((view) => view.member.stage === 'active' && runsAssignedConfig(view))
    .flatMap((view) => warningsOf(desired, state, view).map((one) => ({ one, name: view.member.name })));
  return [
    ...(desired.earlierRevision?.warnings ?? []),
    ...[...Map.groupBy(found, ({ one }) => warningText(one))].map(([text, group]) => {
      const message = `${text} (${group.map(({ name }) => name).join(', ')})`;
      const first = group[0]?.one ?? text;
      return typeof first === 'string' ? message : { ...first, message };
    }),
  ];
}

const notEnforced = (field: string): StatusWarning =>
  warning('NotEnforced', `${field}: is not enforced on members that an older agent started`, {
    action: 'RestartMembers',
    description: 'upgrade the agents, then restart the members',
  });

function warningsOf(desired: Desired, state: State, view: MemberView): readonly StatusWarning[] {
  const { member, facts } = view;
  const warnings: StatusWarning[] = [];
  const upToDate = state.goal !== null && member.activated?.configHash === goalHash(state.goal, member);
  const { cpus, memoryBytes, mongodConfig } = componentOf(desired, member) ?? desired;
  if (upToDate && enforcedMechanisms(mongodConfig) !== null && facts?.enforced?.authenticationModes !== true)
    warnings.push(notEnforced('spec.security.authentication.modes'));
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
    warnings.push(notEnforced('spec.security.authentication.requireClientTLSAuthentication'));
  if (facts?.backup?.unconfined !== undefined && state.backup?.storagePaths?.length)
    warnings.push(
      `spec.backup: the host cannot confine pbm-agent (${facts.backup.unconfined}), so administrators of other databases on it can read this one's filesystem backups; allow unprivileged user namespaces, or use S3`,
    );
  const obstacle = pendingOplogSize(desired, member) === null ? null : resizeObstacle(desired, view);
  if (obstacle !== null)
    warnings.push(`replication.oplogSizeMB: existing oplogs have not been resized; ${obstacle}`);
  return warnings;
}
