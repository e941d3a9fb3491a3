import { type Candidate, selectBackup } from '../backup/selection.ts';

/** Prefers a suitable backup to a newer one of another type. Admission refuses that type with the reason. */
const preferring =
  (isSuitable: (backup: Candidate) => boolean): typeof selectBackup =>
  (all, wanted) => {
    const chosen = selectBackup(all.filter(isSuitable), wanted);
    return chosen.ok ? chosen : selectBackup(all, wanted);
  };

export const selectSnapshot: typeof selectBackup = preferring(({ status }) => status.snapshot !== undefined);

/** Only a snapshot restores a collection under a new name, and only a logical backup restores one in place. */
export function selectorFor(restore: { namespaces?: unknown; restoreAs?: unknown }): typeof selectBackup {
  if (restore.restoreAs !== undefined) return selectSnapshot;
  const isSelective = Array.isArray(restore.namespaces) && restore.namespaces.length > 0;
  return isSelective ? preferring(({ type }) => type === 'logical') : selectBackup;
}
