/** Combines the members' answers into the reports of a database. */
import type { Clock } from '../../base/clock.ts';
import { BelayError } from '../../base/error.ts';
import { formatLimit, formatMoment, HOUR, type Millis, SECOND } from '../../base/units.ts';
import type { MemberStatus, MongoDBStatus } from '../../model/kinds/mongodbStatus.ts';
import type {
  CurrentOpReport,
  MissingMember,
  SlowQueryReport,
  UnusedIndexReport,
} from '../../protocol/queries.ts';
import {
  addTotals,
  type IndexPage,
  type IndexUsage,
  MAX_CURRENT_OPS,
  noTotals,
  p95Millis,
  type ShardKeys,
  type SlowShapes,
} from '../../protocol/queryStatistics.ts';
import type { AgentMonitor } from '../agentMonitor.ts';
import { adviseIndexes, unusedIndexes } from './indexAdvice.ts';
import { type Answers, askMembers } from './members.ts';

/** An index scan that examines this many documents per result uses a poor index. */
const POOR_RATIO = 100;
const INDEX_TIME: Millis = 12 * SECOND;

export type Topology = Pick<MongoDBStatus, 'members' | 'replicaSets'>;

const holdsData = ({ role, stage }: MemberStatus): boolean =>
  role !== 'router' && role !== 'config' && stage !== 'planned';

export class QueryReports {
  readonly #monitor: AgentMonitor;
  readonly #clock: Clock;

  constructor(monitor: AgentMonitor, clock: Clock) {
    this.#monitor = monitor;
    this.#clock = clock;
  }

  async slowQueries(topology: Topology, period: Millis, limit: number): Promise<SlowQueryReport> {
    const since = Math.floor((this.#clock.now() - period) / HOUR) * HOUR;
    const members = topology.members.filter(holdsData);
    const { answers, missing } = await askMembers(members, ({ host, serviceId }) =>
      this.#monitor.ask<'slowQueries'>(host, { kind: 'slowQueries', serviceId, since }),
    );
    const all = merge(answers);
    const shown = all.slice(0, limit);
    const poor = shown.filter(
      ({ latest, examinedPerResult }) =>
        latest.plan.includes('COLLSCAN') || latest.inMemorySort || examinedPerResult >= POOR_RATIO,
    );
    const namespaces = poor.flatMap(({ query }) => (query.patterns.length > 0 ? query.namespace : []));
    const indexes = await this.#indexesBySet(members, [...new Set(namespaces)]);
    const advice = adviseIndexes(
      poor.map(({ query, members: ranOn }) => {
        const sets = [...new Set(ranOn.map(({ replicaSet }) => replicaSet))];
        const existing = sets.map((set) => indexes.get(set)?.filter((i) => i.namespace === query.namespace));
        return { query, existing: existing.every((each) => each !== undefined) ? existing : null };
      }),
    );
    const behind = answers.filter(({ value }) => value.behind);
    return {
      since: formatMoment(since),
      queries: shown.map(({ id, query, latest, totals, examinedPerResult, members: ranOn }) => ({
        id,
        namespace: query.namespace,
        operation: query.operation,
        shape: query.shape,
        count: totals.count,
        totalMillis: totals.totalMillis,
        p95Millis: p95Millis(totals),
        maxMillis: totals.maxMillis,
        examinedPerResult,
        plan: latest.plan,
        inMemorySort: latest.inMemorySort,
        lastSeen: formatMoment(latest.at),
        members: ranOn.map(({ name }) => name),
        ...(advice.get(query) ?? { suggestions: [] }),
      })),
      shapes: all.length,
      dropped: answers.reduce((sum, { value }) => sum + value.dropped, 0),
      missing: [
        ...missing,
        ...behind.map(({ member }) => ({
          member: member.name,
          reason: 'its agent is still reading the log',
        })),
        ...unmanaged(topology),
      ],
    };
  }

  async unusedIndexes(topology: Topology): Promise<UnusedIndexReport> {
    const [indexes, shardKeys] = await Promise.all([
      this.#indexes(topology.members.filter(holdsData), null),
      this.#shardKeys(topology.members.filter(({ role }) => role === 'config')),
    ]);
    const missing = [...indexes.missing, ...shardKeys.missing, ...unmanaged(topology)];
    const all = indexes.answers.flatMap(({ value }) => value);
    return { indexes: unusedIndexes(all, shardKeys.keys, missing.length === 0), missing };
  }

  async currentOps(topology: Topology, internal: boolean): Promise<CurrentOpReport> {
    const members = topology.members.filter(({ stage }) => stage !== 'planned');
    const { answers, missing } = await askMembers(members, ({ host, serviceId }) =>
      this.#monitor.ask<'currentOps'>(host, { kind: 'currentOps', serviceId, internal }),
    );
    const reason = `only its ${MAX_CURRENT_OPS} longest operations are listed`;
    const cut = answers.filter(({ value }) => value.length === MAX_CURRENT_OPS);
    return {
      operations: answers
        .flatMap(({ member: { name }, value }) =>
          value.map((op) => ({ ...op, id: `${name}:${op.id}`, member: name })),
        )
        .sort((a, b) => b.runningMillis - a.runningMillis),
      missing: [
        ...missing,
        ...cut.map(({ member }) => ({ member: member.name, reason })),
        ...unmanaged(topology),
      ],
    };
  }

  #indexes(members: readonly MemberStatus[], only: readonly string[] | null): Promise<Answers<IndexUsage[]>> {
    const end = this.#clock.now() + INDEX_TIME;
    return askMembers(members, async ({ host, serviceId }) => {
      const indexes: IndexUsage[] = [];
      let after: string | null = null;
      do {
        if (this.#clock.now() > end)
          throw new BelayError('NotReady', `its indexes could not be read within ${formatLimit(INDEX_TIME)}`);
        const page: IndexPage = await this.#monitor.ask<'indexes'>(host, {
          kind: 'indexes',
          serviceId,
          only,
          after,
        });
        indexes.push(...page.indexes);
        after = page.next;
      } while (after !== null);
      return indexes;
    });
  }

  /** From the primary of each replica set, or else from a secondary. */
  async #indexesBySet(
    members: readonly MemberStatus[],
    namespaces: readonly string[],
  ): Promise<ReadonlyMap<string | undefined, readonly IndexUsage[]>> {
    const bySet = new Map<string | undefined, readonly IndexUsage[]>();
    if (namespaces.length === 0) return bySet;
    for (const primary of [true, false]) {
      const asked = members.filter((m) => (m.state === 'PRIMARY') === primary && !bySet.has(m.replicaSet));
      const { answers } = await this.#indexes(asked, namespaces);
      const byLag = answers.toSorted((a, b) => (a.member.lagMillis ?? 0) - (b.member.lagMillis ?? 0));
      for (const { member, value } of byLag)
        if (!bySet.has(member.replicaSet)) bySet.set(member.replicaSet, value);
    }
    return bySet;
  }

  /** One config server's answer is enough. */
  async #shardKeys(
    configServers: readonly MemberStatus[],
  ): Promise<{ keys: ShardKeys; missing: readonly MissingMember[] }> {
    const { answers, missing } = await askMembers(configServers, ({ host, serviceId }) =>
      this.#monitor.ask<'shardKeys'>(host, { kind: 'shardKeys', serviceId }),
    );
    return { keys: answers.flatMap(({ value }) => value), missing: answers.length > 0 ? [] : missing };
  }
}

type Merged = SlowShapes['shapes'][number] & { members: MemberStatus[]; examinedPerResult: number };

/** By total time, descending. */
function merge(answers: Answers<SlowShapes>['answers']): readonly Merged[] {
  const merged = new Map<string, Merged>();
  for (const { member, value } of answers)
    for (const shape of value.shapes) {
      const sum = merged.get(shape.id) ?? { ...shape, totals: noTotals(), members: [], examinedPerResult: 0 };
      merged.set(shape.id, sum);
      const { examined, results } = addTotals(sum.totals, shape.totals);
      sum.examinedPerResult = Math.round((10 * examined) / Math.max(1, results)) / 10;
      sum.members.push(member);
      if (shape.latest.at > sum.latest.at) sum.latest = shape.latest;
    }
  return [...merged.values()].sort((a, b) => b.totals.totalMillis - a.totals.totalMillis);
}

const unmanaged = ({ replicaSets }: Topology): readonly MissingMember[] =>
  replicaSets
    .flatMap(({ unmanagedMembers = [] }) => unmanagedMembers)
    .filter(({ arbiter }) => !arbiter)
    .map(({ host }) => ({ member: host, reason: 'Belay does not manage it' }));
