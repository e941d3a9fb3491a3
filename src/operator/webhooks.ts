/** The verdicts of the validating and eviction webhooks. */

import { setTimeout as sleep } from 'node:timers/promises';
import { belay, commandLine } from '../base/commandLine.ts';
import { equalValues } from '../base/equal.ts';
import { SECOND } from '../base/units.ts';
import { addedAcceptances } from '../model/kinds/acceptLoss.ts';
import { protectedText, UNPROTECT } from '../model/kinds/deletion.ts';
import { kubectl } from '../model/remedies/kubectl.ts';
import { isMap } from '../model/schema/paths.ts';
import { checkAdmission } from './controllers/admission.ts';
import { projectRefOf, reconnect } from './controllers/connect.ts';
import { changesOverrides, dryRunProblems } from './controllers/dryRun.ts';
import { owned } from './controllers/mongodb.ts';
import { belongsToAnother } from './controllers/ownership.ts';
import { type Context, Reader } from './controllers/reader.ts';
import { cachedTerminating, currentTerminating } from './controllers/risks.ts';
import { messageOf } from './http.ts';
import { sharesReplicaSet } from './plan/adoption.ts';
import { holdOf } from './plan/claims.ts';
import { type Database, describeDatabase } from './plan/database.ts';
import { controlPlaneRefusal } from './plan/drainOrder.ts';
import { merge } from './plan/merge.ts';
import {
  idOf,
  isDeleting,
  isProtected,
  type KubeObject,
  OWNER_LABEL,
  STATEFULSET_LABEL,
} from './plan/objects.ts';
import { operatorOf } from './plan/ownership.ts';
import { failsProbe, isAboutToStop, isRunning } from './plan/pods.ts';
import { riskText } from './plan/risks.ts';
import type { Json, Pod, Resource } from './plan/shapes.ts';
import { DOMAIN_ANNOTATION } from './plan/statefulSet.ts';
import { describeProblem } from './plan/validate.ts';
import { changeProblems, changeWarnings } from './plan/volumes.ts';
import { VaultFault } from './vault/fault.ts';

/** Below the webhook's timeout, after which kubectl drain would fail instead of retrying. */
const EVICTION_LIMIT = 12 * SECOND;

export interface Verdict {
  readonly allowed: boolean;
  readonly status?: { readonly code: number; readonly reason: string; readonly message: string };
  readonly warnings?: readonly string[];
  readonly patchType?: 'JSONPatch';
  /** The JSON patch, in base64. */
  readonly patch?: string;
}

export type AdmissionRequest = Json<{
  namespace: string;
  name: string;
  resource: { resource: string };
  subResource: string;
  dryRun: boolean;
  options: { propagationPolicy: string } | null;
  /** The fields are those of a Scale and an Eviction. It can also be a custom resource. */
  object: { spec: { replicas: number }; deleteOptions: { dryRun: string[] } } | null;
  oldObject: unknown;
}>;

const denied = (message: string): Verdict => ({
  allowed: false,
  status: { code: 400, reason: 'BadRequest', message },
});

export async function reviewResource(context: Context, request: AdmissionRequest): Promise<Verdict> {
  const id = `${request.namespace}/${request.name}`;
  if (request.resource?.resource === 'statefulsets') return reviewStatefulSetScale(context, id);
  if (request.resource?.resource === 'namespaces') return reviewNamespaceDeletion(context, request);
  // A Scale omits zero.
  if (request.subResource === 'scale') return reviewScale(context, id, request.object?.spec?.replicas ?? 0);
  const [resource, previous] = [request.object, request.oldObject].map((value: unknown) =>
    isMap(value) && isMap(value['metadata']) ? (value as KubeObject) : undefined,
  );
  if (resource !== undefined) return reviewSpec(context, resource, previous);
  return previous?.kind === 'MongoDB' ? reviewDeletion(previous, request) : { allowed: true };
}

const deniedByProtection = (database: KubeObject): Verdict =>
  denied(`${protectedText(idOf(database))}; ${UNPROTECT}`);

/** Kubernetes would delete the pods and claims, even if the MongoDB stays. */
function reviewNamespaceDeletion({ cache }: Context, { name }: AdmissionRequest): Verdict {
  const database = [...cache.all()].find(
    (object) => object.metadata.namespace === name && isProtected(object),
  );
  return database === undefined ? { allowed: true } : deniedByProtection(database);
}

function reviewDeletion(database: Resource, request: AdmissionRequest): Verdict {
  if (isProtected(database)) return deniedByProtection(database);
  // In a foreground deletion, Kubernetes deletes the pods without waiting for the finalizer.
  if (request.options?.propagationPolicy !== 'Foreground' || !sharesReplicaSet(database))
    return { allowed: true };
  const { namespace, name } = database.metadata;
  return denied(
    `a foreground deletion would stop the pods before the adopted replica set has its original members again; delete it in the background: ${kubectl(namespace, 'delete', 'mongodb', name)}`,
  );
}

async function reviewSpec(
  context: Context,
  resource: Resource,
  previous: KubeObject | undefined,
): Promise<Verdict> {
  const reader = new Reader(context);
  // The operator enforces the protection from the resource, so the control plane's refusal of this change would come too late.
  const omitsProtection =
    previous !== undefined && isProtected(previous) && resource.spec?.['deletionProtection'] === undefined;
  if (omitsProtection && !addedAcceptances(previous.spec, resource.spec).includes('protection'))
    return denied(
      'spec.deletionProtection: this loses the protection from deletion; keep the field, or set it to false',
    );
  // Finalizers, labels and the deletion protection of an invalid resource must stay editable.
  const checkedSpec = ({ spec }: KubeObject): object => ({ ...spec, deletionProtection: false });
  if (previous !== undefined && equalValues(checkedSpec(resource), checkedSpec(previous)))
    return { allowed: true };
  if (resource.kind === 'MongoDB' && previous !== undefined && belongsToAnother(reader, resource))
    return { allowed: true };
  const checked = await checkAdmission(reader, resource, previous);
  if (checked.problems.length > 0) return denied(checked.problems.map(describeProblem).join('; '));
  const warnings = checked.warnings.map(describeProblem);
  if (checked.object?.kind !== 'MongoDB') return { allowed: true, warnings };
  const database = describeDatabase(resource, checked.object.spec, context.clusterDomain);
  const sets = owned(reader, 'StatefulSet', resource);
  const problems = changeProblems(database, sets);
  if (problems.length > 0) return denied(problems.map(describeProblem).join('; '));
  const invalid = changesOverrides(resource, previous)
    ? await dryRunProblems(context, database, owned(reader, 'Service', resource))
    : [];
  if (invalid.length > 0) return denied(invalid.join('; '));
  return {
    allowed: true,
    warnings: [...warnings, ...changeWarnings(database, sets), ...outageWarnings(database)],
  };
}

function outageWarnings({ groups }: Database): readonly string[] {
  const single = groups.filter(({ size }) => size === 1).map(({ name }) => name);
  return single.length === 0
    ? []
    : [`only one pod runs ${single.join(', ')}, so a node drain or a restart causes an outage`];
}

const SCALE_FIELDS = 'spec.shardCount, mongodsPerShardCount, configServerCount or mongosCount';

async function reviewScale(context: Context, id: string, members: number): Promise<Verdict> {
  const database = context.cache.get('MongoDB', id);
  if (database === undefined) return { allowed: true };
  const type = database.spec?.type;
  if (members === 0) return denied('to stop all members and keep their data, set spec.suspend to true');
  if (type === 'ShardedCluster') return denied(`only a ReplicaSet can be scaled; set ${SCALE_FIELDS}`);
  if (type === 'Standalone') return denied('only a ReplicaSet can be scaled; a Standalone has one member');
  return reviewSpec(context, merge(database, { spec: { members } }), database);
}

/** The webhook's match conditions pass only changes of `replicas` that the operator does not make. */
function reviewStatefulSetScale(context: Context, id: string): Verdict {
  const { namespace, labels } = context.cache.get('StatefulSet', id)?.metadata ?? {};
  const database = labels && context.cache.get('MongoDB', `${namespace}/${labels[OWNER_LABEL]}`);
  if (
    database === undefined ||
    isDeleting(database) ||
    operatorOf(database) !== context.election.identity.name
  )
    return { allowed: true };
  const { name } = database.metadata;
  const instead = {
    ReplicaSet: `run kubectl -n ${namespace} scale mdb/${name} --replicas N, or `,
    ShardedCluster: `set its ${SCALE_FIELDS}, or `,
  }[database.spec?.type ?? ''];
  return denied(
    `this StatefulSet belongs to MongoDB ${name}, and scaling it directly can cost the majority; ${instead ?? ''}set spec.suspend of the MongoDB to stop all members`,
  );
}

export async function reviewEviction(context: Context, request: AdmissionRequest): Promise<Verdict> {
  const message = await Promise.race([
    evictionRefusal(context, request).catch(
      (error) => `the maintenance service is unavailable: ${messageOf(error)}`,
    ),
    sleep(EVICTION_LIMIT, 'the maintenance service did not answer in time', { ref: false }),
  ]);
  return retryLater(message);
}

const retryLater = (message: string | undefined): Verdict =>
  message === undefined
    ? { allowed: true }
    : { allowed: false, status: { code: 429, reason: 'TooManyRequests', message } };

/** Reviews without side effects. The chart sends only the control plane's pod here: its eviction, and its deletion by a rollout. */
export async function reviewReadOnly(context: Context, request: AdmissionRequest): Promise<Verdict> {
  if (request.resource?.resource !== 'pods') return reviewResource(context, request);
  const { release } = context;
  const [risk] = (await release?.findRisks().catch(() => release.risks)) ?? [];
  if (risk !== undefined || request.subResource !== 'eviction') return retryLater(risk && riskText(risk));
  const pod = await context.client.get('Pod', request.namespace ?? '', request.name ?? '');
  return retryLater(pod && controlPlaneRefusal(pod, context.cache.all()));
}

async function claimRefusal(context: Context, database: Resource, pod: Pod): Promise<string | undefined> {
  const own = await currentTerminating(context.client, pod);
  if (own.every(({ released }) => released)) return undefined;
  const reader = new Reader(context);
  const project = await reconnect(reader, database);
  const others = cachedTerminating(reader, database).filter(
    ({ claim }) => !own.some((one) => idOf(one.claim) === idOf(claim)),
  );
  const hold = holdOf(pod, {
    config: (await project.read()).config,
    goal: await project.goal(),
    pods: reader.related('Pod', idOf(database)),
    terminating: [...own, ...others],
  });
  return hold && `${hold.message}; see status.remedies of MongoDB ${idOf(database)}`;
}

async function evictionRefusal(context: Context, request: AdmissionRequest): Promise<string | undefined> {
  const { namespace = '', name = '' } = request;
  // Found through the StatefulSet as well, because the cache may not have a new pod yet.
  const known =
    context.cache.get('Pod', `${namespace}/${name}`) ??
    context.cache.get('StatefulSet', `${namespace}/${name.replace(/-\d+$/, '')}`);
  const database =
    known && context.cache.get('MongoDB', `${namespace}/${known.metadata.labels?.[OWNER_LABEL]}`);
  if (database === undefined || projectRefOf(database).id === undefined) return undefined;
  if (isDeleting(database) && !sharesReplicaSet(database)) return undefined;
  if (belongsToAnother(new Reader(context), database)) return undefined;
  const pod = await context.client.get('Pod', namespace, name);
  if (pod === undefined || isDeleting(pod)) return undefined;
  const hold = await claimRefusal(context, database, pod);
  if (hold !== undefined || !isRunning(pod)) return hold;
  const project = await reconnect(new Reader(context), database).catch((error: unknown) => {
    if (error instanceof VaultFault) return error;
    throw error;
  });
  // Vault's own repair may be waiting for this drain.
  if (project instanceof VaultFault)
    return `the eviction cannot be checked without the API key: ${project.message}. To move the pod without the check, make sure that the other members are healthy (${belay(namespace, 'describe', 'mongodb', database.metadata.name)}), and run: ${commandLine('kubectl', '-n', namespace, 'delete', 'pod', name)}`;
  if (!project.isBelay) return undefined;
  const set = pod.metadata.labels?.[STATEFULSET_LABEL];
  const peers = context.cache
    .related('Pod', idOf(database))
    .filter((peer) => peer.metadata.labels?.[STATEFULSET_LABEL] === set);
  const stopping = peers.find(isAboutToStop);
  if (stopping !== undefined) return `${stopping.metadata.name} is terminating and will be unavailable`;
  const dryRun = request.dryRun === true || (request.object?.deleteOptions?.dryRun ?? []).length > 0;
  const hostname = `${name}.${pod.metadata.annotations?.[DOMAIN_ANNOTATION]}`;
  const restart = { pod, hostname, failsProbe: !peers.some(isDeleting) && failsProbe(pod, Date.now()) };
  const { granted, message } = await project.requestDisruption('eviction', [restart], dryRun);
  return granted.length > 0 ? undefined : message;
}
