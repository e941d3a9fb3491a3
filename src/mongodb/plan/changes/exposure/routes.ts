/** Makes each member's public route match the admitted allowlist. Deleting a runtime ends its route without a step. */

import { waitingPeriod } from '../../../../base/periods.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { ExposureFacts } from '../../../../protocol/exposure.ts';
import { lacksPublicName } from '../../core/certificates/publicNames.ts';
import { type Cluster, findView } from '../../core/cluster.ts';
import type { Block, Decision, Wait } from '../../core/decisions.ts';
import {
  act,
  backingOff,
  blocked,
  memberBlocked,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import { everyMember, pendingOf } from '../../core/state.ts';
import type { MemberState } from '../../core/types.ts';
import { closedWindowText } from '../../core/windows.ts';
import { isExposed } from '../../lifecycle/membership/horizons.ts';
import { deferringWindow, holdsOffer, isPublic, sameList } from './policy.ts';
import type { ExposureStep } from './types.ts';

/** The time for a route request to finish and appear in the agent's report. */
const ROUTE_GRACE: Millis = waitingPeriod(10 * SECOND);

const NOT_STARTED: ReadonlySet<string> = new Set(['planned', 'imported', 'deployed']);

export const exposureFacts = (cluster: Cluster, { name }: MemberState): ExposureFacts | undefined =>
  findView(cluster, name)?.facts?.exposure;

export const wantedCidrs = ({ state, desired }: Cluster, member: MemberState): readonly string[] =>
  desired.deleting === null && isPublic(state, member) ? (state.allowlist ?? []) : [];

/** The agent may have a route that a state restored from a backup lacks. */
export const mayBeOpen = (cluster: Cluster, member: MemberState): boolean =>
  Boolean(exposureFacts(cluster, member)?.route) ||
  (member.route?.serviceId === member.serviceId && !isClosed(member));

const isClosed = ({ route }: MemberState): boolean => !route || (route.confirmed && route.cidrs.length === 0);

function isConfirmed(member: MemberState, cidrs: readonly string[]): boolean {
  const { route, serviceId } = member;
  if (cidrs.length === 0) return isClosed(member);
  return route?.confirmed === true && route.serviceId === serviceId && sameList(route.cidrs, cidrs);
}

/** The platform has confirmed the wanted route or its absence, and the agent reports nothing else. */
export function isRouteCurrent(cluster: Cluster, member: MemberState): boolean {
  const [cidrs, facts] = [wantedCidrs(cluster, member), exposureFacts(cluster, member)];
  return isConfirmed(member, cidrs) && (facts === undefined || sameList(facts.route?.cidrs, cidrs));
}

const isRecent = ({ now }: PlannerInput, at: Millis | undefined): boolean =>
  at !== undefined && Math.abs(now - at) < ROUTE_GRACE;

/** Runs before most planners, so that access to an unhealthy database can be revoked. */
export const planRoutes: Planner = (input) => {
  const { state, desired } = input;
  if (state.allowlist === undefined && !input.all.some((v) => v.facts?.exposure?.route || v.member.route))
    return null;
  const steps: ExposureStep[] = [];
  const waits: Decision[] = [];
  for (const member of everyMember(state)) {
    const step = routeStep(input, member);
    if (step === null) continue;
    // A new allowlist does not wait out the backoff of the previous one.
    const repeated = sameList(member.route?.cidrs, wantedCidrs(input, member));
    const held = repeated ? (backingOff(input, step.kind, member.name) ?? awaitReport(input, member)) : null;
    if (held === null) steps.push(step);
    else waits.push(held);
  }
  const deleting = desired.deleting !== null;
  const batch = steps.filter(({ kind }) => kind === steps[0]?.kind);
  if (batch.length > 0) {
    const names = batch.map(({ member }) => member).join(', ');
    const detail =
      batch[0]?.kind === 'openRoute'
        ? `allow ${state.allowlist?.join(', ')} to reach ${names}`
        : `remove the public routes of ${names}`;
    return verdict([act(deleting ? 'Deleting' : 'ExposureChanged', batch, detail), ...waits], true);
  }
  // A short wait lets a new member join with its public port. A slow platform must not delay repairs.
  const running = state.pending.some(
    (p) =>
      (p.action === 'openRoute' || p.action === 'closeRoute') && (deleting || isRecent(input, p.startedAt)),
  );
  return { decisions: waits, barrier: running || (deleting && waits.length > 0) };
};

function routeStep(input: PlannerInput, member: MemberState): ExposureStep | null {
  const { name, serviceId } = member;
  const host = input.observed.hosts.find((h) => h.name === member.host);
  if (serviceId === null || !host?.connected || pendingOf(input.state, name) !== null) return null;
  if (!input.observed.capabilities.publicRoutes || isRouteCurrent(input, member)) return null;
  const cidrs = wantedCidrs(input, member);
  if (cidrs.length === 0) return { kind: 'closeRoute', member: name };
  const possible = host.publicAddresses !== undefined && (mayBeOpen(input, member) || mayOpen(input, member));
  return possible ? { kind: 'openRoute', member: name, cidrs } : null;
}

/** A route opens once the database has users, and no member can be reached around the allowlist. */
function mayOpen({ state, desired, all }: PlannerInput, { stage, replicaSet }: MemberState): boolean {
  if (desired.suspend || stage === 'removing' || NOT_STARTED.has(stage)) return false;
  if (state.replicaSets.some((set) => set.name === replicaSet && set.stage !== 'ready')) return false;
  return !all.some((v) => v.facts?.exposure?.listensPublicly);
}

function awaitReport(input: PlannerInput, member: MemberState): Decision | null {
  const { name, route } = member;
  return isConfirmed(member, wantedCidrs(input, member)) && isRecent(input, route?.requestedAt)
    ? wait('ObservationStale', `waiting for ${name} to report its public route`, name)
    : null;
}

/** The reasons why routes cannot work until a person intervenes. */
export function routeBlocks(cluster: Cluster): readonly Block[] {
  const { state, desired, observed } = cluster;
  if (!isExposed(state)) return [];
  if (!observed.capabilities.publicRoutes) {
    const detail = `platform ${desired.platform} does not support public routes`;
    return [blocked('ExposureUnavailable', detail, editSpec('remove spec.exposure', 'spec.exposure'))];
  }
  return state.members.flatMap((member) => memberBlock(cluster, member) ?? []);
}

function memberBlock(cluster: Cluster, member: MemberState): Block | null {
  const block = (detail: string, remedy: Remedy): Block =>
    memberBlocked(member.name, 'ExposureUnavailable', detail, remedy);
  const { state, observed } = cluster;
  const facts = exposureFacts(cluster, member);
  const host = observed.hosts.find((h) => h.name === member.host);
  if (member.stage === 'removing') return null;
  if (host?.routeProblem && (facts?.listensPublicly || facts?.route?.error))
    return block(`host ${host.name}: ${host.routeProblem.message}`, manual(host.routeProblem.fix));
  if (facts?.listensPublicly && state.operation?.work.kind === 'Restart') return null;
  if (facts?.listensPublicly)
    return block(
      `${member.name} still listens on the public address of host ${member.host}, which bypasses the allowlist`,
      { action: 'RestartMembers', description: "restart it to apply the agent's --bind-ip" },
    );
  if (facts?.route?.error)
    return block(
      `the public route of ${member.name} has failed: ${facts.route.error}`,
      manual(`correct this on host ${member.host}; the agent retries automatically`),
    );
  if (!isPublic(state, member) || !host?.connected || host.publicAddresses !== undefined) return null;
  return block(
    `host ${host.name} has no public address`,
    !observed.capabilities.schedulesMembers
      ? manual('start its agent with --public-ip, move the member, or remove spec.exposure')
      : manual('assign one on the platform, or remove spec.exposure'),
  );
}

/** Null unless a changed allowlist waits for a maintenance window. */
export function deferral(input: Omit<PlannerInput, 'all'>): Wait | null {
  const { state, desired, now } = input;
  const closed = desired.suspend || desired.deleting !== null ? null : deferringWindow(state, desired, now);
  if (closed === null) return null;
  const detail = `the change to spec.exposure is waiting for ${closedWindowText(closed)}`;
  return { kind: 'wait', on: 'MaintenanceWindow', until: closed.opensAt, detail };
}

function awaitSuppliedNames({ observed, now }: PlannerInput, member: MemberState): Decision | null {
  const { name, activated, stage } = member;
  if (
    observed.certificates === undefined ||
    activated === null ||
    stage === 'removing' ||
    !lacksPublicName(member)
  )
    return null;
  if (observed.certificates.problems[name] !== undefined) {
    const detail = `${name} has no valid certificate for ${member.publicNames?.join(', ')}`;
    return memberBlocked(
      name,
      'InvalidCertificate',
      detail,
      manual('supply one; the TLSCertificate condition gives the cause'),
    );
  }
  return holdsOffer(observed, member)
    ? waitUntil(
        'ObservationStale',
        now + SECOND,
        `checking the external names in the certificate of ${name}`,
        name,
      )
    : null;
}

/** Runs last, so that the status reports problems of the database itself first. */
export const planExposureObstacles: Planner = (input) =>
  verdict([
    ...routeBlocks(input),
    ...input.state.members.map((member) => awaitSuppliedNames(input, member)),
    deferral(input),
  ]);
