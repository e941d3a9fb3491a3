/**
 * Before a snapshot is restored, each member builds the new data directory beside its current one. This takes no lock
 * and changes no data, so the restore stays in the queue and can be cancelled until the directories are ready.
 */

import { equalValues } from '../../../../../base/equal.ts';
import { check } from '../../../../../base/error.ts';
import { hash } from '../../../../../base/rng.ts';
import { type Bytes, formatDuration, MINUTE, type Millis, SECOND } from '../../../../../base/units.ts';
import type { OplogFileUse } from '../../../../../model/kinds/oplogFile.ts';
import type { Replay } from '../../../../../model/kinds/replay.ts';
import { EPOCH_STEP } from '../../../../../protocol/dataDirectory.ts';
import type { ReplSetConfig } from '../../../../../protocol/facts.ts';
import {
  type ClusterSeed,
  type IndexName,
  RECOVERY_STAGES,
  type RecoveryReport,
  type Transformed,
} from '../../../../../protocol/recovery.ts';
import { type JobState, jobState, progressText, recoveryOf } from '../../../core/agentJob.ts';
import type { MemberView } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { retryOf } from '../../../core/state.ts';
import { groupsOf, isRouter, memberHost } from '../../../core/topology.ts';
import type { MemberState, State } from '../../../core/types.ts';
import { nextEpoch } from '../memberData.ts';
import { newConfig } from '../members.ts';
import { wantedConfig } from '../settings.ts';
import { sourceSetOf } from '../source.ts';
import { withRestore } from '../state.ts';
import type {
  AcceptedRestore,
  Preparation,
  PreparingMember,
  RestoreFailure,
  RestoreSource,
} from '../types.ts';
import { jobsAtOnce, withMemoryRemedy } from './jobMemory.ts';

/** How long a silent agent is waited for, before and after another member is ready. */
const SILENCE_LIMIT: Millis = 15 * MINUTE;
const SHORT_SILENCE_LIMIT: Millis = 30 * SECOND;
/** A member may take three times as long as the fastest one, and this much more. */
const STRAGGLER_MARGIN: Millis = 10 * MINUTE;

export const PREPARATION_ID = 'prepare-';

/** The stage in a Restore's status and plan. */
export const PREPARING = 'prepareData';

export const describePreparation = (checkOnly: boolean): string =>
  checkOnly ? 'read the whole snapshot to check it' : 'prepare the data beside the running database';

export const requestIdOf = ({ request, epoch }: Preparation): string =>
  `${PREPARATION_ID}${request.uid}-${epoch}`;

/** The members that are not prepared start on an empty directory, which has the epoch's own number. */
export const preparedDirectory = ({ epoch }: Preparation): number => epoch + 1;

export const preparationOf = ({ restore }: State, uid: string): Preparation | undefined =>
  restore?.preparation?.request.uid === uid ? restore.preparation : undefined;

/** The agent has the member's config and is connected. Its mongod need not run. */
export const canPrepare = ({ member, facts }: MemberView): boolean =>
  !isRouter(member) &&
  facts !== null &&
  member.activated !== null &&
  member.stage !== 'removing' &&
  !member.lost;

/** The names of the replica sets that get data from the snapshot. */
export const setsToPrepare = ({ desired }: PlannerInput, source: RestoreSource | null): readonly string[] =>
  groupsOf(desired).flatMap((group) => (source && sourceSetOf(source, group) ? group.name : []));

export const configsOf = ({ config, shards = [] }: Preparation): readonly ReplSetConfig[] => [
  config,
  ...shards,
];

/** The entries of each replica set. */
const bySet = (
  preparation: Preparation,
  members = preparation.members,
): readonly (readonly PreparingMember[])[] =>
  configsOf(preparation).map(({ _id }) => members.filter(({ replicaSet = _id }) => replicaSet === _id));

const isReady = ({ state }: PreparingMember): boolean => state === 'ready';

/** Shards differ in size, so a member is compared only with those of its own replica set. */
const firstReadyFor = (
  { firstReadyAt, firstReadyIn }: Preparation,
  { replicaSet }: PreparingMember,
): Millis | undefined => (replicaSet === undefined ? firstReadyAt : firstReadyIn?.[replicaSet]);

/** Undefined for a replica set. */
export function clusterSeedOf(
  { desired }: Pick<PlannerInput, 'desired'>,
  { request: { source }, config, shards }: Preparation,
): ClusterSeed | undefined {
  if (shards === undefined || source === null) return undefined;
  const addressOf = ({ _id, members }: ReplSetConfig): string =>
    `${_id}/${members.flatMap(({ host, hidden }) => (hidden ? [] : host)).sort()}`;
  return {
    configServers: addressOf(config),
    shards: shards.map((shard) => {
      const group = groupsOf(desired).find(({ name }) => name === shard._id);
      return {
        from: (group && sourceSetOf(source, group)?.name) ?? '',
        name: shard._id,
        address: addressOf(shard),
      };
    }),
  };
}

export const entryOf = (preparation: Preparation, member: MemberState): PreparingMember | undefined =>
  preparation.members.find(({ name, index }) => name === member.name && index === member.index);

const viewOf = ({ all }: PlannerInput, { name, index }: PreparingMember): MemberView | undefined =>
  all.find(({ member }) => member.name === name && member.index === index);

const reportOf = (preparation: Preparation, view: MemberView | undefined): RecoveryReport | undefined =>
  recoveryOf(view, requestIdOf(preparation));

/** Undefined if the host has memory for all of its members. */
export function turnLimit(views: readonly MemberView[], view: MemberView): number | undefined {
  const sharing = views.filter(({ member }) => member.host === view.member.host).length;
  return jobsAtOnce(view) < sharing ? jobsAtOnce(view) : undefined;
}

export function startPreparation(
  input: PlannerInput,
  request: AcceptedRestore,
  candidates: readonly MemberView[],
  checkOnly = false,
): State {
  // A later replay across this restore needs rising terms, and a new database does not know those of its source.
  const epoch = Math.max(nextEpoch(input), (request.source?.term ?? 0) + EPOCH_STEP);
  const sets = setsToPrepare(input, request.source);
  const views = candidates.filter(({ member }) => sets.includes(member.replicaSet));
  const [config, ...shards] = sets.map((set, position): ReplSetConfig => {
    const members = views.flatMap(({ member }) => (member.replicaSet === set ? member : []));
    const wanted = wantedConfig(input, input.state.restore?.active ?? request, set);
    const { settings, ...fields } = newConfig(input, members, wanted, { seeded: true });
    const $oid = [epoch, hash(request.uid), hash(input.state.uid) + position]
      .map((part) => (part >>> 0).toString(16).padStart(8, '0'))
      .join('');
    return { ...fields, _id: set, version: epoch, settings: { ...settings, replicaSetId: { $oid } } };
  });
  check(config !== undefined, 'restore', 'a snapshot has a replica set');
  const sharded = shards.length > 0;
  const preparation: Preparation = {
    request,
    epoch,
    checkOnly,
    config,
    ...(sharded && { shards }),
    startedAt: input.now,
    members: views.map((view) => {
      const [{ name, index, replicaSet }, atOnce] = [view.member, turnLimit(views, view)];
      return {
        name,
        index,
        ...(sharded && { replicaSet }),
        state: 'working',
        attempts: 0,
        ...(atOnce !== undefined && { atOnce }),
      };
    }),
  };
  return withRestore(endPreparation(input.state), { preparation, reserved: preparedDirectory(preparation) });
}

export const endPreparation = (state: State): State =>
  withRestore(
    { ...state, retries: state.retries.filter(({ action }) => action !== 'prepareData') },
    { preparation: undefined },
  );

function jobOf(
  input: PlannerInput,
  preparation: Preparation,
  entry: PreparingMember,
): JobState<RecoveryReport> {
  const view = viewOf(input, entry);
  const retry = retryOf(input.state, 'prepareData', entry.name);
  const seen = { connected: view?.facts != null, report: reportOf(preparation, view), retry };
  const limit = firstReadyFor(preparation, entry) === undefined ? SILENCE_LIMIT : SHORT_SILENCE_LIMIT;
  return jobState(entry, seen, input.now, limit);
}

/** Members that share the memory of a host begin in their order. */
function awaitsTurn(input: PlannerInput, { members }: Preparation, entry: PreparingMember): boolean {
  if (entry.atOnce === undefined || entry.attempts > 0) return false;
  const host = viewOf(input, entry)?.member.host;
  const ahead = members
    .filter((other, i) => other.attempts > 0 || i < members.indexOf(entry))
    .filter((other) => other.state === 'working' && viewOf(input, other)?.member.host === host);
  return ahead.length >= entry.atOnce;
}

export const membersToStart = (input: PlannerInput, preparation: Preparation): readonly string[] =>
  preparation.members
    .filter((entry) => entry.state === 'working' && !awaitsTurn(input, preparation, entry))
    .filter((entry) => jobOf(input, preparation, entry).kind === 'due')
    .map(({ name }) => name);

function followMember(
  input: PlannerInput,
  preparation: Preparation,
  entry: PreparingMember,
): PreparingMember {
  if (entry.state === 'leftOut') return entry;
  const { now } = input;
  const [{ startedAt }, firstReadyAt] = [preparation, firstReadyFor(preparation, entry)];
  const view = viewOf(input, entry);
  const { replayBytes } = reportOf(preparation, view) ?? {};
  const { silentSince: _, position: __, ...known } = { ...entry, ...(replayBytes && { replayBytes }) };
  const leftOut = (reason: string): PreparingMember => ({ ...known, state: 'leftOut', reason });
  if (view === undefined || view.member.lost || view.member.stage === 'removing')
    return leftOut('it was removed or declared lost');
  const job = jobOf(input, preparation, entry);
  if (job.kind === 'silent') {
    if (entry.state === 'ready') return entry;
    return job.overdue ? leftOut('its agent is not connected') : { ...known, silentSince: job.since };
  }
  if (
    job.kind === 'succeeded' &&
    preparation.request.transform &&
    !preparation.checkOnly &&
    !job.report.transformed
  )
    return leftOut('its agent has not run the transform; upgrade it');
  if (job.kind === 'succeeded') return { ...known, state: 'ready', position: job.report.position ?? '' };
  if (job.kind === 'failed') {
    const report = reportOf(preparation, view);
    const reason = report?.outOfMemory ? withMemoryRemedy(input, view, job.reason) : job.reason;
    return {
      ...leftOut(reason),
      ...(job.fault === 'source' && { sourceFault: true }),
      ...(report?.state === 'failed' && report.cause && { cause: report.cause }),
    };
  }
  const limit = 3 * ((firstReadyAt ?? now) - startedAt) + STRAGGLER_MARGIN;
  const elapsed = now - (entry.startedAt ?? startedAt);
  if (entry.state === 'working' && entry.attempts > 0 && elapsed > limit && !preparation.readyAt)
    return leftOut(`it had not finished after ${formatDuration(limit)}`);
  return { ...known, state: 'working' };
}

/** Members with different data under one seed would diverge unnoticed, so only the largest group is used. */
function withEqualData(members: readonly PreparingMember[]): readonly PreparingMember[] {
  const ready = members.filter(({ state }) => state === 'ready');
  const [largest = []] = [...Map.groupBy(ready, ({ position }) => position).values()].sort(
    (a, b) => b.length - a.length,
  );
  return members.map((entry) =>
    entry.state === 'ready' && !largest.includes(entry)
      ? { ...entry, state: 'leftOut', reason: `its data differs from that of ${largest[0]?.name}` }
      : entry,
  );
}

/** A replica set of which none of these members can be elected. */
const setWithoutPrimary = (preparation: Preparation, views: readonly MemberView[]): string | undefined =>
  configsOf(preparation).find(
    ({ members }) =>
      !members.some(
        ({ host, priority }) => priority > 0 && views.some(({ member }) => memberHost(member) === host),
      ),
  )?._id;

const readyViews = (input: PlannerInput, preparation: Preparation): readonly MemberView[] =>
  preparation.members.flatMap((entry) => (entry.state === 'ready' && viewOf(input, entry)) || []);

/** Updates the preparation from the agents' reports. */
export function followPreparation(input: PlannerInput, before: Preparation): State {
  const followed = before.members.map((entry) => followMember(input, before, entry));
  const sets = bySet(before, followed);
  const done =
    sets.every((members) => members.some(isReady)) &&
    (before.checkOnly || followed.every(({ state }) => state !== 'working'));
  const { readyAt = input.now, ...rest } = before;
  const readySets = followed.filter(isReady).flatMap(({ replicaSet }) => replicaSet ?? []);
  const preparation: Preparation = {
    ...rest,
    members: done ? sets.flatMap(withEqualData) : followed,
    ...(followed.some(isReady) && { firstReadyAt: before.firstReadyAt ?? input.now }),
    ...(readySets.length > 0 && {
      firstReadyIn: {
        ...Object.fromEntries(readySets.map((set) => [set, input.now])),
        ...before.firstReadyIn,
      },
    }),
    ...(done && { readyAt }),
  };
  const ready = readyViews(input, preparation);
  // The ready members' replica set config could elect no primary, so they start again with one of their own.
  if (done && !before.checkOnly && setWithoutPrimary(preparation, ready) !== undefined)
    return startPreparation(input, before.request, ready);
  return equalValues(preparation, before) ? input.state : withRestore(input.state, { preparation });
}

const leftOutReasons = (members: readonly PreparingMember[]): readonly string[] =>
  [
    ...Map.groupBy(
      members.filter(({ state }) => state === 'leftOut'),
      ({ reason }) => reason,
    ),
  ].map(([reason, group]) => `${group.map(({ name }) => name).join(', ')}: ${reason}`);

/** Null while a member of each replica set may still succeed. One that is ready disproves a fault in its source. */
export function preparationFailure(preparation: Preparation): RestoreFailure | null {
  const hopeless = bySet(preparation).filter(
    (members) =>
      members.every(({ state }) => state === 'leftOut') ||
      (members.some(({ sourceFault }) => sourceFault) && !members.some(isReady)),
  );
  const failed = hopeless.flat();
  if (hopeless.length === 0) return null;
  // A member that failed for a reason of its own must not hide the damage that another has found.
  const { cause } = failed.find(({ sourceFault }) => sourceFault) ?? failed.find((each) => each.cause) ?? {};
  return { message: leftOutReasons(failed).join('; '), ...(cause && { cause }) };
}

/** Known after a check, and after a replica set has refused to prepare for lack of space. Zero otherwise. */
export function measuredReplay(preparation: Preparation | undefined): Bytes {
  if (preparation === undefined || preparation.shards !== undefined) return 0;
  const { checkOnly, members } = preparation;
  const refused = members.every(({ state, sourceFault }) => state === 'leftOut' && !sourceFault);
  return checkOnly || refused ? Math.max(0, ...members.map(({ replayBytes = 0 }) => replayBytes)) : 0;
}

/** The members that can open the prepared data now. */
export const preparedMembers = (input: PlannerInput, preparation: Preparation): readonly MemberView[] =>
  readyViews(input, preparation).filter(({ facts }) =>
    facts?.data?.setAside.includes(preparedDirectory(preparation)),
  );

/** What the switch waits for; null if nothing. */
export function preparationPending(input: PlannerInput, preparation: Preparation | undefined): string | null {
  if (preparation?.readyAt === undefined)
    return `the members are ${preparation?.checkOnly ? 'checking the snapshot' : 'preparing the data'}`;
  const set = preparation.checkOnly
    ? undefined
    : setWithoutPrimary(preparation, preparedMembers(input, preparation));
  return set === undefined
    ? null
    : `no electable member${preparation.shards ? ` of ${set}` : ''} with the prepared data is reachable`;
}

/** Why the prepared data gets no continuation; undefined if nothing in it prevents one. */
export const alterationOf = (input: PlannerInput, preparation: Preparation): string | undefined =>
  readyViews(input, preparation).flatMap((view) => reportOf(preparation, view)?.altered ?? [])[0];

export const transformedOf = (input: PlannerInput, preparation: Preparation): Transformed | undefined =>
  readyViews(input, preparation).flatMap((view) => reportOf(preparation, view)?.transformed ?? [])[0];

export function unfinishedIndexesOf(input: PlannerInput, preparation: Preparation): readonly IndexName[] {
  const all = readyViews(input, preparation).flatMap(
    (view) => reportOf(preparation, view)?.unfinishedIndexes ?? [],
  );
  return all.filter((index, i) => all.findIndex((other) => equalValues(other, index)) === i);
}

/** Counts one member of each replica set. Undefined if no agent reports it. */
export function oplogFileOf(input: PlannerInput, preparation: Preparation): OplogFileUse | undefined {
  const uses = bySet(preparation).map((members) =>
    members.filter(isReady).flatMap((entry) => reportOf(preparation, viewOf(input, entry))?.oplogFile ?? []),
  );
  if (uses.flat().length === 0) return undefined;
  const skipped = uses.map((ofSet) => Math.max(0, ...ofSet.map(({ skippedBytes }) => skippedBytes)));
  const { reason } = uses.flat().find((use) => use.reason !== undefined) ?? {};
  return { skippedBytes: skipped.reduce((sum, bytes) => sum + bytes, 0), ...(reason && { reason }) };
}

/** The longest replay of a prepared member. Undefined if no agent reports one. */
export const replayOf = (input: PlannerInput, preparation: Preparation): Replay | undefined =>
  readyViews(input, preparation)
    .flatMap((view) => reportOf(preparation, view)?.replay ?? [])
    .sort((a, b) => b.millis - a.millis)[0];

/** For the result of the restore. */
export function preparationWarnings(input: PlannerInput, preparation: Preparation): readonly string[] {
  const reported = readyViews(input, preparation).flatMap(
    (view) => reportOf(preparation, view)?.warnings ?? [],
  );
  const prepared = preparedMembers(input, preparation);
  const others = input.all
    .filter(({ member }) => configsOf(preparation).some(({ _id }) => _id === member.replicaSet))
    .filter((view) => view.member.stage !== 'removing' && !prepared.includes(view))
    .map(({ member }) => {
      const { reason = 'it was unavailable or had too little disk space or memory' } =
        entryOf(preparation, member) ?? {};
      return `${member.name} joins by initial sync, because it could not prepare the data: ${reason}`;
    });
  return [...new Set(reported), ...others];
}

/** The progress of the slowest member; null if none is working. */
export function preparationProgress(
  input: PlannerInput,
  uid: string,
): Pick<RecoveryReport, 'message' | 'doneBytes' | 'totalBytes'> | null {
  const preparation = preparationOf(input.state, uid);
  if (preparation === undefined || preparation.readyAt !== undefined) return null;
  const rank = (report?: RecoveryReport): number =>
    report === undefined
      ? -1
      : RECOVERY_STAGES.indexOf(report.stage) + report.doneBytes / (report.totalBytes + 1);
  const [slowest] = preparation.members
    .filter((entry) => entry.state === 'working' && !awaitsTurn(input, preparation, entry))
    .map((entry) => ({ entry, report: reportOf(preparation, viewOf(input, entry)) }))
    .sort((a, b) => rank(a.report) - rank(b.report));
  if (slowest === undefined) return null;
  const { entry, report } = slowest;
  const { doneBytes = 0, totalBytes = 0 } = report ?? {};
  const message = report?.message ?? retryOf(input.state, 'prepareData', entry.name)?.message ?? 'starting';
  const doing = entry.silentSince === undefined ? message : 'waiting for its agent';
  const queued = preparation.members.filter(
    (each) => each.state === 'working' && awaitsTurn(input, preparation, each),
  );
  const next =
    queued.length === 0 ? '' : `; waiting for memory: ${queued.map(({ name }) => name).join(', ')}`;
  return {
    message: `${entry.name}: ${progressText({ ...report, message: doing })}${next}`,
    doneBytes,
    totalBytes,
  };
}
