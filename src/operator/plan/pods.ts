/** What the status of pods says about a StatefulSet. */
import { listAt, mapAt, numberAt, textAt } from '../../model/paths.ts';
import { isDeleting, type KubeObject } from './objects.ts';
import { CONTAINER } from './statefulSet.ts';

export const isRunning = (pod: KubeObject): boolean =>
  listAt(pod.status, 'containerStatuses').some(
    (status) => textAt(status, 'name') === CONTAINER && 'running' in mapAt(status, 'state'),
  );

const conditionOf = (pod: KubeObject, type: string): unknown =>
  listAt(pod.status, 'conditions').find((condition) => textAt(condition, 'type') === type);

/** Deleted but still serving, as during a preStop hook. The control plane counts it as healthy, and its lock may have ended. */
export const isAboutToStop = (pod: KubeObject): boolean =>
  isDeleting(pod) && textAt(conditionOf(pod, 'Ready'), 'status') === 'True';

/** Whether the StatefulSet controller has seen the current spec. */
export const isObserved = (set: KubeObject): boolean =>
  numberAt(set.status, 'observedGeneration') === set.metadata.generation;

export const isUpdated = (set: KubeObject, pod: KubeObject): boolean =>
  pod.metadata.labels?.['controller-revision-hash'] === textAt(set.status, 'updateRevision');

export interface NotReady {
  readonly kind: 'StatefulSet';
  readonly name: string;
  readonly message: string;
  readonly errors: readonly { readonly reason: string; readonly message: string }[];
}

export function notReady(
  name: string,
  wanted: number,
  set: KubeObject | undefined,
  pods: readonly KubeObject[],
): NotReady | undefined {
  const live = pods.filter((pod) => !isDeleting(pod));
  const updated = set !== undefined && isObserved(set) ? live.filter((pod) => isUpdated(set, pod)).length : 0;
  const ready = live.filter((pod) => textAt(conditionOf(pod, 'Ready'), 'status') === 'True').length;
  if ([updated, ready, pods.length].every((count) => count === wanted)) return undefined;
  const message = `Not all the Pods are ready (wanted: ${wanted}, updated: ${updated}, ready: ${ready}, current: ${pods.length})`;
  return { kind: 'StatefulSet', name, message, errors: live.flatMap(podErrors) };
}

function podErrors(pod: KubeObject): NotReady['errors'] {
  const containers = [
    ...listAt(pod.status, 'initContainerStatuses'),
    ...listAt(pod.status, 'containerStatuses'),
  ];
  return [
    conditionOf(pod, 'PodScheduled'),
    ...containers.map((status) => mapAt(status, 'state', 'waiting')),
  ].flatMap((state) => {
    const [reason, message] = [textAt(state, 'reason'), textAt(state, 'message')];
    return reason && message ? { reason, message: `Pod ${pod.metadata.name}: ${message}` } : [];
  });
}
