/** Checks the images of a static MongoDB before its version or its pods change. */
import { MINUTE, type Millis } from '../../base/units.ts';
import { type Loose, textAt } from '../../model/schema/paths.ts';
import { hasStatus } from '../http.ts';
import type { ArchitectureStatus, ImageContents } from '../plan/architecture.ts';
import { buildFor, imageRefusal } from '../plan/binaries.ts';
import type { Database } from '../plan/database.ts';
import { CHECK_LABEL, checking, checkPodName, checkPodOf, checkResult } from '../plan/imageCheck.ts';
import { controllerOf, isDeleting, type KubeObject } from '../plan/objects.ts';
import { databaseContainer } from '../plan/statefulSet.ts';
import { Halt } from '../plan/status.ts';
import type { Scope } from './scope.ts';

/** A check pod can fail for a passing reason, such as an eviction. */
const RETRY_AFTER: Millis = MINUTE;

/**
 * The build that runs spec.version, or undefined unless the database is static. Halts unless every image has that build and
 * those in use. Only a listing that passes is recorded, because a tag that failed may be pushed again.
 */
export async function staticBuild(
  scope: Scope,
  database: Database,
  { mode, images: recorded = [] }: ArchitectureStatus,
  templates: ReadonlyMap<string, Loose>,
  inUse: readonly string[],
): Promise<string | undefined> {
  const known = new Map(recorded.map((contents) => [contents.image, contents]));
  const passed = new Map<string, ImageContents>();
  let build: string | undefined;
  for (const { name, role } of mode === 'static' ? database.groups : []) {
    const template = templates.get(name) ?? {};
    const image = textAt(databaseContainer(template), 'image') ?? '';
    const product = role === 'mongos' ? 'mongos' : 'mongod';
    const version = build ?? database.spec.version;
    let contents = known.get(image);
    if (contents === undefined || imageRefusal(image, contents[product], version, inUse) !== undefined) {
      contents = await listImage(scope, template, image);
      const refusal = imageRefusal(image, contents[product], version, inUse);
      if (refusal !== undefined) throw new Halt(refusal);
      scope.status['architecture'] = { mode, images: [...known.set(image, contents).values()] };
    }
    passed.set(image, contents);
    build ??= buildFor(version, contents[product], inUse);
  }
  if (mode === 'static') scope.status['architecture'] = { mode, images: [...passed.values()] };
  const pod = checkPod(scope);
  if (pod !== undefined && !isDeleting(pod)) {
    await scope.saveStatus({ architecture: scope.status['architecture'] });
    await scope.writer.delete(pod);
  }
  return build;
}

function checkPod(scope: Scope): KubeObject | undefined {
  const pod = scope.get('Pod', `${scope.namespace}/${checkPodName(scope.resource)}`);
  return pod !== undefined && controllerOf(pod)?.uid === scope.resource.metadata.uid ? pod : undefined;
}

/** Halts until the check pod has ended. */
async function listImage(scope: Scope, template: Loose, image: string): Promise<ImageContents> {
  const desired = checkPodOf(scope.resource, template);
  const pod = checkPod(scope);
  if (pod === undefined) {
    await scope.checkOwnership(desired);
    // A LimitRange may demand more than the check needs.
    const likeMember = checkPodOf(scope.resource, template, databaseContainer(template)['resources'] ?? {});
    const created = await scope.writer
      .create(desired)
      .catch((error) => (hasStatus(error, 403) ? scope.writer.create(likeMember) : Promise.reject(error)));
    scope.context.cache.record(created);
    throw new Halt(checking(image));
  }
  const isCurrent = pod.metadata.labels?.[CHECK_LABEL] === desired.metadata.labels?.[CHECK_LABEL];
  const result = isCurrent ? checkResult(pod, image) : checking(image);
  if ('image' in result) return result;
  const retry =
    result.phase === 'Failed' && Date.now() - Date.parse(pod.metadata.creationTimestamp) > RETRY_AFTER;
  if ((retry || !isCurrent) && !isDeleting(pod)) await scope.writer.delete(pod);
  throw new Halt(result);
}
