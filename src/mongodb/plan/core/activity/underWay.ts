/** Finds the long-running work of a database. `protocol/concurrency.ts` says what each kind means for the others. */

import {
  type ActivityKind,
  type Family,
  type Meeting,
  meet,
  type OperationFamily,
  type OperationKind,
  queuedType,
  type Work,
} from '../../../../protocol/concurrency.ts';
import type { Cluster } from '../cluster.ts';
import { busyText, unsettled } from '../operations/busy.ts';
import { runningOperations } from '../operations/running.ts';
import type { RunningOperation } from '../operations/types.ts';
import { cancelBackupText, cancelOperationText } from '../remedyScope.ts';
import { type Activity, activity } from './activity.ts';
import {
  adoptionObstacle,
  isAdopting,
  isBackupsOnly,
  replacesStandalone,
  staysWithOwner,
} from './adoption.ts';
import { runningBackup } from './backup.ts';
import { migrationsUnderWay } from './migration.ts';
import { restoresUnderWay } from './restore.ts';
import { leavingShards, moveText } from './shardRemoval.ts';

export const rowOfRunning = ({ type, work }: RunningOperation): OperationKind & ActivityKind =>
  work.kind === 'Kill' || work.kind === 'ReplaceVolume' || work.kind === 'SetTtls'
    ? work.kind
    : queuedType(type);

function kindOfRunning(operation: RunningOperation): ActivityKind {
  const row = rowOfRunning(operation);
  return row === 'Restart' && operation.members.length === 1 ? 'RestartMember' : row;
}

export const operationsUnderWay = ({ state, desired }: Cluster): readonly Activity[] =>
  runningOperations(state).map((operation) => ({
    ...activity(kindOfRunning(operation), `operation ${operation.name}`),
    command: cancelOperationText(desired, operation.name),
  }));

function queuedRestores({ state, observed }: Cluster): readonly Activity[] {
  const { active, ended = [], hold } = state.restore ?? {};
  const queued = observed.restores?.find(
    ({ uid }) => uid !== active?.uid && !ended.some((e) => e.uid === uid),
  );
  return [
    ...(queued ? [activity('QueuedRestore', `restore ${queued.name}`, 'has not ended')] : []),
    ...(hold?.reason === 'LegacyRestoreUnproven'
      ? [activity('UnprovenClone', 'a restore', 'may be needed')]
      : []),
  ];
}

function backups({ state, desired }: Cluster): readonly Activity[] {
  const [job, name] = [state.backup?.job, runningBackup(state)];
  if (job == null || name === null) return [];
  if (job.task.kind !== 'backup') return [activity('BackupJob', `backup ${name}`)];
  return job.yielding
    ? [activity('Backup', `the automatic backup ${name}`, 'is being cancelled')]
    : [{ ...activity('Backup', `backup ${name}`), command: cancelBackupText(desired, name) }];
}

/** A backups-only adoption is also a takeover until its member has joined, and during an abort. */
function adoptions(cluster: Cluster): readonly Activity[] {
  const { state, desired } = cluster;
  const text = adoptionObstacle(state, desired);
  if (text === null) return [];
  const kinds = [
    (staysWithOwner(cluster) || isBackupsOnly(state)) && 'BackupsOnlyAdoption',
    replacesStandalone(state) && 'StandaloneAdoption',
    isAdopting(state) && !isBackupsOnly(state) && 'Takeover',
  ] as const;
  return kinds.flatMap((kind) => (kind ? { kind, name: 'the adoption', text } : []));
}

function shardRemovals(cluster: Cluster): readonly Activity[] {
  const moving = cluster.observed.drain?.facts?.moving;
  const removal = {
    kind: 'ShardRemoval',
    name: 'the removal of a shard',
    text: 'a shard is being removed',
  } as const;
  return [
    ...(leavingShards(cluster).length > 0 ? [removal] : []),
    ...(moving ? [activity('ShardMove', `the move of ${moveText(moving)}`)] : []),
  ];
}

/** A restart is a rollout, and whatever else leaves the members unsettled counts as scaling. */
function memberChanges({ state }: Cluster): readonly Activity[] {
  const text = unsettled(state);
  if (text === null) return [];
  const restarting = state.members.find(
    ({ stage, excluded }) => !excluded && (stage === 'reloading' || stage === 'upgrading'),
  );
  return [
    restarting
      ? { kind: 'Rollout', name: `a rollout: ${busyText(restarting)}`, text }
      : { kind: 'Scaling', name: 'a change of the members', text },
  ];
}

const replacements = ({ state }: Cluster): readonly Activity[] =>
  state.members.flatMap(({ replacement, stage }) =>
    replacement && stage !== 'removing'
      ? activity('Replacement', `the replacement of ${replacement.of}`)
      : [],
  );

const isDownloading = ({ observed }: Cluster): boolean =>
  observed.members.some(({ facts }) =>
    facts?.recoveries?.some(({ kind, state }) => kind !== 'proof' && state === 'running'),
  );

/** A family does not compile without its finder. A wait names the first work that it meets in this order. */
const FINDERS: Readonly<
  Record<Exclude<Family, OperationFamily> | 'Operation', (cluster: Cluster) => readonly Activity[]>
> = {
  Operation: operationsUnderWay,
  Restore: ({ state }) => restoresUnderWay(state),
  QueuedRestore: queuedRestores,
  Migration: ({ state }) => migrationsUnderWay(state),
  Adoption: adoptions,
  CollectionRestore: ({ state }) =>
    state.collectionRestore?.active
      ? [activity('CollectionRestore', 'a collection', 'is being restored')]
      : [],
  Rehearsal: ({ state }) => (state.rehearsal?.active ? [activity('Rehearsal', 'a rehearsal')] : []),
  Proof: ({ state }) => (state.proofs?.active ? [activity('Proof', 'a proof')] : []),
  Download: (cluster) =>
    isDownloading(cluster) ? [activity('Download', 'a snapshot', 'is being restored')] : [],
  Backup: backups,
  ShardRemoval: shardRemovals,
  Rollout: (cluster) => memberChanges(cluster).filter(({ kind }) => kind === 'Rollout'),
  Scaling: (cluster) => [
    ...memberChanges(cluster).filter(({ kind }) => kind === 'Scaling'),
    ...replacements(cluster),
  ],
};

export const workUnderWay = (cluster: Cluster): readonly Activity[] =>
  Object.values(FINDERS).flatMap((find) => find(cluster));

/** What the database's other work means for this work. */
export const meetingOf = (cluster: Cluster, work: Work): Meeting<Activity> =>
  meet(work, workUnderWay(cluster));
