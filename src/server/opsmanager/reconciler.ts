/** Writes the objects of each project's automation config. The lease holder does it, so a crash loses no accepted PUT. */

import { belay } from '../../base/commandLine.ts';
import { equalValues } from '../../base/equal.ts';
import { BelayError, hasCode, ignoring, refused } from '../../base/error.ts';
import { LOSS_KINDS } from '../../base/lossKinds.ts';
import { waitingPeriod } from '../../base/periods.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { Engine } from '../../engine/engine.ts';
import { keyOf } from '../../engine/informer.ts';
import type { StoredObject } from '../../engine/store.ts';
import { booleanAt, type Loose } from '../../model/schema/paths.ts';
import { namedSecretPrefix } from '../../mongodb/effects/core/names.ts';
import { databaseKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { derivedId } from '../core/records.ts';
import type { ApiDeps } from '../deps.ts';
import { createOperation } from '../features/operations/service.ts';
import { ApiError, problemText } from '../features/projects/errors.ts';
import {
  PROJECT_KIND,
  PROJECT_LABEL,
  type Project,
  type ProjectStatus,
  projectKey,
  projectOf,
  readProject,
} from '../features/projects/projects.ts';
import { pruneConfigs, readPublished } from '../features/projects/published.ts';
import { deleteObject } from '../objects/deletion.ts';
import { applyDocument } from '../objects/objects.ts';
import { admitOperation, completed } from '../objects/operationDocuments.ts';
import { applySecret } from '../objects/secretDocuments.ts';
import {
  adoptedKeySecret,
  databaseOf,
  managerFor,
  migrationSourceSecret,
  ownObject,
  ownObjects,
} from './objects.ts';
import { runRequests } from './processOperations.ts';
import { automationStatus, observeProject, RAISE_FCV } from './status.ts';
import { documentFor, type Translation, translate } from './translate.ts';

const RETRY_REFUSED: Millis = waitingPeriod(30 * SECOND);
/** A config is published only if it accepts its losses. */
const PUBLISHED_LOSSES = LOSS_KINDS;

interface Work {
  readonly deps: ApiDeps;
  readonly project: Project;
  /** Object writes are not fenced, so this is called before each. */
  readonly checkLease: () => void;
}

/** The engine must cache PROJECT_KIND. A project that has reached its goal costs no read. */
export function reconcileProjects(deps: ApiDeps, engine: Engine): void {
  /** Projects whose database was deleted, which leaves its users behind. */
  const orphaned = new Set<string>();
  engine.add({
    kind: PROJECT_KIND,
    reconcile: (uid) => reconcile(deps, engine, uid, orphaned.delete(uid)),
  });
  engine.informer.onChange(({ before, after }) => {
    const id = (after ?? before)?.metadata.labels[PROJECT_LABEL];
    const uid = id && engine.informer.get(projectKey(id))?.metadata.uid;
    if (!uid) return;
    if (after === null && before?.kind === 'MongoDB') orphaned.add(uid);
    engine.wake(PROJECT_KIND, uid);
  });
  for (const { metadata } of engine.informer.all(PROJECT_KIND)) engine.wake(PROJECT_KIND, metadata.uid);
}

async function reconcile(
  deps: ApiDeps,
  engine: Engine,
  uid: string,
  orphaned: boolean,
): Promise<Millis | null> {
  const cached = engine.informer.byUid(uid, PROJECT_KIND);
  const fence = engine.leases.fence(uid);
  if (cached === null || fence === null) return null;
  const known = projectOf(cached);
  if (orphaned) await deleteOrphanedUsers(deps, known);
  if (known.status.achieved.version === known.goal.version) return null;
  const project = await readProject(deps.store, known.id);
  if (project === null) return null;
  const checkLease = (): void => {
    if (!equalValues(engine.leases.fence(uid), fence))
      throw new BelayError('LeaseLost', `the lease of project ${project.id} was lost`);
  };
  const status = await advance({ deps, project, checkLease }).catch((error) => afterFailure(project, error));
  if (!equalValues(status, project.status))
    await deps.store.commit({ fence, status: [{ key: keyOf(cached), uid, value: status }] });
  const unfinished = status.failure !== null || status.appliedVersion !== project.goal.version;
  return unfinished ? deps.clock.now() + RETRY_REFUSED : null;
}

/** Admission can refuse a document that it accepted at the PUT, if the database has changed since. */
function afterFailure({ goal, status }: Project, error: unknown): ProjectStatus {
  const failed = (...parts: readonly (string | undefined)[]): ProjectStatus => ({
    ...status,
    failure: { version: goal.version, message: parts.filter(Boolean).join('; ') },
  });
  if (error instanceof ApiError) return failed(error.message);
  if (error instanceof BelayError && error.retry === 'never' && error.code !== 'Conflict')
    return failed(error.message, ...error.problems.map(problemText), error.fix);
  if (hasCode(error, 'Conflict')) return status;
  throw error;
}

async function advance(work: Work): Promise<ProjectStatus> {
  const { deps, project } = work;
  const { version, processes } = project.goal;
  const applied = project.status.appliedVersion === version ? {} : await applyConfig(work);
  const written = { ...project.status, ...applied };
  const status = {
    ...written,
    ...(await runRequests(deps, { ...project, status: written }, work.checkLease)),
  };
  const observation = await observeProject(deps, { ...project, status });
  const { ready, reason } = automationStatus(observation).belay;
  if (reason === RAISE_FCV && observation.database !== null) await raiseFcv(work, observation.database);
  return ready ? { ...status, achieved: { version, processes: processes.map(({ name }) => name) } } : status;
}

async function applyConfig(work: Work): Promise<Partial<ProjectStatus>> {
  const { deps, project } = work;
  // The config of a restored project may be outdated. Only the removal of a deployment continues.
  if (project.goal.restored && project.goal.processes.length > 0)
    return { appliedVersion: project.goal.version };
  const { config } = await readPublished(deps, project);
  await pruneConfigs(deps, project);
  const translation = translate(config, project);
  await storeSecrets(work, translation);
  if (translation !== null) return applyDeployment(work, translation);
  const database = await databaseOf(deps.store, project);
  work.checkLease();
  if (database?.metadata.deletionTimestamp === null)
    await deleteObject(deps, keyOf(database), {
      keepVolumes: booleanAt(config, 'belay', 'deleteData') !== true,
      acceptLoss: PUBLISHED_LOSSES,
      manager: managerFor(project, 'MongoDB'),
    });
  return { appliedVersion: project.goal.version, users: [] };
}

async function storeSecrets(
  { deps, project, checkLease }: Work,
  translation: Translation | null,
): Promise<void> {
  const { namespace } = project;
  for (const name of [adoptedKeySecret(project), migrationSourceSecret(project)]) {
    const values = translation?.secrets[name] ?? {};
    const prefix = namedSecretPrefix(namespace, name);
    checkLease();
    if (Object.keys(values).length > 0)
      await applySecret(deps, { namespace, name, values }, { dryRun: false, by: null });
    else if ((await deps.secrets.list(prefix)).length > 0) await deps.secrets.delete(prefix);
  }
}

async function applyDeployment(
  { deps, project, checkLease }: Work,
  translation: Translation,
): Promise<Partial<ProjectStatus>> {
  const { namespace } = project;
  const { exactVersion } = translation;
  const apply = async (document: Loose): Promise<void> => {
    checkLease();
    const manager = managerFor(project, 'MongoDB');
    await applyDocument(deps, document, namespace, {
      dryRun: false,
      by: null,
      manager,
      exactVersion,
      acceptLoss: PUBLISHED_LOSSES,
    });
  };
  await apply(documentFor(translation, await ownObject(deps.store, project, 'MongoDB', translation.name)));
  const stored = (await ownObjects(deps.store, project, 'MongoDBUser')).filter(
    (user) => databaseKeyOf(user).name === translation.name,
  );
  const wanted = new Set(translation.users.map(({ name }) => name));
  // A user that is added again is recreated once its deletion has finished.
  const returning = stored.flatMap(({ metadata: m }) =>
    m.deletionTimestamp && wanted.has(m.name) ? m.name : [],
  );
  for (const { name, document, secretValues: values } of translation.users) {
    if (returning.includes(name)) continue;
    checkLease();
    await applySecret(deps, { namespace, name, values }, { dryRun: false, by: null });
    await apply(document);
  }
  const removed = stored.filter(({ metadata }) => !wanted.has(metadata.name));
  for (const user of removed) {
    checkLease();
    await deleteUser(deps, user);
  }
  const users = [...wanted, ...removed.map(({ metadata }) => metadata.name)];
  return { users, ...(returning.length === 0 && { appliedVersion: project.goal.version }) };
}

async function deleteUser({ store, secrets }: ApiDeps, user: StoredObject): Promise<void> {
  await secrets.delete(namedSecretPrefix(user.metadata.namespace, user.metadata.name));
  await store.update(keyOf(user), { delete: true }).catch(ignoring('NotFound'));
}

export async function deleteOrphanedUsers(deps: ApiDeps, project: Project): Promise<void> {
  for (const user of await ownObjects(deps.store, project, 'MongoDBUser'))
    if ((await ownObject(deps.store, project, 'MongoDB', databaseKeyOf(user).name)) === null)
      await deleteUser(deps, user);
}

/** Creates one Operation per config version. */
async function raiseFcv({ deps, project, checkLease }: Work, { metadata }: StoredObject): Promise<void> {
  const { namespace, goal } = project;
  const name = `${metadata.name}-raise-fcv-${derivedId(metadata.uid, goal.version).slice(0, 6)}`;
  const existing = await deps.store.get({ kind: 'Operation', namespace, name });
  if (['Failed', 'Cancelled'].includes(existing?.status?.state ?? ''))
    throw refused(
      `operation ${name} did not succeed: ${existing?.status?.message}`,
      `run ${belay(namespace, 'raise-fcv', metadata.name)}`,
    );
  if (existing !== null) return;
  const spec = {
    type: RAISE_FCV,
    mongodbResourceRef: { name: metadata.name },
    version: goal.featureCompatibilityVersion,
  };
  const admitted = await admitOperation(deps, completed({ metadata: { name }, spec }, namespace));
  await createOperation(deps, admitted, managerFor(project, 'Operation'), { limited: false, checkLease });
}
