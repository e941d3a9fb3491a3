/**
 * How and why a member is filled with data. Three fields of its state decide that, and they combine: `replacement` and
 * `resync` say why it needs data, and `seed` says that the data comes from a snapshot instead of an initial sync.
 */

import type { Reason } from '../decisions.ts';
import { isBeingReplaced, isReplacement } from '../topology.ts';
import type { MemberState, State } from '../types.ts';

/** The member is filled from a snapshot. Until that ends, it is hidden and has no vote, even if it reports SECONDARY. */
export const isSeeding = ({ seed }: Pick<MemberState, 'seed'>): boolean => seed !== undefined;

/** The member is filled from a snapshot, or again after a resync has removed its old data. */
export const isGettingNewData = (member: MemberState): boolean =>
  isSeeding(member) || member.resync?.phase === 'syncing';

/** The member is about to be removed, replaced or emptied for a resync, so it neither joins nor is filled. */
export const isGivingUpData = (state: State, member: MemberState): boolean =>
  member.stage === 'removing' || member.resync?.phase === 'leaving' || isBeingReplaced(state, member);

/** Why these members are filled. A replacement takes precedence over a resync, and both over scaling. */
export function fillReason(state: State, members: readonly MemberState[]): Reason {
  const replacement = members.find((member) => isReplacement(state, member))?.replacement;
  if (replacement !== undefined) return replacement.because;
  return members.some(({ resync }) => resync !== undefined) ? 'Resyncing' : 'ScaleUp';
}
