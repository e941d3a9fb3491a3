/** Interprets an inspection of the replica set that external and managed members share. */

import { hash } from '../../../../base/rng.ts';
import { SECOND } from '../../../../base/units.ts';
import { timingOf } from '../../../../model/kinds/timing.ts';
import type { OplogFacts } from '../../../../protocol/external.ts';
import type { ConfigMember, PeerFacts, Reachable, ReplSetConfig } from '../../../../protocol/facts.ts';
import { type Availability, checkAvailability } from '../../core/availability/check.ts';
import { observedReplicaSet } from '../../core/availability/observed.ts';
import { type Cluster, findView } from '../../core/cluster.ts';
import { isAboutToRestart, isStopping } from '../../core/interpret.ts';
import { holderOf } from '../../core/maintenanceLocks.ts';
import { everyMember } from '../../core/state.ts';
import { memberHost, replicaSetName } from '../../core/topology.ts';
import type { MemberState } from '../../core/types.ts';
import { type Membership, settingsOf, votersOf } from '../../lifecycle/membership/reconfiguration.ts';

export interface SharedSet extends Cluster, Membership {
  /** `host:port`. */
  readonly primary: string;
  /** The primary's report and configuration. */
  readonly database: Reachable;
  readonly config: ReplSetConfig;
  /** The members that respond, by `host:port`. */
  readonly reports: ReadonlyMap<string, Reachable>;
  readonly managed: ReadonlyMap<string | null, MemberState>;
}

/** The members that respond, by `host:port`. */
export function reportsOf({ state, desired, observed }: Cluster): ReadonlyMap<string, Reachable> {
  const id = state.adoption?.stage === 'Checking' ? null : (state.replicaSets[0]?.replicaSetId ?? null);
  const reports = new Map<string, Reachable>();
  for (const { host, database } of observed.adoption?.members ?? []) {
    if (database.kind !== 'reachable') continue;
    const foreign = id !== null && (database.replicaSetId ?? id) !== id;
    if (!foreign && (database.setName ?? replicaSetName(desired)) === replicaSetName(desired))
      reports.set(host, database);
  }
  return reports;
}

/** Null unless the primary of the newest term responds. */
export function sharedSetOf({ state, desired, observed }: Cluster): SharedSet | null {
  const reports = reportsOf({ state, desired, observed });
  const term = Math.max(...[...reports.values()].map((database) => database.term ?? 0));
  // A seed may be another name for a member, so only the name in the configuration counts.
  const [primary, database] =
    [...reports].find(([host, db]) => db.writablePrimary && db.primary === host && db.term === term) ?? [];
  if (primary === undefined || database?.config == null) return null;
  const managed = new Map(everyMember(state).map((member) => [memberHost(member), member]));
  const { config } = database;
  // A member that is not in the configuration is an arbiter that rejoins. `availabilityWith` is stricter.
  const isAvailable = (host: string): boolean =>
    host === primary || (rowOf(set, host) === undefined ? reports.has(host) : !isDown(set, host));
  const rows = config.members;
  const set: SharedSet = {
    state,
    desired,
    observed,
    primary,
    database,
    config,
    rows,
    reports,
    managed,
    isAvailable,
  };
  return set;
}

export const nameOf = (set: SharedSet, host: string): string => set.managed.get(host)?.name ?? host;

export const rowOf = (set: SharedSet, host: string): ConfigMember | undefined =>
  set.config.members.find((row) => row.host === host);

export const externalRows = (set: SharedSet): readonly ConfigMember[] =>
  set.config.members.filter((row) => !set.managed.has(row.host));

/** The first vote has moved. */
export const hasManagedVoter = (set: SharedSet): boolean =>
  votersOf(set.rows).some(({ host }) => set.managed.has(host));

export const heartbeatOf = (set: SharedSet, host: string): PeerFacts | undefined =>
  set.database.peers.find((peer) => peer.host === host);

export const oplogOf = ({ observed }: SharedSet, host: string): OplogFacts | undefined =>
  observed.adoption?.members.find((member) => member.host === host)?.oplog;

/** The primary reports that the member neither votes nor replicates. */
export function isDown(set: SharedSet, host: string): boolean {
  const peer = heartbeatOf(set, host);
  return peer?.healthy !== true || !['PRIMARY', 'SECONDARY', 'ARBITER'].includes(peer.state);
}

/** The member responds, has caught up, and is not about to be stopped. */
export function isUp(set: SharedSet, host: string): boolean {
  const member = set.managed.get(host);
  const view = member && findView(set, member.name);
  if (view && (isStopping(view) || isAboutToRestart(view, set.state))) return false;
  if (holderOf(set.observed, nameOf(set, host)) !== null) return false;
  const [row, state] = [rowOf(set, host), set.reports.get(host)?.state];
  if (host === set.primary) return true;
  if (row === undefined || isDown(set, host)) return false;
  if (row.arbiterOnly) return state === 'ARBITER';
  const limit = timingOf(set.desired).maxReplicationLag + (row.secondaryDelaySecs ?? 0) * SECOND;
  return state === 'SECONDARY' && (heartbeatOf(set, host)?.lagMillis ?? Number.POSITIVE_INFINITY) <= limit;
}

export interface BrokenLink {
  readonly from: string;
  readonly to: string;
  readonly message: string | null;
  readonly misconfigured: PeerFacts['misconfigured'] | undefined;
}

/** A direction in which heartbeats fail between `host` and a working member. Names may resolve in only one. */
export function brokenLink(set: SharedSet, host: string): BrokenLink | null {
  const others = set.config.members.filter((row) => row.host !== host && isUp(set, row.host));
  const directions = others.flatMap(({ host: other }) => [
    { from: other, to: host },
    { from: host, to: other },
  ]);
  // An arbiter does not report its heartbeats.
  for (const { from, to } of directions.filter(({ from }) => !rowOf(set, from)?.arbiterOnly)) {
    const peer = set.reports.get(from)?.peers.find((one) => one.host === to);
    if (peer?.healthy !== true)
      return { from, to, message: peer?.message ?? null, misconfigured: peer?.misconfigured };
  }
  return null;
}

/** The availability of the replica set if it had these members. */
export function availabilityWith(set: SharedSet, members: readonly ConfigMember[]): Availability {
  const config = { ...set.config, members };
  const reports = members.map(({ host, arbiterOnly }) => {
    const database = set.reports.get(host);
    // An arbiter has nothing to catch up on when it rejoins.
    const rejoins = arbiterOnly === true && rowOf(set, host) === undefined && database !== undefined;
    return {
      name: host,
      host,
      healthy: rejoins || isUp(set, host),
      primary: host === set.primary,
      database: database === undefined ? null : { ...database, config },
    };
  });
  const writeConcern = set.database.replication?.defaultWriteConcern ?? 'majority';
  return checkAvailability(
    observedReplicaSet(reports, writeConcern, timingOf(set.desired).maxReplicationLag),
  );
}

export const fingerprintOf = (members: readonly ConfigMember[]): number =>
  hash(members.map(settingsOf).sort().join());

/** The entry of a member that only replicates. Clients can still discover the others through it. */
export const withoutVote = (row: ConfigMember): ConfigMember => ({
  ...row,
  votes: 0,
  priority: 0,
  hidden: true,
});
