/** Measures the collections that a Restore names as they are now, as an estimate of its download and its copies. */

import { isHealthy, type MemberView } from '../../../mongodb/plan/core/interpret.ts';
import { isRouter } from '../../../mongodb/plan/core/topology.ts';
import type { CollectionSizes } from '../../../mongodb/plan/protection/collectionRestore/space.ts';
import type { MonitorQuery, MonitorResults } from '../../../protocol/monitor.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';

export async function measureCollections(
  { agents }: ApiDeps,
  all: readonly MemberView[],
  namespaces: readonly string[],
): Promise<Pick<CollectionSizes, 'files' | 'copies'>> {
  const monitor = new AgentMonitor(agents);
  /** Asks one member of each replica set. Undefined unless all of them answer. */
  const askEach = async <Kind extends MonitorQuery['kind']>(
    members: readonly MemberView[],
    queryOf: (serviceId: string) => MonitorQuery & { readonly kind: Kind },
  ): Promise<readonly MonitorResults[Kind][] | undefined> => {
    const answers: MonitorResults[Kind][] = [];
    for (const views of Map.groupBy(members, ({ member }) => member.replicaSet).values()) {
      const { host, serviceId } = views.find((view) => isHealthy(view, all))?.member ?? {};
      if (!host || !serviceId) return undefined;
      const answer = await monitor.ask<Kind>(host, queryOf(serviceId)).catch(() => null);
      if (answer === null) return undefined;
      answers.push(answer);
    }
    return answers;
  };
  const withData = all.filter(({ member }) => !isRouter(member));
  const withCopies = withData.filter(({ member }) => member.role !== 'configServer');
  const [files, copies] = await Promise.all([
    askEach<'collectionFiles'>(withData, (serviceId) => ({ kind: 'collectionFiles', serviceId, namespaces })),
    askEach<'copySpace'>(withCopies, (serviceId) => ({ kind: 'copySpace', serviceId, namespaces })),
  ]);
  return { files, copies };
}
