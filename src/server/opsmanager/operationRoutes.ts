/** The Operations of a project's database, for the operator's Operation resources. */
import { z } from 'zod';
import { keyOf } from '../../engine/informer.ts';
import type { StoredObject } from '../../engine/store.ts';
import { cancelSchema, KUBERNETES_OPERATIONS } from '../../model/kinds/operation.ts';
import { nameText } from '../../model/schema/fields.ts';
import { CANCEL_ANNOTATION } from '../../mongodb/effects/core/names.ts';
import { hasEnded, isAbout } from '../../mongodb/effects/core/operationObjects.ts';
import { isBackupOf } from '../../mongodb/effects/protection/backup/objects.ts';
import { isUnfinished } from '../../mongodb/plan/protection/backup/catalog.ts';
import { hasCode } from '../core/records.ts';
import { ApiError, invalidRequest, notFound, parse } from '../features/projects/errors.ts';
import type { Json } from '../http/route.ts';
import { changeObject, deleteObject } from '../objects/objects.ts';
import { admitOperation, completed, newOperation, pruneOperations } from '../objects/operationDocuments.ts';
import { presentObject } from '../objects/present.ts';
import { databaseOf, managerFor } from './objects.ts';
import type { ProjectCall, ProjectRoute } from './route.ts';

const PATH = '/belay/operations/:name';
const requestSchema = z.object({ spec: z.looseObject({ type: z.enum(KUBERNETES_OPERATIONS) }) });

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

async function find(call: ProjectCall): Promise<StoredObject> {
  const object = await own(call, 'Operation', call.param('name'));
  if (object === null) throw notFound(`Operation ${call.param('name')}`);
  return object;
}

/** Repeating the request starts no second operation. */
async function create(call: ProjectCall): Promise<Json> {
  const { deps, project, audit } = call;
  const name = call.param('name');
  const { spec } = parse(requestSchema, call.body);
  const existing = await own(call, 'Operation', name);
  Object.assign(audit, { changed: existing === null, target: `Operation/${name}`, detail: spec.type });
  if (existing !== null) return presentObject(existing);
  if ((await databaseOf(deps.store, project)) === null)
    throw new ApiError(409, 'DEPLOYMENT_NOT_READY', 'the deployment does not exist');
  const document = { metadata: { name }, spec: { ...spec, mongodbResourceRef: { name: project.database } } };
  const admitted = await admitOperation(deps, completed(document, project.namespace)).catch((error) => {
    // Unlike a conflict, this is final.
    throw hasCode(error, 'Refused') ? new ApiError(400, 'OPERATION_REFUSED', error.message) : error;
  });
  await pruneOperations(deps, admitted.cluster);
  return presentObject(await deps.store.create(newOperation(admitted, managerFor(project, 'Operation'))));
}

/** Also reaches scheduled backups and operations that have no Kubernetes resource. */
async function cancel(call: ProjectCall): Promise<Json> {
  const { operation, backup } = parse(cancelSchema, call.body);
  const [kind, name] =
    backup === undefined ? (['Operation', operation] as const) : (['Backup', backup] as const);
  const object = await own(call, kind, name);
  if (object === null) throw notFound(`${kind} ${name}`);
  if (object.kind === 'Backup' ? !isUnfinished(object.status ?? {}) : hasEnded(object))
    throw invalidRequest([{ path: `spec.${kind.toLowerCase()}`, message: `${name} has already ended` }]);
  await changeObject(call.deps, keyOf(object), ({ metadata }) => ({
    annotations: { [CANCEL_ANNOTATION]: managerFor(call.project, kind), ...metadata.annotations },
  }));
  call.audit.target = `${kind}/${name}`;
  const finishedAt = new Date(call.deps.clock.now()).toISOString();
  return {
    status: { state: 'Succeeded', finishedAt, message: `${kind} ${name} stops as soon as that is safe` },
  };
}

export const OPERATION_ROUTES: readonly ProjectRoute[] = [
  {
    method: 'GET',
    path: PATH,
    action: 'getOperation',
    handle: async (call) => presentObject(await find(call)),
  },
  { method: 'PUT', path: PATH, action: 'createOperation', handle: create },
  {
    method: 'DELETE',
    path: PATH,
    action: 'deleteOperation',
    handle: async (call) => {
      call.audit.target = `Operation/${call.param('name')}`;
      await deleteObject(call.deps, keyOf(await find(call)), { keepVolumes: false });
    },
  },
  { method: 'POST', path: '/belay/cancellations', action: 'cancel', handle: cancel },
];
