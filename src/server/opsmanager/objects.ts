/** The Belay objects that belong to a project. A namespace can also contain objects that the project must not use. */

import type { Problem } from '../../base/error.ts';
import { listAll } from '../../engine/listAll.ts';
import type { Store, StoredObject } from '../../engine/store.ts';
import type { MemberStatus } from '../../model/kinds/mongodbStatus.ts';
import { storageReferences } from '../../model/kinds/recoveryWindow.ts';
import { type Loose, textAt } from '../../model/schema/paths.ts';
import { knownStatus } from '../../mongodb/plan/status/status.ts';
import { PROJECT_LABEL, type ProcessAddress, type Project } from '../features/projects/projects.ts';
import { managerOf } from '../objects/managed.ts';
import { hasNewSource } from '../objects/restores.ts';

export type Owner = Pick<Project, 'id' | 'orgId' | 'namespace'>;

/** An organisation's projects share their storages, so that one can restore another's backups. */
export const managerFor = ({ id, orgId }: Owner, kind: string): string =>
  kind === 'BackupStorage' ? `organisation ${orgId}` : `project ${id}`;

export const owns = (owner: Owner, object: StoredObject): boolean =>
  managerOf(object) === managerFor(owner, object.kind);

export const metadataFor = ({ id, namespace }: Owner, name: string): Loose => ({
  name,
  namespace,
  labels: { [PROJECT_LABEL]: id },
});

/** The Secret with the key of the replica set that the project's database adopts. */
export const adoptedKeySecret = ({ id }: Owner): string => `adopted-keyfile-${id}`;

/** The Secret with the connection string of the source that the project's database is migrated from. */
export const migrationSourceSecret = ({ id }: Owner): string => `migration-source-${id}`;

export async function ownObject<Kind extends string>(
  store: Pick<Store, 'get'>,
  owner: Owner,
  kind: Kind,
  name: string | null,
): Promise<StoredObject<Kind> | null> {
  const object = name === null ? null : await store.get({ kind, namespace: owner.namespace, name });
  return object !== null && owns(owner, object) ? object : null;
}

export const databaseOf = (
  store: Pick<Store, 'get'>,
  project: Project,
): Promise<StoredObject<'MongoDB'> | null> => ownObject(store, project, 'MongoDB', project.database);

export const memberOf = (
  database: StoredObject | null,
  { hostname, port }: ProcessAddress,
): MemberStatus | undefined =>
  knownStatus(database?.status)?.members.find((member) => member.host === hostname && member.port === port);

export async function ownObjects<Kind extends string>(
  store: Store,
  owner: Owner,
  kind: Kind,
): Promise<readonly StoredObject<Kind>[]> {
  const filter = { namespace: owner.namespace, labelSelector: `${PROJECT_LABEL}=${owner.id}` };
  return (await listAll(store, kind, filter)).filter((object) => owns(owner, object));
}

export async function storageProblems(
  store: Store,
  owner: Owner,
  path: string,
  name: string | undefined,
): Promise<readonly Problem[]> {
  if (name === undefined || (await ownObject(store, owner, 'BackupStorage', name)) !== null) return [];
  return [{ path, message: `BackupStorage ${name} does not exist in this project; create it first` }];
}

/** A project can restore the backups on its storages. */
export async function sourceProblems(
  store: Store,
  owner: Owner,
  path: string,
  name: string | undefined,
  namespace = owner.namespace,
): Promise<readonly Problem[]> {
  if (name === undefined) return [];
  if (namespace !== owner.namespace)
    return [{ path, message: `must be a Backup in namespace ${owner.namespace}` }];
  const backup = await store.get({ kind: 'Backup', namespace, name });
  const storage = await ownObject(store, owner, 'BackupStorage', backup?.status?.storage ?? null);
  return storage === null
    ? [{ path, message: `Backup ${name} does not exist on a storage of this project` }]
    : [];
}

/** The backup of a clone is needed only at its creation. */
export async function referenceProblems(
  store: Store,
  owner: Owner,
  spec: unknown,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  const source = hasNewSource(spec, current) ? textAt(spec, 'dataSource', 'backup') : undefined;
  const found = await Promise.all([
    ...storageReferences(spec).map(({ path, name }) => storageProblems(store, owner, path, name)),
    sourceProblems(store, owner, 'spec.dataSource.backup', source, textAt(spec, 'dataSource', 'namespace')),
  ]);
  return found.flat();
}
