/** Routers in the preview model. */

import type { DatabaseFacts, MemberFacts, RouterFacts } from '../../../../protocol/facts.ts';
import { FEATURES } from '../../../../protocol/features.ts';
import { assignedAuthMode } from '../clusterAuth.ts';
import { isRouter } from '../topology.ts';
import type { MemberState, Observed, State } from '../types.ts';

/** A mongod that has started on an empty data directory. */
export const UNINITIATED: Extract<DatabaseFacts, { kind: 'reachable' }> = {
  kind: 'reachable',
  binaryVersion: '',
  featureCompatibilityVersion: null,
  initiated: false,
  setName: null,
  replicaSetId: null,
  state: 'STARTUP',
  term: null,
  writablePrimary: false,
  primary: null,
  peers: [],
  config: null,
  initialSyncPercent: null,
  authenticated: null,
  usersExist: false,
};

/** A new router reports the same cluster metadata as its peers, or else that of the persisted state. */
export function startedRouter(
  { state, observed }: { readonly state: State; readonly observed: Observed },
  member: MemberState,
  configVersion: number,
): MemberFacts {
  const router: RouterFacts = reportedByPeer(state, observed) ?? {
    configReachable: true,
    shards: state.replicaSets
      .filter((r) => r.registered)
      .map((r) => ({ name: r.name, host: r.name, draining: false })),
    balancer: state.balancer?.confirmed === true ? 'off' : 'full',
    balancing: false,
  };
  return {
    serviceId: member.serviceId ?? member.name,
    incarnation: '',
    features: FEATURES,
    configVersion,
    configError: null,
    process: { kind: 'running', pid: 1, since: observed.at, adopted: false },
    database: {
      ...UNINITIATED,
      initiated: null,
      state: null,
      binaryVersion: member.deployedVersion ?? '',
      authenticated: true,
      usersExist: true,
      clusterAuthMode: assignedAuthMode(member),
      router,
    },
    certificate: null,
    volume: null,
  };
}

function reportedByPeer(state: State, { members }: Observed): RouterFacts | null {
  const routers = new Set(state.members.filter(isRouter).map((m) => m.name));
  const reported = members.flatMap(({ name, facts, connected }) =>
    routers.has(name) && connected && facts?.database?.kind === 'reachable'
      ? (facts.database.router ?? [])
      : [],
  );
  return reported.find((router) => router.configReachable) ?? null;
}
