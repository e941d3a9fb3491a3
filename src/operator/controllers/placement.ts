/** Reports where the members of a MongoDB run, if that endangers it. */
import { attempt } from '../../base/attempt.ts';
import { MAX_RISKS, type Risk, riskWarning } from '../../model/kinds/risk.ts';
import { idOf } from '../plan/objects.ts';
import {
  clusterNode,
  deadNodeRemedies,
  type Placement,
  placementRisks,
  unreachableNodesText,
  withPlacementRemedies,
} from '../plan/placement.ts';
import { reportedIn } from '../plan/reported.ts';
import { type Outcome, unlessEmpty } from '../plan/status.ts';
import type { Scope } from './scope.ts';

function nodesOfPods(scope: Scope, database: string = idOf(scope.resource)): Placement['nodeOfPod'] {
  return new Map(
    scope.related('Pod', database).flatMap(({ metadata, spec }) => {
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

/** Adds the unreachable nodes of a database to the message of a resource that waits for it. */
export function withUnreachableNodes(scope: Scope, outcome: Outcome): Outcome {
  const { kind, metadata, spec } = scope.resource;
  const name = kind === 'MongoDB' ? metadata.name : spec?.mongodbResourceRef?.name;
  const isWaiting =
    kind === 'MongoDB' ? !outcome.ready : outcome.phase === 'Pending' || outcome.phase === 'Running';
  if (name === undefined || !isWaiting) return outcome;
  // The outcome may be that the operator cannot list the pods, and the status must still say so.
  const nodeOfPod = attempt(() => nodesOfPods(scope, `${scope.namespace}/${name}`), new Map());
  const nodes = unreachableNodesText({ nodeOfPod });
  return nodes === undefined
    ? outcome
    : { ...outcome, message: [outcome.message, nodes].filter(Boolean).join('. ') };
}

/** Sets the warnings and remedies, and records Events. `ofRelease` are the risks of the control plane's node and of the webhooks. */
export async function reportPlacement(scope: Scope, ofRelease: readonly Risk[]): Promise<readonly Risk[]> {
  const { resource, status, context } = scope;
  const { memberStates, remedies, warnings: before } = reportedIn({ ...resource.status, ...status });
  const placement: Placement = {
    namespace: scope.namespace,
    database: resource.metadata.name,
    members: memberStates,
    hasSites: resource.spec?.['sites'] !== undefined,
    nodeOfPod: nodesOfPods(scope),
    // Not a dependency, or each node's heartbeat would start a reconcile.
    nodes: () => context.cache.related('Node', '').map(clusterNode),
  };
  const risks = [...ofRelease, ...placementRisks(placement)].slice(0, MAX_RISKS);
  status['remedies'] = unlessEmpty(withPlacementRemedies(remedies, deadNodeRemedies(placement), risks));
  for (const risk of risks) {
    const warning = riskWarning('Placement', risk);
    scope.warnings.push(warning);
    if (!before.includes(warning))
      await scope.event('Warning', risk.reason, `${risk.message}: ${risk.remedies[0]?.command}`);
  }
  return risks;
}
