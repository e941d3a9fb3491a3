import type { ApiObject } from '../../../api/objects.ts';
import { OPERATIONS } from '../../../api/operations.ts';
import type { PlanAnswer } from '../../../api/preview.ts';
import type { collectionRoutes } from '../../../api/resources.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type CallOf, type Endpoint, implement } from '../../http/route.ts';
import { presentObject } from '../../objects/present.ts';
import { planOperation } from '../preview/planning.ts';
import { admitRequest, cancel, createOperation } from './service.ts';

export const operationRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(OPERATIONS, {
    cancelOperation: ({ key, identity }) => cancel(deps, key('Operation'), identity),
    cancelBackup: ({ key, identity }) => cancel(deps, key('Backup'), identity),
    cancelRehearsal: ({ key, identity }) => cancel(deps, key('Rehearsal'), identity),
  });

/** Creates an Operation, or validates or previews it in a dry run. */
export async function postOperation(
  deps: ApiDeps,
  { body, identity, param, query, request, reply }: CallOf<ReturnType<typeof collectionRoutes>['create']>,
): Promise<ApiObject | PlanAnswer> {
  const mode = query('dryRun');
  const admitted = await admitRequest(deps, body, param('ns'), { by: identity, dryRun: mode !== undefined });
  const { operation, cluster } = admitted;
  if (mode === 'plan') return planOperation(deps, admitted);
  if (mode === 'validate') return operation as ApiObject;
  noteAudit(request, {
    namespace: cluster.metadata.namespace,
    target: `MongoDB/${cluster.metadata.name}`,
    detail: `${operation.spec.type} (${operation.metadata.name})`,
  });
  const object = await createOperation(deps, admitted, identity?.name ?? 'somebody');
  reply.status(201).header('etag', `"${object.metadata.resourceVersion}"`);
  return presentObject(object);
}
