/**
 * Keeps a database and its requests in the order of their creation, also after the clock was set back. A request names its database,
 * and one that is older than the database belongs to an earlier database with that name.
 */

import { equalValues } from '../../base/equal.ts';
import type { Millis } from '../../base/units.ts';
import type { ObjectKey, StoredObject } from '../../engine/store.ts';
import { databaseKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import type { ApiDeps } from '../deps.ts';

const REQUEST_KINDS = ['Operation', 'Restore', 'Rehearsal'] as const;

const createdAt = ({ metadata }: StoredObject): Millis => Date.parse(metadata.creationTimestamp);

/** The earliest creation time that a new object may get. */
export async function earliestCreation(
  { store, informer }: Pick<ApiDeps, 'store' | 'informer'>,
  { kind, namespace, name }: ObjectKey,
  spec: unknown,
): Promise<Millis> {
  if (kind === 'MongoDB') {
    const earlierRequests = REQUEST_KINDS.flatMap((each) => informer.all(each)).filter((request) =>
      equalValues(databaseKeyOf(request), { kind, namespace, name }),
    );
    return Math.max(0, ...earlierRequests.map((request) => createdAt(request) + 1));
  }
  if (!REQUEST_KINDS.some((each) => each === kind)) return 0;
  const request = { metadata: { namespace }, spec } as StoredObject<'Restore'>;
  const database = await store.get(databaseKeyOf(request));
  return database === null ? 0 : createdAt(database);
}
