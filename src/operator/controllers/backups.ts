/** Sends BackupStorages and jobs (Backup, Restore, RestoreDrill, Operation) to the control plane and mirrors their status. */

import type { Input } from '../../api/client.ts';
import type { ApiObject } from '../../api/objects.ts';
import type { OpsManager } from '../../api/opsManager.ts';
import { MINUTE } from '../../base/units.ts';
import type { BackupStorage } from '../../model/index.ts';
import { REPLACE_PASSWORD_ANNOTATION } from '../../model/kinds/storagePassword.ts';
import { type Loose, mapAt, textAt, withoutNulls } from '../../model/schema/paths.ts';
import { hasStatus, ignoreNotFound, messageOf } from '../http.ts';
import type { Project, PublishedStorage } from '../opsmanager/project.ts';
import { finishedStatus, jobOutcome, storageNames, storageOutcome } from '../plan/backups.ts';
import { hashOf } from '../plan/certificates.ts';
import {
  changesDatabase,
  cutoverObstacle,
  hasLostDatabase,
  mayBeEarly,
  remainingLimit,
  whyObsolete,
} from '../plan/jobs.ts';
import { idOf, isDeleting, type KubeObject, RESOURCES } from '../plan/objects.ts';
import { DEFAULT_PROJECT } from '../plan/recoveryResources.ts';
import type { Resource, ResourceStatus } from '../plan/shapes.ts';
import { failed, Halt, type Outcome, pending } from '../plan/status.ts';
import { databaseOf } from '../plan/users.ts';
import { check } from '../plan/validate.ts';
import { connect, type ProjectRef, projectRefOf, publishedDatabase, reconnect } from './connect.ts';
import { refuse, type Scope } from './scope.ts';

const DELETE_FILES_ANNOTATION = 'belay.dev/delete-files';

/** Status fields that the control plane removes again. */
const TRANSIENT = [
  'stage',
  'progress',
  'restorableUntil',
  'rangeEndReason',
  'rangeEndCode',
  'latest',
  'uncertainTimes',
  'currentMember',
  'releasedPod',
  'attempts',
  'nextTryAt',
  'undoUntil',
  'undoNote',
  'safetyBackup',
];

const CLEARED: Loose = Object.fromEntries(TRANSIENT.map((field) => [field, undefined]));

const savedRef = ({ status }: KubeObject): ProjectRef | undefined =>
  status?.['projectRef'] as ProjectRef | undefined;

/** A recreated job must run again, so its name in the control plane includes the UID. */
const remoteName = ({ kind, metadata: { name, uid } }: KubeObject): string =>
  kind === 'Backup' || kind === 'BackupStorage'
    ? name
    : `${name.slice(0, 50).replace(/[.-]+$/, '')}-${uid.slice(0, 8)}`;

type JobKind = 'Backup' | 'Restore' | 'RestoreDrill' | 'Operation';
type Job = ApiObject<JobKind>;

const jobPath = ({ kind }: Resource): `belay/${Lowercase<JobKind>}s/{name}` =>
  `belay/${RESOURCES[kind as JobKind][1]}/{name}`;
const named = (resource: Resource): { params: { name: string } } => ({
  params: { name: remoteName(resource) },
});
const getJob = (project: Project, resource: Resource): Promise<Job | undefined> =>
  project.belay(`GET ${jobPath(resource)}`, named(resource)).catch(ignoreNotFound);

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

export async function publishStorage(
  scope: Scope,
  project: Project,
  name: string,
): Promise<PublishedStorage> {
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
  const single = spec.type === 'S3' || spec.type === 'Filesystem' ? undefined : spec.credentialsSecretRef;
  const credential = single && (await scope.value('Secret', scope.namespace, single.name, single.key));
  const key = spec.encryption?.passwordSecretKeyRef;
  const password = key && (await scope.value('Secret', scope.namespace, key.name, key.key));
  const secret = key && (await scope.content('Secret', `${scope.namespace}/${key.name}`));
  const published = await scope.asLeader(project).putStorage(name, {
    spec,
    credentials,
    ...(single && { credential }),
    ...(key && { password }),
    ...(secret?.metadata.annotations?.[REPLACE_PASSWORD_ANNOTATION] === 'true' && {
      passwordChange: 'Replace',
    }),
  });
  if (published.refusal !== undefined && scope.resource.kind !== 'BackupStorage')
    scope.warnings.push(published.refusal);
  return published;
}

export async function reconcileStorage(scope: Scope): Promise<Outcome> {
  const { resource } = scope;
  scope.validated();
  const databases = scope.related('MongoDB', idOf(resource)).map(projectRefOf);
  const earlier = [...scope.related('Backup', idOf(resource)), resource].flatMap(
    (one) => savedRef(one) ?? [],
  );
  const ref = databases.find(({ id }) => id !== undefined) ?? ownProject(scope, databases[0] ?? earlier[0]);
  if (ref === undefined)
    return pending(
      'NotUsed',
      'Name this storage in spec.backup of a MongoDB, or set its spec.opsManager.configMapRef.name and spec.credentials',
    );
  const project = await open(scope, ref);
  const { stored, refusal } = await publishStorage(scope, project, resource.metadata.name).catch(
    (error: unknown) => {
      // A control plane that lost its store has lost the project too.
      if (hasStatus(error, 404)) scope.context.sessions.delete(resource.metadata.uid);
      throw error;
    },
  );
  const { status, metadata } = stored;
  scope.status['backups'] = status?.backups;
  scope.warnings.push(...(status?.warnings ?? []));
  if (refusal !== undefined) return failed('PasswordRefused', refusal);
  const outcome = storageOutcome(status && status.observedGeneration === metadata.generation ? status : {});
  return outcome.ready ? ((await showContents(scope, project)) ?? outcome) : outcome;
}

/** No MongoDB can have this name, so the project stays empty. */
const STORAGES_PROJECT = 'backup.storages';

/** The project of a storage that no deployed database uses. Storages are shared by the projects of an organization. */
function ownProject(scope: Scope, database: ProjectRef | undefined): ProjectRef | undefined {
  const given = projectRefOf(scope.resource);
  const configMap = given.configMap || database?.configMap || DEFAULT_PROJECT.configMap;
  const credentials = given.credentials || database?.credentials || DEFAULT_PROJECT.credentials;
  return given.configMap === '' && scope.get('ConfigMap', `${scope.namespace}/${configMap}`) === undefined
    ? undefined
    : { database: STORAGES_PROJECT, configMap, credentials, id: undefined };
}

/** Returns an outcome only while there is no listing to show. Changing an annotation lists the storage again. */
async function showContents(scope: Scope, project: Project): Promise<Outcome | undefined> {
  const { metadata, status } = scope.resource;
  const revision = hashOf(JSON.stringify(metadata.annotations ?? {}));
  try {
    const input = { ...named(scope.resource), query: { revision } };
    const { results: contents, totalCount } = await project.belay(
      'GET belay/backupstorages/{name}/contents',
      input,
    );
    scope.status['contents'] = contents;
    if (totalCount !== contents.length)
      scope.warnings.push(`status.contents has the newest ${contents.length} of ${totalCount} backups`);
  } catch (error) {
    if (!hasStatus(error, 409)) return ignoreNotFound(error);
    if (status?.['contents'] === undefined) return pending('Listing', error.message);
  }
  return undefined;
}

/** Reconciles a job. It is submitted once, and never again after the control plane has dropped it. */
export async function reconcileJob(scope: Scope): Promise<Outcome> {
  const { resource } = scope;
  const { kind, metadata, status = {} } = resource;
  scope.validated();
  const submitted = status['submittedGeneration'];
  if (submitted !== undefined && submitted !== metadata.generation)
    scope.warnings.push(`spec: changes have no effect after submission; create another ${kind}`);
  const saved = submitted === undefined ? undefined : savedRef(resource);
  if (kind !== 'Backup' && status['finishedAt'] !== undefined)
    return kind === 'Restore' && saved !== undefined ? followKeptData(scope, saved) : jobOutcome(status);
  if (changesDatabase(resource)) await checkPreconditions(scope);
  const project = await open(scope, saved ?? projectRefOf(publishedDatabase(scope, databaseOf(resource))));
  const stored = await readJob(project, resource).catch((error: unknown) => {
    if (kind !== 'Backup' || status['phase'] !== 'Succeeded') throw error;
    scope.warnings.push(`the status may be out of date: ${messageOf(error)}`);
    throw new Halt(jobOutcome(status));
  });
  if (stored === undefined && submitted !== undefined) {
    Object.assign(scope.status, CLEARED, { state: kind === 'Backup' ? 'Missing' : 'Unknown' });
    return failed('Gone', `The ${kind} has expired or was deleted in the control plane`);
  }
  if (submitted === undefined) {
    // Reporting an earlier backup as this one would promise data that it does not contain. The margin is for clock skew.
    if (
      Date.parse(stored?.metadata.creationTimestamp ?? '') <
      Date.parse(metadata.creationTimestamp) - MINUTE
    )
      return failed('NameConflict', `An earlier backup is named ${metadata.name}; choose another name`);
    // The remaining limit differs at each attempt, and the spec of a stored job cannot change.
    const created = (changesDatabase(resource) && stored) || (await submit(scope, project));
    // A cancellation has no object in the control plane to read its result from later.
    await scope.saveStatus({
      submittedGeneration: metadata.generation,
      ...(isCancellation(resource) && created.status),
    });
    return mirror(scope, statusIn(created));
  }
  return mirror(scope, statusIn(stored));
}

/** A job that was reported as failed must not change the database later. */
function finalFailure(scope: Scope, message: string): Halt {
  Object.assign(scope.status, { state: 'Failed', finishedAt: new Date().toISOString() });
  return new Halt(failed('Failed', `${message} (not retried; create another ${scope.resource.kind})`));
}

/** Halts while a job must wait, and ends one that must no longer start. */
async function checkPreconditions(scope: Scope): Promise<void> {
  const { resource } = scope;
  const database = scope.get('MongoDB', databaseOf(resource));
  const isSubmitted = resource.status?.['submittedGeneration'] !== undefined;
  const reason = whyObsolete(resource, database, Date.now());
  if (reason !== undefined && (await withdraw(scope, hasLostDatabase(resource, database))))
    throw finalFailure(scope, `${reason}; nothing was changed`);
  if (isSubmitted || database === undefined) return;
  if (!isDeleting(database) && resource.status?.['databaseUid'] === undefined)
    await scope.saveStatus({ databaseUid: database.metadata.uid });
  const obstacle = cutoverObstacle(resource, database);
  if (obstacle !== undefined) throw new Halt(pending('Waiting', obstacle));
}

/** Returns whether the job is known not to begin. One that waits in the control plane is deleted there if `deletesWaiting`. */
async function withdraw(scope: Scope, deletesWaiting: boolean): Promise<boolean> {
  const { resource } = scope;
  const ref = savedRef(resource);
  if (ref === undefined) return true;
  const project = await reconnect(scope, resource, ref);
  const stored = await getJob(project, resource);
  if (stored === undefined) return resource.status?.['submittedGeneration'] === undefined;
  if (!deletesWaiting || (textAt(stored.status, 'state') ?? 'Waiting') !== 'Waiting') return false;
  await scope.asLeader(project).belay(`DELETE ${jobPath(resource)}`, { ...named(resource), query: {} });
  return true;
}

/** Undefined if the project does not have the job. Fails while a control plane that lost its store lacks the project too. */
async function readJob(project: Project, resource: Resource): Promise<Job | undefined> {
  const job = await getJob(project, resource);
  if (job !== undefined) return job;
  await project.call('GET', '');
  // The project may have been recovered between the two requests.
  return getJob(project, resource);
}

const statusIn = (job: { readonly status?: Loose } | undefined): Loose => mapAt(withoutNulls(job?.status));

function mirror(scope: Scope, remote: ResourceStatus): Outcome {
  Object.assign(scope.status, CLEARED, remote);
  scope.warnings.push(...(remote.warnings ?? []));
  return jobOutcome(remote);
}

/** The data for the undo of a finished Restore expires, or is deleted. */
async function followKeptData(scope: Scope, ref: ProjectRef): Promise<Outcome> {
  const { resource } = scope;
  const { status = {} } = resource;
  try {
    const project = await reconnect(scope, resource, ref);
    const stored = await readJob(project, resource);
    return mirror(scope, finishedStatus(status, stored && statusIn(stored)));
  } catch (error) {
    if (status['undoUntil'] !== undefined)
      scope.warnings.push(`undoUntil may be out of date: ${messageOf(error)}`);
    return jobOutcome(status);
  }
}

const isCancellation = ({ kind, spec }: KubeObject): boolean =>
  kind === 'Operation' && spec?.['type'] === 'Cancel';

/** A drill takes the settings that it lacks from `spec.backup.drill` of its database. */
function defaultsOf(scope: Scope): Loose {
  if (scope.resource.kind !== 'RestoreDrill') return {};
  const { cron: _, ...settings } = mapAt(
    scope.get('MongoDB', databaseOf(scope.resource))?.spec,
    'backup',
    'drill',
  );
  return settings;
}

async function submit(scope: Scope, project: Project): Promise<{ readonly status?: Loose }> {
  const { resource } = scope;
  for (const name of storageNames(resource)) await publishStorage(scope, project, name);
  const backup = scope.get('Backup', `${scope.namespace}/${textAt(resource.spec, 'backup') ?? ''}`);
  if (
    backup !== undefined &&
    resource.kind !== 'Operation' &&
    !['Succeeded', 'Failed'].includes(backup.status?.phase ?? '')
  )
    throw new Halt(pending('Waiting', `Waiting for Backup ${backup.metadata.name} to finish`));
  const undone = scope.get('Restore', `${scope.namespace}/${resource.spec?.undo ?? ''}`);
  const resumed = scope.get('Restore', `${scope.namespace}/${textAt(resource.spec, 'restore') ?? ''}`);
  try {
    if (isCancellation(resource)) {
      const cancelled = scope.get('Operation', `${scope.namespace}/${resource.spec?.operation ?? ''}`);
      const request = { ...resource.spec, ...(cancelled && { operation: remoteName(cancelled) }) };
      const body = request as Input<OpsManager['POST belay/cancellations']>['body'];
      return await scope.asLeader(project).belay('POST belay/cancellations', { body });
    }
    const spec = {
      ...defaultsOf(scope),
      ...resource.spec,
      ...remainingLimit(resource, Date.now()),
      ...(undone && { undo: remoteName(undone) }),
      ...(resumed && { restore: remoteName(resumed) }),
      mongodbResourceRef: undefined,
      backupNamespace: undefined,
    };
    return await scope
      .asLeader(project)
      .belay(`PUT ${jobPath(resource)}`, { ...named(resource), body: { spec } });
  } catch (error) {
    if (resource.kind === 'Backup' || !hasStatus(error, 400, 404)) throw error;
    const database = scope.get('MongoDB', databaseOf(resource));
    const storage = scope.get(
      'BackupStorage',
      `${scope.namespace}/${textAt(database?.spec, 'backup', 'storage')}`,
    );
    if (mayBeEarly(resource, { database, backup, storage }))
      throw new Halt(pending('Waiting', error.message));
    throw finalFailure(scope, error.message);
  }
}

export async function finalizeJob(scope: Scope): Promise<void> {
  const { resource } = scope;
  const ref = savedRef(resource);
  const isBackup = resource.kind === 'Backup';
  if (ref === undefined || (isBackup && resource.status?.['submittedGeneration'] === undefined)) return;
  const deletesFiles = resource.metadata.annotations?.[DELETE_FILES_ANNOTATION] === 'true';
  const query = {
    ...(isBackup && !deletesFiles && { keepFiles: true }),
    ...(resource.kind === 'Restore' && deletesFiles && { discardUndo: true }),
  };
  await scope.cleanUp(async () => {
    const project = scope.asLeader(await reconnect(scope, resource, ref));
    try {
      await project.belay(`DELETE ${jobPath(resource)}`, { ...named(resource), query }).catch(ignoreNotFound);
    } catch (error) {
      const until = hasStatus(error, 409) && textAt((await getJob(project, resource))?.status, 'undoUntil');
      if (!until) throw error;
      // A prune of GitOps deletes a Restore as soon as it leaves the repository.
      const message = `The replaced data stays until ${until}, for a Restore with undo: ${remoteName(resource)}. To release it sooner, delete that restore with Belay's command line`;
      return scope.event('Normal', 'InUse', message);
    }
    if ((await getJob(project, resource)) !== undefined)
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
      .belay('DELETE belay/backupstorages/{name}', named(resource))
      .catch((error: unknown) =>
        hasStatus(error, 400, 409)
          ? scope.event('Normal', 'InUse', `The control plane keeps the storage: ${error.message}`)
          : ignoreNotFound(error),
      );
  });
}
