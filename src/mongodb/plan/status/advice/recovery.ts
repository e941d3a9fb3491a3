/** Chooses the recovery from damage that loses the least data. */

import { formatList, formatMoment, type Millis, SECOND } from '../../../../base/units.ts';
import { capabilitiesOf } from '../../../../model/kinds/platforms.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import { tooOldAgent } from '../../../../protocol/agentVersion.ts';
import { isAdoptionAt, isBackupsOnly, isTakingOver } from '../../core/activity/adoption.ts';
import { awaitsClone, exclusiveRestore } from '../../core/activity/restore.ts';
import { findView, viewsOfSet } from '../../core/cluster.ts';
import { hasDamagedFiles, isDamaged, isOnLostHost, peerInContact } from '../../core/damage.ts';
import { copyOf } from '../../core/dataCopy.ts';
import { unseenMajority } from '../../core/health/measured.ts';
import { isHealthy, type MemberView, primaryReportOf } from '../../core/interpret.ts';
import { runningWork } from '../../core/operations/running.ts';
import { type PlannerInput, startAgent } from '../../core/planner.ts';
import { isBeingReplaced, isRouter } from '../../core/topology.ts';
import type { MemberState } from '../../core/types.ts';
import { FORCE_MANUALLY } from '../../external/adoption/checks.ts';
import { sharedSetOf } from '../../external/adoption/sharedSet.ts';
import { lostQuorum } from '../../lifecycle/membership/quorum.ts';
import {
  allStoredBackups,
  backupsOf,
  startingPoints,
  storedBackups,
} from '../../protection/backup/catalog/backups.ts';
import { remedyTargetOf } from '../../protection/backup/catalog/missingData.ts';
import { rangeEndOf } from '../../protection/backup/catalog/ranges.ts';
import { withRange } from '../../protection/backup/catalog/restorePoints.ts';
import { byReach, hasOplog, reachOf } from '../../protection/backup/catalog/selection.ts';
import { suspectWarnings } from '../../protection/backup/catalog/suspects.ts';
import { NOT_MOUNTED } from '../../protection/backup/mounts.ts';
import { backupState } from '../../protection/backup/state.ts';
import type { BackupRequest } from '../../protection/backup/types.ts';
import { returningMembers } from '../../repair/operations/acceptAbandoned.ts';
import { hasIntactSource, rebuildsInPlace, replaceRemedy, resyncRemedy } from './damagedFiles.ts';

/** A member is rebuilt from its peers if they have a primary. Otherwise its replica set must recover first. */
export function memberRecovery(input: PlannerInput, name: string): readonly Remedy[] {
  const { state, desired } = input;
  const view = findView(input, name);
  if (view === undefined || isDeletingOrRestoring(input) || isAdoptionAt(state, 'Aborting')) return [];
  const { member } = view;
  const takingOver = isTakingOver(state);
  const primary = takingOver ? sharedSetOf(input) : primaryReportOf(viewsOfSet(input, member.replicaSet));
  if (!isRouter(member) && primary === null) return setRecovery(input, member.replicaSet);
  const inPods = capabilitiesOf(desired).externalRuntimes;
  // A resync cannot finish without the member's pod.
  const underRepair =
    member.lost ||
    member.stage === 'removing' ||
    (member.resync?.phase === 'leaving' && (member.resync.newVolume || !inPods || view.facts !== null)) ||
    isBeingReplaced(state, member);
  if (
    underRepair ||
    view.facts?.unrecognized ||
    (takingOver && !isDamaged(input, view)) ||
    (isHealthy(view, input.all) && !hasDamagedFiles(member)) ||
    (peerInContact(input, member) !== undefined && copyOf(input, view) === 'unknown')
  )
    return [];
  if (hasDamagedFiles(member) && !takingOver && !isBackupsOnly(state) && !hasIntactSource(input, member))
    return [...rebuildsInPlace(member), ...(mayHaveIntactCopy(input, member) ? [] : dataRecovery(input))];
  const replace = replaceRemedy(input, member);
  if (isRouter(member)) return inPods ? [] : [replace];
  // On hosts, a replacement waits for the end of the takeover.
  const replacements = takingOver && !inPods ? [] : [replace];
  if (copyOf(input, view) === 'unknown') return replacements;
  return [resyncRemedy(member), ...replacements];
}

/** A member without known damage can serve, now or when it returns. */
const mayHaveIntactCopy = (input: PlannerInput, { replicaSet }: MemberState): boolean =>
  viewsOfSet(input, replicaSet).some(
    (view) => !hasDamagedFiles(view.member) && copyOf(input, view) !== 'unusable',
  );

/** Nothing is discarded while a member that may hold the latest writes can still return. */
export function setRecovery(input: PlannerInput, set: string): readonly Remedy[] {
  const members = viewsOfSet(input, set);
  const copies = members.map((view) => copyOf(input, view));
  if (copies.includes('returning') || isDeletingOrRestoring(input) || isBackupsOnly(input.state)) return [];
  const lost = lostQuorum(members);
  if (lost === null)
    return hasHeldData(input, set) && copies.every((copy) => copy === 'unusable')
      ? lastResorts(input, set)
      : [];
  if (!hasHeldData(input, set)) return input.state.adoption === undefined ? [] : [FORCE_MANUALLY];
  // A forced configuration beside a working majority makes two primaries. It is advised once a host is declared lost.
  const failover = failoverRemedy(input, members, lost.down);
  if (unseenMajority(input.desired, members).length > 0) return [CHECK_OTHER_SIDE, ...failover];
  const latestWrite = lost.up[0]?.database?.lastAppliedAt ?? input.now;
  if (latestWrite + TIME_PRECISION < (restorePoint(input)?.time ?? 0) && !copies.includes('unknown'))
    return dataRecovery(input);
  const description =
    'if the missing members are permanently lost, remove them and discard their unreplicated writes';
  return runningWork(input.state, 'ForceReconfig')
    ? []
    : [...failover, { action: 'ForceReconfig', description }];
}

/** A backup has later data than a superseded member, and a deletion has none. */
function lastResorts(input: PlannerInput, set: string): readonly Remedy[] {
  const remedies = dataRecovery(input);
  const names = returningMembers(input, set).map(({ member }) => member.name);
  if (names.length === 0) return remedies;
  const description = `if the later data cannot be recovered, continue with the superseded data of ${formatList(names)}`;
  const deletion = remedies.findIndex(({ action }) => action === 'DeleteDatabase');
  return remedies.toSpliced(deletion < 0 ? remedies.length : deletion, 0, {
    action: 'AcceptDataLoss',
    description,
  });
}

/** The remedy that plans a failover. The plan changes nothing, and says whether the site still writes. */
function failoverRemedy(
  { desired, state }: PlannerInput,
  members: readonly MemberView[],
  down: readonly string[],
): readonly Remedy[] {
  const [site, other] = new Set(
    members.filter(({ member }) => down.includes(member.name)).map(({ member }) => member.site),
  );
  if (site === undefined || other !== undefined || desired.kubernetes || runningWork(state, 'ForceReconfig'))
    return [];
  return [
    { action: 'PlanFailover', site, description: `see what continuing without site ${site} would give up` },
  ];
}

const CHECK_OTHER_SIDE = manual(
  'check from the side of the unreachable members whether they still serve clients; if they do, repair the network and change nothing here',
);

/** Backup times are whole seconds. */
const TIME_PRECISION: Millis = SECOND;

const hasHeldData = ({ state }: PlannerInput, set: string): boolean =>
  state.replicaSets.some(({ name, stage }) => name === set && stage === 'ready');

const isDeletingOrRestoring = ({ state, desired }: PlannerInput): boolean =>
  desired.deleting !== null || exclusiveRestore(state) !== null;

interface RestorePoint {
  readonly backup: string;
  readonly time: Millis;
  readonly replaysOplog: boolean;
  readonly position?: string;
  /** Absent for a snapshot or physical backup, which brings its own. */
  readonly fcv: string | undefined;
  readonly warnings: readonly string[];
}

/** A drill may have failed for reasons of its own. Earlier data is the last resort. */
const usableBackups = (input: PlannerInput): readonly BackupRequest[] =>
  [
    startingPoints(input),
    storedBackups(input).filter(({ status }) => status.problem?.reason === 'DrillFailed'),
    allStoredBackups(input).filter(({ status }) => status.problem === undefined),
  ].find(({ length }) => length > 0) ?? [];

/** The latest state that a backup and its oplog can restore. */
function restorePoint(input: PlannerInput): RestorePoint | undefined {
  const backups = usableBackups(input)
    .map((backup) => ({ ...backup, status: withRange(backup.status, rangeEndOf(input, backup)) }))
    .sort(byReach);
  const last = backups.at(-1);
  const best = last?.status.suspect
    ? (backups.findLast((other) => !other.status.suspect && reachOf(other) === reachOf(last)) ?? last)
    : last;
  return (
    best && {
      backup: best.name,
      time: reachOf(best),
      replaysOplog: hasOplog(best),
      ...(best.status.latest && { position: best.status.latest.position }),
      fcv: best.spec.type === 'logical' ? best.status.featureCompatibilityVersion : undefined,
      warnings: suspectWarnings(best),
    }
  );
}

/** Until a new base backup finishes, the latest point holds the data that the last restore or undo replaced. */
function restoreCaveat({ state }: PlannerInput, { time }: RestorePoint): string {
  const at = state.restore?.restoredAt;
  return at === undefined || time > at
    ? ''
    : ` (this backup predates the restore or undo of ${formatMoment(at)} and may hold the data that it replaced; if so, choose an earlier backup or time)`;
}

/** A restore needs its storage, which may hold a better backup than those that are known to be usable. */
function storageRecovery(input: PlannerInput, withoutBackup: boolean): readonly Remedy[] {
  const missing = backupsOf(input).findLast(({ status }) => withoutBackup && status.state === 'Missing');
  const { job } = backupState(input.state);
  return [
    ...(job?.task.kind === 'backup' && job.silentSince !== null
      ? [
          manual(
            `backup ${job.task.name} may have finished; Belay advises it instead once a host finds it in the storage`,
          ),
        ]
      : []),
    ...[...(input.observed.backup?.storages ?? [])].flatMap(([name, { problem }]) =>
      problem?.reason === NOT_MOUNTED ? manual(`BackupStorage ${name}: ${problem.message}`) : [],
    ),
    ...(missing === undefined
      ? []
      : [
          manual(
            `check the storage at ${missing.status.destination}; if the files of backup ${missing.name} are there, restore it`,
          ),
        ]),
  ];
}

/** For a database without a backup of its own. */
function otherSources({ state, desired }: PlannerInput): readonly Remedy[] {
  const source = awaitsClone(state) ? (state.restore?.dataSource ?? desired.clone) : undefined;
  if (source === undefined)
    return [manual('restore a backup of another database, or one imported from its storage')];
  const { backup, namespace = desired.namespace, pointInTime, oplogPosition } = source;
  const correct = manual(
    'correct the cause, or clone an earlier time or another backup; after a change of the spec, the storage or its Secrets, Belay restores spec.dataSource again',
  );
  // The remedy's command has no option for these, and must not restore the data without its transform.
  if (namespace !== desired.namespace || source.transform !== undefined) return [correct];
  const restore: Remedy = {
    action: 'RestoreBackup',
    backup,
    ...(pointInTime && { time: pointInTime }),
    ...(oplogPosition && { position: oplogPosition }),
    description: 'after any other correction, restore spec.dataSource again',
  };
  return [correct, restore];
}

export function dataRecovery(input: PlannerInput): readonly Remedy[] {
  const { active, ended = [], hold } = input.state.restore ?? {};
  // A restore with an outcome only cleans up, which may need the next restore.
  const over = active?.outcome === undefined ? ended : [...ended, active];
  const open = input.observed.restores?.find(({ uid }) => over.every((restore) => restore.uid !== uid));
  if (open !== undefined) return [manual(`wait for restore ${open.name}`)];
  const point = restorePoint(input);
  const mounts = storageRecovery(input, point === undefined);
  if (point === undefined)
    return [
      ...mounts,
      ...otherSources(input),
      {
        action: 'DeleteDatabase',
        acceptLoss: 'writes',
        description: `if the data cannot be recovered, delete the database${capabilitiesOf(input.desired).externalRuntimes ? ' and all its claims,' : ''} and create it again`,
      },
    ];
  const caveat = restoreCaveat(input, point) + point.warnings.map((warning) => ` (${warning})`).join('');
  const fcv = input.state.replicaSets.find(({ role }) => role !== 'shardServer')?.fcv;
  if (fcv !== undefined && point.fcv !== undefined && point.fcv !== fcv)
    return [
      manual(
        `clone backup ${point.backup} into a new database with version ${point.fcv}, because it predates feature compatibility version ${fcv}${caveat}`,
      ),
    ];
  const time = formatMoment(point.time);
  return [
    ...mounts,
    ...(hold?.namespaces.length ? [manual(`restore only ${hold.namespaces.join(', ')} again`)] : []),
    {
      action: 'RestoreBackup',
      backup: point.backup,
      ...remedyTargetOf(point),
      description: `if the data cannot be recovered, restore it as of ${time} and discard later writes${input.desired.sharded === null ? '' : ' on all shards'}${caveat}`,
    },
  ];
}

/** Without any running member, only deleting its claim lets a pod start elsewhere, so that a restore can follow. */
function lostPod(input: PlannerInput, member: MemberState, host: string): readonly Remedy[] {
  const { name, replicaSet, volumeId } = member;
  if (!capabilitiesOf(input.desired).externalRuntimes || isRouter(member) || volumeId === null) return [];
  const copies = viewsOfSet(input, replicaSet).map((view) => copyOf(input, view));
  if (copies.includes('serving') || copies.includes('returning') || isDeletingOrRestoring(input)) return [];
  const description = `if the node and the volume of ${name} are permanently lost, give up its data`;
  return [{ action: 'DeclareHostLost', host, member: name, description }];
}

const TAINT_NODE: Remedy = {
  action: 'TaintNode',
  description:
    "if a member's node is powered off and its volumes can be attached elsewhere, give it the taint node.kubernetes.io/out-of-service=nodeshutdown:NoExecute, which moves its pods with their data",
};

/** For a member whose agent is silent. A member that its peers still reach needs only that agent. */
export function hostRecovery(input: PlannerInput, member: MemberState): readonly Remedy[] {
  const { name, host } = member;
  if (host === null || isOnLostHost(input.observed, member)) return [];
  const refusedAgent = findView(input, name)?.observed?.refusedAgent;
  if (refusedAgent !== undefined) return [manual(tooOldAgent(host, refusedAgent).fix)];
  const start = startAgent(input, host, name);
  if (capabilitiesOf(input.desired).schedulesMembers) {
    const repairs = [...memberRecovery(input, name), ...lostPod(input, member, host)];
    const mayMove =
      capabilitiesOf(input.desired).externalRuntimes && member.volumeId !== null && repairs.length > 0;
    return [start, ...(mayMove ? [TAINT_NODE] : []), ...repairs];
  }
  // During an adoption, giving up a host can wait until the survivors have a primary.
  const needsMajority = setRecovery(input, member.replicaSet).some(
    ({ action }) => action === 'ForceReconfigManually',
  );
  if (needsMajority || peerInContact(input, member) !== undefined) return [start];
  return [
    start,
    {
      action: 'DeclareHostLost',
      host,
      description: `if host ${host} is permanently lost, give up its members`,
    },
  ];
}
