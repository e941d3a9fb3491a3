/** Lets a namespace be deleted, although that takes away the operator's Role in it, or the operator itself. */
import type { Log } from '../../base/log.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { hasStatus, ignoreNotFound, messageOf } from '../http.ts';
import type { KubeClient } from '../kubernetes/client.ts';
import { isDeleting, type Kind, type KubeObject, RESOURCES } from '../plan/objects.ts';

/** The time that a controller has for its cleanup in a namespace that is being deleted. */
const CLEANUP_TIME: Millis = 30 * SECOND;
const FINALIZERS = ['belay.dev/cleanup', 'mongodb.com/v1.userRemovalFinalizer'];
const KINDS = (Object.keys(RESOURCES) as Kind[]).filter(
  (kind) => /^(mongodb\.com|belay\.dev)\//.test(RESOURCES[kind][0]) && kind !== 'ClusterMongoDBRole',
);

const hasFinalizer = ({ metadata }: KubeObject): boolean =>
  metadata.finalizers?.some((name) => FINALIZERS.includes(name)) === true;

export async function isTerminating(client: KubeClient, name: string): Promise<boolean> {
  const namespace = await client.get('Namespace', '', name);
  return namespace !== undefined && isDeleting(namespace);
}

async function removeFinalizer(client: KubeClient, resource: KubeObject): Promise<void> {
  const { finalizers = [], resourceVersion } = resource.metadata;
  const metadata = { resourceVersion, finalizers: finalizers.filter((name) => !FINALIZERS.includes(name)) };
  await client.patch(resource, { metadata }).catch(ignoreNotFound);
}

/** For the end of a release. An empty namespace means all. */
export async function removeAllFinalizers(
  client: KubeClient,
  namespaces: readonly string[],
  log: Log,
): Promise<void> {
  const remove = async (kind: Kind, namespace: string, attempts: number): Promise<void> => {
    try {
      const resources: KubeObject[] = [];
      await client.list(kind, namespace, {}, (resource) => resources.push(resource));
      await Promise.all(resources.filter(hasFinalizer).map((resource) => removeFinalizer(client, resource)));
    } catch (error) {
      if (hasStatus(error, 409) && attempts > 1) return remove(kind, namespace, attempts - 1);
      if (!hasStatus(error, 404)) log.warn('cannot remove finalizers', { kind, error: messageOf(error) });
    }
  };
  await Promise.all(namespaces.flatMap((namespace) => KINDS.map((kind) => remove(kind, namespace, 5))));
}

/** Gives up the cleanups that a deleted namespace still waits for. */
export async function removeOverdueFinalizers(
  client: KubeClient,
  cached: Iterable<KubeObject>,
): Promise<void> {
  const overdue = [...cached].filter(
    (object) =>
      hasFinalizer(object) && Date.now() - Date.parse(object.metadata.deletionTimestamp ?? '') > CLEANUP_TIME,
  );
  await Promise.all(
    overdue.map(async (resource) => {
      if (await isTerminating(client, resource.metadata.namespace)) await removeFinalizer(client, resource);
    }),
  );
}
