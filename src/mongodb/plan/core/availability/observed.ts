/** Builds the input of `checkAvailability` from the reports of any subset of a replica set's members. */
import { type Millis, SECOND } from '../../../../base/units.ts';
import type { ConfigMember, DatabaseFacts, ReplSetConfig } from '../../../../protocol/facts.ts';
import type { DefaultWriteConcern, ReplicaSetModel, SetMember } from './check.ts';

/** A member that is monitored directly. The others are known only from heartbeats, and are named by `host:port`. */
export interface MemberReport {
  readonly name: string;
  readonly host: string | null;
  readonly healthy: boolean;
  readonly primary: boolean;
  readonly database: Extract<DatabaseFacts, { kind: 'reachable' }> | null;
}

/** The primary's configuration, or else the newest that a member reports. */
export function observedConfig(reports: readonly MemberReport[]): ReplSetConfig | null {
  return byAuthority(reports)[0]?.database?.config ?? null;
}

/** The implicit default is `majority` or `1`, and majority writes are always checked. */
export function observedWriteConcern(reports: readonly MemberReport[]): string | number {
  const known = byAuthority(reports).flatMap((r) => r.database?.replication?.defaultWriteConcern ?? []);
  return known[0] ?? 'majority';
}

/** Until a member reports the configuration, every monitored member is assumed to vote. */
export function observedReplicaSet(
  reports: readonly MemberReport[],
  writeConcern: string | number,
  lagLimit: Millis,
): ReplicaSetModel {
  const ordered = byAuthority(reports);
  const { config, replication } = ordered[0]?.database ?? {};
  if (config == null) {
    const members = reports.map(({ name, healthy }): SetMember => ({ name, healthy, votes: 1, priority: 1 }));
    return { members, writeConcern };
  }
  const byHost = new Map(reports.map((report) => [report.host, report]));
  const members = config.members.map((row): SetMember => {
    const report = byHost.get(row.host);
    const own = report?.database?.replication;
    return {
      name: report?.name ?? row.host,
      healthy: report?.healthy ?? hasHealthyHeartbeats(row, ordered, lagLimit),
      primary: report?.primary ?? ordered[0]?.database?.primary === row.host,
      votes: row.votes,
      priority: row.priority,
      tags: row.tags ?? {},
      arbiter: row.arbiterOnly === true,
      delayed: (row.secondaryDelaySecs ?? 0) > 0,
      newlyAdded: replication?.newlyAdded?.includes(row.host) === true,
      frozen: own?.frozen === true && report?.primary !== true,
      fsyncLocked: own?.fsyncLocked === true,
      syncBlocked: isSyncBlocked(report, byHost),
    };
  });
  return { members, writeConcern, writeConcernTags: customWriteConcern(config, writeConcern) };
}

/** The reports that have a configuration: the primary first, then by configuration version and health. */
const byAuthority = (reports: readonly MemberReport[]): readonly MemberReport[] =>
  reports
    .filter((report) => report.database?.config != null)
    .sort(
      (a, b) =>
        Number(b.primary) - Number(a.primary) ||
        (b.database?.config?.version ?? 0) - (a.database?.config?.version ?? 0) ||
        Number(b.healthy) - Number(a.healthy),
    );

/** No healthy member reports it down, and the most authoritative one reports it as caught up. */
function hasHealthyHeartbeats(
  row: ConfigMember,
  reports: readonly MemberReport[],
  lagLimit: Millis,
): boolean {
  const heartbeats = reports
    .filter((report) => report.healthy)
    .flatMap((report) => report.database?.peers.find((peer) => peer.host === row.host) ?? []);
  const [first] = heartbeats;
  if (first?.healthy !== true || heartbeats.some((peer) => peer.state === 'DOWN')) return false;
  if (row.arbiterOnly === true || first.state === 'PRIMARY') return true;
  const limit = lagLimit + (row.secondaryDelaySecs ?? 0) * SECOND;
  return first.state === 'SECONDARY' && first.lagMillis !== null && first.lagMillis <= limit;
}

function isSyncBlocked(
  report: MemberReport | undefined,
  byHost: ReadonlyMap<string | null, MemberReport>,
): boolean {
  let source = report;
  // Reports of different ages can form a cycle.
  for (let hops = 0; hops < byHost.size; hops++) {
    source = byHost.get(source?.database?.replication?.syncSource ?? '');
    if (source === undefined || source.primary) return false;
    if (source.database?.replication?.fsyncLocked) return true;
  }
  return false;
}

function customWriteConcern(
  config: ReplSetConfig,
  w: string | number,
): DefaultWriteConcern['writeConcernTags'] {
  const modes = (config.settings?.['getLastErrorModes'] ?? {}) as Record<string, Record<string, number>>;
  return typeof w === 'string' && Object.hasOwn(modes, w) ? modes[w] : undefined;
}
