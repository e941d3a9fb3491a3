/** What the members are told about the oplog archive, and what they report. */
import { formatMoment, MINUTE, type Millis } from '../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../model/index.ts';
import { editSpec } from '../../../../model/remedies/remedy.ts';
import { type ArchiveFacts, IDLE_INTERVALS } from '../../../../protocol/archive.ts';
import { lacks, supports } from '../../../../protocol/features.ts';
import type { CheckedRanges } from '../../../../protocol/pbm.ts';
import { restoreOwnsPbm } from '../../core/activity/restore.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import { type MemberView, primaryOf } from '../../core/interpret.ts';
import { type Notice, warning } from '../../core/notices.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { mountObstacle } from './mounts.ts';
import { backupState } from './state.ts';
import type { ArchiveTarget, Obstacle } from './types.ts';

/** Covers an election, and a secondary's wait before it takes over. */
const LAG_MARGIN: Millis = MINUTE;

/** Where the member should archive; undefined if it should not. */
export function archiveTarget(input: PlannerInput, view: MemberView): ArchiveTarget | undefined {
  const { state, desired } = input;
  const { target } = backupState(state).archive ?? {};
  if (target === undefined || desired.deleting !== null || restoreOwnsPbm(state)) return undefined;
  // The agent itself checks that a directory is mounted.
  const reaches = target.location.startsWith('/') || mountObstacle(input, target.storage, [view]) === null;
  return reaches && supports(view.facts, 'oplogArchive') ? target : undefined;
}

export const isArchiving = ({ facts }: MemberView): boolean =>
  (facts?.pbm?.archive?.state ?? 'stopped') !== 'stopped';

/** The members whose last upload is awaited. During a wait for a hung member, the primary would accept writes that nobody archives. */
export const lastUploaders = (input: PlannerInput): readonly MemberView[] =>
  input.all.filter(
    ({ member, database }) => database !== null || primaryOf(viewsOfSet(input, member.replicaSet)) === null,
  );

export function agentWithoutArchive({ all }: Pick<PlannerInput, 'all'>): Obstacle | null {
  const outdated = all.find(({ member, facts }) => member.role !== 'router' && lacks(facts, 'oplogArchive'));
  return outdated === undefined
    ? null
    : {
        reason: 'AgentUnsupported',
        message: `the agent on ${outdated.member.host} cannot use the oplog archive; upgrade it`,
      };
}

interface SetReport extends Partial<ArchiveFacts> {
  readonly replicaSet: string;
  readonly member?: string;
}

const endOf = ({ ranges }: Partial<ArchiveFacts>): Millis => ranges?.at(-1)?.end ?? 0;

/** For each replica set, the report of the member that knows the most. The one that is furthest behind comes first. */
function reportsOf(input: PlannerInput, location: string | undefined): readonly SetReport[] {
  const rank = ({ state, error }: ArchiveFacts): number =>
    state === 'active' ? 2 : Number(error !== undefined);
  return input.state.replicaSets
    .filter(({ role, registered }) => role !== 'shardServer' || registered)
    .map(({ name }) => {
      const reports = viewsOfSet(input, name).flatMap(({ member, facts }) => {
        const archive = facts?.pbm?.archive;
        return archive && archive.location === location ? { ...archive, member: member.name } : [];
      });
      const [best] = reports.sort(
        (a, b) => rank(b) - rank(a) || (b.backlogShare ?? 0) - (a.backlogShare ?? 0) || endOf(b) - endOf(a),
      );
      return { ...best, replicaSet: name };
    })
    .sort((a, b) => endOf(a) - endOf(b));
}

const currentReports = (input: PlannerInput): readonly SetReport[] =>
  reportsOf(input, input.observed.backup?.storages.get(input.desired.backup?.storage ?? '')?.location);

/** The ranges in this directory; undefined unless the archiver of every replica set is in that state. */
export function reportedArchive(
  input: PlannerInput,
  location: string | undefined,
  wanted: ArchiveFacts['state'] = 'active',
): CheckedRanges | undefined {
  const reports = reportsOf(input, location);
  if (!reports.every(({ state }) => state === wanted)) return undefined;
  const archiveRanges = Object.fromEntries(
    reports.map(({ replicaSet, ranges = [] }) => [replicaSet, ranges]),
  );
  return { ranges: [], archiveRanges };
}

/** Why the archive does not follow the writes; null if it does. */
export function archiveObstacle(input: PlannerInput): Notice | null {
  const limit = IDLE_INTERVALS * (input.desired.backup?.continuous?.interval ?? 0) + LAG_MARGIN;
  const reports = currentReports(input);
  const isLate = (report: SetReport): boolean => endOf(report) > 0 && input.now - endOf(report) > limit;
  const stopped = reports.find(({ error }) => error !== undefined) ?? reports.find(isLate);
  if (stopped === undefined)
    return reports.every(({ state }) => state === 'active')
      ? null
      : { reason: 'Starting', message: 'the oplog archive is starting' };
  const { replicaSet, member, error, state } = stopped;
  const since = endOf(stopped) > 0 ? ` after ${formatMoment(endOf(stopped))}` : '';
  const cause =
    error ??
    (state === 'active' ? 'the upload is slow or hangs, or the clock is wrong' : 'no member is uploading');
  return {
    reason: 'ArchiveBehind',
    message: `the oplog of ${replicaSet} is not archived${since}: ${member}: ${cause}`,
  };
}

/** Half of an oplog is taken up by entries that are not archived. */
export function oplogRunningOut(input: PlannerInput): Notice | null {
  const report = currentReports(input).find(({ backlogShare = 0 }) => backlogShare >= 0.5);
  return report === undefined
    ? null
    : warning(
        'ArchiveOplogRunningOut',
        `entries that are not archived fill over half of the oplog of ${report.replicaSet}, and the restorable range ends when it is full: ${report.error ?? 'the upload is too slow'}`,
        editSpec(
          'repair the storage, or enlarge the oplog',
          'spec.additionalMongodConfig.replication.oplogSizeMB',
        ),
      );
}

/** `known` stands in for agents that have not listed the archive since they started. */
export function archiveSummary(
  input: PlannerInput,
  known: Millis,
): NonNullable<NonNullable<MongoDBStatus['backup']>['archive']> {
  const until = Math.max(endOf(currentReports(input)[0] ?? {}), known);
  return {
    ...(until > 0 && { savedUntil: new Date(until).toISOString() }),
    members: currentReports(input)
      .flatMap(({ state, member }) => (state === 'active' && member) || [])
      .sort(),
  };
}
