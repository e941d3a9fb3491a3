/** Converts the spec and status of a managed database to a part of the fleet. */

import { definedFields } from '../../base/records.ts';
import type { MemberStatus, MongoDBSpec, MongoDBStatus } from '../../model/index.ts';
import type { MemberTraits, SetMember } from '../../mongodb/plan/core/availability/check.ts';
import { replicaSetKey } from '../../mongodb/plan/spec/nameClash.ts';
import { memberKey } from './admit.ts';
import { withExternalMembers } from './adopted.ts';
import type { FleetSpec, LimitSetSpec, NodeLimit, NodeSpec, NodeState, ReplicaSetSpec } from './fleetSpec.ts';
import { DEFAULT_LIMIT_PERCENT } from './limits.ts';

export interface ManagedDatabase {
  readonly namespace: string;
  readonly name: string;
  readonly spec: MongoDBSpec;
  readonly status: Partial<MongoDBStatus> | null;
}

const DEFAULT_ROUTER_LIMIT: NodeLimit = { nodes: 0, percent: DEFAULT_LIMIT_PERCENT };

/** The stages in which a member has no runtime. */
const WITHOUT_RUNTIME: ReadonlySet<string> = new Set(['planned', 'suspended']);

/** The stages of a member that has joined its replica set. */
const JOINED: ReadonlySet<string> = new Set(['active', 'reloading', 'upgrading']);

/** `hostUp` says whether a host's agent is connected. The members of a disconnected host are unknown. */
export function managedFleet(stored: ManagedDatabase, hostUp: (host: string) => boolean): FleetSpec {
  const database = { ...stored, status: withExternalMembers(stored.status) };
  const { namespace, name, status } = database;
  const members = (status?.members ?? []).filter(hasRuntime);
  const cluster = `${namespace}/${name}`;
  const backup = status?.backup?.running;
  const nodes = members.map((m) => ({
    ...nodeOf(namespace, cluster, m, m.external ? () => true : hostUp),
    ...(backup === undefined ? {} : { backup }),
    ...((status?.backup?.members ?? [status?.backup?.member]).includes(m.name) && { snapshotSource: true }),
  }));
  const limit = (
    kind: LimitSetSpec['kind'],
    of: readonly NodeSpec[],
    { nodes: nodesLimit, percent }: NodeLimit,
  ): LimitSetSpec => ({
    kind,
    name: cluster,
    nodes: of.map((node) => node.key),
    nodesLimit,
    percentLimit: percent,
  });
  const configured = database.spec.maintenance?.limits;
  const routers = nodes.filter((node) => node.kind === 'router');
  const limits = [
    ...(routers.length === 0 ? [] : [limit('routers', routers, configured?.routers ?? DEFAULT_ROUTER_LIMIT)]),
    ...(configured?.database === undefined ? [] : [limit('database', nodes, configured.database)]),
  ];
  // The owner's members do not need a backup member, which may have to restart because it cannot reach them.
  const isUnneeded =
    status?.adoption?.stage === 'BackupsOnly' &&
    backup === undefined &&
    members.every(({ votes }) => votes !== 1);
  return { nodes, replicaSets: isUnneeded ? [] : setsOf(database), limits };
}

const hasRuntime = ({ hostName, stage = 'active' }: MemberStatus): boolean =>
  hostName !== undefined && !WITHOUT_RUNTIME.has(stage);

function nodeOf(
  namespace: string,
  cluster: string,
  member: MemberStatus,
  hostUp: (host: string) => boolean,
): NodeSpec {
  const { hostName = '', version, state, startedAt, port, message } = member;
  return {
    key: memberKey(namespace, member.name),
    name: member.name,
    host: hostName,
    ...(member.host === undefined ? {} : { address: member.host }),
    kind: member.role === 'router' ? 'router' : 'member',
    state: hostUp(hostName) && member.voteSent !== true ? stateOf(member) : 'unknown',
    ...(hostUp(hostName) && state === 'DOWN' ? { stopped: true } : {}),
    startedAt: startedAt === undefined ? null : Date.parse(startedAt),
    disks: [],
    cluster,
    ...definedFields({ version, role: state, note: message, port }),
  };
}

function stateOf({ health }: MemberStatus): NodeState {
  if (health === 'healthy') return 'up';
  return health === 'unhealthy' ? 'down' : 'unknown';
}

function setsOf({ namespace, name, spec, status }: ManagedDatabase): readonly ReplicaSetSpec[] {
  const mongods = (status?.members ?? []).filter((m) => m.role !== 'router');
  const bySet = [...Map.groupBy(mongods, (m) => m.replicaSet ?? name)].filter(([, all]) =>
    all.some(hasRuntime),
  );
  const keyOf = (set: string): string => replicaSetKey(namespace, name, set);
  const damaged = (status?.health?.problems ?? []).flatMap(({ cause, members }) =>
    cause === 'DataDamaged' ? members : [],
  );
  const config = bySet.find(([, all]) => all[0]?.role === 'config')?.[0];
  return bySet.map(([set, all]): ReplicaSetSpec => {
    const live = status?.replicaSets?.find((r) => r.name === set);
    // Only the primary's configuration proves that a member that has served is no longer in it.
    const isExcluded = (m: MemberStatus): boolean =>
      m.votes === undefined &&
      m.voteSent !== true &&
      all.some((other) => other.votes !== undefined) &&
      (live?.configVersion !== undefined || !JOINED.has(m.stage ?? ''));
    const running = all.filter(hasRuntime);
    const role = all[0]?.role === 'config' || all[0]?.role === 'shard' ? all[0].role : 'replicaSet';
    const excluded = running.filter(isExcluded).map((m) => memberKey(namespace, m.name));
    const otherMembers = [
      ...all
        .filter((m) => !hasRuntime(m) && m.votes !== undefined)
        .map((m): SetMember => ({ ...traitsOf(m), name: m.name, healthy: false })),
      ...(live?.unmanagedMembers ?? []).map(
        ({ host, votes, ...rest }): SetMember => ({ ...rest, name: host, votes: votes === 0 ? 0 : 1 }),
      ),
    ];
    return {
      key: keyOf(set),
      role,
      writeConcern: live?.defaultWriteConcern ?? 'majority',
      writeConcernTags: live?.writeConcernTags,
      interruption: spec.maintenance?.interruption === 'Allowed',
      members: running
        .filter((m) => !isExcluded(m))
        .map((m) => ({
          node: memberKey(namespace, m.name),
          ...traitsOf(m),
          ...(damaged.includes(m.name) && { damaged: true }),
        })),
      ...(excluded.length === 0 ? {} : { excluded }),
      ...(otherMembers.length === 0 ? {} : { otherMembers }),
      ...(spec.paused ? { paused: true } : {}),
      ...(all[0]?.external ? { watched: true } : {}),
      ...(role === 'shard' && config !== undefined ? { configSet: keyOf(config) } : {}),
    };
  });
}

/** A member whose vote is unknown, or is being granted, counts as a voter. */
const traitsOf = (m: MemberStatus): MemberTraits => ({
  votes: m.votes === 0 && m.voteSent !== true ? 0 : 1,
  priority: m.priority ?? 1,
  ...(m.state === 'ARBITER' || m.arbiter ? { arbiter: true } : {}),
  ...(m.secondaryDelaySecs ? { delayed: true } : {}),
  ...(m.tags === undefined ? {} : { tags: m.tags }),
  ...(m.newlyAdded ? { newlyAdded: true } : {}),
  ...(m.frozen ? { frozen: true } : {}),
  ...(m.fsyncLocked ? { fsyncLocked: true } : {}),
  ...(m.syncBlocked ? { syncBlocked: true } : {}),
});
