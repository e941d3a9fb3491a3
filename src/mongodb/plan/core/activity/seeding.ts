/** What the other features know about a member that is seeded from a snapshot. */

import { formatBytes, formatDuration } from '../../../../base/units.ts';
import type { RecoveryReport } from '../../../../protocol/recovery.ts';
import { recoveryOf } from '../agentJob.ts';
import type { Wait } from '../decisions.ts';
import { configRowOf, lagOf, type MemberView } from '../interpret.ts';
import { type PlannerInput, wait } from '../planner.ts';
import type { Desired, MemberState } from '../types.ts';

export const downloadId = ({ seed }: MemberState): string => `seed-${seed?.directory}`;

export const downloadOf = (view: MemberView): RecoveryReport | undefined =>
  recoveryOf(view, downloadId(view.member));

/** Joining would start an initial sync. Only the lack of users tells an empty member from one that was removed. */
export const awaitsSeed = ({ initialSync }: Desired, { member, database }: MemberView): boolean =>
  member.seed === undefined
    ? initialSync !== undefined && member.initialSync === undefined && database?.usersExist === null
    : member.seed.phase !== 'catchingUp';

/** The progress of a seed or of an initial sync. A seed stays at 99 while the member catches up. */
export function syncPercent(view: MemberView | undefined): number {
  const phase = view?.member.seed?.phase;
  if (view === undefined || phase === undefined || phase === 'discarding')
    return view?.database?.initialSyncPercent ?? 0;
  const { stage = 'files', doneBytes = 0, totalBytes = 0 } = downloadOf(view) ?? {};
  return phase === 'downloading' && stage === 'files' ? Math.floor((99 * doneBytes) / (totalBytes || 1)) : 99;
}

function activityOf(view: MemberView, all: readonly MemberView[]): string {
  if (view.member.seed?.phase === 'downloading') {
    const { message = 'starting the download', doneBytes = 0, totalBytes = 0 } = downloadOf(view) ?? {};
    return totalBytes === 0 ? message : `${message}, ${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}`;
  }
  if (view.database === null) return 'starting on its files';
  if (configRowOf(view, all) === null) return 'waiting to join';
  const lag = lagOf(view, all);
  return lag ? `catching up, ${formatDuration(lag)} behind` : 'catching up';
}

export function seedingWait(input: PlannerInput, view: MemberView): Wait {
  const { name, seed, initialSync } = view.member;
  const detail =
    seed?.phase === 'discarding'
      ? `${name} falls back to initial sync: ${initialSync?.reason}`
      : `${name} is being seeded from snapshot ${initialSync?.backup}: ${activityOf(view, input.all)}`;
  return wait('Seeding', detail, name);
}
