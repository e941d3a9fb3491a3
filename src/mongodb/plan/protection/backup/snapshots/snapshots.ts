/** Chooses the member of a snapshot. */

import { formatDuration, formatList, formatMoment, MINUTE, type Millis } from '../../../../../base/units.ts';
import { noPasswordText, shardedSnapshotProblem } from '../../../../../model/kinds/snapshotRules.ts';
import { parseBytes } from '../../../../../model/schema/quantity.ts';
import { spaceObstacle } from '../../../../../protocol/snapshot.ts';
import { isBackupsOnly } from '../../../core/activity/adoption.ts';
import { namesPbm, sentJobs } from '../../../core/activity/backup.ts';
import { viewsOfSet } from '../../../core/cluster.ts';
import { hasDamagedFiles, setMembers } from '../../../core/damage.ts';
import { configRowOf, isHealthy, type MemberView, primaryOf } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { ProblemDraft } from '../../../core/problems.ts';
import type { ReplicaSetState } from '../../../core/replicaSetState.ts';
import { componentOf, memberHost } from '../../../core/topology.ts';
import type { Desired, DesiredMember } from '../../../core/types.ts';
import {
  hasUnrepairedDamage,
  isSnapshot,
  storageNameOf,
  storageOf,
  storedBackups,
} from '../catalog/backups.ts';
import { destinationNames } from '../destinations.ts';
import { fileLayoutOf } from '../fileLayout.ts';
import { mountObstacle } from '../mounts.ts';
import { backedUpSets, isContinuous } from '../state.ts';
import type { BackupRequest, BackupStatus, BackupTask, SnapshotTask } from '../types.ts';
import { allowsOnline, plannedLock, stallLimitOf, wantsOnline } from './snapshotLock.ts';

/** A member that is only restarting is back within this time. */
export const SNAPSHOT_PATIENCE: Millis = 5 * MINUTE;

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

type SetIdentity = Pick<ReplicaSetState, 'name'> & Parameters<typeof componentOf>[1];

const stallingSet = (desired: Desired, sets: readonly SetIdentity[]): SetIdentity | undefined =>
  sets.find((set) => {
    const members = componentOf(desired, set)?.members ?? [];
    return members.length > 0 && members.length <= 2 && members.every(({ votes }) => votes > 0);
  });

/** A replica set whose writes need every member. */
export const alwaysStalling = (input: PlannerInput): SetIdentity | undefined =>
  stallingSet(input.desired, backedUpSets(input));

/** Why the spec lets no member of one of these replica sets be locked. */
export function stallRefusal(desired: Desired, sets: readonly SetIdentity[]): string | null {
  const stalling = stallingSet(desired, sets);
  return stalling === undefined || stallLimitOf(desired) !== null
    ? null
    : `writes to ${desired.sharded === null ? desired.name : stalling.name} would stall while a snapshot locks one of its members; remove spec.backup.snapshotMethod for a brief stall, or set spec.maintenance.interruption: Allowed for a long one`;
}

const hasSnapshotTags = ({ backup }: Desired, tags: Readonly<Record<string, string>> = {}): boolean =>
  Object.entries(backup?.snapshotMemberTags ?? {}).every(([name, value]) => tags[name] === value);

const taggedMembers = (desired: Desired, set: SetIdentity): readonly DesiredMember[] =>
  componentOf(desired, set)?.members.filter(({ tags }) => hasSnapshotTags(desired, tags)) ?? [];

/** Why `snapshotMemberTags` leaves no member to take snapshots. */
export function tagRefusal(desired: Desired, sets: readonly SetIdentity[]): string | null {
  if (desired.backup?.snapshotMemberTags === undefined || sets.length === 0) return null;
  const tagged = sets.map((set) => taggedMembers(desired, set)).filter((members) => members.length > 0);
  if (tagged.length === 0)
    return `no member has all tags of spec.backup.snapshotMemberTags; add them to a ${desired.sites ? 'site in spec.sites' : 'member in spec.memberConfig'}`;
  return tagged.some((members) => members.every(({ secondaryDelaySecs }) => secondaryDelaySecs > 0))
    ? 'spec.backup.snapshotMemberTags selects only delayed members, which take no snapshots; add the tags to another member'
    : null;
}

function tagObstacle({ desired, all }: PlannerInput, view: MemberView): string | null {
  const isChosen = hasSnapshotTags(desired, configRowOf(view, all)?.tags);
  return isChosen || taggedMembers(desired, view.member).length === 0
    ? null
    : `${view.member.name} lacks the tags of spec.backup.snapshotMemberTags`;
}

/** Why no snapshot can be taken to this storage until a spec changes. */
export function snapshotRefusal(input: PlannerInput, storage: string): ProblemDraft | null {
  const message =
    (input.desired.sharded && seriesRefusal(input)) ??
    (storageOf(input, storage)?.encrypted === false ? noPasswordText(storage) : null) ??
    stallRefusal(input.desired, backedUpSets(input)) ??
    tagRefusal(input.desired, backedUpSets(input));
  return message === null ? null : { code: 'SnapshotRefused', message };
}

/** The error that a running snapshot keeps getting from its storage. */
export function failingUpload({ state, all }: PlannerInput): ProblemDraft | null {
  const [error] = sentJobs(state).flatMap(({ via, requestId }) => {
    const requests = all.find(({ member }) => member.name === via)?.facts?.backup?.requests;
    return requests?.find(({ id }) => id === requestId)?.progress?.storageError ?? [];
  });
  return error === undefined
    ? null
    : { code: 'SnapshotUploadFailing', message: `the running snapshot cannot use its storage: ${error}` };
}

export function simulatedHost({ observed }: PlannerInput): ProblemDraft | null {
  const host = observed.backup?.simulatedHosts[0];
  return host === undefined
    ? null
    : { code: 'AgentUnsupported', message: `the agent on ${host} runs the simulator, which has no backups` };
}

const takenSnapshots = (
  input: PlannerInput,
  storage: string,
): readonly NonNullable<BackupStatus['snapshot']>[] =>
  storedBackups(input).flatMap(({ status }) => (status.storage === storage && status.snapshot) || []);

const copiedMembers = (input: PlannerInput, storage: string): readonly string[] =>
  takenSnapshots(input, storage).flatMap(({ parts, member }) => parts?.map((part) => part.member) ?? member);

/**
 * Members that writes do not need come first. The files of two members have little in common, so within a class the member
 * of the last snapshot comes first. A locked member saves no oplog, which outweighs both if the last lock was long.
 */
function candidates(
  input: PlannerInput,
  storage: string,
  set: string,
  oplogHosts: readonly string[] = [],
): readonly MemberView[] {
  const all = viewsOfSet(input, set);
  const [taken, used] = [takenSnapshots(input, storage), copiedMembers(input, storage)];
  const locksLong =
    (taken.at(-1)?.lockedMillis ?? 0) > Math.max(MINUTE, input.desired.backup?.oplogSpan ?? 0);

  const savesOplog = ({ member }: MemberView): number =>
    Number(oplogHosts.includes(memberHost(member) ?? ''));
  const classOf = (view: MemberView): number => {
    const row = configRowOf(view, all);
    if (primaryOf(all) === view) return 3;
    return locksLong && savesOplog(view) ? 2 : row?.hidden || row?.votes === 0 ? 0 : 1;
  };
  const priorityOf = (view: MemberView): number => configRowOf(view, all)?.priority ?? 0;
  const stalls = (view: MemberView): number => Number(plannedLock(input, view).stall !== undefined);
  return all.toSorted(
    (a, b) =>
      stalls(a) - stalls(b) ||
      classOf(a) - classOf(b) ||
      used.lastIndexOf(b.member.name) - used.lastIndexOf(a.member.name) ||
      priorityOf(a) - priorityOf(b) ||
      savesOplog(a) - savesOplog(b),
  );
}

/** Damaged files are copied only if no healthy member has others. */
function damageObstacle(input: PlannerInput, { member }: MemberView): string | null {
  const isIntact = (view: MemberView): boolean => !hasDamagedFiles(view.member) && isHealthy(view, input.all);
  return hasDamagedFiles(member) && setMembers(input, member).some(isIntact)
    ? `${member.name} has damaged data files`
    : null;
}

const memberObstacle = (input: PlannerInput, view: MemberView, storage: string): string | null =>
  tagObstacle(input, view) ??
  damageObstacle(input, view) ??
  plannedLock(input, view).obstacle ??
  mountObstacle(input, storage, [view])?.message ??
  (view.facts?.backup === undefined ? `${view.member.name} is starting` : null);

/** Why a snapshot cannot start now; null if it can. */
export function snapshotWait(input: PlannerInput, storage: string): string | null {
  const obstacle = snapshotRefusal(input, storage) ?? simulatedHost(input);
  if (obstacle !== null) return obstacle.message;
  const waits = backedUpSets(input).map(({ name }) => memberWait(input, storage, name));
  const wait = waits.find((reason) => reason !== null);
  if (wait === undefined) return null;
  const advice = stallAdvice(input, storage);
  const alternative = isBackupsOnly(input.state) ? '' : '; a logical backup needs no lock';
  return `${advice === null ? wait : `${advice}; now ${wait}`}${alternative}`;
}

const chosenMember = (
  input: PlannerInput,
  storage: string,
  set: string,
  oplogHosts?: readonly string[],
): MemberView | undefined =>
  candidates(input, storage, set, oplogHosts).find((view) => memberObstacle(input, view, storage) === null);

/** The change of the spec with which a waiting snapshot would start; null if there is none. */
export function stallAdvice(input: PlannerInput, storage: string): string | null {
  const { desired } = input;
  if (desired.backup === undefined) return null;
  const { maxWriteStall, snapshotMethod, ...rest } = desired.backup;
  const helps = (backup: typeof desired.backup, interruption = desired.interruption): boolean => {
    const changed = { ...input, desired: { ...desired, backup, interruption } };
    if ((snapshotRefusal(changed, storage) ?? simulatedHost(changed)) !== null) return false;
    return backedUpSets(input).every(({ name }) => chosenMember(changed, storage, name));
  };
  if (!allowsOnline(desired) && helps({ ...rest, ...(maxWriteStall && { maxWriteStall }) }))
    return 'remove spec.backup.snapshotMethod to accept a short stall of writes';
  if (!helps({ ...rest, snapshotMethod: 'Locked' }, true)) return null;
  const changes = [
    snapshotMethod !== 'Locked' && 'set spec.backup.snapshotMethod: Locked',
    !desired.interruption && 'set spec.maintenance.interruption: Allowed',
    maxWriteStall !== undefined && 'remove spec.backup.maxWriteStall',
  ].filter((change) => change !== false);
  return changes.length === 0 ? null : `${formatList(changes)} to accept a long stall of writes`;
}

/** The bounded stall that a snapshot would cause now; null if it would cause none, or if every snapshot does. */
export function plannedStall(
  input: PlannerInput,
  storage: string,
  oplogHosts: readonly string[],
): string | null {
  const limit = stallLimitOf(input.desired);
  if (limit === null || alwaysStalling(input) !== undefined) return null;
  const members = backedUpSets(input).flatMap(({ name }) => {
    const view = chosenMember(input, storage, name, oplogHosts);
    return view && plannedLock(input, view).stall === 'bounded' ? view.member.name : [];
  });
  return members.length === 0
    ? null
    : `writes stall for up to ${formatDuration(limit)}, because they need ${members.join(', ')}`;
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
  return `no ${member} can be locked (${[...reasons.values()].join('; ')})`;
}

const snapshotName = (uid: string, now: Millis): string =>
  `snapshot-${formatMoment(now).replace(/[-:]/g, '')}-${uid.replace(/\W/g, '').slice(-6)}`;

/** Requires that `snapshotWait` is null. */
export function snapshotTask(
  input: PlannerInput,
  backup: BackupRequest,
  balancer: boolean,
  oplogHosts: readonly string[],
): Pick<BackupTask, 'snapshot' | 'cluster'> {
  const tasks = isSnapshot(backup)
    ? backedUpSets(input).flatMap((set) => memberTask(input, backup, set, oplogHosts) ?? [])
    : [];
  const [first, ...others] = tasks;
  if (first === undefined) return {};
  if (input.desired.sharded === null) return { snapshot: first };
  const shards = others.map((task): SnapshotTask => ({ ...task, part: 'later' }));
  return { snapshot: { ...first, part: 'first' }, cluster: { shards, balancer, taken: [] } };
}

function memberTask(
  input: PlannerInput,
  backup: BackupRequest,
  set: ReplicaSetState,
  oplogHosts: readonly string[],
): SnapshotTask | null {
  const { desired } = input;
  const storage = storageNameOf(input, backup);
  const view = chosenMember(input, storage, set.name, oplogHosts);
  if (view === undefined) return null;
  const { stall } = plannedLock(input, view);
  const interrupts = stall === 'unbounded';
  // Another member can fail at any time, so a declared limit also applies while writes do not need this one.
  const isLimited = stall === 'bounded' || (!interrupts && desired.backup?.maxWriteStall !== undefined);
  const stallLimit = isLimited ? stallLimitOf(desired) : null;
  const isOnline = wantsOnline(desired) || (stall !== undefined && allowsOnline(desired));
  const last = storedBackups(input).findLast((one) => isSnapshot(one) && one.status.storage === storage);
  return {
    name: snapshotName(backup.uid, backup.createdAt),
    member: view.member.name,
    source: {
      uid: desired.uid,
      name: desired.name,
      type: desired.type,
      fileLayout: fileLayoutOf(componentOf(desired, set)?.mongodConfig),
      ...(isContinuous(input) && destinationNames(input).includes(storage) && { continuous: true }),
    },
    interrupts,
    ...(stallLimit !== null && { stallLimit }),
    ...(isOnline && { online: { isFirst: false } }),
    ...(isBackupsOnly(input.state) && { backupMember: true }),
    ...uploadRateOf(desired),
    readData: last?.status.problem !== undefined || hasUnrepairedDamage(input, storage),
  };
}

function uploadRateOf({ backup }: Desired): Pick<SnapshotTask, 'maxUploadRate'> {
  const rate = parseBytes(backup?.maxUploadRate ?? '');
  return rate.ok ? { maxUploadRate: rate.value } : {};
}

/** The member that a snapshot of each replica set would copy now, or else one that lacks the space for it. */
export const nextMembers = (
  input: PlannerInput,
  storage: string,
  oplogHosts: readonly string[],
): readonly MemberView[] =>
  backedUpSets(input).flatMap(
    ({ name }) =>
      chosenMember(input, storage, name, oplogHosts) ??
      viewsOfSet(input, name).find(({ facts }) => facts?.volume && spaceObstacle(facts.volume)) ??
      [],
  );

export function canSnapshotToMain(input: PlannerInput): boolean {
  return (snapshotRefusal(input, input.desired.backup?.storage ?? '') ?? simulatedHost(input)) === null;
}

export function schedulesSnapshots({ desired: { backup } }: PlannerInput): boolean {
  return (backup?.schedules ?? []).some(
    ({ type, storage = backup?.storage }) => type === 'snapshot' && storage === backup?.storage,
  );
}

/**
 * Whether automatic and advised backups should be snapshots. Only they are encrypted with the storage's password. A sharded
 * cluster that names PBM keeps its logical ones until a schedule asks for snapshots.
 */
export const prefersSnapshots = (input: PlannerInput): boolean =>
  storageOf(input, input.desired.backup?.storage)?.encrypted === true &&
  (input.desired.sharded === null || !namesPbm(input.desired) || schedulesSnapshots(input)) &&
  canSnapshotToMain(input);
