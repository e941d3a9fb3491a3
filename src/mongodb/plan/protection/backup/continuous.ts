/** Moves a database between PBM and the oplog archive. Each keeps saving the oplog until the other has a base backup. */

import type { Millis } from '../../../../base/units.ts';
import { restoreOwnsPbm } from '../../core/activity/restore.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { isArchiving } from './archive.ts';
import { backupsOf, baseBackups, hasArchive, storageOf, unfinishedBackups } from './catalog.ts';
import { pbmStorageRefusal, storageObstacle } from './config.ts';
import { ownsPbm } from './existingPbm.ts';
import { inventoryOf, pbmGoalsAcknowledged, pbmLeader } from './goals.ts';
import { isContinuous } from './policy.ts';
import { rangeEndOf } from './ranges.ts';
import { archivePruning } from './retention.ts';
import { isSnapshot } from './snapshots.ts';
import { backupState, withBackup } from './state.ts';
import type { ArchiveTarget, BackupStep } from './types.ts';

/** A storage that fails its check leaves the members with the target that they have. */
function targetOf(input: PlannerInput, known: ArchiveTarget | undefined): ArchiveTarget | undefined {
  const policy = input.desired.backup;
  const current = known && storageOf(input, known.storage)?.location === known.location ? known : undefined;
  if (policy?.continuous === undefined) {
    const continued = (): boolean =>
      baseBackups(input).some((base) => rangeEndOf(input, base).restorableUntil);
    return current && policy?.pitr && !continued() ? current : undefined;
  }
  const storage = storageOf(input, policy.storage);
  if (!storage?.passwordRevision || storageObstacle(input, policy.storage) !== null) return current;
  const revision = `${storage.revision}/${storage.passwordRevision}`;
  return {
    storage: policy.storage,
    location: storage.location,
    revision,
    interval: policy.continuous.interval,
  };
}

/** Since when the members have been uploading their last writes. They keep archiving while a suspension waits for other work. */
function stoppingSince({ desired, state, observed, all, now }: PlannerInput): Millis | undefined {
  const { archive, job } = backupState(state);
  const deleting = desired.deleting !== null;
  if (!deleting && !desired.suspend) return undefined;
  const waits = desired.paused || job !== null || state.restore?.active || observed.maintenance?.length;
  return archive?.stoppingSince ?? (all.some(isArchiving) && (deleting || !waits) ? now : undefined);
}

export function updateArchive(input: PlannerInput): State {
  const { state, desired } = input;
  const { archive, used } = backupState(state);
  const window = desired.backup?.continuous?.window ?? archive?.window;
  if (window === undefined) return state;
  const since = stoppingSince(input);
  const target =
    desired.deleting === null && since === undefined ? targetOf(input, archive?.target) : undefined;
  const obsolete = !isContinuous(input) && target === undefined && !backupsOf(input).some(hasArchive);
  if (obsolete && archivePruning(input).length === 0) {
    const { archive: _, ...backup } = backupState(state);
    return { ...state, backup };
  }
  const pruned = { ...(target && { [target.storage]: { before: 0, done: true } }), ...archive?.pruned };
  return withBackup(state, {
    archive: {
      window,
      pruned,
      ...(target && { target }),
      ...(since !== undefined && { stoppingSince: since }),
    },
    ...(target && !used.includes(target.storage) && { used: [...used, target.storage] }),
  });
}

function requestsPbm(input: PlannerInput): boolean {
  const { source } = input.state.restore?.active ?? {};
  if (source != null && source.snapshot === undefined) return true;
  if (pbmStorageRefusal(input) !== null) return false;
  return (
    input.desired.backup?.schedules.some(({ type }) => type !== 'snapshot') === true ||
    !unfinishedBackups(input).every(isSnapshot)
  );
}

export function updatePbmUse(input: PlannerInput): State {
  const { state, desired } = input;
  const { withoutPbm, ...backup } = backupState(state);
  if (withoutPbm === undefined && !isContinuous(input)) return state;
  if (requestsPbm(input) || (desired.backup !== undefined && !isContinuous(input)))
    return withoutPbm === undefined ? state : { ...state, backup };
  if (withoutPbm !== undefined) return state;
  if (!ownsPbm(state) || Object.values(backup.goals).every((goal) => goal.withoutPbm))
    return withBackup(state, { withoutPbm: 'clean' });
  const slicing = backup.applied?.config.pitr.enabled === true || inventoryOf(input)?.pitr.running === true;
  const works =
    pbmStorageRefusal(input) === null &&
    (input.all.some(({ facts }) => facts?.pbm?.agent === 'running') || pbmLeader(input) === null);
  if (backup.job !== null || restoreOwnsPbm(state) || (slicing && (works || baseBackups(input).length === 0)))
    return state;
  return withBackup(state, { withoutPbm: 'hasKeys', applied: null, profiles: {} });
}

/** PBM keeps the storage's keys in the database. */
export function releaseSteps(input: PlannerInput): readonly BackupStep[] {
  if (backupState(input.state).withoutPbm !== 'hasKeys') return [];
  const leader = pbmLeader(input);
  return leader?.facts?.pbm?.agent === 'stopped' && pbmGoalsAcknowledged(input)
    ? [{ kind: 'removeStorageKeys', via: leader.member.name }]
    : [];
}
