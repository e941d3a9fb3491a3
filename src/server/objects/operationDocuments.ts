/** Naming, admission and pruning of Operation objects. */

import { randomInt } from 'node:crypto';
import { belay } from '../../base/commandLine.ts';
import { BelayError, ignoring, type Problem, permanent, refused } from '../../base/error.ts';
import { keyOf } from '../../engine/informer.ts';
import {
  isKind,
  type NewObject,
  type ObjectChange,
  type ObjectKey,
  type StoredObject,
} from '../../engine/store.ts';
import { isDnsName, type Operation, validate } from '../../model/index.ts';
import { isMap, textAt } from '../../model/schema/paths.ts';
import {
  OPERATION_FINALIZER,
  OPERATION_TARGET_LABEL,
  REQUESTED_BY_ANNOTATION,
} from '../../mongodb/effects/core/names.ts';
import { hasEnded, requestOf } from '../../mongodb/effects/core/operationObjects.ts';
import { databaseKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { sameKindOfDomain } from '../../mongodb/plan/core/failureDomains.ts';
import { operationRefusal } from '../../mongodb/plan/operations.ts';
import type { ApiDeps } from '../deps.ts';
import { invalid } from './admission.ts';
import { annotationsOf } from './annotations.ts';
import { existingNames } from './existingNames.ts';
import { sceneOf } from './scene.ts';
import { refuseWatched } from './watched.ts';

/** Defaults kind, namespace and name (`orders-restart-x7k2`). */
export function completed(body: unknown, namespace: string): unknown {
  if (!isMap(body)) return body;
  const metadata = isMap(body['metadata']) ? body['metadata'] : {};
  const name = metadata['name'] ?? nameFor(body['spec']);
  return {
    apiVersion: 'belay.dev/v1',
    kind: 'Operation',
    ...body,
    metadata: { ...metadata, namespace: metadata['namespace'] ?? namespace, name },
  };
}

/** Excludes easily confused characters. */
const LETTERS = 'abcdefghjkmnpqrstuvwxyz23456789';
const RANDOM_LETTERS = 4;
/** Maximum length of a DNS label. */
const NAME_LIMIT = 253;

function nameFor(spec: unknown): string {
  const target = textAt(spec, 'mongodbResourceRef', 'name');
  const what = (textAt(spec, 'type') ?? 'operation').replace(/(?<=[a-z])(?=[A-Z])/g, '-').toLowerCase();
  const random = Array.from({ length: RANDOM_LETTERS }, () => LETTERS[randomInt(LETTERS.length)]).join('');
  const tail = `-${what}-${random}`;
  const name = `${target?.slice(0, NAME_LIMIT - tail.length) ?? 'operation'}${tail}`;
  // Report invalid input at its own path, not at the generated name.
  return isDnsName(name) ? name : `operation-${random}`;
}

export interface AdmittedOperation {
  readonly operation: Operation;
  readonly cluster: StoredObject<'MongoDB'>;
}

/** Throws `Invalid`, `BeingDeleted` or `Refused`. */
export async function admitOperation(deps: ApiDeps, document: unknown): Promise<AdmittedOperation> {
  const result = validate(document, { readOnlyKinds: true });
  if (result.problems.length > 0 || result.object === undefined) throw invalid(document, result.problems);
  const operation = result.object as Operation;
  const object = asStored(operation);
  const key = databaseKeyOf(object);
  const cluster = await deps.store.get(key);
  if (cluster === null) throw invalid(document, [await noTarget(deps, key)]);
  if (cluster.metadata.deletionTimestamp !== null)
    throw permanent('BeingDeleted', `MongoDB ${key.namespace}/${key.name} is being deleted`);
  refuseWatched(cluster);
  const problems = await hostProblems(deps, operation);
  if (problems.length > 0) throw invalid(document, problems);
  const scene = await sceneOf(deps, cluster);
  const never = operationRefusal(scene, requestOf(object));
  if (never !== null) throw refused(`${operation.spec.type} of ${key.name}: ${never}`);
  return { operation, cluster };
}

export function newOperation({ operation, cluster }: AdmittedOperation, who: string): NewObject<'Operation'> {
  const { metadata, spec, kind } = operation;
  const { annotations } = annotationsOf(operation, [], null);
  const status: NonNullable<Operation['status']> = {
    observedGeneration: 1,
    conditions: [],
    warnings: [],
    state: 'Waiting',
    message: 'starts at the next reconcile',
    completedMembers: [],
    cancellable: true,
    cancelRequested: false,
    requestedBy: who,
  };
  return {
    kind,
    namespace: metadata.namespace,
    name: metadata.name,
    spec,
    labels: { ...metadata.labels, [OPERATION_TARGET_LABEL]: cluster.metadata.name },
    annotations: { ...annotations, [REQUESTED_BY_ANNOTATION]: who },
    finalizers: [OPERATION_FINALIZER],
    notBefore: Date.parse(cluster.metadata.creationTimestamp),
    status,
  };
}

const asStored = ({ kind, metadata, spec }: Operation): StoredObject<'Operation'> => ({
  kind,
  spec,
  status: null,
  metadata: {
    ...metadata,
    uid: 'new',
    generation: 1,
    resourceVersion: '',
    creationTimestamp: '',
    deletionTimestamp: null,
    finalizers: [],
  },
});

export async function noTarget(deps: ApiDeps, { namespace, name }: ObjectKey): Promise<Problem> {
  const others = await existingNames(deps, { kind: 'MongoDB', namespace });
  return {
    path: 'spec.mongodbResourceRef.name',
    message: `MongoDB ${namespace}/${name} does not exist${others === '' ? '' : `; available: ${others}`}`,
  };
}

/** A misspelt host or failure domain would silently not be avoided. */
async function hostProblems(deps: ApiDeps, { spec }: Operation): Promise<readonly Problem[]> {
  if (spec.type !== 'Move') return [];
  const named = [
    ...(spec.host === undefined ? [] : [{ path: 'spec.host', name: spec.host }]),
    ...spec.avoidHosts.map((name, i) => ({ path: `spec.avoidHosts.${i}`, name })),
  ];
  const found: Problem[] = [];
  for (const { path, name } of named)
    if ((await deps.store.get({ kind: 'Host', namespace: 'default', name })) === null)
      found.push({ path, message: `host ${name} does not exist` });
  return [...found, ...(await domainProblems(deps, spec.avoidDomains ?? []))];
}

async function domainProblems(deps: ApiDeps, domains: readonly string[]): Promise<readonly Problem[]> {
  if (domains.length === 0) return [];
  const { items } = await deps.store.list({ kind: 'Host' });
  const hosts = items.map(({ metadata: { labels }, spec }) => ({ ...spec, labels }));
  return domains.flatMap((domain, i) => {
    const known = new Set(hosts.flatMap((host) => sameKindOfDomain(host, domain) ?? []));
    const fix =
      known.size === 0
        ? 'set spec.failureDomains of the hosts'
        : `available: ${[...known].sort().slice(0, 10).join(', ')}`;
    return known.has(domain)
      ? []
      : { path: `spec.avoidDomains.${i}`, message: `no host is in ${domain}; ${fix}` };
  });
}

// ── limits ───────────────────────────────────────────────────────────────────────────────────────────────────────

/** Finished operations kept per cluster: a year of weekly work. */
export const OPERATIONS_KEPT = 50;
/** Unfinished operations per cluster; guards against runaway scripts. */
export const OPERATIONS_OPEN = 20;

/** Enforces the queue limit and prunes the oldest finished operations. */
export async function pruneOperations(deps: ApiDeps, cluster: StoredObject): Promise<void> {
  const { name, namespace } = cluster.metadata;
  const labelSelector = `${OPERATION_TARGET_LABEL}=${name}`;
  const { items } = await deps.store.list({ kind: 'Operation', labelSelector });
  const own = items.filter((o) => databaseKeyOf(o).namespace === namespace);
  const ended = own.filter(hasEnded);
  if (own.length - ended.length >= OPERATIONS_OPEN)
    throw new BelayError('Refused', `${name} has ${own.length - ended.length} unfinished operations`, {
      fix: `wait, or cancel some: ${belay(namespace, 'operations', name)}, then ${belay(namespace, 'cancel', 'OPERATION')}`,
    });
  const oldest = [...ended].sort((a, b) =>
    a.metadata.creationTimestamp.localeCompare(b.metadata.creationTimestamp),
  );
  for (const operation of oldest.slice(0, Math.max(0, ended.length - OPERATIONS_KEPT + 1)))
    await deps.store.update(keyOf(operation), FORGET).catch(ignoring('NotFound'));
}

const FORGET: ObjectChange = { finalizers: [], delete: true };

/** A finished or orphaned operation is deleted immediately; any other is cancelled first. */
export async function deletionOf(deps: ApiDeps, object: StoredObject): Promise<ObjectChange> {
  if (!isKind(object, 'Operation')) return { delete: true };
  if (hasEnded(object)) return FORGET;
  const cluster = await deps.store.get(databaseKeyOf(object));
  const orphan = cluster === null || cluster.metadata.creationTimestamp > object.metadata.creationTimestamp;
  return orphan ? FORGET : { delete: true };
}
