import type { Decision, Reason, Step } from '../decisions.ts';
import type { ServiceFacts } from '../facts.ts';
import {
  act,
  backingOff,
  blocked,
  helpNeeded,
  type Planner,
  type Scene,
  soon,
  type Verdict,
  verdict,
  wait,
} from '../planner.ts';
import { REMOVE_BY_HAND, strangeVolume } from '../provisioning/ownership.ts';
import { everyMember, pendingOf } from '../state.ts';
import { serviceHostname } from '../topology.ts';
import type { MemberState } from '../types.ts';

/** Deletes runtimes, then owned volumes, then secrets, then the state. Failed provisioning does not block it. */
export const planDeletion: Planner = (scene) => {
  const deleting = scene.desired.deleting;
  if (deleting === null) return null;
  const runtimes = removeRuntimes(scene, 'Deleting');
  if (runtimes !== null) return exclusive(runtimes);
  if (!deleting.keepVolumes) {
    const volumes = removeVolumes(scene);
    if (volumes !== null) return exclusive(volumes);
  }
  if (!deleting.keepVolumes && !scene.state.secretsDeleted) {
    return verdict(
      [act('Deleting', [{ kind: 'deleteSecrets' }], 'delete credentials and certificates')],
      true,
    );
  }
  return verdict([act('Deleting', [{ kind: 'forget' }], 'all resources are removed')], true);
};

/** Suspension deletes runtimes and keeps volumes and credentials. */
export const planSuspend: Planner = (scene) => {
  if (!scene.desired.suspend) return null;
  return exclusive(removeRuntimes(scene, 'Suspending') ?? []);
};

/** Skips later planners even when there are no decisions. */
const exclusive = (decisions: readonly Decision[]): Verdict => ({ decisions, barrier: true });

function removeRuntimes(scene: Scene, because: Reason): readonly Decision[] | null {
  const services = scene.observed.services;
  if (services === null)
    return [wait('ObservationStale', soon(scene), 'the platform has not listed its services yet')];
  const strays = adoptions(scene, services);
  if (strays.length > 0)
    return [act('Adopting', strays, 'adopt the services created by an interrupted reconcile')];
  const there = everyMember(scene.state).filter((m) => m.serviceId !== null);
  const left = firstToGo(there.filter((m) => !isSkippable(scene, m)));
  const importing = scene.state.pending.filter((p) => p.action === 'import' || p.action === 'deploy');
  if (left.length === 0 && importing.length === 0 && scene.state.pending.length === 0) return null;
  return each(scene, left, 'deleteRuntime', because, (m) => ({ kind: 'deleteRuntime', member: m.name }));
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
const isSkippable = (scene: Scene, member: MemberState): boolean =>
  scene.desired.deleting === null &&
  (scene.state.retired ?? []).includes(member) &&
  unreachable(scene, member) !== null;

function removeVolumes(scene: Scene): readonly Decision[] | null {
  const left = everyMember(scene.state).filter((m) => m.volumeId !== null);
  if (left.length === 0 && scene.state.pending.length === 0) return null;
  return each(scene, left, 'deleteVolume', 'Deleting', (m) => ({ kind: 'deleteVolume', member: m.name }));
}

/** Owned runtimes that are missing from the state because a reply was lost. */
function adoptions(scene: Scene, services: readonly ServiceFacts[]): readonly Step[] {
  const steps: Step[] = [];
  for (const service of services) {
    if (service.kind !== 'runtime' || service.owner?.clusterUid !== scene.state.uid) continue;
    const member = everyMember(scene.state).find((m) => m.name === service.owner?.member);
    if (member === undefined || member.serviceId !== null || pendingOf(scene.state, member.name) !== null)
      continue;
    if (service.hostname !== serviceHostname(scene.desired, member.name) || service.host === null) continue;
    const volume = services.find(
      (s) => s.kind === 'volume' && s.owner?.clusterUid === scene.state.uid && s.owner.member === member.name,
    );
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
  scene: Scene,
  members: readonly MemberState[],
  action: 'deleteRuntime' | 'deleteVolume',
  because: Reason,
  step: (m: MemberState) => Step,
): readonly Decision[] {
  const decisions: Decision[] = [];
  const steps: Step[] = [];
  for (const member of members) {
    if (pendingOf(scene.state, member.name) !== null) continue;
    const strange = action === 'deleteVolume' ? strangeVolume(scene, member) : null;
    const held =
      backingOff(scene, action, member.name) ??
      unreachable(scene, member) ??
      (strange === null ? null : blocked('OwnershipConflict', 'person', strange, REMOVE_BY_HAND));
    if (held !== null) decisions.push(held);
    else steps.push(step(member));
    const help = helpNeeded(scene, action, member.name);
    if (help !== null) decisions.push(help);
  }
  if (steps.length > 0)
    decisions.unshift(
      act(
        because,
        steps,
        `${action === 'deleteRuntime' ? 'stop and remove' : 'delete the volumes of'} ${steps.map((s) => ('member' in s ? s.member : '')).join(', ')}`,
      ),
    );
  return decisions;
}

function unreachable(scene: Scene, member: MemberState): Decision | null {
  const host = scene.observed.hosts.find((h) => h.name === member.host);
  if (member.host === null || host?.connected) return null;
  return waitingToBeRemoved(scene, member);
}

export const waitingToBeRemoved = (scene: Scene, { name, host }: MemberState): Decision =>
  wait(
    'AgentNotConnected',
    soon(scene),
    `host ${host} is not connected; ${name} will be removed when it reconnects`,
    name,
  );
