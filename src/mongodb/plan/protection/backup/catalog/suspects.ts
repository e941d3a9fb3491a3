/**
 * Marks the snapshots that may contain damaged files. Damage can lie unread for months, so every snapshot of a damaged member is
 * suspect, back to the last one that a drill has validated. The mark is in the Backup's status, which outlasts the member.
 * A suspect snapshot still counts for retention and restorable ranges, because it may be intact and the only one.
 */
import { formatCount } from '../../../../../base/units.ts';
import { hasDamagedFiles } from '../../../core/damage.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { ProblemDraft } from '../../../core/problems.ts';
import type { MemberState } from '../../../core/types.ts';
import type { BackupRequest } from '../types.ts';
import { timeOf, timeText } from './restorePoints.ts';

/** The members whose files a snapshot holds. */
const membersOf = ({ status: { snapshot } }: BackupRequest): readonly string[] =>
  snapshot === undefined ? [] : (snapshot.parts ?? [snapshot]).map(({ member }) => member);

/** The member of the snapshot whose files are damaged. A seeded member's damage may have come with its snapshot. */
function damagedSource(backup: BackupRequest, damaged: readonly MemberState[]): string | undefined {
  const own = membersOf(backup).find((name) => damaged.some((member) => member.name === name));
  const seeded = damaged.find(
    ({ initialSync, seed }) =>
      initialSync?.backup === backup.name && (initialSync.method === 'Snapshot' || seed !== undefined),
  );
  if (own !== undefined || seeded === undefined) return own;
  const { snapshot } = backup.status;
  return (snapshot?.parts?.find(({ replicaSet }) => replicaSet === seeded.replicaSet) ?? snapshot)?.member;
}

export function withSuspects(
  { state, now }: PlannerInput,
  backups: readonly BackupRequest[],
): readonly BackupRequest[] {
  const damaged = state.members.filter(hasDamagedFiles);
  if (damaged.length === 0 && backups.every(({ status }) => status.suspect === undefined)) return backups;
  const validated = backups.filter((backup) => backup.validated);
  return backups.map((backup) => {
    const { suspect: known, ...status } = backup.status;
    const member = known?.member ?? damagedSource(backup, damaged);
    if (member === undefined) return backup;
    const since = known?.since ?? timeText(now);
    // A snapshot from after the discovery may hold the member's new data, and proves nothing about the old.
    const isProof = (later: BackupRequest): boolean =>
      membersOf(later).includes(member) &&
      timeOf(status.startedAt) <= timeOf(later.status.startedAt) &&
      timeOf(later.status.startedAt) <= timeOf(since);
    const isCleared = backup.validated || validated.some(isProof);
    return { ...backup, status: isCleared ? status : { ...status, suspect: { member, since } } };
  });
}

/** Empty unless the backup is suspect. */
export const suspectWarnings = ({ name, status: { suspect } }: BackupRequest): readonly string[] =>
  suspect === undefined
    ? []
    : [`snapshot ${name} may contain the damaged files of ${suspect.member}, and no drill has validated it`];

/** A drill of the newest one also clears those before it. */
export function suspectProblems(usable: readonly BackupRequest[]): readonly ProblemDraft[] {
  const byMember = Map.groupBy(usable, ({ status }) => status.suspect?.member);
  return [...byMember].flatMap(([member, suspects]): readonly ProblemDraft[] => {
    const backup = suspects.at(-1)?.name;
    if (member === undefined || backup === undefined) return [];
    return [
      {
        code: 'SnapshotsSuspect',
        subject: member,
        message: `${formatCount(suspects.length, 'snapshot')} up to ${backup} may contain the damaged files of ${member}`,
        remedies: [{ action: 'RunDrill', backup, description: `validate snapshot ${backup} with a drill` }],
      },
    ];
  });
}
