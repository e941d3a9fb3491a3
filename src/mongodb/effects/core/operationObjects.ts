/** Indexes unfinished Operations by cluster. */

import type { Informer } from '../../../engine/informer.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { isOperationOver } from '../../../model/index.ts';
import type { OperationRequest } from '../../plan/core/operations/types.ts';
import { databaseKeyOf } from '../protection/backup/catalog/objects.ts';
import { CANCEL_ANNOTATION, REQUESTED_BY_ANNOTATION } from './names.ts';
import { byAge, ObjectIndex, pathOf } from './objectIndex.ts';

/** Whether the operation targets this cluster, by name. */
export const isAbout = (operation: StoredObject<'Operation'>, cluster: StoredObject): boolean =>
  pathOf(databaseKeyOf(operation)) === pathOf(cluster.metadata);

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
export class OperationIndex extends ObjectIndex<'Operation'> {
  constructor(informer: Informer) {
    super(informer, ['Operation'], (each) => (hasEnded(each) ? [] : [pathOf(databaseKeyOf(each))]));
  }

  /** Oldest first. An operation older than the cluster targeted an earlier one with the same name. */
  open({ metadata }: StoredObject): readonly StoredObject<'Operation'>[] {
    const all = this.group(pathOf(metadata));
    return all.filter((o) => o.metadata.creationTimestamp >= metadata.creationTimestamp).sort(byAge);
  }
}
