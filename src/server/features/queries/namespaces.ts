/** Lists the names that a restore of collections can select. */

import type { Namespaces } from '../../../api/queries.ts';
import { collectionOf, isSystemNamespace } from '../../../model/kinds/restoreNames.ts';
import type { AgentMonitor } from '../../core/agentMonitor.ts';
import { askReplicaSets } from './members.ts';
import type { Topology } from './reports.ts';

export async function listNamespaces(
  monitor: AgentMonitor,
  { members }: Topology,
  database: string | undefined,
): Promise<Namespaces> {
  const { answers, missing } = await askReplicaSets(members, async ({ host, serviceId }) => {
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
