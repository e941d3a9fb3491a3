/** Follows the last upload before a suspension or a deletion. */
import type { Millis } from '../../../../../base/units.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { backupsOf, hasArchive } from '../catalog/backups.ts';
import { backupState } from '../state.ts';
import type { ArchiveState } from '../types.ts';
import {
  hasUploadedLastWrites,
  isArchivedTo,
  isArchiving,
  LAST_UPLOAD_LIMIT,
  lastUploaders,
} from './archive.ts';
import { continuedLag, continuedSnapshots, locationOf } from './coverage.ts';

/** Since when the members have been uploading their last writes. They keep archiving while a suspension waits for other work. */
function stoppingSince({ desired, state, observed, all, now }: PlannerInput): Millis | undefined {
  const { archive, job } = backupState(state);
  const deleting = desired.deleting !== null;
  if (!deleting && !desired.suspend) return undefined;
  const waits = desired.paused || job !== null || state.restore?.active || observed.maintenance?.length;
  return archive?.stoppingSince ?? (all.some(isArchiving) && (deleting || !waits) ? now : undefined);
}

/** Pending from the start of the last upload until the members report it. A suspension keeps the result. */
function isLastUploadPending(input: PlannerInput): boolean {
  const { stoppingSince, lastUploadPending } = backupState(input.state).archive ?? {};
  if (stoppingSince === undefined) return true;
  return (
    lastUploadPending === true &&
    !continuedSnapshots(input).some((snapshot) => hasUploadedLastWrites(input, locationOf(input, snapshot)))
  );
}

/** The database has had a snapshot on a storage that gets its oplog. The range may have ended since the deletion was accepted. */
const hasHadBase = (input: PlannerInput): boolean =>
  backupsOf(input).some((backup) => hasArchive(backup) && isArchivedTo(input, locationOf(input, backup)));

/** From a last upload that has failed or that no member can make, until an archive continues a snapshot and follows the writes. */
function holdsDeletion(input: PlannerInput): boolean {
  const { desired, state, now } = input;
  if (desired.deleting?.awaitsArchive !== true || !hasHadBase(input)) return false;
  const { holdsDeletion: held, stoppingSince } = backupState(state).archive ?? {};
  if (held) return continuedSnapshots(input).length === 0 || continuedLag(input) !== null;
  if (stoppingSince === undefined) return !input.all.some(isArchiving) && !state.suspended;
  const ended = Math.abs(now - stoppingSince) >= LAST_UPLOAD_LIMIT || !lastUploaders(input).some(isArchiving);
  return ended && isLastUploadPending(input);
}

/** Empty unless the members are stopping, or a deletion waits for the archive. */
export function lastUploadFields(
  input: PlannerInput,
): Pick<ArchiveState, 'stoppingSince' | 'lastUploadPending' | 'holdsDeletion'> {
  if (holdsDeletion(input)) return { holdsDeletion: true };
  const since = stoppingSince(input);
  if (since === undefined) return {};
  return { stoppingSince: since, ...(isLastUploadPending(input) && { lastUploadPending: true }) };
}
