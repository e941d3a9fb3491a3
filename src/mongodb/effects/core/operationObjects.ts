/** Indexes unfinished Operations by cluster. */

import type { Informer, ObjectChanged } from '../../../engine/informer.ts';
import { isChangeOf } from '../../../engine/informer.ts';
import type { ObjectKey, StoredObject } from '../../../engine/store.ts';
import { isOperationOver } from '../../../model/index.ts';
import type { OperationRequest } from '../../plan/core/operations/types.ts';
import { CANCEL_ANNOTATION, REQUESTED_BY_ANNOTATION } from './names.ts';

export function operationTarget(operation: StoredObject<'Operation'>): ObjectKey<'MongoDB'> {
  const { name, namespace } = operation.spec.mongodbResourceRef;
  return { kind: 'MongoDB', namespace: namespace ?? operation.metadata.namespace, name };
}

/** Whether the operation targets this cluster, by name. */
export function isAbout(operation: StoredObject<'Operation'>, cluster: StoredObject): boolean {
  const { namespace, name } = operationTarget(operation);
  return namespace === cluster.metadata.namespace && name === cluster.metadata.name;
}

export const hasEnded = (operation: StoredObject<'Operation'>): boolean =>
  isOperationOver(operation.status?.state);

export function requestOf(operation: StoredObject<'Operation'>): OperationRequest {
  const { uid, name, creationTimestamp, annotations, deletionTimestamp } = operation.metadata;
  return {
    uid,
    name,
    spec: operation.spec,
    createdAt: Date.parse(creationTimestamp),
    cancelRequested: annotations[CANCEL_ANNOTATION] !== undefined || deletionTimestamp !== null,
    ...askedBy(operation),
  };
}

export function askedBy(operation: StoredObject<'Operation'>): { readonly requestedBy?: string } {
  const who = operation.metadata.annotations[REQUESTED_BY_ANNOTATION];
  return who === undefined ? {} : { requestedBy: who };
}

/** An in-memory index of unfinished operations. */
export class OperationIndex {
  readonly #byCluster = new Map<string, Map<string, StoredObject<'Operation'>>>();

  constructor(informer: Informer) {
    informer.onChange((change) => this.#learn(change));
    for (const object of informer.all('Operation')) this.#learn({ before: null, after: object });
  }

  /** Oldest first. An operation older than the cluster targeted an earlier one with the same name. */
  open(cluster: StoredObject): readonly StoredObject<'Operation'>[] {
    const { namespace, name, creationTimestamp } = cluster.metadata;
    const all = [...(this.#byCluster.get(`${namespace}/${name}`)?.values() ?? [])];
    return all.filter((o) => o.metadata.creationTimestamp >= creationTimestamp).sort(byAge);
  }

  #learn(change: ObjectChanged): void {
    if (!isChangeOf(change, 'Operation')) return;
    const { before, after } = change;
    const object = after ?? before;
    if (object === null) return;
    const { namespace, name } = operationTarget(object);
    const cluster = `${namespace}/${name}`;
    const open = this.#byCluster.get(cluster) ?? new Map<string, StoredObject<'Operation'>>();
    if (after === null || hasEnded(after)) open.delete(object.metadata.uid);
    else open.set(object.metadata.uid, after);
    if (open.size === 0) this.#byCluster.delete(cluster);
    else this.#byCluster.set(cluster, open);
  }
}

function byAge(a: StoredObject<'Operation'>, b: StoredObject<'Operation'>): number {
  const order = a.metadata.creationTimestamp.localeCompare(b.metadata.creationTimestamp);
  return order !== 0 ? order : a.metadata.uid.localeCompare(b.metadata.uid);
}
