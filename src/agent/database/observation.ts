/** What has been read from a member over one connection, and the facts that follow from it. */
import type { Millis } from '../../base/units.ts';
import { type LagMemory, settleLag } from '../../driver/lag.ts';
import { type HelloReading, knownPrimary, replicaSetIdOf, type StatusReading } from '../../driver/replies.ts';
import {
  type DatabaseFacts,
  type IndexBuild,
  type ReplicationFacts,
  type ReplSetConfig,
  ROUTER_UNREACHED,
  type RouterFacts,
} from '../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';

type Reachable = Extract<DatabaseFacts, { readonly kind: 'reachable' }>;

export interface Observation {
  binaryVersion: string;
  hello: HelloReading;
  status: StatusReading | null;
  config: ReplSetConfig | null;
  replication?: ReplicationFacts;
  fcv: string | null;
  authenticated: boolean | null;
  usersExist: boolean | null;
  router: RouterFacts | null;
  indexBuilds?: readonly IndexBuild[];
  clusterAuthMode?: string;
}

export const firstObservation = (
  { product }: MemberGoalConfig,
  binaryVersion: string,
  hello: HelloReading,
): Observation => ({
  binaryVersion,
  hello,
  status: null,
  config: null,
  fcv: null,
  authenticated: null,
  usersExist: null,
  router: product === 'mongos' ? ROUTER_UNREACHED : null,
});

/** The replica set is uninitiated or fully healthy, so slow polling is enough. */
export function isQuiet({ hello, status, router, authenticated }: Observation): boolean {
  if (hello.initiated === false) return true;
  if (router !== null) return router.configReachable && !router.balancing;
  if (!authenticated || knownPrimary(hello, status) === null) return false;
  return (status?.peers ?? []).every(
    (peer) => peer.healthy && /^(PRIMARY|SECONDARY|ARBITER)$/.test(peer.state),
  );
}

export function factsOf(seen: Observation): Reachable {
  const { hello, status } = seen;
  return {
    kind: 'reachable',
    binaryVersion: seen.binaryVersion,
    featureCompatibilityVersion: seen.fcv,
    initiated: hello.initiated,
    setName: hello.setName,
    replicaSetId: seen.config ? replicaSetIdOf(seen.config) : null,
    state: hello.state ?? status?.state ?? null,
    term: status?.term ?? null,
    // A router reports isWritablePrimary too.
    writablePrimary: seen.router === null && hello.writablePrimary,
    primary: knownPrimary(hello, status),
    peers: hello.initiated ? (status?.peers ?? []) : [],
    config: seen.config,
    ...(status?.tooStale && { tooStale: true }),
    ...(seen.replication === undefined ? {} : { replication: seen.replication }),
    initialSyncPercent: status?.initialSyncPercent ?? null,
    ...(status?.lastAppliedAt == null ? {} : { lastAppliedAt: status.lastAppliedAt }),
    authenticated: seen.authenticated,
    usersExist: seen.usersExist,
    ...(seen.clusterAuthMode ? { clusterAuthMode: seen.clusterAuthMode } : {}),
    ...(seen.indexBuilds?.length ? { indexBuilds: seen.indexBuilds } : {}),
    ...(seen.router === null ? {} : { router: seen.router }),
  };
}

/** Holds back a rise in a peer's lag until it has lasted. */
export class PeerLags {
  readonly #byId = new Map<number, LagMemory>();

  /** Some lag is being held back. */
  get unconfirmed(): boolean {
    return [...this.#byId.values()].some((lag) => lag.doubtSince !== null);
  }

  settle(facts: Reachable, now: Millis): Reachable {
    const peers = facts.peers.map((peer) => {
      const memory = this.#byId.get(peer.id) ?? { shown: null, doubtSince: null };
      const settled = settleLag(memory, peer.lagMillis, now);
      this.#byId.set(peer.id, settled);
      return { ...peer, lagMillis: settled.shown };
    });
    return { ...facts, peers };
  }

  clear(): void {
    this.#byId.clear();
  }
}
