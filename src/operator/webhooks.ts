/** The verdicts of the validating and eviction webhooks. */
import { setTimeout as sleep } from 'node:timers/promises';
import { equalValues } from '../base/equal.ts';
import { SECOND } from '../base/units.ts';
import { isMap, type Loose, listAt, textAt } from '../model/paths.ts';
import { projectRefOf, reconnect } from './controllers/connect.ts';
import { owned } from './controllers/mongodb.ts';
import { type Context, Reader } from './controllers/reader.ts';
import { messageOf } from './http.ts';
import { describeDatabase } from './plan/database.ts';
import { idOf, isDeleting, type KubeObject, OWNER_LABEL, STATEFULSET_LABEL } from './plan/objects.ts';
import { isAboutToStop, isRunning } from './plan/pods.ts';
import { DOMAIN_ANNOTATION } from './plan/statefulSet.ts';
import { check, describeProblem } from './plan/validate.ts';
import { changeProblems } from './plan/volumes.ts';

/** Below the webhook's timeout, after which kubectl drain would fail instead of retrying. */
const EVICTION_LIMIT = 12 * SECOND;

export interface Verdict {
  readonly allowed: boolean;
  readonly status?: { readonly code: number; readonly reason: string; readonly message: string };
  readonly warnings?: readonly string[];
}

export function reviewResource(context: Context, request: Loose): Verdict {
  const [resource, previous] = [request['object'], request['oldObject']].map((value) =>
    isMap(value) && isMap(value['metadata']) ? (value as KubeObject) : undefined,
  );
  // Finalizers and labels of an invalid resource must stay editable.
  if (resource === undefined || (previous !== undefined && equalValues(resource.spec, previous.spec)))
    return { allowed: true };
  const checked = check(resource, previous);
  const problems =
    checked.problems.length === 0 && checked.object?.kind === 'MongoDB'
      ? changeProblems(
          describeDatabase(resource, checked.object.spec, context.clusterDomain),
          owned(new Reader(context), 'StatefulSet', resource),
        )
      : checked.problems;
  if (problems.length === 0) return { allowed: true, warnings: checked.warnings.map(describeProblem) };
  return {
    allowed: false,
    status: { code: 400, reason: 'BadRequest', message: problems.map(describeProblem).join('; ') },
  };
}

export async function reviewEviction(context: Context, request: Loose): Promise<Verdict> {
  const message = await Promise.race([
    evictionRefusal(context, request).catch(
      (error) => `the maintenance service is unavailable: ${messageOf(error)}`,
    ),
    sleep(EVICTION_LIMIT, 'the maintenance service did not answer in time', { ref: false }),
  ]);
  return message === undefined
    ? { allowed: true }
    : { allowed: false, status: { code: 429, reason: 'TooManyRequests', message } };
}

async function evictionRefusal(context: Context, request: Loose): Promise<string | undefined> {
  const [namespace = '', name = ''] = [textAt(request, 'namespace'), textAt(request, 'name')];
  // Found through the StatefulSet as well, because the cache may not have a new pod yet.
  const known =
    context.cache.get('Pod', `${namespace}/${name}`) ??
    context.cache.get('StatefulSet', `${namespace}/${name.replace(/-\d+$/, '')}`);
  const database =
    known && context.cache.get('MongoDB', `${namespace}/${known.metadata.labels?.[OWNER_LABEL]}`);
  if (database === undefined || isDeleting(database) || projectRefOf(database).id === undefined)
    return undefined;
  const pod = await context.client.get('Pod', namespace, name);
  if (pod === undefined || isDeleting(pod) || !isRunning(pod)) return undefined;
  const project = await reconnect(new Reader(context), database);
  if (!project.isBelay) return undefined;
  const set = pod.metadata.labels?.[STATEFULSET_LABEL];
  const stopping = context.cache
    .related('Pod', idOf(database))
    .find((peer) => peer.metadata.labels?.[STATEFULSET_LABEL] === set && isAboutToStop(peer));
  if (stopping !== undefined) return `${stopping.metadata.name} is terminating and will be unavailable`;
  const dryRun =
    request['dryRun'] === true || listAt(request, 'object', 'deleteOptions', 'dryRun').length > 0;
  const hostname = `${name}.${pod.metadata.annotations?.[DOMAIN_ANNOTATION]}`;
  const { granted, message } = await project.requestDisruption('eviction', [{ pod, hostname }], dryRun);
  return granted.length > 0 ? undefined : message;
}
