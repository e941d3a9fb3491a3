/**
 * Decides what an archiver does next. A round repeats this decision until the action is `standBy`, `upload` or `rest`. Pure.
 *
 * All durations come from a monotonic clock. Oplog timestamps only order entries: after a clock was ahead, their seconds stand still.
 */

import type { Millis } from '../../../../base/units.ts';
import { timeOf, timestampAt } from '../../../../collections/oplog/timestamp.ts';
import { IDLE_INTERVALS } from '../../../../protocol/archive.ts';

export type UploaderRole = 'primary' | 'secondary';

export interface RoundState {
  /** When the round began. */
  readonly now: Millis;
  readonly interval: Millis;
  /** How long a standby lets a due upload wait before it takes over. */
  readonly patience: Millis;
  readonly sharded: boolean;
  readonly role: UploaderRole;
  /** No other member uploads, so a secondary has nobody to wait for. */
  readonly isSoleUploader?: boolean;
  /** The role in which the member took over the uploads; null on standby. */
  readonly uploaderRole: UploaderRole | null;
  /** The first upload after a takeover and the last one do not wait until they are due. */
  readonly isFirstOrLastUpload: boolean;
  /** The timestamp of the member's commit point. */
  readonly committed: bigint;
  /** The timestamp of the last archived entry, if one is known. */
  readonly archived: bigint | undefined;
  /** When the member last saw the archive advance. */
  readonly advancedAt: Millis;
  /** Another member has uploaded a segment since the previous round. */
  readonly advancedByOther: boolean;
  /** The oplog has a write from `firstUnrestorable` on. */
  readonly hasWrites: boolean;
  /** Since when a standby has seen an upload due. */
  readonly dueSince: Millis | null;
  /** The member has looked for the tip in the storage in this round. */
  readonly checkedStorage: boolean;
  /** The outcome of this round's note. */
  readonly note: 'none' | 'committed' | 'failed';
}

export type Action =
  /** Leaves the uploads to another member, and closes the storage. */
  | { readonly kind: 'standBy'; readonly dueSince: Millis | null }
  /** Waits for the storage to say where the archive ends. */
  | { readonly kind: 'findTip' }
  /** The same, but continues if the storage does not answer promptly. */
  | { readonly kind: 'lookForOtherUploader' }
  | { readonly kind: 'takeOver' | 'appendNote' | 'upload' | 'rest' };

export function nextAction(state: RoundState): Action {
  const { role, uploaderRole, checkedStorage } = state;
  if (role === 'primary' || state.isSoleUploader) {
    if (uploaderRole === role) return uploaderAction(state);
    return { kind: checkedStorage ? 'takeOver' : 'findTip' };
  }
  if (uploaderRole !== 'secondary' || state.advancedByOther) return standbyAction(state);
  // Announcements of segments go through the primary, so a secondary that is cut off from it gets none.
  return checkedStorage ? uploaderAction(state) : { kind: 'lookForOtherUploader' };
}

function standbyAction(state: RoundState): Action {
  const { now, dueSince } = state;
  if (!isDue(state)) return { kind: 'standBy', dueSince: null };
  if (dueSince === null || state.advancedByOther) return { kind: 'standBy', dueSince: now };
  if (now - dueSince < state.patience) return { kind: 'standBy', dueSince };
  return { kind: state.checkedStorage ? 'takeOver' : 'findTip' };
}

function uploaderAction(state: RoundState): Action {
  if (state.note === 'none') return { kind: 'appendNote' };
  const hasNewEntries = state.committed > (state.archived ?? 0n);
  // A primary's new note is uploaded even if the archive ends later. That archive is from another history, whose clock was ahead.
  const hasNewNote = state.role === 'primary' && state.note === 'committed';
  const uploads = state.isFirstOrLastUpload ? hasNewEntries || hasNewNote : isDue(state);
  return { kind: uploads ? 'upload' : 'rest' };
}

function isDue({ archived, committed, sharded, hasWrites, now, advancedAt, interval }: RoundState): boolean {
  if (archived === undefined) return true;
  if (committed <= archived) return false;
  // A sharded cluster can be restored only as far as its idlest replica set is archived.
  return sharded || hasWrites || now - advancedAt >= IDLE_INTERVALS * interval;
}

/**
 * The timestamp from which a write needs another upload. A restore to a time needs an entry of a later second, so the writes of
 * the archive's last second count as soon as the oplog has such an entry.
 */
export const firstUnrestorable = (archived: bigint, committed: bigint): bigint =>
  timeOf(committed) > timeOf(archived) ? timestampAt(timeOf(archived)) : archived + 1n;
