/** Measures the current files of the collections that a Restore names, as an estimate of its download. */

import { isHealthy, type MemberView } from '../../../mongodb/plan/core/interpret.ts';
import { isRouter } from '../../../mongodb/plan/core/topology.ts';
import type { CollectionFiles } from '../../../protocol/diskUsage.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';

/** Asks one member of each replica set. Undefined unless all of them answer. */
export async function measureCollectionFiles(
  { agents }: ApiDeps,
  all: readonly MemberView[],
  namespaces: readonly string[],
): Promise<readonly CollectionFiles[] | undefined> {
  const monitor = new AgentMonitor(agents);
  const withData = all.filter(({ member }) => !isRouter(member));
  const answers: CollectionFiles[] = [];
  for (const views of Map.groupBy(withData, ({ member }) => member.replicaSet).values()) {
    const { host, serviceId } = views.find((view) => isHealthy(view, all))?.member ?? {};
    if (!host || !serviceId) return undefined;
    const query = { kind: 'collectionFiles', serviceId, namespaces } as const;
    const answer = await monitor.ask<'collectionFiles'>(host, query).catch(() => null);
    if (answer === null) return undefined;
    answers.push(answer);
  }
  return answers;
}
