/** Objects that belong to an Ops Manager project or organisation can be changed only through that API. */
import { type BelayError, type Problem, permanent, refused } from '../../base/error.ts';
import { listAll } from '../../engine/listAll.ts';
import { isKind, type Store, type StoredObject } from '../../engine/store.ts';
import { credentialsSecretOf } from '../../model/kinds/storageTypes.ts';
import { kubectl } from '../../model/remedies/kubectl.ts';
import { mapAt, textAt } from '../../model/schema/paths.ts';
import { KEPT_ANNOTATION, MANAGER_ANNOTATION } from '../../mongodb/effects/core/names.ts';
import { scopeOf } from '../../mongodb/plan/core/remedyScope.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';

export const managerOf = (object: StoredObject | null): string | undefined =>
  object?.metadata.annotations[MANAGER_ANNOTATION];

const describe = ({ kind, metadata }: StoredObject): string =>
  `${kind} ${metadata.namespace}/${metadata.name}`;

type Change = 'edit' | 'delete' | 'secret';

/** The name of a user's resource is known only in Kubernetes. */
const USER_COLUMNS = 'NAME:.metadata.name,USER:.spec.username,SECRET:.spec.passwordSecretKeyRef.name';
export const listUserResources = (namespace: string): string =>
  kubectl(namespace, 'get', 'mongodbusers', '-o', `custom-columns=${USER_COLUMNS}`);

function inKubernetes(object: StoredObject, change: Change): string {
  const { namespace, name, annotations } = object.metadata;
  if (isKind(object, 'MongoDB')) {
    if (annotations[KEPT_ANNOTATION] !== undefined)
      return 'its resource was deleted; apply it again with kubectl';
    const { kubernetesNamespace = namespace } = scopeOf(desiredFrom(object));
    return `${change} its resource: ${kubectl(kubernetesNamespace, change, 'mongodb', name)}`;
  }
  if (isKind(object, 'MongoDBUser')) {
    const action = change === 'secret' ? 'change the password Secret of' : change;
    return `${action} the resource of user ${object.spec.username}, which this lists: ${listUserResources(namespace)}`;
  }
  const plural = `${object.kind.toLowerCase()}s.belay.dev`;
  if (object.kind !== 'BackupStorage')
    return `it runs once, so create another resource like those in: ${kubectl(namespace, 'get', plural)}`;
  return change === 'secret'
    ? `change the Secret that its resource names: ${kubectl(namespace, 'describe', plural, name)}`
    : `edit its resource: ${kubectl(namespace, 'edit', plural, name)}`;
}

const managedError = (object: StoredObject, change: Change, subject = describe(object)): BelayError =>
  refused(
    `${subject} is managed by Ops Manager ${managerOf(object)}`,
    `without Kubernetes, use the Ops Manager API; otherwise ${inKubernetes(object, change)}`,
  );

/** `manager` is undefined for the REST API. */
export function checkManager(
  current: StoredObject | null,
  manager: string | undefined,
  change: Change = 'edit',
): void {
  if (current === null || managerOf(current) === manager) return;
  if (manager === undefined) throw managedError(current, change);
  throw permanent(
    'AlreadyExists',
    `${describe(current)} already exists outside this project`,
    'choose another name',
  );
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
    checkManager(object, manager, 'delete');
}

/** For the REST API. A project writes the credentials of its users and storages, and would not notice a change. */
export async function refuseManagedSecret(store: Store, namespace: string, name: string): Promise<void> {
  const user = await store.get({ kind: 'MongoDBUser', namespace, name });
  const storages = (await listAll(store, 'BackupStorage', { namespace })).filter(
    ({ spec }) => credentialsSecretOf(spec) === name || spec.encryption?.passwordSecretKeyRef.name === name,
  );
  const owner = [...(user === null ? [] : [user]), ...storages].find((one) => managerOf(one) !== undefined);
  if (owner !== undefined) throw managedError(owner, 'secret', `secret ${name} of ${describe(owner)}`);
}
