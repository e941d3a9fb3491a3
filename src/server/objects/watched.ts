/** Refuses whatever would change a watched replica set, or needs credentials for it. */
import { refused } from '../../base/error.ts';
import type { Store, StoredObject } from '../../engine/store.ts';
import { DEFAULT_NAMESPACE } from '../../model/index.ts';
import { isWatched, watchedText } from '../../model/kinds/watch.ts';
import { textAt } from '../../model/schema/paths.ts';

export function refuseWatched(database: StoredObject | null): void {
  if (database !== null && isWatched(database))
    throw refused(watchedText(database.metadata.namespace, database.metadata.name));
}

/** For users, backups, restores and drills. */
export async function refuseWatchedTarget(store: Store, document: unknown): Promise<void> {
  const name = textAt(document, 'spec', 'mongodbResourceRef', 'name');
  const namespace =
    textAt(document, 'spec', 'mongodbResourceRef', 'namespace') ||
    (textAt(document, 'metadata', 'namespace') ?? DEFAULT_NAMESPACE);
  if (name !== undefined) refuseWatched(await store.get({ kind: 'MongoDB', namespace, name }));
}
