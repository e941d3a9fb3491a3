/** Lists the names that a restore of collections can select. */

import type { Namespaces } from '../../../api/queries.ts';
import { collectionOf, isSystemNamespace } from '../../../model/kinds/restoreNames.ts';
import type { AgentMonitor } from '../../core/agentMonitor.ts';
import { askMembers, holdsData } from './members.ts';
import type { Topology } from './reports.ts';

/** Asks one member of each replica set, a healthy one if possible. */
export async function listNamespaces(
  monitor: AgentMonitor,
  { members }: Topology,
  database: string | undefined,
): Promise<Namespaces> {
  const withAgents = members.filter((member) => holdsData(member) && !member.external);
  const chosen = [...Map.groupBy(withAgents, ({ replicaSet }) => replicaSet).values()].map(
    (set) => set.find(({ health }) => health === 'healthy') ?? set[0]!,
  );
  const { answers, missing } = await askMembers(chosen, async ({ host, serviceId }) => {
    if (database === undefined) {
      const databases = await monitor.ask<'databases'>(host, { kind: 'databases', serviceId });
      return databases.map((name) => `${name}.*`);
    }
    const collections = await monitor.ask<'collections'>(host, { kind: 'collections', serviceId, database });
    return collections.map((name) => `${database}.${name}`);
  });
  const names = [...new Set(answers.flatMap(({ value }) => value))];
  const isSelectable = (name: string): boolean =>
    !isSystemNamespace(name) && !collectionOf(name).startsWith('belay.');
  return { items: names.filter(isSelectable).sort(), missing: [...missing] };
}
