/** What the status of pods says about a StatefulSet. */
import type { Millis } from '../../base/units.ts';
import { listAt, mapAt, numberAt, textAt } from '../../model/schema/paths.ts';
import { isDeleting, type KubeObject, range } from './objects.ts';
import { CONTAINER } from './statefulSet.ts';

export const isRunning = (pod: KubeObject): boolean =>
  listAt(pod.status, 'containerStatuses').some(
    (status) => textAt(status, 'name') === CONTAINER && 'running' in mapAt(status, 'state'),
  );

const conditionOf = (pod: KubeObject, type: string): unknown =>
  listAt(pod.status, 'conditions').find((condition) => textAt(condition, 'type') === type);

export const isReady = (pod: KubeObject): boolean => textAt(conditionOf(pod, 'Ready'), 'status') === 'True';

export const readySince = (pod: KubeObject): Millis =>
  Date.parse(textAt(conditionOf(pod, 'Ready'), 'lastTransitionTime') ?? '');

/** Deleted but still serving, as during a preStop hook. The control plane counts it as healthy, and its lock may have ended. */
export const isAboutToStop = (pod: KubeObject): boolean => isDeleting(pod) && isReady(pod);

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
  const ready = live.filter(isReady).length;
  if ([updated, ready, pods.length].every((count) => count === wanted)) return undefined;
  const message = `Not all the Pods are ready (wanted: ${wanted}, updated: ${updated}, ready: ${ready}, current: ${pods.length})`;
  return { kind: 'StatefulSet', name, message, errors: live.flatMap(podErrors) };
}

export function podErrors(pod: KubeObject): NotReady['errors'] {
  const containers = [
    ...listAt(pod.status, 'initContainerStatuses'),
    ...listAt(pod.status, 'containerStatuses'),
  ];
  // With cgroup v2 the kernel kills the whole container, so no agent is left to report the cause.
  const killed = containers.filter(
    (status) =>
      mapAt(status)['ready'] !== true &&
      ['state', 'lastState'].some((state) => textAt(status, state, 'terminated', 'reason') === 'OOMKilled'),
  );
  return [
    conditionOf(pod, 'PodScheduled'),
    ...killed.map((status) => ({
      reason: 'OOMKilled',
      message: `the kernel killed container ${textAt(status, 'name')} because memory ran out`,
    })),
    ...containers.map((status) => mapAt(status, 'state', 'waiting')),
  ].flatMap((state) => {
    const [reason, message] = [textAt(state, 'reason'), textAt(state, 'message')];
    return reason && message ? { reason, message: `Pod ${pod.metadata.name}: ${message}` } : [];
  });
}

export const missingPods = (set: KubeObject, pods: readonly KubeObject[]): readonly string[] =>
  range(numberAt(set.spec, 'replicas') ?? 0)
    .map((ordinal) => `${set.metadata.name}-${ordinal}`)
    .filter((name) => !pods.some(({ metadata }) => metadata.name === name));

/** Why the StatefulSet cannot create one of these pods. A repeated Event is updated in place, so its version gives the order. */
export function creationError(events: readonly KubeObject[], missing: readonly string[]): string | undefined {
  const ordered = events.toSorted((a, b) =>
    Number(BigInt(a.metadata.resourceVersion) - BigInt(b.metadata.resourceVersion)),
  );
  const latest = missing.map((name) =>
    ordered.findLast((event) => textAt(event, 'message')?.includes(` Pod ${name} in `)),
  );
  return textAt(
    latest.find((event) => event?.['reason'] === 'FailedCreate'),
    'message',
  );
}
