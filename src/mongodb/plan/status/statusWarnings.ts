/** The warnings of a database's status. */

import { capabilitiesOf } from '../../../model/kinds/platforms.ts';
import { manual } from '../../../model/remedies/remedy.ts';
import { AGENT_TOO_OLD, tooOldAgent } from '../../../protocol/agentVersion.ts';
import { CLOCK_WRONG } from '../../../protocol/clocks.ts';
import { DUPLICATE_HOST } from '../../../protocol/serving.ts';
import { clusterAuthWarnings } from '../changes/clusterAuth/mode.ts';
import { migrationProblems, shardRemovalWarnings } from '../changes/shardRemoval/status.ts';
import { dataAccessWarnings } from '../changes/users/dataAccess.ts';
import type { Cluster } from '../core/cluster.ts';
import { isOnConnectedHost, isOnLostHost } from '../core/damage.ts';
import { domainWarnings, labelWarnings, podSiteWarnings, siteWarnings } from '../core/failureDomains.ts';
import { limitWarnings } from '../core/health/limits.ts';
import { smallLimitWarnings } from '../core/health/memory.ts';
import type { MemberView } from '../core/interpret.ts';
import { outsideWarnings } from '../core/outsideData.ts';
import type { PlannerInput } from '../core/planner.ts';
import { type ProblemDraft, problem, problemsOf } from '../core/problems.ts';
import { groupsOf, isReplacement } from '../core/topology.ts';
import { adoptionWarnings } from '../external/adoption/status.ts';
import { comparisonWarnings } from '../external/discovery/comparison.ts';
import { foreignVolume, removeByHand } from '../lifecycle/provisioning/ownership.ts';
import { patchProblems } from '../patches/status.ts';
import { unsealedStorageWarnings } from '../protection/backup/archive/forks.ts';
import { keptDataWarnings } from '../protection/restore/keptRecovery.ts';
import { restartWarnings } from '../protection/restore/terms.ts';
import { expiryWarnings } from '../protection/restore/ttlExpiry.ts';
import { initialSyncProblems } from '../repair/initialSync.ts';
import { buildWarnings } from './buildWarnings.ts';
import { slowDiskProblems } from './diskProblems.ts';
import { driftWarnings } from './liveConfig.ts';
import { memoryStatusWarnings } from './memory.ts';
import { preservedFilesWarnings } from './preservedFiles.ts';
import { slowCauses } from './slowCauses.ts';
import { overcommitWarnings } from './space.ts';
import { unappliedFields } from './unappliedFields.ts';
import { waitingBuildProblems } from './waitingBuilds.ts';

export function statusWarnings(input: PlannerInput): readonly ProblemDraft[] {
  const { desired, state, observed, all } = input;
  return [
    ...refusedAgents(all),
    ...machineProblems(all),
    ...slowCauses(input),
    ...limitWarnings(input),
    ...initialSyncProblems(input),
    ...slowDiskProblems(input),
    ...smallLimitWarnings(input),
    ...unappliedFields(desired, state, all),
    ...clusterAuthWarnings(input),
    ...adoptionWarnings(input),
    ...comparisonWarnings(input),
    ...placementWarnings(input),
    ...driftWarnings(state, all, desired.replicaSetSettings),
    ...problemsOf('VolumeOvercommitted', overcommitWarnings(all, observed)),
    ...problemsOf('MemorySize', memoryStatusWarnings(desired, state, observed)),
    ...cleanupWarnings(input),
    ...preservedFilesWarnings(input),
    ...unsealedStorageWarnings(input),
    ...problemsOf('ShardRemoval', shardRemovalWarnings(input)),
    ...migrationProblems(input),
    ...waitingBuildProblems(input),
    ...patchProblems(input),
    ...keptDataWarnings(input),
    ...restartWarnings(input),
    ...expiryWarnings(input),
    ...problemsOf('UserNotReady', dataAccessWarnings(state)),
    ...buildWarnings(input),
    ...outsideWarnings(input),
  ];
}

function refusedAgents(all: readonly MemberView[]): readonly ProblemDraft[] {
  const versions = new Map(all.map(({ member, observed }) => [member.host, observed?.refusedAgent]));
  return [...versions].flatMap(([host, version]) => {
    if (host === null || version === undefined) return [];
    const { message, fix } = tooOldAgent(host, version);
    return { ...problem(AGENT_TOO_OLD, message, manual(fix)), subject: host };
  });
}

function machineProblems(all: readonly MemberView[]): readonly ProblemDraft[] {
  const findings = all.flatMap(({ member, observed }) =>
    (observed?.hostFindings ?? []).map((finding) => ({ ...finding, subject: member.host ?? member.name })),
  );
  return [...new Map(findings.map((finding) => [finding.message, finding])).values()].map(
    ({ code, message, fix, subject }) => ({
      ...problem(code === CLOCK_WRONG ? code : DUPLICATE_HOST, message, manual(fix)),
      subject,
    }),
  );
}

function sharedHosts({ state, desired }: Cluster): string[] {
  return groupsOf(desired).flatMap((group) => {
    const hosts = state.members.flatMap((m) =>
      m.replicaSet === group.name && m.host !== null ? [m.host] : [],
    );
    const shared = [...new Set(hosts.filter((h, i) => hosts.indexOf(h) !== i))].sort();
    const what = desired.sharded === null ? 'this replica set' : group.name;
    return shared.map((h) => `host ${h} runs more than one member of ${what}`);
  });
}

/** Warns about members that share a host or failure domain, and about unknown failure domains. */
export function placementWarnings(input: Cluster): readonly ProblemDraft[] {
  // The Kubernetes scheduler spreads pods, and the control plane does not see their nodes.
  if (capabilitiesOf(input.desired).externalRuntimes) return podSiteWarnings(input.state, input.desired);
  const members = input.state.members.filter((m) => !isReplacement(input.state, m));
  const hosts = members.flatMap((m) => (m.host === null ? [] : [m.host]));
  const labels = [labelWarnings, siteWarnings].flatMap((find) =>
    find(input.state, input.desired, input.observed),
  );
  if (hosts.length < 2) return [...labels];
  if (new Set(hosts).size === 1)
    return [
      problem('SharedHost', `all ${hosts.length} members are on host ${hosts[0]}, a single point of failure`),
      ...labels,
    ];
  const warnings = [
    ...problemsOf('SharedHost', sharedHosts(input)),
    ...labels,
    ...problemsOf('SharedFailureDomain', domainWarnings(input.state, input.desired, input.observed)),
  ];
  const prints = [...new Set(hosts)].map(
    (h) => input.observed.hosts.find((o) => o.name === h)?.fingerprint ?? null,
  );
  if (prints.includes(null))
    warnings.push(
      problem('FailureDomainUnknown', 'failure domains of some hosts are unknown, so members may share one'),
    );
  else if (new Set(prints).size < prints.length)
    warnings.push(problem('SharedHost', 'some hosts appear to be the same machine'));
  return warnings;
}

/** Warns about replaced members that cannot be cleaned up now. */
function cleanupWarnings({ state, observed }: Cluster): readonly ProblemDraft[] {
  return (state.retired ?? []).flatMap((m): readonly ProblemDraft[] => {
    const { name, host } = m;
    if (host === null || isOnLostHost(observed, m)) return [];
    if (!isOnConnectedHost(observed, { host }))
      return [
        problem(
          'CleanupPending',
          `${name} was removed from the replica set; cleanup finishes when host ${host} reconnects`,
          { action: 'DeleteHost', host, description: `if host ${host} is permanently lost, delete it` },
        ),
      ];
    const strange = m.serviceId === null ? foreignVolume({ state, observed }, m) : null;
    return strange === null ? [] : [problem('ForeignVolume', strange, removeByHand(m))];
  });
}
