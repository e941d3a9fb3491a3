/** Chooses the member of a snapshot, and decides when it may be locked. */

import { formatMoment, MINUTE, type Millis } from '../../../../base/units.ts';
import { noPasswordText, shardedSnapshotProblem } from '../../../../model/kinds/snapshotRules.ts';
import { lacks } from '../../../../protocol/features.ts';
import { checkAvailability, fullyHealthy } from '../../core/availability/check.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import { configRowOf, isHealthy, type MemberView, primaryOf, replicaSetOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { componentOf } from '../../core/topology.ts';
import { backupsOf, isUnfinished, mainBackups, storageNameOf, storageOf, storedBackups } from './catalog.ts';
import { fileLayoutOf } from './fileLayout.ts';
import { mountObstacle } from './mounts.ts';
import type { BackupRequest, BackupTask, Obstacle, SnapshotTask } from './types.ts';

/** A member that is only restarting is back within this time. */
export const SNAPSHOT_PATIENCE: Millis = 5 * MINUTE;

export const isSnapshot = ({ spec }: BackupRequest): boolean => spec.type === 'snapshot';

/** The replica set, or the config servers and then the shards that have been added. */
const setsToCopy = ({ state }: PlannerInput): readonly ReplicaSetState[] =>
  state.replicaSets.filter(({ role, registered }) => role !== 'shardServer' || registered);

/** The files are those of the binaries that run now, and the metadata is that of the feature compatibility version. */
function seriesRefusal({ desired, state }: PlannerInput): string | null {
  const versions = [
    desired.version,
    ...state.members.flatMap(({ deployedVersion }) => deployedVersion ?? []),
  ];
  const binary = versions.map((version) => shardedSnapshotProblem(version)).find(Boolean);
  if (binary) return `${binary}; use type logical`;
  const fcv = state.replicaSets.find(({ role }) => role === 'configServer')?.fcv;
  const metadata = fcv && shardedSnapshotProblem(fcv, 'feature compatibility version');
  return metadata ? `${metadata}; raise it, or use type logical` : null;
}

/** Why no snapshot can be taken to this storage until a spec changes. */
export function snapshotRefusal(input: PlannerInput, storage: string): Obstacle | null {
  const { desired } = input;
  const refusal = (message: string): Obstacle => ({ reason: 'SnapshotRefused', message });
  const series = desired.sharded && seriesRefusal(input);
  if (series !== null) return refusal(series);
  if (storageOf(input, storage)?.encrypted === false) return refusal(noPasswordText(storage));
  const stalling = setsToCopy(input).find((set) => {
    const members = componentOf(desired, set)?.members ?? [];
    return members.length > 0 && members.length <= 2 && members.every(({ votes }) => votes > 0);
  });
  return stalling === undefined || desired.interruption
    ? null
    : refusal(
        `writes to ${desired.sharded === null ? desired.name : stalling.name} would stall while a snapshot locks one of its members; set spec.maintenance.interruption: Allowed, or use three members`,
      );
}

/** An older agent would overlook the snapshots when it configures PBM or deletes oplog. */
export function outdatedAgent({ observed, desired, all }: PlannerInput): Obstacle | null {
  const outdated = desired.sharded && all.find(({ facts }) => lacks(facts, 'shardedSnapshots'));
  const host = observed.backup?.hostsWithoutSnapshots?.[0] ?? outdated?.member.host ?? undefined;
  return host === undefined
    ? null
    : { reason: 'AgentUnsupported', message: `the agent on ${host} cannot take snapshots; upgrade it` };
}

/** Why the member cannot be locked now; null if it can. */
export function lockObstacle(input: PlannerInput, view: MemberView): string | null {
  const [{ desired }, all] = [input, viewsOfSet(input, view.member.replicaSet)];
  const { name, stage } = view.member;
  const row = configRowOf(view, all);
  if (stage !== 'active' || row === null || !isHealthy(view, all)) return `${name} is not healthy`;
  if (row.secondaryDelaySecs || row.buildIndexes === false) return `${name} is delayed or has no indexes`;
  if (view.database?.replication?.fsyncLocked) return `${name} is under fsyncLock`;
  const set = replicaSetOf(view, all);
  const { problem, writeProblem, copies } = checkAvailability(set, [name]);
  const unavoidable = checkAvailability(fullyHealthy(set), [name]).problem;
  if (primaryOf(all) === view && unavoidable !== 'WouldLoseMajority') return `${name} is the primary`;
  if (problem === null) return null;
  const accepted =
    desired.interruption && problem === unavoidable && (copies > 0 || set.members.length === 1);
  return accepted ? null : `writes would stall without ${name}${writeProblem ? `: ${writeProblem}` : ''}`;
}

/** The files of two members have little in common, so within a class the member of the last snapshot comes first. */
function candidates(input: PlannerInput, storage: string, set: string): readonly MemberView[] {
  const all = viewsOfSet(input, set);
  const used = storedBackups(input).flatMap(({ status }) =>
    status.storage === storage
      ? (status.snapshot?.parts?.map(({ member }) => member) ?? status.snapshot?.member ?? [])
      : [],
  );
  const classOf = (view: MemberView): number => {
    const row = configRowOf(view, all);
    return primaryOf(all) === view ? 2 : row?.hidden || row?.votes === 0 ? 0 : 1;
  };
  const priorityOf = (view: MemberView): number => configRowOf(view, all)?.priority ?? 0;
  return all.toSorted(
    (a, b) =>
      classOf(a) - classOf(b) ||
      used.lastIndexOf(b.member.name) - used.lastIndexOf(a.member.name) ||
      priorityOf(a) - priorityOf(b),
  );
}

const memberObstacle = (input: PlannerInput, view: MemberView, storage: string): string | null =>
  lockObstacle(input, view) ??
  mountObstacle(input, storage, [view])?.message ??
  (view.facts?.pbm === undefined ? `${view.member.name} is starting` : null);

/** Why a snapshot cannot start now; null if it can. */
export function snapshotWait(input: PlannerInput, storage: string): string | null {
  const obstacle = snapshotRefusal(input, storage) ?? outdatedAgent(input);
  if (obstacle !== null) return obstacle.message;
  const waits = setsToCopy(input).map(({ name }) => memberWait(input, storage, name));
  return waits.find((reason) => reason !== null) ?? null;
}

function memberWait(input: PlannerInput, storage: string, set: string): string | null {
  // A reason that applies to several members is given once.
  const reasons = new Map<string, string>();
  for (const view of candidates(input, storage, set)) {
    const { name } = view.member;
    const reason = memberObstacle(input, view, storage);
    if (reason === null) return null;
    const key = reason.replace(name, '');
    const known = reasons.get(key);
    reasons.set(key, known === undefined ? reason : `${known}, also ${name}`);
  }
  const member = input.desired.sharded === null ? 'member' : `member of ${set}`;
  return `no ${member} can be locked (${[...reasons.values()].join('; ')}); a logical backup needs no lock`;
}

const snapshotName = (uid: string, now: Millis): string =>
  `snapshot-${formatMoment(now).replace(/[-:]/g, '')}-${uid.replace(/\W/g, '').slice(-6)}`;

/** Requires that `snapshotWait` is null. */
export function snapshotTask(
  input: PlannerInput,
  backup: BackupRequest,
  balancer: boolean,
): Pick<BackupTask, 'snapshot' | 'cluster'> {
  const tasks = isSnapshot(backup)
    ? setsToCopy(input).flatMap((set) => memberTask(input, backup, set) ?? [])
    : [];
  const [first, ...others] = tasks;
  if (first === undefined) return {};
  if (input.desired.sharded === null) return { snapshot: first };
  const shards = others.map((task): SnapshotTask => ({ ...task, part: 'later' }));
  return { snapshot: { ...first, part: 'first' }, cluster: { shards, balancer, taken: [] } };
}

function memberTask(input: PlannerInput, backup: BackupRequest, set: ReplicaSetState): SnapshotTask | null {
  const { desired, all } = input;
  const storage = storageNameOf(input, backup);
  const view = candidates(input, storage, set.name).find(
    (one) => memberObstacle(input, one, storage) === null,
  );
  if (view === undefined) return null;
  const last = storedBackups(input).findLast((one) => isSnapshot(one) && one.status.storage === storage);
  return {
    name: snapshotName(backup.uid, backup.createdAt),
    member: view.member.name,
    source: {
      uid: desired.uid,
      name: desired.name,
      type: desired.type,
      fileLayout: fileLayoutOf(componentOf(desired, set)?.mongodConfig),
    },
    interrupts: checkAvailability(replicaSetOf(view, all), [view.member.name]).writeProblem !== null,
    readData: last?.status.problem !== undefined,
  };
}

function canSnapshotToMain(input: PlannerInput): boolean {
  return (snapshotRefusal(input, input.desired.backup?.storage ?? '') ?? outdatedAgent(input)) === null;
}

function schedulesSnapshots({ desired: { backup } }: PlannerInput): boolean {
  return (backup?.schedules ?? []).some(
    ({ type, storage = backup?.storage }) => type === 'snapshot' && storage === backup?.storage,
  );
}

/** The oplog may have to follow a snapshot, which PBM does not know as a base backup. */
export function savesOplogOnly(input: PlannerInput): boolean {
  const policy = input.desired.backup;
  if (policy?.pitr !== true) return false;
  if (mainBackups(input).some(isSnapshot)) return true;
  const requested = backupsOf(input).some(
    (backup) =>
      isSnapshot(backup) && isUnfinished(backup.status) && storageNameOf(input, backup) === policy.storage,
  );
  return (requested || schedulesSnapshots(input)) && canSnapshotToMain(input);
}

/**
 * Whether automatic and advised backups should be snapshots. Only they are encrypted with the storage's password. A sharded
 * cluster keeps its logical ones until a schedule asks for snapshots.
 */
export const prefersSnapshots = (input: PlannerInput): boolean =>
  storageOf(input, input.desired.backup?.storage)?.encrypted === true &&
  (input.desired.sharded === null || schedulesSnapshots(input)) &&
  canSnapshotToMain(input);
