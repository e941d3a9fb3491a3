/** Predicts recovery, so that a preview can continue while a member is down. */

import type { MemberFacts, Reachable, ReplSetConfig } from '../../../../protocol/facts.ts';
import { FEATURES } from '../../../../protocol/features.ts';
import { assignedAuthMode } from '../clusterAuth.ts';
import { configOf, primaryOf, primaryReportOf, views } from '../interpret.ts';
import { memberOf } from '../state.ts';
import { isRouter, memberHost } from '../topology.ts';
import type { MemberState, Observed, ObservedMember, State } from '../types.ts';
import { clusterFcv } from '../versions.ts';
import { startedRouter } from './routers.ts';

/** The observation with every member healthy. Null if no member of a replica set reports its configuration. */
export function recovered(observed: Observed, state: State): Observed | null {
  let members = observed.members;
  for (const { name } of state.replicaSets) {
    const healthy = recoveredSet(members, { ...observed, members }, state, name);
    if (healthy === null) return null;
    members = healthy;
  }
  const settled = withVersion({ ...observed, members }, state);
  return { ...observed, members: withRouters(settled, { ...observed, members: settled }, state) };
}

/** A registered shard has the cluster's FCV, which its members report a few seconds later. */
function withVersion(observed: Observed, state: State): readonly ObservedMember[] {
  const { members } = observed;
  const version = clusterFcv(views(state, observed), state);
  const registered = new Set(state.replicaSets.filter((r) => r.registered).map((r) => r.name));
  if (version === null) return members;
  return members.map((m): ObservedMember => {
    const database = m.facts?.database;
    if (database?.kind !== 'reachable' || !registered.has(memberOf(state, m.name)?.replicaSet ?? ''))
      return m;
    return {
      ...m,
      facts: { ...m.facts, database: { ...database, featureCompatibilityVersion: version } },
    } as ObservedMember;
  });
}

function withRouters(
  members: readonly ObservedMember[],
  observed: Observed,
  state: State,
): readonly ObservedMember[] {
  return members.map((m): ObservedMember => {
    const member = state.members.find((r) => r.name === m.name && isRouter(r));
    if (member === undefined || member.serviceId === null || member.activated === null) return m;
    const { configVersion } = member.activated;
    const serves = m.connected && m.facts?.configError === null && m.facts.database?.kind === 'reachable';
    if (serves && m.facts.configVersion >= configVersion) return m;
    const facts = startedRouter({ state, observed }, member, configVersion);
    return { ...m, connected: true, observedAt: observed.at, facts };
  });
}

function recoveredSet(
  members: readonly ObservedMember[],
  observed: Observed,
  state: State,
  set: string,
): readonly ObservedMember[] | null {
  const all = views(state, observed).filter((v) => v.member.replicaSet === set && !isRouter(v.member));
  const config = configOf(all);
  const one = primaryReportOf(all) ?? all.find((v) => v.database?.initiated === true)?.database ?? null;
  if (config === null || one === null) return null;
  const inSet = all.filter((v) => config.members.some((row) => row.host === memberHost(v.member)));
  const elected = (primaryOf(all) ?? inSet.find((v) => v.facts !== null) ?? inSet[0])?.member;
  if (elected === undefined) return null;
  const primary = all[0]?.externalPrimary?.primary ?? memberHost(elected);
  return members.map((m): ObservedMember => {
    const member = inSet.find((v) => v.member.name === m.name)?.member;
    if (member === undefined || member.serviceId === null || member.activated === null) return m;
    return {
      ...m,
      connected: true,
      observedAt: observed.at,
      facts: healthy(m.facts, member, primary, { one, config }),
    };
  });
}

function healthy(
  facts: MemberFacts | null,
  member: MemberState,
  primary: string | null,
  { one, config }: { readonly one: Reachable; readonly config: ReplSetConfig },
): MemberFacts {
  const isPrimary = memberHost(member) === primary;
  const state = isPrimary ? 'PRIMARY' : 'SECONDARY';
  const own = facts?.database?.kind === 'reachable' ? facts.database : one;
  return {
    serviceId: member.serviceId ?? member.name,
    incarnation: '',
    features: FEATURES,
    certificate: null,
    volume: null,
    ...facts,
    configVersion: member.activated?.configVersion ?? 0,
    configError: null,
    process: { kind: 'running', pid: 1, since: 0, adopted: false },
    database: {
      ...own,
      indexBuilds: [],
      clusterAuthMode: assignedAuthMode(member),
      binaryVersion: member.deployedVersion ?? own.binaryVersion,
      state,
      writablePrimary: isPrimary,
      primary,
      config,
      peers: config.members.map((row) => healthyPeer(row._id, row.host, row.host === primary)),
    },
  };
}

export function healthyPeer(id: number, host: string, primary: boolean): Reachable['peers'][number] {
  return { id, host, state: primary ? 'PRIMARY' : 'SECONDARY', healthy: true, lagMillis: 0, message: null };
}
