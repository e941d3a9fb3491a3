/** Checks the restore of a snapshot, decides which members have the disk space and memory to prepare its data, and orders its stages. */

import { belay } from '../../../../../base/commandLine.ts';
import { err, ok, type Result } from '../../../../../base/result.ts';
import { type Bytes, formatBytes, MIB } from '../../../../../base/units.ts';
import { seriesOf } from '../../../../../model/index.ts';
import { shardedSnapshotProblem } from '../../../../../model/kinds/snapshotRules.ts';
import { compareSeries, upgradeStep } from '../../../../../model/mongodb/series.ts';
import { JOB_MEMORY } from '../../../../../protocol/recovery.ts';
import { namesPbm } from '../../../core/activity/backup.ts';
import { awaitsClone, damageOf } from '../../../core/activity/restore.ts';
import { type MemberView, majority } from '../../../core/interpret.ts';
import { switchRefusal, volumeUsedBytes } from '../../../core/outsideData.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import type { Desired, State } from '../../../core/types.ts';
import { snapshotRefusal } from '../../backup/snapshots/snapshots.ts';
import { NO_POLICY, whyNoBackup } from '../kept.ts';
import { awaitsResume } from '../members.ts';
import {
  CHECK_RESULT,
  type Condition,
  conditional,
  hasCompleteData,
  isSharded,
  type Procedure,
  REAPPLY_USERS,
  type RestoreMethod,
  SAFETY_BACKUP,
  SAVE_ARCHIVE,
  type Stages,
  UNBLOCK_WRITES,
  when,
} from '../method.ts';
import { reportedBalancer } from '../settings.ts';
import { filesBytesOf, sourceSetOf } from '../source.ts';
import type {
  ActiveRestore,
  RestoreProblem,
  RestoreRequest,
  RestoreSource,
  RestoreStrategy,
} from '../types.ts';
import {
  availableMemory,
  freeSpace,
  hasMemory,
  hasMemoryAlone,
  memoryRemedy,
  memoryShortage,
  neighbours,
} from './jobMemory.ts';
import { canPrepare, measuredReplay, preparationOf, setsToPrepare, turnLimit } from './preparation.ts';

/** The journal, and what the running member needs in the meantime. */
const SPACE_MARGIN: Bytes = 700 * MIB;

/** For all members on this member's host. */
export const spaceNeeded = (
  input: PlannerInput,
  view: MemberView,
  { source, replayBytes = 0 }: Load,
): Bytes =>
  neighbours(input, view)
    .flatMap(({ member }) => sourceSetOf(source, member) ?? [])
    .reduce((sum, set) => sum + filesBytesOf(source, set) + replayBytes + SPACE_MARGIN, 0);

interface Load extends Pick<RestoreRequest, 'time'> {
  readonly source: RestoreSource;
  /** Only the agents know the size of the saved oplog. They refuse a job for which it leaves no room. */
  readonly replayBytes?: Bytes | undefined;
}

const memoryNeeded = ({ time }: Load): Bytes => (time === null ? JOB_MEMORY.withoutReplay : JOB_MEMORY.small);

const ableMembers = ({ all }: PlannerInput, { source }: Load): readonly MemberView[] =>
  all.filter((view) => canPrepare(view) && sourceSetOf(source, view.member) !== undefined);

export const membersWithRoom = (input: PlannerInput, load: Load): readonly MemberView[] =>
  ableMembers(input, load).filter((view) => shortageOf(input, view, load) === null);

interface Shortage {
  readonly problem: string;
  readonly remedy: string;
}

function diskShortage(input: PlannerInput, view: MemberView, load: Load): Shortage {
  const [free, needed] = [freeSpace(view), spaceNeeded(input, view, load)].map((each) => formatBytes(each));
  const problem = `the disk of ${view.member.name} has ${free} free and needs about ${needed} for snapshot ${load.source.name}${load.replayBytes ? ' and the oplog to replay' : ''}`;
  return { problem, remedy: 'free or add disk space' };
}

const lackOfMemory = (input: PlannerInput, view: MemberView, load: Load): Shortage => ({
  problem: memoryShortage(view, memoryNeeded(load)),
  remedy: memoryRemedy(input, view),
});

/** What the member lacks beside its current data. */
function shortageOf(input: PlannerInput, view: MemberView, load: Load): Shortage | null {
  if (freeSpace(view) < spaceNeeded(input, view, load)) return diskShortage(input, view, load);
  return hasMemory(input, view, memoryNeeded(load)) ? null : lackOfMemory(input, view, load);
}

/** An agent that has not measured its data gets the benefit of the doubt. */
const fitsAlone = (input: PlannerInput, view: MemberView, load: Load): boolean =>
  neighbours(input, view).reduce(
    (sum, other) => sum + (volumeUsedBytes(other) ?? Number.POSITIVE_INFINITY),
    freeSpace(view),
  ) >= spaceNeeded(input, view, load);

/** What it would still lack without that data. */
function shortageAlone(input: PlannerInput, view: MemberView, load: Load): Shortage | null {
  if (!fitsAlone(input, view, load)) return diskShortage(input, view, load);
  return hasMemory(input, view, memoryNeeded(load)) || hasMemoryAlone(input, view)
    ? null
    : lackOfMemory(input, view, load);
}

/** For the plan: how a lack of disk space or memory changes the preparation. */
export function preparationNotes(input: PlannerInput, load: Load, checkOnly: boolean): readonly string[] {
  const roomy = membersWithRoom(input, load);
  const notes = ableMembers(input, load).flatMap((view) => {
    const { name, host } = view.member;
    const shortage = shortageOf(input, view, load);
    if (shortage !== null)
      return `${shortage.problem}, so ${checkOnly ? 'the current data is deleted first' : 'it joins by initial sync'}`;
    const [atOnce, available] = [turnLimit(roomy, view), availableMemory(view)];
    if (checkOnly) return [];
    if (atOnce !== undefined)
      return `host ${host} has ${formatBytes(available)} of memory available, so its members work ${atOnce} at a time`;
    return available < JOB_MEMORY.normal
      ? `${name} has ${formatBytes(available)} of memory available, so it works with smaller buffers`
      : [];
  });
  return checkOnly ? notes.slice(0, 1) : [...new Set(notes)];
}

/** For the plan. It refuses nothing, because each member decides when it begins. */
export function replayNotes(input: PlannerInput, load: Load): readonly string[] {
  if (load.time === null) return [];
  if (load.replayBytes === undefined) return ['the disk space for replaying the oplog is not known yet'];
  const cramped = ableMembers(input, load).find((view) => freeSpace(view) < spaceNeeded(input, view, load));
  return [
    `replaying the oplog needs about ${formatBytes(load.replayBytes)} of disk space on a member`,
    ...(cramped
      ? [`${diskShortage(input, cramped, load).problem}, so they may not fit beside its current data`]
      : []),
  ];
}

const refused = (field: RestoreProblem['field'], message: string): Result<never, RestoreProblem> =>
  err({ field, message });

function whyNoSnapshot(input: PlannerInput, storage: string): string | null {
  const refusal = namesPbm(input.desired) ? null : snapshotRefusal(input, storage);
  return refusal && `no safety backup can be taken: ${refusal.message}`;
}

function strategy(
  input: PlannerInput,
  { uid, time, previousData, skipChecks }: RestoreRequest,
  source: RestoreSource,
): Result<RestoreStrategy, RestoreProblem> {
  const { state } = input;
  const [mounted] = input.all.flatMap((view) => switchRefusal(view) ?? []);
  if (mounted !== undefined) return refused('backup', mounted);
  const noBackup = input.desired.backup
    ? (whyNoBackup(input, true) ?? whyNoSnapshot(input, input.desired.backup.storage))
    : NO_POLICY;
  const preparation = preparationOf(state, uid);
  const load = { source, time, replayBytes: measuredReplay(preparation) };
  // A running preparation itself uses up the space.
  const { keeps: chosen, before } = preparation?.request ?? {};
  const stands =
    load.replayBytes === 0 ||
    (before === 'check' && ableMembers(input, load).some((view) => fitsAlone(input, view, load)));
  if (chosen !== undefined && before !== undefined && stands)
    return ok({ switches: true, keeps: chosen, before });
  const worthless = awaitsClone(state) || damageOf(state)?.namespaces.length === 0;
  if (previousData === 'Backup' && noBackup !== null)
    return refused(
      'previousData',
      `${noBackup}; to set the current data aside instead, set previousData to Keep (--previous-data keep)`,
    );
  const keeps = previousData === 'Backup' ? 'backup' : awaitsClone(state) ? 'nothing' : 'directories';
  const sets = setsToPrepare(input, source).map((name) =>
    ableMembers(input, load).filter(({ member }) => member.replicaSet === name),
  );
  const roomy = membersWithRoom(input, load);
  const cramped = sets.filter(
    (able) => able.filter((view) => roomy.includes(view)).length < majority(able.length),
  );
  const [shortage] = cramped.flat().flatMap((view) => shortageOf(input, view, load) ?? []);
  const needsNewMembers = !awaitsResume(input) && sets.some((able) => able.length === 0);
  if (shortage === undefined)
    return ok({ switches: true, keeps, before: needsNewMembers ? 'nothing' : 'prepare' });
  if (input.desired.sharded !== null)
    return refused(
      'backup',
      `${shortage.problem}; ${shortage.remedy}${awaitsClone(state) ? '' : ', or clone the snapshot on other hosts: a sharded cluster keeps its data until the restored data is ready'}`,
    );
  const remaining = cramped.flat().map((view) => shortageAlone(input, view, load));
  const [lasting] = remaining;
  if (lasting && !remaining.includes(null))
    return refused(
      'backup',
      `${lasting.problem}, which is more than deleting its data would free; ${lasting.remedy}`,
    );
  if (keeps === 'backup' || previousData === 'Discard' || worthless)
    return ok({
      switches: true,
      keeps: keeps === 'backup' ? keeps : 'nothing',
      before: skipChecks ? 'nothing' : 'check',
    });
  return refused(
    'previousData',
    `${shortage.problem}; ${shortage.remedy}, or let the restore delete the current data first, with ${noBackup === null ? 'a safety backup (--previous-data backup) or ' : ''}no way back (--previous-data discard)`,
  );
}

function versionProblem(
  source: RestoreSource,
  { namespace, name, version, sharded }: Desired,
  state: State,
): string | null {
  const versions = state.members.map((member) => member.deployedVersion ?? version);
  const clone = `${state.searchesOwnData ? 'set spec.version to' : 'clone it into a database with version'} "${seriesOf(source.version)}"`;
  const series = sharded && versions.map((each) => shardedSnapshotProblem(each)).find(Boolean);
  if (series) return `${series}; ${clone}`;
  // A snapshot brings its own FCV. Its files were not shut down cleanly, which a downgrade would need.
  const other = versions.find(
    (v) => compareSeries(v, source.version) < 0 || !['same', 'next'].includes(upgradeStep(source.fcv, v)),
  );
  if (other === undefined) return null;
  const wanted = JSON.stringify({ spec: { version: seriesOf(source.version) } });
  const upgrade =
    compareSeries(other, source.version) < 0 && state.phase === 'running' && !state.searchesOwnData
      ? `upgrade ${name} first with ${belay(namespace, 'patch', 'mongodb', name, '-p', wanted)}, or `
      : '';
  return `snapshot ${source.name} is of MongoDB ${source.version} with feature compatibility version ${source.fcv}, which ${other} of ${name} cannot open; ${upgrade}${clone}`;
}

/** The AutoMerger follows the balancer unless it was set. */
const hasOtherBalancer: Condition = ({ balancer }, input) => {
  const now = reportedBalancer(input);
  return (
    now === undefined ||
    now.enabled !== balancer?.enabled ||
    (now.autoMerge ?? now.enabled) !== (balancer.autoMerge ?? balancer.enabled)
  );
};

/** The members normally prepare and compare the data before the restore begins. `reopenSet` resets the users. */
const snapshotProcedure = (beforeSwitch: Stages): Procedure => ({
  load: [
    ...SAFETY_BACKUP,
    ...beforeSwitch,
    ...when(({ before }) => before !== 'prepare', 'switchData', 'loadSnapshot'),
    'openSnapshot',
  ],
  access: [],
  check: [
    'restoreSettings',
    ...when(({ unfinishedIndexes = [] }) => unfinishedIndexes.length > 0, 'dropIndexes'),
    ...CHECK_RESULT,
  ],
  cleanup: [
    ...UNBLOCK_WRITES,
    ...when(isSharded, ...when(hasCompleteData, ...when(hasOtherBalancer, 'resumeBalancer'))),
    ...REAPPLY_USERS,
  ],
});

/**
 * A cluster can be restored only to a point that all of its archives reach, so its writes must end before their last uploads.
 * Earlier releases stopped the routers afterwards, and a restore that one of them began keeps that order.
 */
const stopsRoutersFirst = ({ source, stage, routersStopped }: ActiveRestore): boolean =>
  source?.replicaSets.some(({ shardIndex }) => shardIndex !== null) === true &&
  (stage !== 'saveArchive' || routersStopped === true);

/** `saveOplog` are the stages that save the last writes of the replaced data. */
export function snapshotRestore(saveOplog: Stages): RestoreMethod {
  const stopRouters = when(isSharded, 'stopRouters');
  const saveChunks = saveOplog.filter((entry) => conditional(entry).stage !== 'saveArchive');
  const routersFirst = snapshotProcedure([...saveChunks, ...stopRouters, ...SAVE_ARCHIVE]);
  const routersLast = snapshotProcedure([...saveOplog, ...stopRouters]);
  return {
    versionProblem,
    selectionProblem: () =>
      'a snapshot replaces all data; omit namespaces, or get collections back with replace (--replace) or restoreAs (--as)',
    strategy,
    procedure: (restore) => (stopsRoutersFirst(restore) ? routersFirst : routersLast),
  };
}
