/** Admits the spec's allowlist, and records the names under which external clients reach each member. */

import type { Millis } from '../../../../base/units.ts';
import type { MongoDBSpec } from '../../../../model/index.ts';
import { horizonHost, PUBLIC_HORIZON, withHorizonPort } from '../../../../model/kinds/horizons.ts';
import { certifiedNames, lacksPublicName } from '../../core/certificates/publicNames.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { withMember } from '../../core/state.ts';
import { isReplacement } from '../../core/topology.ts';
import type { Desired, MemberState, Observed, State } from '../../core/types.ts';
import { closedWindow } from '../../core/windows.ts';
import { isExposed, specHorizons } from '../../lifecycle/membership/horizons.ts';
import type { DesiredExposure } from './types.ts';

export const sameList = (a: readonly string[] = [], b: readonly string[] = []): boolean =>
  a.length === b.length && a.every((item, i) => item === b[i]);

/** Shard members and config servers never get a route. */
export const isPublic = (state: State, { role }: MemberState): boolean =>
  isExposed(state) && (role === 'replicaSet' || role === 'router');

/** The window that a changed allowlist waits for. A new database has no clients to disrupt. */
export function deferringWindow(
  state: State,
  desired: Desired,
  now: Millis,
): ReturnType<typeof closedWindow> {
  if (sameList(state.allowlist, desired.allowlist)) return null;
  return state.replicaSets.some((set) => set.stage === 'ready') ? closedWindow(desired, state, now) : null;
}

export function updateExposure({ state, desired, observed, now }: PlannerInput): State {
  const used = desired.allowlist ?? desired.horizons ?? state.horizonNames;
  if (used === undefined || desired.paused) return state;
  let next = state;
  if (!sameList(state.allowlist, desired.allowlist) && deferringWindow(state, desired, now) === null)
    next = { ...next, allowlist: desired.allowlist ?? [] };
  const horizonNames = [
    ...new Set([PUBLIC_HORIZON, ...(state.horizonNames ?? []), ...Object.keys(desired.horizons?.[0] ?? {})]),
  ];
  if (!sameList(state.horizonNames, horizonNames)) next = { ...next, horizonNames };
  return state.members
    .filter(({ stage }) => stage !== 'removing')
    .reduce((updated, member) => withPublicNames(updated, desired, observed, member), next);
}

function withPublicNames(state: State, desired: Desired, observed: Observed, member: MemberState): State {
  const known = member.publicAddress ? [member.publicAddress, ...(member.publicIps ?? [])] : [];
  const reported = observed.hosts.find(({ name }) => name === member.host)?.publicAddresses;
  const [publicAddress = null, ...publicIps] = isPublic(state, member) ? (reported ?? known) : [];
  const owner = isReplacement(state, member) ? member.replacement?.of : member.name;
  const hosts = Object.values(specHorizons(state, desired, owner)).map(horizonHost);
  const publicNames = [...new Set([...(publicAddress === null ? [] : [publicAddress]), ...hosts.sort()])];
  const unchanged =
    publicAddress === (member.publicAddress ?? null) &&
    sameList(publicNames, member.publicNames) &&
    sameList(publicIps, member.publicIps);
  return unchanged ? state : withMember(state, member.name, { publicAddress, publicNames, publicIps });
}

/** The member has the supplied certificate that is on offer. */
export function holdsOffer({ certificates }: Observed, { name, activated }: MemberState): boolean {
  const offered = certificates?.offers[name]?.suppliedChain;
  return (
    offered !== undefined &&
    activated?.tlsMode !== 'disabled' &&
    offered === activated?.certificate?.suppliedChain
  );
}

/** Offers were checked against the names in the observed state, so this must run before those names are updated. */
export function recordSuppliedNames(state: State, observed: Observed): State {
  if (observed.certificates === undefined) return state;
  return state.members.reduce((next, member) => {
    const { activated } = member;
    if (!activated?.certificate || !lacksPublicName(member) || !holdsOffer(observed, member)) return next;
    const certificate = { ...activated.certificate, ...certifiedNames(member) };
    return withMember(next, member.name, { activated: { ...activated, certificate } });
  }, state);
}

export function desiredExposure(spec: MongoDBSpec): DesiredExposure {
  const given = spec.type === 'ReplicaSet' ? (spec.connectivity?.replicaSetHorizons ?? []) : [];
  const horizons = given.map((entry) =>
    Object.fromEntries(Object.entries(entry).map(([name, address]) => [name, withHorizonPort(address)])),
  );
  return {
    ...(spec.listenOn && { listenOn: spec.listenOn }),
    ...(spec.exposure?.enabled ? { allowlist: [...spec.exposure.cidrs].sort() } : {}),
    ...(horizons.length > 0 ? { horizons } : {}),
  };
}
