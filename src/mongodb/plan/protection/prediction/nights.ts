/** Turns each run of an automatic schedule into a snapshot or a proof of the oplog, and says when the next snapshot is expected. */
import { MINUTE, SECOND } from '../../../../base/units.ts';
import type { NextSnapshot, SnapshotReason } from '../../../../model/kinds/prediction.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';
import { isSnapshot, newestSnapshot, storageNameOf, unfinishedBackups } from '../backup/catalog/backups.ts';
import { provenUntil } from '../backup/catalog/proofs.ts';
import { timeText } from '../backup/catalog/restorePoints.ts';
import { nextRun } from '../backup/catalog/schedules.ts';
import { automaticScheduleOf, type Destination, destinationsOf } from '../backup/destinations.ts';
import { backupState, withBackup } from '../backup/state.ts';
import type { ScheduleState } from '../backup/types.ts';
import { nextSnapshot } from './nextSnapshot.ts';
import { obstacleOf, snapshotFacts, storageName } from './snapshotFacts.ts';

const isTakingSnapshot = (input: Destination): boolean =>
  unfinishedBackups(input).some(
    (backup) => isSnapshot(backup) && storageNameOf(input, backup) === storageName(input),
  );

/** A run whose time has come creates a snapshot, so this moves the time of the next run. */
function timed(input: Destination, schedule: ScheduleState): ScheduleState {
  const { now } = input;
  const { provingSince, next, cron } = schedule;
  const snapshot = newestSnapshot(input);
  if (provingSince !== undefined && snapshot !== undefined && provenUntil(snapshot.status) >= provingSince)
    return { ...schedule, provingSince: undefined };
  const isNight = next <= now;
  if (!isNight && provingSince === undefined && input.desired.backup?.maxRestoreTime === undefined)
    return schedule;
  const facts = snapshotFacts(input);
  const isDue = facts === undefined || nextSnapshot(facts).at <= now;
  if (isDue) return isNight || isTakingSnapshot(input) ? schedule : { ...schedule, next: now };
  return isNight ? { ...schedule, ...nextRun(cron, now), provingSince: now - (now % SECOND) } : schedule;
}

export function timeSnapshots(input: PlannerInput): State {
  if (input.observed.backup === undefined || input.desired.backup?.continuous === undefined)
    return input.state;
  const schedules = backupState(input.state).schedules.map((schedule) => {
    const destination = destinationsOf(input).find((each) => automaticScheduleOf(each) === schedule);
    return destination ? timed(destination, schedule) : schedule;
  });
  return withBackup(input.state, { schedules });
}

const REASONS: Readonly<Record<SnapshotReason, string>> = {
  Break: 'the last one does not lead to the latest writes',
  Unproven: 'the proof of the oplog has not passed',
  Unmeasured: 'the writes are not counted',
  NewVersion: 'the release series has changed',
  RestoreTime: 'a restore would take longer than spec.backup.maxRestoreTime',
  Replay: 'replaying the oplog would take more than half of a restore',
  CollectionRestore: 'reading the oplog would more than double the time to restore a collection',
  Seeding: "the members' oplog would be too short to seed a member from the last one",
  Age: 'the last one would be older than a week, or than the recovery window',
};

/** For the status. */
export const expectedSnapshots = (input: PlannerInput): readonly NextSnapshot[] =>
  destinationsOf(input).flatMap((destination) => {
    const facts = snapshotFacts(destination);
    if (facts === undefined) return [];
    const { at, reason } = nextSnapshot(facts);
    const obstacle = obstacleOf(destination);
    const message = obstacle?.reason === reason ? obstacle.message : REASONS[reason];
    return { storage: storageName(destination), at: timeText(at - (at % MINUTE)), reason, message };
  });
