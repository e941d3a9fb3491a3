/**
 * Keeps a database and its requests in the order of their creation, also after the clock was set back. A request names its database,
 * and one that is older than the database belongs to an earlier database with that name.
 */
import type { Millis } from '../../base/units.ts';
import type { ObjectKey, StoredObject } from '../../engine/store.ts';
import type { ApiDeps } from '../deps.ts';

const REQUEST_KINDS: readonly string[] = ['Operation', 'Restore', 'Rehearsal'];

interface RequestSpec {
  readonly mongodbResourceRef: { readonly name: string; readonly namespace?: string };
}

function targetOf(namespace: string, spec: unknown): ObjectKey<'MongoDB'> {
  const reference = (spec as RequestSpec).mongodbResourceRef;
  return { kind: 'MongoDB', namespace: reference.namespace ?? namespace, name: reference.name };
}

const createdAt = ({ metadata }: StoredObject): Millis => Date.parse(metadata.creationTimestamp);

/** The earliest creation time that a new object may get. */
export async function earliestCreation(
  { store, informer }: Pick<ApiDeps, 'store' | 'informer'>,
  { kind, namespace, name }: ObjectKey,
  spec: unknown,
): Promise<Millis> {
  if (REQUEST_KINDS.includes(kind)) {
    const database = await store.get(targetOf(namespace, spec));
    return database === null ? 0 : createdAt(database);
  }
  if (kind !== 'MongoDB') return 0;
  const earlierRequests = REQUEST_KINDS.flatMap((each) => informer.all(each)).filter((request) => {
    const target = targetOf(request.metadata.namespace, request.spec);
    return target.name === name && target.namespace === namespace;
  });
  return Math.max(0, ...earlierRequests.map((request) => createdAt(request) + 1));
}
