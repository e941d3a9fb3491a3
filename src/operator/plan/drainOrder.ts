/** The order in which a drain evicts the control plane and the database pods of a node. */
import { isDeleting, type KubeObject, OWNER_LABEL } from './objects.ts';
import { isReady, isRunning } from './pods.ts';
import type { Pod } from './shapes.ts';

/**
 * The control plane goes last. It grants the evictions of the database pods, and if its volume is local to the node, it does
 * not return before the drain ends.
 */
export function controlPlaneRefusal(server: Pod, cached: Iterable<KubeObject>): string | undefined {
  const { name, namespace } = server.metadata;
  const node = server.status?.hostIP;
  if (!isReady(server) || isDeleting(server)) return undefined;
  const neighbour = [...cached].find(
    (pod: Pod) =>
      pod.kind === 'Pod' &&
      pod.metadata.labels?.[OWNER_LABEL] !== undefined &&
      pod.status?.hostIP === node &&
      isRunning(pod) &&
      !isDeleting(pod),
  )?.metadata;
  return (
    neighbour &&
    `the control plane leaves its node after the database pods, such as ${neighbour.namespace}/${neighbour.name}; to restart only the control plane, run kubectl -n ${namespace} delete pod ${name}`
  );
}
