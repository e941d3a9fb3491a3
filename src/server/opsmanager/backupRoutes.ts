/** A project's BackupStorages, Backups, Restores and RestoreDrills, for clients that have only an Ops Manager key. */

import { z } from 'zod';
import { acceptLoss } from '../../api/losses.ts';
import type { ApiObject } from '../../api/objects.ts';
import { jobSchema, type PROJECT, projectObjectRoutes, storageSchema } from '../../api/opsManager.ts';
import type { ResponseOf } from '../../api/route.ts';
import { equalValues } from '../../base/equal.ts';
import { check } from '../../base/error.ts';
import { secret } from '../../base/secret.ts';
import { keyOf } from '../../engine/informer.ts';
import { listAll } from '../../engine/listAll.ts';
import { isKind, type StoredObject } from '../../engine/store.ts';
import { API_VERSION, isDnsName } from '../../model/index.ts';
import { addedAcceptances } from '../../model/kinds/acceptLoss.ts';
import { booleanAt, type Loose, textAt } from '../../model/schema/paths.ts';
import { namedSecret, namedSecretPrefix } from '../../mongodb/effects/core/names.ts';
import { databaseKeyOf, isBackupOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { drillSummary } from '../../mongodb/plan/protection/drill/summary.ts';
import { derivedId } from '../core/records.ts';
import { ApiError, invalidRequest, notFound, parse } from '../features/projects/errors.ts';
import { regardingOf, restoreDetail } from '../http/auditRequest.ts';
import { deleteObject } from '../objects/deletion.ts';
import { refuseDocument, withFieldRemedies } from '../objects/losses.ts';
import { applyDocument } from '../objects/objects.ts';
import { presentObject } from '../objects/present.ts';
import { chooseTarget } from '../objects/restoreTarget.ts';
import { applySecret } from '../objects/secretDocuments.ts';
import { databaseOf, managerFor, ownObject, owns, sourceProblems, storageProblems } from './objects.ts';
import { type ProjectCall, type ProjectRoute, page, route, serveInProject } from './route.ts';
import { backupForTime, importNamed } from './storageContents.ts';

/** Strict, so that a misspelt option deletes no files. */
const choice = z.enum(['true', 'false']).optional();
const deletionSchema = z.strictObject({ keepFiles: choice, discardUndo: choice, acceptLoss });

export const BACKUP_ROUTES: readonly ProjectRoute[] = [
  'BackupStorage',
  'Backup',
  'Restore',
  'RestoreDrill',
].flatMap((kind): ProjectRoute[] => [
  route('GET', `/belay/${kind.toLowerCase()}s`, `list${kind}s`, async (call) => {
    const all = await listAll(call.deps.store, kind, { namespace: call.project.namespace });
    return page(call, (await visible(call, all)).map(presentObject));
  }),
  ...serveInProject(projectObjectRoutes(kind, kind === 'BackupStorage' ? storageSchema : jobSchema), {
    get: async (call) => presentObject(await find(call, kind)),
    put: (call) =>
      kind === 'BackupStorage' ? applyStorage(call, call.body) : applyJob(call, kind, call.body),
    delete: (call) => remove(call, kind),
  }),
]);

/** The project's own objects, and the scheduled backups and drills of its database. */
async function visible<Item extends StoredObject>(
  { deps, project }: ProjectCall,
  objects: readonly Item[],
): Promise<readonly Item[]> {
  const database = await databaseOf(deps.store, project);
  return objects.filter(
    (object: StoredObject) =>
      owns(project, object) ||
      (isKind(object, 'Backup') && database !== null && isBackupOf(object, database)) ||
      (isKind(object, 'RestoreDrill') && databaseKeyOf(object).name === database?.metadata.name),
  );
}

/** `active` is the drill that needs a scratch database from the operator. */
export async function drillStatus(call: ProjectCall): Promise<ResponseOf<typeof PROJECT.getDrillStatus>> {
  const { deps, project } = call;
  const database = await databaseOf(deps.store, project);
  const all = await listAll(deps.store, 'RestoreDrill', { namespace: project.namespace });
  const active = (await visible(call, all)).find((drill) => drill.status?.scratchSpec !== undefined);
  return {
    summary: drillSummary(database?.results).drills,
    active: active && presentObject(active),
  };
}

function nameOf({ param }: ProjectCall): string {
  if (isDnsName(param('name'))) return param('name');
  throw invalidRequest([{ path: 'name', message: 'must be a lower-case DNS name' }]);
}

async function find(call: ProjectCall, kind: string): Promise<StoredObject> {
  const name = nameOf(call);
  const stored = await call.deps.store.get({ kind, namespace: call.project.namespace, name });
  const [object] = await visible(call, stored === null ? [] : [stored]);
  if (object === undefined) throw notFound(`${kind} ${name}`);
  return object;
}

async function apply(call: ProjectCall, kind: string, spec: Loose, dryRun = false): Promise<ApiObject> {
  const { deps, project, audit } = call;
  const name = nameOf(call);
  const document = { apiVersion: API_VERSION, kind, metadata: { name }, spec };
  const conditions = { dryRun, by: null, manager: managerFor(project, kind) };
  const { object, outcome } = await applyDocument(deps, document, project.namespace, conditions);
  Object.assign(audit, {
    changed: outcome !== 'unchanged',
    target: `${kind}/${name}`,
    regarding: regardingOf(object),
    detail: restoreDetail(object),
  });
  check(object !== null, 'opsmanager', 'only a Secret is applied without an object');
  return presentObject(object);
}

const credentialsName = (call: ProjectCall): string =>
  `storage-${derivedId(call.project.orgId, nameOf(call))}`;

async function applyStorage(call: ProjectCall, body: z.output<typeof storageSchema>): Promise<ApiObject> {
  const { spec: given, credential, passwordChange } = body;
  const credentials = credential === undefined ? body.credentials : { credential };
  const name = credentialsName(call);
  const kept =
    passwordChange === 'Keep' &&
    (await call.deps.secrets.get(namedSecret(call.project.namespace, name, 'password')));
  const password = kept ? kept.reveal() : body.password;
  if (credentials === undefined && given['credentialsSecretRef'] !== undefined)
    throw invalidRequest([
      { path: 'credentials', message: 'is required instead of spec.credentialsSecretRef' },
    ]);
  if (password === undefined && given['encryption'] !== undefined)
    throw invalidRequest([{ path: 'password', message: 'is required instead of spec.encryption' }]);
  const spec = {
    ...given,
    ...(credentials && { credentialsSecretRef: { name, ...(credential && { key: 'credential' }) } }),
    ...(password && {
      encryption: {
        recordSecrets: booleanAt(given, 'encryption', 'recordSecrets'),
        passwordSecretKeyRef: { name },
      },
    }),
  };
  const values = Object.entries({ ...credentials, ...(password && { password }) });
  const applySpec = (): Promise<ApiObject> =>
    credentials === undefined ? applyWithHostAccess(call, spec) : apply(call, 'BackupStorage', spec);
  if (values.length === 0) return applySpec();
  // The secret is stored only for a spec that is accepted.
  await (credentials === undefined ? applySpec() : apply(call, 'BackupStorage', spec, true));
  const { changed } = call.audit;
  const { outcome } = await applySecret(
    call.deps,
    {
      namespace: call.project.namespace,
      name,
      values: Object.fromEntries(values.map(([key, value]) => [key, secret(value)])),
      replacesPassword: passwordChange === 'Replace',
    },
    { dryRun: false, by: null, isChosen: true },
  );
  const object = await applySpec();
  call.audit.changed ||= outcome !== 'unchanged' || changed === true;
  return object;
}

/** Shared hosts check and list storages too, and their directories and cloud identity reach other namespaces' backups. */
async function applyWithHostAccess(call: ProjectCall, spec: Loose): Promise<ApiObject> {
  const { deps, project, key, audit } = call;
  if (key.namespaces === null) return apply(call, 'BackupStorage', spec);
  const wanted = await apply(call, 'BackupStorage', spec, true);
  const stored = await ownObject(deps.store, project, 'BackupStorage', nameOf(call));
  audit.changed = false;
  if (stored !== null && equalValues(stored.spec, wanted.spec)) return presentObject(stored);
  const detail = `API key ${key.publicKey} is limited to namespaces, so its storages must have credentials; add credentials, or have this storage created with an unlimited key`;
  throw new ApiError(403, 'USER_UNAUTHORIZED', detail);
}

async function applyJob(
  call: ProjectCall,
  kind: string,
  { spec }: z.output<typeof jobSchema>,
): Promise<ApiObject> {
  const { deps, project } = call;
  // The spec of an existing job is immutable, and its references may be gone.
  const existing = await ownObject(deps.store, project, kind, nameOf(call));
  const omitsBackup = kind === 'Restore' && (spec['backup'] ?? spec['undo']) === undefined;
  if (existing === null) {
    const database = await databaseOf(deps.store, project);
    if (project.status.appliedVersion !== project.goal.version || database === null)
      throw new ApiError(
        409,
        'DEPLOYMENT_NOT_READY',
        'the deployment does not exist or its config is not applied yet',
      );
    const hasPoint = (spec['pointInTime'] ?? spec['oplogPosition']) !== undefined;
    if (omitsBackup && hasPoint) spec['backup'] = await backupForTime(call, database, spec);
    else if (omitsBackup) Object.assign(spec, await latestFields(call, database, spec));
    else if (kind === 'Restore') await importNamed(call, textAt(spec, 'backup'));
    const [backup, namespace] = [textAt(spec, 'backup'), textAt(spec, 'backupNamespace')];
    const problems = [
      ...(await storageProblems(deps.store, project, 'spec.storage', textAt(spec, 'storage'))),
      ...(await sourceProblems(deps.store, project, 'spec.backup', backup, namespace)),
    ];
    if (problems.length > 0) throw invalidRequest(problems);
  }
  return apply(call, kind, { ...spec, mongodbResourceRef: { name: project.database } });
}

/** The target is chosen before admission, because the project may only use the backups on its own storages. */
async function latestFields({ deps }: ProjectCall, database: StoredObject, spec: Loose): Promise<Loose> {
  const path = 'spec.backup';
  const { fields, losses } = await chooseTarget(deps, database.metadata, spec, {
    path,
    dryRun: false,
    consent: { acceptLoss: addedAcceptances(null, spec) },
    refusal: (message) => invalidRequest([{ path, message }]),
  });
  refuseDocument(withFieldRemedies(losses, null), true);
  return fields;
}

async function remove(call: ProjectCall, kind: string): Promise<ApiObject | undefined> {
  const { deps, project, audit } = call;
  const { keepFiles, discardUndo, acceptLoss } = parse(deletionSchema, call.query);
  const object = await find(call, kind);
  const { object: left } = await deleteObject(deps, keyOf(object), {
    keepVolumes: false,
    keepBackups: keepFiles === 'true',
    discardUndo: discardUndo === 'true',
    acceptLoss,
  });
  if (kind === 'BackupStorage')
    await deps.secrets.delete(namedSecretPrefix(project.namespace, credentialsName(call)));
  audit.target = `${kind}/${object.metadata.name}`;
  audit.changed = left?.metadata.resourceVersion !== object.metadata.resourceVersion;
  return left === null ? undefined : presentObject(left);
}
