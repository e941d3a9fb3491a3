/** Dates the outages that silent members cause. Clients feel them at once, but Belay sees them only when MongoDB's timeouts end. */
import { formatDuration, formatList, type Millis, SECOND } from '../../../base/units.ts';
import { type HealthProblem, isMemberProblem, isOutage, isWritable } from '../../../model/kinds/health.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import { codeFor } from '../../../model/kinds/problemTable.ts';
import type { EventDraft } from '../core/events.ts';
import { heartbeatsOf } from '../core/health/service.ts';
import type { MemberView } from '../core/interpret.ts';
import type { PlannerInput } from '../core/planner.ts';
import { memberHost } from '../core/topology.ts';
import { WRITABLE } from './events.ts';

/** MongoDB's default, after which heartbeats report a member as down. */
const HEARTBEAT_TIMEOUT: Millis = 10 * SECOND;

export function failoverEvents(
  { all, now }: Pick<PlannerInput, 'all' | 'now'>,
  before: MongoDBStatus | null,
  after: MongoDBStatus,
): readonly EventDraft[] {
  if (before?.health === undefined || after.health === undefined) return [];
  if (!isWritable(after.health)) return silentMembers(all, before, after, now);
  const elected = all.find((view) => hasJustTakenOver(view, before));
  const ageMillis = elected?.database?.electedAfterMillis;
  if (elected === undefined || ageMillis === undefined || showsOutageSince(before, after, now, ageMillis))
    return [];
  const { name, replicaSet } = elected.member;
  const message = `the primary of ${replicaSet} did not answer for ${formatDuration(ageMillis)}, until ${name} was elected`;
  return [
    { type: 'Warning', reason: 'NotWritable', message, ageMillis },
    ...(isWritable(before.health) ? [WRITABLE] : []),
  ];
}

/** The first election of a new shard also follows a timeout, but no client waits for it. */
const hasJustTakenOver = ({ member, database }: MemberView, { members, health }: MongoDBStatus): boolean =>
  database?.writablePrimary === true &&
  members.some(({ name, state }) => name === member.name && state === 'SECONDARY') &&
  health?.replicaSets.some(({ name }) => name === member.replicaSet) === true;

/** The status had a planned interruption, or an outage that is not merely the end of a silent primary's timeout. */
function showsOutageSince(
  status: MongoDBStatus,
  after: MongoDBStatus,
  now: Millis,
  timeout: Millis,
): boolean {
  const { health, problems = [], members } = status;
  // The election after the return of a majority is as recent, but no member has fallen silent before it.
  // Members that return have new faults too, which end with the election.
  const hasFallenSilent = (member: string): boolean =>
    faultySince(status, member) > now - 2 * timeout && Number.isFinite(faultySince(after, member));
  const isLate =
    problems.some(({ code, since }) => code === 'NoPrimary' && Date.parse(since) > now - timeout / 2) &&
    members.some(({ name }) => hasFallenSilent(name));
  return (
    health?.state === 'Interrupted' ||
    health?.problems.some((problem) => isOutage(problem) && (problem.expected || !isLate)) === true
  );
}

/** When the member's own fault began; `-Infinity` if it has none. */
function faultySince({ health, problems = [] }: MongoDBStatus, member: string): Millis {
  const fault = health?.problems.find((each) => isMemberProblem(each) && each.members.includes(member));
  const code = fault && codeFor('Health', fault.cause);
  const problem = problems.find((each) => each.code === code && each.details?.members?.includes(member));
  return problem === undefined ? Number.NEGATIVE_INFINITY : Date.parse(problem.since);
}

const lacksMembers = ({ cause }: HealthProblem): boolean =>
  cause === 'MajorityLost' || cause === 'WriteConcernUnsatisfiable';

/** When Belay first saw an outage that the status has not yet explained. A primary steps down just before it reports the others as down. */
function unexplainedSince({ health, problems = [] }: MongoDBStatus, now: Millis): Millis | undefined {
  if (health === undefined || health.problems.some(lacksMembers)) return undefined;
  if (isWritable(health)) return now;
  const since = Date.parse(problems.find(({ code }) => code === 'NoPrimary')?.since ?? '');
  return now - since < HEARTBEAT_TIMEOUT ? since : undefined;
}

/** An outage began one heartbeat timeout before it showed, if the last member that failed fell silent. A process that ends is missed at once. */
function silentMembers(
  all: readonly MemberView[],
  before: MongoDBStatus,
  after: MongoDBStatus,
  now: Millis,
): readonly EventDraft[] {
  const seenAt = unexplainedSince(before, now);
  const outage = after.health?.problems.find((problem) => !problem.expected && lacksMembers(problem));
  const missing = all.filter(({ member }) => outage?.members.includes(member.name));
  const latest = Math.max(...missing.map(({ member }) => faultySince(after, member.name)));
  const last = missing.filter(({ member }) => faultySince(after, member.name) === latest);
  const isSilent = ({ member }: MemberView): boolean =>
    heartbeatsOf(memberHost(member), all).some(({ unanswered }) => unanswered);
  if (seenAt === undefined || last.length === 0 || !last.every(isSilent)) return [];
  const message = `${formatList(last.map(({ member }) => member.name))} stopped answering`;
  return [{ type: 'Warning', reason: 'NotWritable', message, ageMillis: now - seenAt + HEARTBEAT_TIMEOUT }];
}
