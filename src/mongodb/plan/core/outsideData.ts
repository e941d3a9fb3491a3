/** Data that links or mount points have moved out of a member's volume. A restore or resync puts all data on the volume. */

import { type Bytes, formatBytes, formatList } from '../../../base/units.ts';
import { manual } from '../../../model/remedies/remedy.ts';
import { outsideText } from '../../../protocol/dataDirectory.ts';
import type { MemberView } from './interpret.ts';
import type { PlannerInput } from './planner.ts';
import { type ProblemDraft, problem } from './problems.ts';

const MOVE_VOLUME = "link or mount the volume's directory, which contains the data directory, instead";

/** The space for a new data directory. Undefined until the agent has reported it. */
export const volumeFreeBytes = ({ facts }: MemberView): Bytes | undefined =>
  facts?.volume?.outside?.volumeFreeBytes ?? facts?.volume?.freeBytes;

/** The space on the volume that deleting the member's data frees. Undefined until the agent has measured it. */
export function volumeUsedBytes({ facts }: MemberView): Bytes | undefined {
  const { usedBytes, outside } = facts?.volume ?? {};
  return usedBytes && Math.max(0, usedBytes - (outside?.bytes ?? 0));
}

/** Why the member cannot get another data directory; null if it can. */
export function switchRefusal({ member, facts }: MemberView): string | null {
  const isMounted = facts?.volume?.outside?.parts.some(({ name, kind }) => name === '' && kind === 'mount');
  return isMounted
    ? `the data directory of ${member.name} is a mount point, which cannot be set aside; ${MOVE_VOLUME}`
    : null;
}

function partsText({ member, facts }: MemberView): string | null {
  const parts = facts?.volume?.outside?.parts;
  return parts ? `on ${member.name}, ${formatList(parts.map(outsideText))}` : null;
}

/** For the plan of a restore. */
export const outsideNotes = ({ all }: PlannerInput): readonly string[] =>
  all.flatMap((view) => {
    const [parts, free] = [partsText(view), formatBytes(volumeFreeBytes(view) ?? 0)];
    return parts === null ? [] : `${parts}; all restored files go to its volume, which has ${free} free`;
  });

export const outsideWarnings = ({ all }: PlannerInput): readonly ProblemDraft[] =>
  all.flatMap((view) => {
    const parts = partsText(view);
    if (parts === null) return [];
    const effect = switchRefusal(view) ? 'is refused' : 'puts all data back on its volume';
    const remedy = manual(`to keep the data on another disk, ${MOVE_VOLUME}`);
    return {
      ...problem('DataOutsideVolume', `${parts}; a restore or resync ${effect}`, remedy),
      subject: view.member.name,
    };
  });
