/** Refuses an upgrade during work that an old release began, and that this release has no code to finish. */
import { permanent } from '../../../base/error.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { Store } from '../../../engine/store.ts';
import type { State } from '../../../mongodb/plan/core/types.ts';

/** The most databases that the error lists. Kubernetes shows only the last 2 KiB of a failed container's output. */
const LISTED = 5;

/**
 * The work in a database's state that this release cannot finish, or null. A restore of 0.2.0 lacks two fields that every later
 * one has. A state does not say which release began a restore of collections, so any counts in the store of an earlier release.
 */
function unfinishedWorkIn({ restore, collectionRestore }: State, isOldStore: boolean): string | null {
  const active = restore?.active;
  if (active !== undefined && (active.keeps === undefined || active.blocked === undefined))
    return `Restore ${active.name}`;
  return isOldStore && collectionRestore?.active !== undefined ? 'a restore of collections' : null;
}

/** Throws `UnfinishedWork`, and writes nothing. `isOutdated` means that an earlier release wrote the store. */
export async function refuseUnfinishedWork(store: Store & { readonly isOutdated: boolean }): Promise<void> {
  const unfinished: string[] = [];
  for (const { metadata } of await listAll(store, 'MongoDB')) {
    const state = (await store.loadState(metadata.uid))?.value as State | undefined;
    const work = state === undefined ? null : unfinishedWorkIn(state, store.isOutdated);
    if (work !== null) unfinished.push(`${metadata.namespace}/${metadata.name} (${work})`);
  }
  if (unfinished.length === 0) return;
  const more = unfinished.length > LISTED ? `, and ${unfinished.length - LISTED} more` : '';
  throw permanent(
    'UnfinishedWork',
    `the upgrade has stopped, because this release cannot finish the restores that an old release began: ${unfinished.slice(0, LISTED).join(', ')}${more}. The store is unchanged, so the release that last used it still opens it`,
    'start that release again (on Kubernetes, run helm rollback), remove spec.paused from these databases, and wait until belay get restores shows that their Restores have ended; then upgrade the control plane, and only after it the agents',
  );
}
