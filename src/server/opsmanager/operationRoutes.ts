/** The Operations of a project's database, for the operator's Operation resources. */

import { z } from 'zod';
import type { ApiObject } from '../../api/objects.ts';
import { type PROJECT, PROJECT_OPERATIONS } from '../../api/opsManager.ts';
import type { ResponseOf } from '../../api/route.ts';
import { hasCode } from '../../base/error.ts';
import { keyOf } from '../../engine/informer.ts';
import type { StoredObject } from '../../engine/store.ts';
import { nameText } from '../../model/schema/fields.ts';
import { isAbout } from '../../mongodb/effects/core/operationObjects.ts';
import { isBackupOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { createOperation, isOpen, requestCancel } from '../features/operations/service.ts';
import { ApiError, invalidRequest, notFound, parse } from '../features/projects/errors.ts';
import { deleteObject } from '../objects/deletion.ts';
import { admitOperation, completed } from '../objects/operationDocuments.ts';
import { presentObject } from '../objects/present.ts';
import { databaseOf, managerFor } from './objects.ts';
import { type ProjectCall, type ProjectCallOf, type ProjectRoute, serveInProject } from './route.ts';

/** Null if it does not exist or belongs to another database. */
async function own(
  { deps, project }: ProjectCall,
  kind: 'Operation' | 'Backup',
  given: string | undefined,
): Promise<StoredObject<'Operation' | 'Backup'> | null> {
  const { name } = parse(z.object({ name: nameText('orders-1') }), { name: given });
  const object = await deps.store.get({ kind, namespace: project.namespace, name });
  const database = await databaseOf(deps.store, project);
  if (object === null || database === null) return null;
  return (object.kind === 'Backup' ? isBackupOf(object, database) : isAbout(object, database))
    ? object
    : null;
}

async function find(call: ProjectCall): Promise<StoredObject<'Operation'>> {
  const object = await own(call, 'Operation', call.param('name'));
  if (object?.kind !== 'Operation') throw notFound(`Operation ${call.param('name')}`);
  return object;
}

/** Repeating the request starts no second operation. */
async function create(call: ProjectCallOf<typeof PROJECT_OPERATIONS.put>): Promise<ApiObject<'Operation'>> {
  const { deps, project, audit } = call;
  const name = call.param('name');
  const { spec } = call.body;
  const existing = await own(call, 'Operation', name);
  Object.assign(audit, { changed: existing === null, target: `Operation/${name}`, detail: spec.type });
  if (existing?.kind === 'Operation') return presentObject(existing);
  if ((await databaseOf(deps.store, project)) === null)
    throw new ApiError(409, 'DEPLOYMENT_NOT_READY', 'the deployment does not exist');
  const document = { metadata: { name }, spec: { ...spec, mongodbResourceRef: { name: project.database } } };
  const admitted = await admitOperation(deps, completed(document, project.namespace)).catch((error) => {
    // Unlike a conflict, this is final.
    throw hasCode(error, 'Refused') ? new ApiError(400, 'OPERATION_REFUSED', error.message) : error;
  });
  return presentObject(await createOperation(deps, admitted, managerFor(project, 'Operation')));
}

/** Cancels a backup or an operation, even a scheduled one that has no Kubernetes resource. */
export async function cancelJob(
  call: ProjectCallOf<typeof PROJECT.cancel>,
): Promise<ResponseOf<typeof PROJECT.cancel>> {
  const { operation, backup } = call.body;
  const [kind, name] =
    backup === undefined ? (['Operation', operation] as const) : (['Backup', backup] as const);
  const object = await own(call, kind, name);
  if (object === null) throw notFound(`${kind} ${name}`);
  if (!isOpen(object))
    throw invalidRequest([{ path: `spec.${kind.toLowerCase()}`, message: `${name} has already ended` }]);
  await requestCancel(call.deps, { ...keyOf(object), kind }, managerFor(call.project, kind));
  call.audit.target = `${kind}/${name}`;
  const finishedAt = new Date(call.deps.clock.now()).toISOString();
  return {
    status: { state: 'Succeeded', finishedAt, message: `${kind} ${name} stops as soon as that is safe` },
  };
}

export const OPERATION_ROUTES: readonly ProjectRoute[] = serveInProject(PROJECT_OPERATIONS, {
  get: async (call) => presentObject(await find(call)),
  put: create,
  delete: async (call): Promise<undefined> => {
    call.audit.target = `Operation/${call.param('name')}`;
    await deleteObject(call.deps, keyOf(await find(call)), { keepVolumes: false });
  },
});
