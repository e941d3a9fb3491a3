import type { ApiObject } from '../../../api/objects.ts';
import { belay } from '../../../base/commandLine.ts';
import { type BelayError, malformed, refused } from '../../../base/error.ts';
import type { ObjectKey, StoredObject } from '../../../engine/store.ts';
import { DEFAULT_NAMESPACE, type Operation } from '../../../model/index.ts';
import { isRehearsalOpen } from '../../../model/kinds/rehearsal.ts';
import { remedyText } from '../../../model/remedies/remedy.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { CANCEL_ANNOTATION } from '../../../mongodb/effects/core/names.ts';
import { hasEnded } from '../../../mongodb/effects/core/operationObjects.ts';
import { scopeOf } from '../../../mongodb/plan/core/remedyScope.ts';
import { isUnfinished } from '../../../mongodb/plan/protection/backup/catalog/backups.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { Identity } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { authorizeDocument, authorizeTarget } from '../../objects/namespaceAccess.ts';
import { changeObject } from '../../objects/objects.ts';
import {
  type AdmittedOperation,
  admitOperation,
  completed,
  newOperation,
  pruneOperations,
} from '../../objects/operationDocuments.ts';
import { presentObject } from '../../objects/present.ts';
import { kubernetesOf } from '../pods/podIndex.ts';
import { refuseResumeAgainstConfig } from '../projects/suspension.ts';

/** Admits the request of a user, who may not do what belongs to the operator of a database in pods. */
export async function admitRequest(
  deps: ApiDeps,
  body: unknown,
  namespace: string,
  caller: { readonly by: Identity | null; readonly dryRun: boolean },
): Promise<AdmittedOperation> {
  const document = completed(body, namespace || DEFAULT_NAMESPACE);
  refuseKeyChange(document, namespace);
  authorizeDocument(caller, document, null);
  const admitted = await admitOperation(deps, document);
  refuseReplaceInPods(admitted);
  await refuseResumeAgainstConfig(deps, admitted);
  return admitted;
}

/** Stores an Operation, for both APIs and for the reconciler of projects. `limited` applies the limits per database. */
export async function createOperation(
  deps: ApiDeps,
  admitted: AdmittedOperation,
  who: string,
  { limited = true, checkLease }: { readonly limited?: boolean; readonly checkLease?: () => void } = {},
): Promise<StoredObject<'Operation'>> {
  if (limited) await pruneOperations(deps, admitted.cluster);
  checkLease?.();
  return deps.store.create(newOperation(admitted, who));
}

/** Only the operator can delete the member's claim, and it acts only on its own resources. */
function refuseReplaceInPods({ operation: { spec }, cluster }: AdmittedOperation): void {
  if (spec.type !== 'Replace' || kubernetesOf(cluster) === undefined) return;
  const scope = scopeOf(desiredFrom(cluster));
  throw refused(
    `${spec.member} runs in a pod, which only the operator can replace`,
    remedyText([{ action: 'ReplaceMember', member: spec.member, description: 'run' }], scope),
  );
}

function refuseKeyChange(document: unknown, namespace: string): void {
  if (typeof document !== 'object' || document === null) return;
  if (textAt(document, 'kind') === 'Operation' && textAt(document, 'metadata', 'namespace') === namespace)
    return;
  throw malformed(
    'the document’s kind or namespace does not match the path',
    `send an Operation of namespace ${namespace}, or omit kind and namespace`,
  );
}

type Cancellable = 'Operation' | 'Backup' | 'Rehearsal';

export const isOpen = (job: StoredObject<Cancellable>): boolean =>
  job.kind === 'Operation'
    ? !hasEnded(job)
    : job.kind === 'Backup'
      ? isUnfinished(job.status ?? {})
      : isRehearsalOpen(job.status);

/** Asks a job to stop, unless `refuse` throws. A repeated request changes nothing. */
export async function requestCancel<Kind extends Cancellable>(
  deps: ApiDeps,
  key: ObjectKey<Kind>,
  who: string,
  refuse?: (job: StoredObject<Cancellable>) => void,
): Promise<ApiObject<Kind>> {
  const object = await changeObject<Cancellable>(deps, key, (job) => {
    refuse?.(job);
    const { annotations } = job.metadata;
    return CANCEL_ANNOTATION in annotations
      ? null
      : { annotations: { ...annotations, [CANCEL_ANNOTATION]: who } };
  });
  // Only the removal of a finalizer can delete an object.
  return presentObject(object as StoredObject) as ApiObject<Kind>;
}

/** Throws `Refused` if the job has ended without being cancelled. */
export const cancel = <Kind extends Cancellable>(
  deps: ApiDeps,
  key: ObjectKey<Kind>,
  by: Identity | null,
): Promise<ApiObject<Kind>> =>
  requestCancel(deps, key, by?.name ?? 'somebody', (job) => {
    if (job.kind === 'Operation') authorizeTarget(by, job);
    if (isOpen(job) || job.status?.state === 'Cancelled') return;
    if (job.kind === 'Operation') throw endedAlready(job);
    const noun = job.kind.toLowerCase();
    throw refused(
      `${noun} ${key.name} has ended: ${job.status?.state}`,
      `to remove it, run ${belay(key.namespace, 'delete', noun, key.name)}`,
    );
  });

function endedAlready({ metadata, spec, status }: StoredObject<'Operation'>): BelayError {
  const { state, message } = status ?? {};
  return refused(
    `${metadata.name} has ended: ${state}${message ? `, ${message}` : ''}`,
    nextOf(metadata.namespace, spec),
  );
}

/** A window override stays in effect after its operation finishes. */
const nextOf = (namespace: string, spec: Operation['spec']): string =>
  spec.type === 'OverrideWindows' && spec.end !== true
    ? `to end the override: ${belay(namespace, 'override-windows', spec.mongodbResourceRef.name, '--end')}`
    : 'create a new operation to run it again';
