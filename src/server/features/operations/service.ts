import { belay } from '../../../base/commandLine.ts';
import { BelayError } from '../../../base/error.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { Operation } from '../../../model/index.ts';
import { DEFAULT_NAMESPACE } from '../../../model/index.ts';
import { remedyText } from '../../../model/remedies/remedy.ts';
import { CANCEL_ANNOTATION } from '../../../mongodb/effects/core/names.ts';
import { hasEnded } from '../../../mongodb/effects/core/operationObjects.ts';
import { scopeOf } from '../../../mongodb/plan/core/remedyScope.ts';
import { desiredFrom } from '../../../mongodb/plan/index.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import type { Call } from '../../http/route.ts';
import { dryRunOf } from '../../http/route.ts';
import { authorizeDocument, authorizeTarget } from '../../objects/namespaceAccess.ts';
import { changeObject } from '../../objects/objects.ts';
import type { AdmittedOperation } from '../../objects/operationDocuments.ts';
import {
  admitOperation,
  completed,
  newOperation,
  pruneOperations,
} from '../../objects/operationDocuments.ts';
import { presentObject } from '../../objects/present.ts';
import { kubernetesOf } from '../pods/podIndex.ts';
import { planOperation } from '../preview/planning.ts';
import { refuseResumeAgainstConfig } from '../projects/suspension.ts';

/** Creates an Operation, or validates or previews it in a dry run. */
export async function createOperation(deps: ApiDeps, call: Call): Promise<unknown> {
  const mode = dryRunOf(call);
  const document = completed(call.body, call.param('ns') || DEFAULT_NAMESPACE);
  refuseKeyChange(document, call.param('ns'));
  authorizeDocument({ by: call.identity, dryRun: mode !== null }, document, null);
  const admitted = await admitOperation(deps, document);
  refuseReplaceInPods(admitted);
  await refuseResumeAgainstConfig(deps, admitted);
  if (mode === 'plan') return planOperation(deps, admitted);
  const input = newOperation(admitted, call.identity?.name ?? 'somebody');
  if (mode === 'validate') return admitted.operation;
  const { namespace, name } = admitted.cluster.metadata;
  noteAudit(call.request, {
    namespace,
    target: `MongoDB/${name}`,
    detail: `${input.spec.type} (${input.name})`,
  });
  await pruneOperations(deps, admitted.cluster);
  const object = await deps.store.create(input);
  call.reply.header('etag', `"${object.metadata.resourceVersion}"`);
  return call.reply.status(201).send(presentObject(object));
}

/** Only the operator can delete the member's claim, and it acts only on its own resources. */
function refuseReplaceInPods({ operation: { spec }, cluster }: AdmittedOperation): void {
  if (spec.type !== 'Replace' || kubernetesOf(cluster) === undefined) return;
  const scope = scopeOf(desiredFrom(cluster));
  throw new BelayError('Refused', `${spec.member} runs in a pod, which only the operator can replace`, {
    retry: 'never',
    fix: remedyText([{ action: 'ReplaceMember', member: spec.member, description: 'run' }], scope),
  });
}

function refuseKeyChange(document: unknown, namespace: string): void {
  const { kind, metadata } = (document ?? {}) as { kind?: unknown; metadata?: { namespace?: unknown } };
  if (typeof document !== 'object' || document === null) return;
  if (kind === 'Operation' && metadata?.namespace === namespace) return;
  throw new BelayError('Malformed', 'the document’s kind or namespace does not match the path', {
    retry: 'never',
    fix: `send an Operation of namespace ${namespace}, or omit kind and namespace`,
  });
}

/** Idempotent. Throws `Refused` if the operation has finished. */
export async function cancelOperation(deps: ApiDeps, call: Call): Promise<unknown> {
  const key = { kind: 'Operation', namespace: call.param('ns'), name: call.param('name') } as const;
  const who = call.identity?.name ?? 'somebody';
  const object = await changeObject(deps, key, (current) => {
    authorizeTarget(call.identity, current);
    if (hasEnded(current)) throw endedAlready(current);
    const { annotations } = current.metadata;
    if (annotations[CANCEL_ANNOTATION] !== undefined) return null;
    return { annotations: { ...annotations, [CANCEL_ANNOTATION]: who } };
  });
  return call.reply.status(202).send(object === null ? undefined : presentObject(object));
}

function endedAlready({ metadata, spec, status }: StoredObject<'Operation'>): BelayError {
  const { state, message } = status ?? {};
  return new BelayError('Refused', `${metadata.name} has ended: ${state}${message ? `, ${message}` : ''}`, {
    retry: 'never',
    fix: nextOf(metadata.namespace, spec),
  });
}

/** A window override stays in effect after its operation finishes. */
const nextOf = (namespace: string, spec: Operation['spec']): string =>
  spec.type === 'OverrideWindows' && spec.end !== true
    ? `to end the override: ${belay(namespace, 'override-windows', spec.mongodbResourceRef.name, '--end')}`
    : 'create a new operation to run it again';
