/** Keeps each database's recovery record in a Secret, and hands it to a control plane that has lost its store. */
import { commandLine } from '../../base/commandLine.ts';
import { MINUTE } from '../../base/units.ts';
import { hasStatus, ignoreNotFound, messageOf } from '../http.ts';
import { OpsManagerClient } from '../opsmanager/client.ts';
import { isRestored, type Project } from '../opsmanager/project.ts';
import { ownershipConflict } from '../plan/apply.ts';
import { idOf, type KubeObject, type Manifest, ownerLabels } from '../plan/objects.ts';
import type { Content } from '../plan/shapes.ts';
import { failed, Halt, type Outcome } from '../plan/status.ts';
import { projectRefOf, readConnection } from './connect.ts';
import { decodeSecret } from './reader.ts';
import { encodeSecret, type Scope } from './scope.ts';

type Reconcile = (scope: Scope) => Promise<Outcome>;

const MANUAL = 'docs/tasks/control-plane-backup.md#on-kubernetes';

/** The Secret has no owner: like the claims, it outlives the resource. */
const secretOf = ({ metadata: { namespace, name } }: KubeObject): Manifest => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { namespace, name: `${name}-recovery-record`, labels: ownerLabels(name) },
});

const readSecret = (scope: Scope): Promise<Content | undefined> =>
  scope.content('Secret', idOf(secretOf(scope.resource)));

export function withRecoveryRecord(reconcile: Reconcile): Reconcile {
  const savedAt = new WeakMap<Project, number>();
  return async (scope) => {
    const { uid } = scope.resource.metadata;
    const { sessions } = scope.context;
    // A resource that is applied again on retained claims must not get a new project.
    const isNew = projectRefOf(scope.resource).id === undefined && !sessions.has(uid);
    if (isNew && scope.related('PersistentVolumeClaim', idOf(scope.resource)).length > 0)
      await recover(scope);
    const outcome = await reconcile(scope).catch(async (error) => {
      const missing =
        hasStatus(error, 404) || (error instanceof Halt && error.outcome.reason === 'ProjectChanged');
      if (!missing || !(await recover(scope))) throw error;
      return reconcile(scope);
    });
    const project = sessions.get(uid)?.project;
    if (project?.isBelay && (outcome.ready || Date.now() - (savedAt.get(project) ?? 0) > MINUTE))
      await save(scope, project).then(
        () => savedAt.set(project, Date.now()),
        (error) => {
          if (hasStatus(error, 409, 412)) throw error;
          scope.warnings.push(`the recovery record is out of date: ${messageOf(error)}`);
        },
      );
    return outcome;
  };
}

/** Reads the config. A restored control plane first gets the record, which is usually newer than its backup. */
export async function readWithRecord(scope: Scope, project: Project): ReturnType<Project['read']> {
  const stored = await project.read();
  const secret = isRestored(stored.config) ? await readSecret(scope) : undefined;
  const record = secret?.data?.record;
  if (record === undefined || decodeSecret(secret)['projectId'] !== project.id) return stored;
  const { connection } = await readConnection(scope, scope.namespace, projectRefOf(scope.resource));
  await importRecord(scope, new OpsManagerClient(connection), record).catch((error) => {
    if (!hasStatus(error, 400)) throw error;
    return scope.event(
      'Warning',
      'RecoveryRecordRefused',
      `Continuing from the state backup: ${error.message}`,
    );
  });
  return project.read();
}

async function importRecord(scope: Scope, client: OpsManagerClient, record: string): Promise<void> {
  const call = scope.asLeader(client).routes();
  const { imported } = await call('POST /belay/recoveryRecords', { body: { record } });
  const { name } = secretOf(scope.resource).metadata;
  if (imported)
    await scope.event(
      'Warning',
      'ProjectRecovered',
      `Recovered the control plane's state of this database from Secret ${name}`,
    );
}

/** For a database whose data is deleted. */
export async function deleteRecord(scope: Scope): Promise<void> {
  const header = secretOf(scope.resource);
  const stored = scope.get('Secret', idOf(header));
  if (stored !== undefined && ownershipConflict(stored, header) === undefined)
    await scope.writer.delete(stored);
}

async function save(scope: Scope, project: Project): Promise<void> {
  const stored = await readSecret(scope);
  const header = secretOf(scope.resource);
  const conflict = stored && ownershipConflict(stored, header);
  if (conflict !== undefined) throw new Halt(conflict);
  const known = decodeSecret(stored)['version'] ?? '';
  const answer = await project.belay('GET belay/recoveryRecord', { query: { known } });
  const { version, record } = answer ?? {};
  if (version === undefined || record === undefined) return;
  // The record is already in base64.
  const data = { ...encodeSecret({ version, projectId: project.id }), record };
  scope.context.cache.record(
    await (stored === undefined
      ? scope.writer.create({ ...header, data })
      : scope.writer.patch(stored, { data })),
  );
}

/** Returns whether the project was missing and has been imported. Halts if it is missing and cannot be. */
async function recover(scope: Scope): Promise<boolean> {
  const { resource, namespace } = scope;
  const ref = projectRefOf(resource);
  const secret = await readSecret(scope);
  const { name } = secretOf(resource).metadata;
  const recorded = decodeSecret(secret)['projectId'];
  const id = ref.id ?? recorded;
  if (id === undefined) return false;
  const { connection } = await readConnection(scope, namespace, ref);
  const client = new OpsManagerClient(connection);
  await client.send('GET', '/orgs?itemsPerPage=1');
  if (
    !client.isBelay ||
    (await client.send('GET', `/groups/${encodeURIComponent(id)}`).catch(ignoreNotFound))
  )
    return false;

  const lost = (cause: string, fix: string): Halt =>
    new Halt(
      failed(
        'ProjectLost',
        `The control plane at ${connection.baseUrl} does not have project ${id}, and ${cause}. The members and their data are not touched. If baseUrl was changed, change it back. Otherwise ${fix}; see ${MANUAL}`,
      ),
    );
  const otherwise = 'restore a state backup with helm upgrade --set server.restoreMode=true';
  const record = secret?.data?.record;
  if (record === undefined || recorded !== id)
    throw lost(
      `Secret ${name} has no record of it`,
      `apply a copy of that Secret with ${commandLine('kubectl', '-n', namespace, 'apply', '-f', 'FILE')}, or ${otherwise}`,
    );
  await importRecord(scope, client, record).catch((error) => {
    if (!hasStatus(error, 400, 404, 409)) throw error;
    throw lost(
      `refuses Secret ${name}: ${error.message}`,
      error.status === 400 ? `give the control plane its previous master key, or ${otherwise}` : otherwise,
    );
  });
  return true;
}
