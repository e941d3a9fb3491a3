/** Sends BackupStorage, Backup and Restore resources to the control plane and mirrors their status. */
import { MINUTE } from '../../base/units.ts';
import type { BackupStorage } from '../../model/index.ts';
import { type Loose, listAt, mapAt, textAt, valueAt, withoutNulls } from '../../model/paths.ts';
import { hasStatus, ignoreNotFound } from '../http.ts';
import type { Project } from '../opsmanager/project.ts';
import { jobOutcome, storageNames, storageOutcome } from '../plan/backups.ts';
import { idOf, isDeleting, type KubeObject, RESOURCES } from '../plan/objects.ts';
import { failed, Halt, type Outcome, pending } from '../plan/status.ts';
import { databaseOf } from '../plan/users.ts';
import { check } from '../plan/validate.ts';
import { connect, type ProjectRef, projectRefOf, publishedDatabase, reconnect } from './connect.ts';
import { refuse, type Scope } from './scope.ts';

const DELETE_FILES_ANNOTATION = 'belay.dev/delete-files';

const savedRef = ({ status }: KubeObject): ProjectRef | undefined =>
  status?.['projectRef'] as ProjectRef | undefined;

/** A recreated Restore must run again, so its name in the control plane includes the UID. */
const remoteName = ({ kind, metadata: { name, uid } }: KubeObject): string =>
  kind === 'Restore' ? `${name.slice(0, 50).replace(/[.-]+$/, '')}-${uid.slice(0, 8)}` : name;

const pathOf = (resource: KubeObject): string =>
  `belay/${RESOURCES[resource.kind][1]}/${remoteName(resource)}`;

function requireBelay(project: Project): void {
  if (!project.isBelay)
    throw new Halt({
      phase: 'Unsupported',
      reason: 'Unsupported',
      message: 'Backups need a Belay control plane',
    });
}

async function open(scope: Scope, projectRef: ProjectRef): Promise<Project> {
  const { project } = await connect(scope, scope.resource, projectRef);
  requireBelay(project);
  await scope.setFinalizer(true);
  await scope.saveStatus({ projectRef });
  return project;
}

export async function publishStorage(scope: Scope, project: Project, name: string): Promise<Loose> {
  requireBelay(project);
  const storage = scope.get('BackupStorage', `${scope.namespace}/${name}`);
  if (storage === undefined)
    throw new Halt(pending('StorageMissing', `BackupStorage ${name} does not exist`));
  const { object, problems } = check(storage);
  refuse(problems, `BackupStorage ${name}: `);
  const { spec } = object as BackupStorage;
  const ref = spec.type === 'S3' ? spec.credentialsSecretRef : undefined;
  const credentials = ref && {
    accessKeyId: await scope.value('Secret', scope.namespace, ref.name, ref.accessKeyIdKey),
    secretAccessKey: await scope.value('Secret', scope.namespace, ref.name, ref.secretAccessKeyKey),
  };
  return scope.asLeader(project).putStorage(name, { spec, credentials });
}

export async function reconcileStorage(scope: Scope): Promise<Outcome> {
  const { resource } = scope;
  scope.validated();
  const ref = [
    ...scope.related('MongoDB', idOf(resource)).map(projectRefOf),
    ...scope.related('Backup', idOf(resource)).map(savedRef),
    savedRef(resource),
  ].find((candidate) => candidate?.id !== undefined);
  if (ref === undefined)
    return pending('NotUsed', 'Access is checked when a MongoDB names this storage in spec.backup');
  const stored = await publishStorage(scope, await open(scope, ref), resource.metadata.name);
  const status = mapAt(stored, 'status');
  scope.status['backups'] = status['backups'];
  scope.warnings.push(...listAt(status, 'warnings').map(String));
  return storageOutcome(
    status['observedGeneration'] === valueAt(stored, ['metadata', 'generation']) ? status : {},
  );
}

/** Reconciles a Backup or Restore. It is submitted once, and never again after the control plane has dropped it. */
export async function reconcileJob(scope: Scope): Promise<Outcome> {
  const { resource } = scope;
  const { kind, metadata, status = {} } = resource;
  scope.validated();
  const submitted = status['submittedGeneration'];
  if (submitted !== undefined && submitted !== metadata.generation)
    scope.warnings.push(`spec: changes have no effect after submission; create another ${kind}`);
  if (kind === 'Restore' && status['finishedAt'] !== undefined) return jobOutcome(status);
  const saved = submitted === undefined ? undefined : savedRef(resource);
  const project = await open(scope, saved ?? projectRefOf(publishedDatabase(scope, databaseOf(resource))));
  let stored = await project.call('GET', pathOf(resource)).catch(ignoreNotFound);
  if (stored === undefined && submitted !== undefined) {
    scope.status['state'] = kind === 'Backup' ? 'Missing' : 'Unknown';
    return failed('Gone', `The ${kind} has expired or was deleted in the control plane`);
  }
  if (submitted === undefined) {
    // Reporting an earlier backup as this one would promise data that it does not contain. The margin is for clock skew.
    if (
      Date.parse(textAt(stored, 'metadata', 'creationTimestamp') ?? '') <
      Date.parse(metadata.creationTimestamp) - MINUTE
    )
      return failed('NameConflict', `An earlier backup is named ${metadata.name}; choose another name`);
    stored = await submit(scope, project);
    await scope.saveStatus({ submittedGeneration: metadata.generation });
  }
  const remote = mapAt(withoutNulls(stored), 'status');
  Object.assign(scope.status, { stage: undefined, restorableUntil: undefined }, remote);
  scope.warnings.push(...listAt(remote, 'warnings').map(String));
  return jobOutcome(remote);
}

async function submit(scope: Scope, project: Project): Promise<Loose> {
  const { resource } = scope;
  for (const name of storageNames(resource)) await publishStorage(scope, project, name);
  const backup = scope.get('Backup', `${scope.namespace}/${textAt(resource.spec, 'backup') ?? ''}`);
  if (backup !== undefined && !['Succeeded', 'Failed'].includes(textAt(backup.status, 'phase') ?? ''))
    throw new Halt(pending('Waiting', `Waiting for Backup ${backup.metadata.name} to finish`));
  const undone = scope.get('Restore', `${scope.namespace}/${textAt(resource.spec, 'undo') ?? ''}`);
  try {
    const spec = {
      ...resource.spec,
      ...(undone && { undo: remoteName(undone) }),
      mongodbResourceRef: undefined,
      backupNamespace: undefined,
    };
    return await scope.asLeader(project).call('PUT', pathOf(resource), { spec });
  } catch (error) {
    if (resource.kind !== 'Restore' || !hasStatus(error, 400, 404)) throw error;
    // A Restore that was reported as failed must not replace the data later.
    Object.assign(scope.status, { state: 'Failed', finishedAt: new Date().toISOString() });
    throw new Halt(failed('Failed', `${error.message} (not retried; create another Restore)`));
  }
}

export async function finalizeJob(scope: Scope): Promise<void> {
  const { resource } = scope;
  const ref = savedRef(resource);
  const isBackup = resource.kind === 'Backup';
  if (ref === undefined || (isBackup && resource.status?.['submittedGeneration'] === undefined)) return;
  const keepFiles = isBackup && resource.metadata.annotations?.[DELETE_FILES_ANNOTATION] !== 'true';
  await scope.cleanUp(async () => {
    const project = scope.asLeader(await reconnect(scope, resource, ref));
    await project
      .call('DELETE', pathOf(resource) + (keepFiles ? '?keepFiles=true' : ''))
      .catch(ignoreNotFound);
    if ((await project.call('GET', pathOf(resource)).catch(ignoreNotFound)) !== undefined)
      throw new Halt(pending('Deleting', `Waiting for the control plane to delete the ${resource.kind}`));
  });
}

export async function finalizeStorage(scope: Scope): Promise<void> {
  const { resource } = scope;
  const user = scope.related('MongoDB', idOf(resource)).find((database) => !isDeleting(database));
  if (user !== undefined)
    throw new Halt(pending('InUse', `MongoDB ${user.metadata.name} still names this storage in spec.backup`));
  const ref = savedRef(resource);
  if (ref === undefined) return;
  await scope.cleanUp(async () => {
    const project = scope.asLeader(await reconnect(scope, resource, ref));
    await project
      .call('DELETE', pathOf(resource))
      .catch((error: unknown) =>
        hasStatus(error, 400, 409)
          ? scope.event('Normal', 'InUse', `The control plane keeps the storage: ${error.message}`)
          : ignoreNotFound(error),
      );
  });
}
