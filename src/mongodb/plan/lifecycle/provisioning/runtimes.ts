/** Runtimes: the CPU and memory of dedicated ones, and services that exist or vanish without an agent's report. */

import type { ServiceFacts } from '../../../../protocol/facts.ts';
import { cacheGb } from '../../core/configInputs.ts';
import { isOnConnectedHost } from '../../core/damage.ts';
import type { Decision, Step } from '../../core/decisions.ts';
import {
  act,
  backingOff,
  blockForRetry,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
} from '../../core/planner.ts';
import { memberOf, pendingOf, withMember } from '../../core/state.ts';
import { nextStage } from '../../core/stepDefinition.ts';
import { componentOf, isBeforeInitiate } from '../../core/topology.ts';
import type { Desired, MemberState, State } from '../../core/types.ts';
import { isOwned } from './ownership.ts';

function wanted(desired: Desired, member: MemberState): Pick<Desired, 'cpus' | 'memoryBytes'> {
  const { cpus, memoryBytes } = componentOf(desired, member) ?? desired;
  return { cpus, memoryBytes };
}

function outdated({ observed, state, desired }: PlannerInput): readonly MemberState[] {
  if (!observed.capabilities.dedicatedRuntimes) return [];
  return state.members.filter((member) => {
    const { serviceId, stage, resources } = member;
    if (serviceId === null || stage === 'removing') return false;
    const { cpus, memoryBytes } = wanted(desired, member);
    return !(
      resources?.confirmed &&
      resources.serviceId === serviceId &&
      resources.cpus === cpus &&
      resources.memoryBytes === memoryBytes
    );
  });
}

const cacheGrowth = (desired: Desired, member: MemberState): number =>
  member.activated === null ? 0 : cacheGb(wanted(desired, member)) - member.activated.cacheGb;

/** Memory is added before a member restarts with a larger cache, and removed after it has restarted with a smaller one. */
export const planResources: Planner = (input) => {
  const { state, desired } = input;
  const todo = outdated(input).filter((member) => {
    const growth = cacheGrowth(desired, member);
    return (
      pendingOf(state, member.name) === null && (growth > 0 || (growth === 0 && member.stage !== 'reloading'))
    );
  });
  const held = todo.map((m) => backingOff(input, 'resize', m.name));
  const ready = todo.filter((_, i) => held[i] === null);
  const steps = ready.map((m): Step => ({ kind: 'resize', member: m.name, ...wanted(desired, m) }));
  const reason = ready.some((m) => m.activated !== null) ? 'ConfigurationChanged' : 'Creating';
  const go =
    ready.length === 0
      ? null
      : act(reason, steps, `set the CPU and memory of ${ready.map((m) => m.name).join(', ')}`);
  return verdict([go, ...held, ...todo.map((m) => blockForRetry(input, 'resize', m.name))]);
};

/** Holds a rollout while a runtime is being resized or is too small for its new cache. */
export function awaitResources(input: PlannerInput): Decision | null {
  const member = outdated(input).find(
    (m) => cacheGrowth(input.desired, m) > 0 || pendingOf(input.state, m.name)?.action === 'resize',
  );
  return member === undefined
    ? null
    : wait('OperationRunning', `waiting for the CPU and memory of ${member.name}`, member.name);
}

/** The runtime was deleted outside Belay, or an interrupted deletion has removed its member. */
export function isRuntimeLost(
  { serviceId, deployedVersion, stage }: MemberState,
  services: readonly ServiceFacts[],
): boolean {
  const runtime = services.find(({ id }) => id === serviceId);
  return (
    runtime === undefined ||
    (runtime.withoutMember === true && deployedVersion !== null && stage !== 'removing')
  );
}

/** An import can fail after creating only the volume, which must be deleted with the database. */
export function recordStrayVolumes({
  state,
  desired,
  observed: { capabilities, services },
}: PlannerInput): State {
  if (!capabilities.dedicatedRuntimes || desired.deleting === null) return state;
  return state.members
    .filter(({ name, host }) => host === null && pendingOf(state, name) === null)
    .reduce((next, member) => {
      const volume = services?.find(
        ({ kind, owner }) => kind === 'volume' && isOwned({ state }, member, owner),
      );
      return volume?.host ? withMember(next, member.name, { volumeId: volume.id, host: volume.host }) : next;
    }, state);
}

/** The member keeps its port once the replica set configuration may contain it. */
export function withoutRuntime(state: State, member: string): State {
  const set = state.replicaSets.find((r) => r.name === memberOf(state, member)?.replicaSet);
  return withMember(state, member, {
    stage: nextStage(state, member, 'planned'),
    serviceId: null,
    deployedVersion: null,
    activated: null,
    unanswered: [],
    ...(set !== undefined && isBeforeInitiate(set) ? { port: null } : {}),
  });
}

/** A runtime that its connected host neither reports nor lists is recreated on its volume. */
export function clearLostRuntimes({ state, observed }: PlannerInput): State {
  const { services } = observed;
  if (services === null) return state;
  let next = state;
  for (const member of state.members) {
    const { name, host, serviceId, route } = member;
    const seen = observed.members.find((m) => m.name === name);
    const listed = isOnConnectedHost(observed, { host });
    if (serviceId === null || pendingOf(state, name) !== null || seen === undefined || !listed) continue;
    const lost = observed.capabilities.dedicatedRuntimes
      ? (seen.facts === null || !seen.connected) && isRuntimeLost(member, services)
      : seen.facts === null &&
        seen.connected &&
        !services.some((s) => s.kind === 'runtime' && s.id === serviceId);
    if (!lost) continue;
    // The runtime may be adopted again under the same id, without its route.
    if (route) next = withMember(next, name, { route: { ...route, serviceId: null } });
    next = withoutRuntime(next, name);
  }
  return next;
}
