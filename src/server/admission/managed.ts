/** Objects that belong to an Ops Manager project or organisation can be changed only through that API. */
import { BelayError, type Problem } from '../../base/error.ts';
import type { StoredObject } from '../../engine/store.ts';
import { mapAt, textAt } from '../../model/paths.ts';
import { KEPT_ANNOTATION, MANAGER_ANNOTATION } from '../../mongodb/effects/core/names.ts';

export const managerOf = (object: StoredObject | null): string | undefined =>
  object?.metadata.annotations[MANAGER_ANNOTATION];

const describe = ({ kind, metadata }: StoredObject): string =>
  `${kind} ${metadata.namespace}/${metadata.name}`;

const managedError = (object: StoredObject): BelayError =>
  new BelayError('Refused', `${describe(object)} is managed by Ops Manager ${managerOf(object)}`, {
    retry: 'never',
    fix: 'change its Kubernetes resource, or use the Ops Manager API',
  });

/** `manager` is undefined for the REST API. */
export function checkManager(current: StoredObject | null, manager: string | undefined): void {
  if (current === null || managerOf(current) === manager) return;
  if (manager === undefined) throw managedError(current);
  throw new BelayError('AlreadyExists', `${describe(current)} already exists outside this project`, {
    retry: 'never',
    fix: 'choose another name',
  });
}

/** A document that names a project would take over that project's agents. */
export function platformProblems(document: unknown, manager: string | undefined): readonly Problem[] {
  if (manager !== undefined || textAt(document, 'kind') !== 'MongoDB') return [];
  if (mapAt(document, 'spec')['kubernetes'] === undefined) return [];
  const message =
    'databases on kubernetes are created by the operator; apply a mongodb.com/v1 resource with kubectl';
  return [{ path: 'spec.platform', message }];
}

/** Backups, and a database that its project has removed, can be deleted through either API. */
export function checkManagedDeletion(object: StoredObject, manager: string | undefined): void {
  const released = object.metadata.annotations[KEPT_ANNOTATION] !== undefined;
  if (manager !== undefined || object.kind === 'MongoDBUser' || (object.kind === 'MongoDB' && !released))
    checkManager(object, manager);
}
