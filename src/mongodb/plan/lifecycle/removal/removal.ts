import type { ServiceFacts } from '../../../../protocol/facts.ts';
import type { Block, Decision, Reason, Step } from '../../core/decisions.ts';
import {
  act,
  backingOff,
  blockForRetry,
  memberBlocked,
  type Planner,
  type PlannerInput,
  type Verdict,
  verdict,
  wait,
} from '../../core/planner.ts';
import { everyMember, pendingOf } from '../../core/state.ts';
import { serviceHostname } from '../../core/topology.ts';
import type { MemberState } from '../../core/types.ts';
import { foreignVolume, isOwned, removeByHand } from '../provisioning/ownership.ts';

/** Deletes runtimes, then owned volumes, then secrets, then the state. Failed provisioning does not block it. */
export const planDeletion: Planner = (input) => {
  const deleting = input.desired.deleting;
  if (deleting === null) return null;
  const runtimes = removeRuntimes(input, 'Deleting');
  if (runtimes !== null) return exclusive(runtimes);
  const volumes = deleting.keepVolumes ? null : removeVolumes(input);
  if (volumes !== null) return exclusive(volumes);
  if (!deleting.keepVolumes && !input.state.secretsDeleted)
    return exclusive([act('Deleting', [{ kind: 'deleteSecrets' }], 'delete credentials and certificates')]);
  return verdict([act('Deleting', [{ kind: 'forget' }], 'all resources are removed')], true);
};

/** Suspension deletes runtimes and keeps volumes and credentials. */
export const planSuspend: Planner = (input) => {
  if (!input.desired.suspend) return null;
  return exclusive(removeRuntimes(input, 'Suspending') ?? []);
};

/** Skips later planners even when there are no decisions. */
const exclusive = (decisions: readonly Decision[]): Verdict => ({ decisions, barrier: true });

function removeRuntimes(input: PlannerInput, because: Reason): readonly Decision[] | null {
  const services = input.observed.services;
  if (services === null)
    return [
      wait(
        'ObservationStale',
        input.observed.servicesError ?? 'the platform has not listed its services yet',
      ),
    ];
  const strays = adoptions(input, services);
  if (strays.length > 0)
    return [act('Adopting', strays, 'adopt the services created by an interrupted reconcile')];
  const there = everyMember(input.state).filter((m) => m.serviceId !== null);
  const left = firstToGo(there.filter((m) => !isSkippable(input, m)));
  if (left.length === 0 && input.state.pending.length === 0) return null;
  return each(input, left, 'deleteRuntime', because);
}

/** Routers stop first, then shards, then config servers. */
function firstToGo(members: readonly MemberState[]): readonly MemberState[] {
  for (const role of ['router', 'shardServer', 'configServer'] as const) {
    const some = members.filter((m) => m.role === role);
    if (some.length > 0) return some;
  }
  return members;
}

/** An unreachable replaced member delays deletion, but not suspension. */
const isSkippable = (input: PlannerInput, member: MemberState): boolean =>
  input.desired.deleting === null &&
  (input.state.retired ?? []).includes(member) &&
  unreachable(input, member) !== null;

function removeVolumes(input: PlannerInput): readonly Decision[] | null {
  const left = everyMember(input.state).filter((m) => m.volumeId !== null);
  if (left.length === 0 && input.state.pending.length === 0) return null;
  return each(input, left, 'deleteVolume', 'Deleting');
}

/** Owned runtimes that are missing from the state because a reply was lost. */
function adoptions(input: PlannerInput, services: readonly ServiceFacts[]): readonly Step[] {
  const steps: Step[] = [];
  for (const service of services) {
    if (service.kind !== 'runtime' || service.owner?.clusterUid !== input.state.uid) continue;
    const member = everyMember(input.state).find((m) => m.name === service.owner?.member);
    if (member === undefined || member.serviceId !== null || pendingOf(input.state, member.name) !== null)
      continue;
    if (service.hostname !== serviceHostname(input.desired, member.name) || service.host === null) continue;
    const volume = services.find((s) => s.kind === 'volume' && isOwned(input, member, s.owner));
    const placement = { host: service.host, address: service.host, port: service.port ?? 0, portFixed: true };
    steps.push({
      kind: 'adopt',
      member: member.name,
      serviceId: service.id,
      volumeId: volume?.id ?? member.volumeId,
      placement,
    });
  }
  return steps;
}

function each(
  input: PlannerInput,
  members: readonly MemberState[],
  kind: 'deleteRuntime' | 'deleteVolume',
  because: Reason,
): readonly Decision[] {
  const decisions: (Decision | null)[] = [];
  const ready: string[] = [];
  for (const member of members.filter(({ name }) => pendingOf(input.state, name) === null)) {
    const held =
      backingOff(input, kind, member.name) ??
      unreachable(input, member) ??
      (kind === 'deleteVolume' ? foreignVolumeBlock(input, member) : null);
    if (held === null) ready.push(member.name);
    decisions.push(held, blockForRetry(input, kind, member.name));
  }
  const steps = ready.map((member) => ({ kind, member }));
  const detail = `${kind === 'deleteRuntime' ? 'stop and remove' : 'delete the volumes of'} ${ready.join(', ')}`;
  return [ready.length === 0 ? null : act(because, steps, detail), ...decisions].filter((d) => d !== null);
}

function unreachable(input: PlannerInput, member: MemberState): Decision | null {
  const host = input.observed.hosts.find((h) => h.name === member.host);
  if (member.host === null || host?.connected) return null;
  return waitingToBeRemoved(input, member);
}

export const waitingToBeRemoved = (input: PlannerInput, { name, host }: MemberState): Decision =>
  wait(
    'AgentNotConnected',
    `${input.observed.capabilities.schedulesMembers ? `the agent of ${name}` : `host ${host}`} is not connected; ${name} will be removed when it reconnects`,
    name,
  );

export function foreignVolumeBlock(input: PlannerInput, member: MemberState): Block | null {
  const detail = foreignVolume(input, member);
  return detail === null
    ? null
    : memberBlocked(member.name, 'OwnershipConflict', detail, removeByHand(member));
}
