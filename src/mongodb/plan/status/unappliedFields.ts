/** Status warnings about spec fields that are not in effect on running members. */

import { capabilitiesOf } from '../../../model/kinds/platforms.ts';
import { requiresClientCertificates } from '../../../model/mongodb/clientCertificates.ts';
import { enforcedMechanisms } from '../../../model/mongodb/mechanisms.ts';
import { goalHash } from '../core/configInputs.ts';
import { type MemberView, runsAssignedConfig } from '../core/interpret.ts';
import { type ProblemDraft, problem } from '../core/problems.ts';
import { componentOf } from '../core/topology.ts';
import type { Desired, State } from '../core/types.ts';

/** One warning per cause, with the members that it affects. */
export function unappliedFields(
  desired: Desired,
  state: State,
  all: readonly MemberView[],
): readonly ProblemDraft[] {
  const found = all
    .filter((view) => view.member.stage === 'active' && runsAssignedConfig(view))
    .flatMap((view) => warningsOf(desired, state, view).map((one) => ({ one, name: view.member.name })));
  return [...Map.groupBy(found, ({ one }) => one.message)].flatMap(([text, group]) => {
    const message = `${text} (${group.map(({ name }) => name).join(', ')})`;
    return group.slice(0, 1).map(({ one }) => ({ ...one, message }));
  });
}

const notEnforced = (field: string): ProblemDraft =>
  problem('NotEnforced', `${field}: is not enforced on members that an earlier release started`, {
    action: 'RestartMembers',
    description: 'restart the members',
  });

function warningsOf(desired: Desired, state: State, view: MemberView): readonly ProblemDraft[] {
  const { member, facts } = view;
  const warnings: ProblemDraft[] = [];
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
      problem(
        'ResourcesNotLimited',
        'spec.resources: CPU and memory are not limited on hosts without systemd, or where it lacks their cgroup controllers; memory still sizes the cache',
      ),
    );
  if (
    upToDate &&
    member.activated?.tlsMode === 'requireTLS' &&
    requiresClientCertificates(mongodConfig) &&
    facts?.enforced?.clientCertificates !== true
  )
    warnings.push(notEnforced('spec.security.authentication.requireClientTLSAuthentication'));
  return warnings;
}
