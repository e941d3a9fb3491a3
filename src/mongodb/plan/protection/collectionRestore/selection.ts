import { selectBackup } from '../backup/selection.ts';

/** Prefers a snapshot to a newer backup of another type. Admission refuses that type with the reason. */
export const selectSnapshot: typeof selectBackup = (all, wanted) => {
  const snapshots = all.filter(({ status }) => status.snapshot !== undefined);
  const chosen = selectBackup(snapshots, wanted);
  return chosen.ok ? chosen : selectBackup(all, wanted);
};
