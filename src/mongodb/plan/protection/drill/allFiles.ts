/** Decides which drills read the oplog's file too. A recovery without the saved oplog needs it, so it must be tested. */

import type { DrillStatus } from '../../../../model/kinds/drill.ts';
import { hasFailedProof } from '../backup/catalog/proofs.ts';
import type { Candidate } from '../backup/catalog/selection.ts';

/** At least one of this many consecutive drills reads all files. */
const FULL_DRILL_PERIOD = 4;

/** Whether the snapshot is marked as damaged or suspect, or has failed its proof. Only a restore that has read every file may clear the mark. */
export const isDoubted = (status: Candidate['status']): boolean =>
  status.problem !== undefined || status.suspect !== undefined || hasFailedProof(status);

/** `earlier` are the database's finished drills, oldest first. Deleting them only makes the next drill read more. */
export function needsAllFiles({ status }: Candidate, earlier: readonly DrillStatus[]): boolean {
  const recent = earlier
    .filter(({ sourceUid }) => sourceUid === status.source?.uid)
    .slice(1 - FULL_DRILL_PERIOD);
  const sinceFailure = recent.slice(recent.findLastIndex(({ state }) => state !== 'Succeeded') + 1);
  return isDoubted(status) || !sinceFailure.some(({ oplogFile }) => oplogFile?.skippedBytes === 0);
}
