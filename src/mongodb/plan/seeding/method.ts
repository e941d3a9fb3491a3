/** Chooses between a snapshot and MongoDB's initial sync. The agent checks the rest against the primary's oplog. */

import { err, ok, type Result } from '../../../base/result.ts';
import { type Bytes, formatBytes } from '../../../base/units.ts';
import { seriesOf } from '../../../model/index.ts';
import { conflictsWith } from '../../../model/mongodb/collation.ts';
import { isAdoptionAt } from '../core/activity/adoption.ts';
import { meetingOf } from '../core/activity/underWay.ts';
import { icuOf } from '../core/collation.ts';
import { setMembers } from '../core/damage.ts';
import { type MemberView, primaryOf } from '../core/interpret.ts';
import { WORTH_SEEDING } from '../core/limits.ts';
import type { PlannerInput } from '../core/planner.ts';
import { memberOf } from '../core/state.ts';
import { componentOf } from '../core/topology.ts';
import type { MemberState, State } from '../core/types.ts';
import { fcvOf } from '../core/versions.ts';
import { goodBackups, storageOf } from '../protection/backup/catalog/backups.ts';
import { hasFailedProof } from '../protection/backup/catalog/proofs.ts';
import { timeOf } from '../protection/backup/catalog/restorePoints.ts';
import { fileLayoutOf, layoutChanges } from '../protection/backup/fileLayout.ts';
import { mountObstacle } from '../protection/backup/mounts.ts';
import type { BackupRequest } from '../protection/backup/types.ts';
import { filesBytesOf, sourceOf, startOf } from '../protection/restore/source.ts';
import type { SyncMethod } from './types.ts';

/** The member whose files this one is meant to get rid of. */
function suspectOf(state: State, { name, resync, replacement }: MemberState): string | null {
  if (resync !== undefined) return name;
  const old = memberOf(state, replacement?.of ?? '');
  return old?.failure === undefined ? null : old.name;
}

/** The size of the member's files in the snapshot, or why it cannot use them. */
function usableBytes(input: PlannerInput, view: MemberView, backup: BackupRequest): Result<Bytes, string> {
  const { desired, state, all } = input;
  const { replicaSet, deployedVersion } = view.member;
  const source = sourceOf({ namespace: desired.namespace, name: backup.name }, backup);
  if ('unavailable' in source) return err(source.unavailable);
  const unusable = (why: string): Result<Bytes, string> => err(`snapshot ${backup.name} ${why}`);
  const set = source.replicaSets.find(({ name }) => name === replicaSet);
  if (set === undefined) return unusable(`does not contain ${replicaSet}`);
  if (timeOf(backup.status.startedAt) < (state.restore?.restoredAt ?? 0))
    return unusable('predates the last restore');
  if (seriesOf(source.version) !== seriesOf(deployedVersion ?? ''))
    return unusable(`was taken with MongoDB ${source.version}`);
  if (conflictsWith(source.settings?.collation, icuOf(input.observed, view.member)))
    return unusable('has collations of another ICU version');
  if (source.fcv !== (fcvOf(all, replicaSet) ?? source.fcv))
    return unusable(`has feature compatibility version ${source.fcv}`);
  if (startOf(source).time < (primaryOf(setMembers(input, view.member))?.database?.oplogStart ?? 0))
    return unusable("is older than the primary's oplog; to seed members, take a snapshot first");
  const { snapshot, suspect: damage } = backup.status;
  if (damage !== undefined) return unusable(`may contain the damaged files of ${damage.member}`);
  if (hasFailedProof(backup.status)) return unusable('has failed its proof');
  const suspect = desired.initialSync === 'Auto' && suspectOf(state, view.member);
  if ((snapshot?.parts ?? [snapshot]).some((part) => part?.member === suspect))
    return unusable(`has the files of ${suspect}, which may be damaged`);
  const layout = fileLayoutOf(componentOf(desired, view.member)?.mongodConfig);
  const [option] = layoutChanges(set.fileLayout ?? layout, layout);
  if (option !== undefined) return unusable(`needs ${option}`);
  const problem = storageOf(input, source.storage)?.problem ?? mountObstacle(input, source.storage, [view]);
  return problem ? unusable(`cannot be read: ${problem.message}`) : ok(filesBytesOf(source, set));
}

export function chooseMethod(input: PlannerInput, view: MemberView): SyncMethod {
  const { initialSync } = input.desired;
  const logical = (reason: string): SyncMethod => ({ method: 'Logical', reason });
  if (initialSync === 'Logical') return logical('spec.initialSync is Logical');
  if (isAdoptionAt(input.state, 'BackupsOnly', 'Moving')) return logical('Belay does not run the primary');
  const { refusedBy } = meetingOf(input, 'Seeding');
  if (refusedBy !== undefined) return logical(refusedBy.text);
  const snapshots = goodBackups(input).filter(({ status }) => status.snapshot !== undefined);
  const backup = snapshots.findLast((each) => usableBytes(input, view, each).ok) ?? snapshots.at(-1);
  if (backup === undefined) return logical('the database has no usable snapshot');
  const bytes = usableBytes(input, view, backup);
  if (!bytes.ok) return logical(bytes.error);
  if (initialSync === 'Auto' && bytes.value < WORTH_SEEDING)
    return logical(`snapshot ${backup.name} is smaller than ${formatBytes(WORTH_SEEDING)}`);
  const reason = `spec.initialSync is ${initialSync}, and the restored files take ${formatBytes(bytes.value)}`;
  return { method: 'Snapshot', backup: backup.name, reason };
}
