/** Relates the backups in a listing of a storage to Backup objects. */
import { keyOf } from '../../../../../engine/informer.ts';
import type { Store, StoredObject } from '../../../../../engine/store.ts';
import { storedNameOf } from '../../../../../model/kinds/backup.ts';
import type { DiscoveredBackup } from '../../../../plan/protection/backup/catalog/discovery.ts';
import { withListedRange, withRange } from '../../../../plan/protection/backup/catalog/rangeEnds.ts';
import type { Candidate } from '../../../../plan/protection/backup/catalog/selection.ts';

export interface ListedBackup extends DiscoveredBackup {
  readonly namespace: string;
  readonly existing: StoredObject<'Backup'> | undefined;
}

/** Identifies the files of a backup on its storage. */
export const filesIdOf = ({ status }: { readonly status: StoredObject<'Backup'>['status'] }): string =>
  `${status?.prefix}/${storedNameOf(status ?? {})}`;

/** `objects` are the Backups on the same storage. */
export function withObjects(
  backups: readonly DiscoveredBackup[],
  namespace: string,
  objects: readonly StoredObject<'Backup'>[],
): readonly ListedBackup[] {
  const known = new Map(objects.map((backup) => [filesIdOf(backup), backup]));
  return backups.map((backup) => ({ ...backup, namespace, existing: known.get(filesIdOf(backup)) }));
}

export function candidateOf(listed: ListedBackup): Candidate & { readonly listed: ListedBackup } {
  const { name, status, existing } = listed;
  // A drill's verdict is not in the storage.
  const problem = status.problem ?? existing?.status?.problem;
  return { listed, name: existing?.metadata.name ?? name, status: { ...status, problem } };
}

/**
 * Returns the Backup if it is new. It has no finalizer, so deleting it leaves its files: another installation may still own
 * them. An existing one gets the oplog that was saved since its status was written.
 */
export async function importBackup(
  store: Store,
  { existing, ...backup }: ListedBackup,
): Promise<StoredObject<'Backup'> | null> {
  if (existing === undefined) return store.create<'Backup'>({ kind: 'Backup', ...backup });
  const known = existing.status ?? {};
  const wasImported = known.source?.uid === backup.status.source?.uid;
  if (!wasImported && known.state !== 'Succeeded') return null;
  const value = wasImported ? backup.status : withRange(known, withListedRange(known, backup.status));
  await store.commit({ status: [{ key: keyOf(existing), uid: existing.metadata.uid, value }] });
  return null;
}
