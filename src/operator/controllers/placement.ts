/** Reports where the members of a MongoDB run, if that endangers it. */
import { MAX_RISKS, type Risk, riskWarning } from '../../model/kinds/risk.ts';
import { idOf } from '../plan/objects.ts';
import {
  clusterNode,
  deadNodeRemedies,
  type Placement,
  placementRisks,
  withPlacementRemedies,
} from '../plan/placement.ts';
import { reportedIn } from '../plan/reported.ts';
import { unlessEmpty } from '../plan/status.ts';
import type { Scope } from './scope.ts';

function nodesOfPods(scope: Scope): Placement['nodeOfPod'] {
  return new Map(
    scope.related('Pod', idOf(scope.resource)).flatMap(({ metadata, spec }) => {
      const name = spec?.nodeName;
      if (name === undefined) return [];
      const node = scope.get('Node', `/${name}`);
      return [
        [
          metadata.name,
          node === undefined ? { name, zone: undefined, taints: [] } : clusterNode(node),
        ] as const,
      ];
    }),
  );
}

/** Sets the warnings and remedies, and records Events. */
export async function reportPlacement(scope: Scope): Promise<readonly Risk[]> {
  const { resource, status, context } = scope;
  const { memberStates, remedies, warnings: before } = reportedIn({ ...resource.status, ...status });
  const placement: Placement = {
    namespace: scope.namespace,
    database: resource.metadata.name,
    members: memberStates,
    nodeOfPod: nodesOfPods(scope),
    // Not a dependency, or each node's heartbeat would start a reconcile.
    nodes: () => context.cache.related('Node', '').map(clusterNode),
  };
  const risks = placementRisks(placement).slice(0, MAX_RISKS);
  status['remedies'] = unlessEmpty(withPlacementRemedies(remedies, deadNodeRemedies(placement), risks));
  for (const risk of risks) {
    const warning = riskWarning('Placement', risk);
    scope.warnings.push(warning);
    if (!before.includes(warning))
      await scope.event('Warning', risk.reason, `${risk.message}: ${risk.remedies[0]?.command}`);
  }
  return risks;
}
