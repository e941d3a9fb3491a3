/** What the members are told about the oplog archive, and what they report. */

import { formatMoment, MINUTE, type Millis, SECOND } from '../../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../../model/index.ts';
import { editSpec } from '../../../../../model/remedies/remedy.ts';
import {
  type ArchiveFacts,
  archivesIn,
  IDLE_INTERVALS,
  type WriteCount,
  type WriteRate,
} from '../../../../../protocol/archive.ts';
import type { CheckedRanges } from '../../../../../protocol/oplogRanges.ts';
import { restoreStopsBackups } from '../../../core/activity/restore.ts';
import { viewsOfSet } from '../../../core/cluster.ts';
import { type MemberView, primaryOf } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { type ProblemDraft, problem } from '../../../core/problems.ts';
import { destinationNames, destinationsOf } from '../destinations.ts';
import { mountObstacle, SAME_LOCATION } from '../mounts.ts';
import { backedUpSets, backupState, isContinuous } from '../state.ts';
import type { ArchiveTarget, MemberArchives } from '../types.ts';
import { backupMemberAhead, commitStall } from './commitPoint.ts';

type ArchiveSummary = NonNullable<NonNullable<MongoDBStatus['backup']>['archive']>;

/** Covers an election, and a secondary's wait before it takes over. */
const LAG_MARGIN: Millis = MINUTE;

/** Longer than the agent's own limit. */
export const LAST_UPLOAD_LIMIT: Millis = 40 * SECOND;

/** The age at which the end of an archive counts as late. */
export const lagLimit = ({ desired }: Pick<PlannerInput, 'desired'>): Millis =>
  IDLE_INTERVALS * (desired.backup?.continuous?.interval ?? 0) + LAG_MARGIN;

/** The age up to which heartbeats count as steady. The planner then has time to set its timer for `lagLimit`. */
export const steadyLimit = (input: Pick<PlannerInput, 'desired'>): Millis => lagLimit(input) - LAG_MARGIN / 2;

export const mainLocation = ({ observed, desired }: PlannerInput): string | undefined =>
  observed.backup?.storages.get(desired.backup?.storage ?? '')?.location;

export const destinationLocations = (input: PlannerInput): readonly (string | undefined)[] =>
  destinationNames(input).map((name) => input.observed.backup?.storages.get(name)?.location);

/** The members archive to this directory, or will when they run and its storage works. */
export function isArchivedTo(input: PlannerInput, location: string | undefined): boolean {
  const { target, previous, copies = [] } = backupState(input.state).archive ?? {};
  const current = [target, previous, ...copies].map((each) => each?.location);
  const wanted = isContinuous(input) ? destinationLocations(input) : [];
  return location !== undefined && [...current, ...wanted].includes(location);
}

/** A deletion stops all backup work, except while it waits for the archive to catch up. */
export const stopsForDeletion = ({ desired, state }: PlannerInput): boolean =>
  desired.deleting !== null && backupState(state).archive?.holdsDeletion !== true;

/** No goal can name a storage whose Secret is gone. */
function hasSecrets({ observed }: PlannerInput, { storage: name }: ArchiveTarget): boolean {
  const storage = observed.backup?.storages.get(name);
  return Boolean(storage?.passwordRevision) && storage?.problem?.reason !== 'SecretMissing';
}

/** Where the member should archive. */
export function archiveTargets(input: PlannerInput, view: MemberView): readonly ArchiveTarget[] {
  const { state, observed } = input;
  const { target, previous, copies = [], stoppingSince } = backupState(state).archive ?? {};
  const stopped = stoppingSince !== undefined || stopsForDeletion(input) || restoreStopsBackups(state);
  if (stopped || view.facts === null) return [];
  // The agent itself checks that a directory is mounted.
  const isReachable = ({ location, storage }: ArchiveTarget): boolean =>
    location.startsWith('/') || mountObstacle(input, storage, [view]) === null;
  // The primary compares its data with the first archive, so a failing main storage gives that place to the copies.
  const isMainFailing = Boolean(observed.backup?.storages.get(target?.storage ?? '')?.problem);
  const ordered = isMainFailing ? [...copies, target, previous] : [target, previous, ...copies];
  return ordered
    .filter((each) => each !== undefined)
    .filter((each) => hasSecrets(input, each) || (each === target && copies.length === 0))
    .filter(isReachable)
    .filter(({ storage }) => observed.backup?.storages.get(storage)?.problem?.reason !== SAME_LOCATION);
}

export const isArchiving = ({ facts }: MemberView): boolean =>
  archivesIn(facts?.backup).some(({ state }) => state !== 'stopped');

/** The members whose last upload is awaited. During a wait for a hung member, the primary would accept writes that nobody archives. */
export const lastUploaders = (input: PlannerInput): readonly MemberView[] =>
  input.all.filter(
    ({ member, database }) => database !== null || primaryOf(viewsOfSet(input, member.replicaSet)) === null,
  );

interface SetReport extends Partial<ArchiveFacts> {
  readonly replicaSet: string;
  readonly member?: string;
}

const archivedUntil = ({ ranges }: Partial<ArchiveFacts>): Millis =>
  ranges?.at(-1)?.writtenAt ?? ranges?.at(-1)?.end ?? 0;

const archivedSets = (input: PlannerInput): readonly string[] => backedUpSets(input).map(({ name }) => name);

function membersOf(input: PlannerInput, set: string): readonly MemberArchives[] {
  if (!archivedSets(input).includes(set))
    return input.observed.backup?.removedMembers?.filter(({ replicaSet }) => replicaSet === set) ?? [];
  return viewsOfSet(input, set).map(({ member, facts }) => ({
    ...facts?.backup,
    member: member.name,
    replicaSet: set,
  }));
}

/** For each replica set, the report of the member that knows the most. The one that is furthest behind comes first. */
function reportsOf(
  input: PlannerInput,
  location: string | undefined,
  sets = archivedSets(input),
): readonly SetReport[] {
  const rank = ({ state, error }: ArchiveFacts): number =>
    state === 'active' ? 2 : Number(error !== undefined);
  return sets
    .map((name) => {
      const reports = membersOf(input, name).flatMap((reporter) => {
        const archive = archivesIn(reporter).find((each) => each.location === location);
        return archive ? { ...archive, member: reporter.member } : [];
      });
      const [best] = reports.sort(
        (a, b) =>
          rank(b) - rank(a) ||
          (b.backlogShare ?? 0) - (a.backlogShare ?? 0) ||
          archivedUntil(b) - archivedUntil(a),
      );
      return { ...best, replicaSet: name };
    })
    .sort((a, b) => archivedUntil(a) - archivedUntil(b));
}

/** The members keep their target while a new main storage fails its check. */
const currentReports = (input: PlannerInput): readonly SetReport[] =>
  reportsOf(input, backupState(input.state).archive?.target?.location ?? mainLocation(input));

/** The write rates by the name of the replica set, for those whose uploader has measured one. */
export const writeRatesOf = (input: PlannerInput): ReadonlyMap<string, WriteRate> =>
  new Map(
    currentReports(input).flatMap(({ replicaSet, writeRate }) =>
      writeRate ? [[replicaSet, writeRate]] : [],
    ),
  );

/** What the uploader of each replica set has counted, by the name of the set. */
export const writeCountsOf = (input: PlannerInput): ReadonlyMap<string, WriteCount> =>
  new Map(
    currentReports(input).flatMap(({ replicaSet, written }) => (written ? [[replicaSet, written]] : [])),
  );

/** The ranges in this directory; undefined unless the archiver of each of these replica sets is in that state. */
export function reportedArchive(
  input: PlannerInput,
  location: string | undefined,
  wanted: ArchiveFacts['state'] = 'active',
  sets = archivedSets(input),
): CheckedRanges | undefined {
  const reports = reportsOf(input, location, sets);
  if (!reports.every(({ state }) => state === wanted)) return undefined;
  const archiveRanges = Object.fromEntries(
    reports.map(({ replicaSet, ranges = [] }) => [replicaSet, ranges]),
  );
  return { ranges: [], archiveRanges };
}

/** Every replica set has a primary, and has made its last upload to this directory without an error. */
export const hasUploadedLastWrites = (input: PlannerInput, location: string | undefined): boolean =>
  archivedSets(input).every((set) => {
    const members = viewsOfSet(input, set);
    const primary = primaryOf(members);
    if (primary === null) return false;
    const reportOf = ({ facts }: MemberView): readonly ArchiveFacts[] =>
      archivesIn(facts?.backup).filter((archive) => archive.location === location);
    // A secondary uploads for a primary that does not see the storage.
    const reports = reportOf(primary).length > 0 ? reportOf(primary) : members.flatMap(reportOf);
    return (
      reports.length > 0 && reports.every(({ state, error }) => state === 'stopped' && error === undefined)
    );
  });

/** Why the archive in this directory does not follow the writes; null if it does. */
export function archiveLag(input: PlannerInput, location: string | undefined): ProblemDraft | null {
  const reports = reportsOf(input, location);
  const isLate = (report: SetReport): boolean =>
    archivedUntil(report) > 0 && input.now - archivedUntil(report) > lagLimit(input);
  const stopped = reports.find(({ error }) => error !== undefined) ?? reports.find(isLate);
  if (stopped === undefined)
    return reports.every(({ state }) => state === 'active')
      ? null
      : { code: 'ArchiveStarting', message: 'the oplog archive is starting' };
  const { replicaSet, member, error, state } = stopped;
  const since = archivedUntil(stopped) > 0 ? ` after ${formatMoment(archivedUntil(stopped))}` : '';
  const effect = `the oplog of ${replicaSet} is not archived${since}`;
  if (error !== undefined) return { code: 'ArchiveUploadFailing', message: `${effect}: ${member}: ${error}` };
  const stall = commitStall(input, replicaSet);
  if (stall !== null) return { code: 'CommitPointStalled', message: `${effect}: ${stall}` };
  const cause =
    state === 'active' ? 'the upload is slow or hangs, or the clock is wrong' : 'no member is uploading';
  return { code: 'ArchiveUploadLate', message: `${effect}: ${member}: ${cause}` };
}

/** Offers the data of a backups-only adoption's member, if the archive lacks some of it and no other member is left. */
export const unarchivedOnlyCopy = (input: PlannerInput): ProblemDraft | null =>
  backupMemberAhead(
    input,
    Math.max(...destinationsOf(input).map((each) => archivedUntil(currentReports(each)[0] ?? {}))),
  );

/** The destinations that fail while another works. Nothing waits for their last upload. */
export function failingLocations(input: PlannerInput): readonly (string | undefined)[] {
  const storages = destinationNames(input).map((name) => input.observed.backup?.storages.get(name));
  const failing = storages.filter(
    (each) => each?.problem || archiveLag(input, each?.location)?.code === 'ArchiveUploadFailing',
  );
  return failing.length === storages.length ? [] : failing.map((each) => each?.location);
}

/** Ignores an archive that is only starting. */
export const failureIn = (lag: ProblemDraft | null): ProblemDraft | null =>
  lag?.code === 'ArchiveStarting' ? null : lag;

/** The lag of the archive on the main storage. */
export const archiveObstacle = (input: PlannerInput): ProblemDraft | null =>
  archiveLag(input, mainLocation(input));

/** When the archive on the main storage becomes late unless it advances. */
export const lateAt = (input: PlannerInput): Millis =>
  archivedUntil(currentReports(input)[0] ?? {}) + lagLimit(input) + 1;

/** Half of an oplog is taken up by entries that are not archived. */
export function oplogRunningOut(input: PlannerInput): ProblemDraft | null {
  const report = currentReports(input).find(({ backlogShare = 0 }) => backlogShare >= 0.5);
  return report === undefined
    ? null
    : problem(
        'ArchiveOplogRunningOut',
        `entries that are not archived fill over half of the oplog of ${report.replicaSet}, and the restorable range ends when it is full: ${report.error ?? 'the upload is too slow'}`,
        editSpec(
          'repair the storage, or enlarge the oplog',
          'spec.additionalMongodConfig.replication.oplogSizeMB',
        ),
      );
}

/** The problem of segments that cannot be merged. They pile up, but all of them can be restored. */
export function unmergedArchive(input: PlannerInput): ProblemDraft | null {
  const report = currentReports(input).find(({ mergeError }) => mergeError !== undefined);
  return report === undefined
    ? null
    : {
        code: 'ArchiveNotMerged',
        message: `the small files in the oplog archive of ${report.replicaSet} are not merged: ${report.member}: ${report.mergeError}`,
      };
}

/** `known` stands in for agents that have not listed the archive since they started. */
export function archiveSummary(input: PlannerInput, known: Millis): ArchiveSummary {
  const until = Math.max(archivedUntil(currentReports(input)[0] ?? {}), known);
  const { previous } = backupState(input.state).archive ?? {};
  return {
    ...(previous && previous.location !== mainLocation(input) && { previousStorage: previous.storage }),
    ...(until > 0 && { savedUntil: new Date(Math.min(until, input.now)).toISOString() }),
    members: currentReports(input)
      .flatMap(({ state, member }) => (state === 'active' && member) || [])
      .sort(),
  };
}
