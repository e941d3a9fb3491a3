/** The Compact operation: its rules, and how the reports of its jobs add up. */
import { type Bytes, formatBytes, formatList, MIB } from '../../../../base/units.ts';
import { type CompactionReport, INHERITED_JOB, NAMED_COLLECTIONS } from '../../../../protocol/compaction.ts';
import { isLost, REPORTED_WITHIN } from '../../core/agentJob.ts';
import { type Cluster, findView } from '../../core/cluster.ts';
import type { MemberView } from '../../core/interpret.ts';
import { ended, type OperationRule } from '../../core/operations/rule.ts';
import { runningWork } from '../../core/operations/running.ts';
import type { Running } from '../../core/operations/types.ts';
import type { PlannerInput, StateUpdate } from '../../core/planner.ts';
import { withWork } from '../../core/stepDefinition.ts';
import { isRouter } from '../../core/topology.ts';
import { isRestartForbidden } from '../rollout/availability.ts';
import type { CompactionJob, CompactionWork, Freed } from './types.ts';

const MAX_FAILURES = 3;
/** Less unused space than this is not mentioned in the result. */
const NOTABLE: Bytes = 64 * MIB;

export function reportOf(cluster: Cluster, { member, id }: CompactionJob): CompactionReport | undefined {
  const report = findView(cluster, member)?.facts?.compaction;
  const isInherited = report?.id === INHERITED_JOB && report.state === 'running';
  return report?.id === id || isInherited ? report : undefined;
}

/** The members that the operation has yet to compact. Those that are leaving are skipped. */
export const remainingMembers = (
  { all }: PlannerInput,
  { members, work }: Running<'Compact'>,
): readonly MemberView[] =>
  all.filter(
    ({ member: { name, stage, excluded } }) =>
      members.includes(name) && !work.done.includes(name) && stage !== 'removing' && !excluded,
  );

const dataMembers = ({ all }: PlannerInput): readonly MemberView[] =>
  all.filter(({ member }) => !isRouter(member));

export const COMPACT: OperationRule<'Compact', 'Compact'> = {
  refuse: (input) => {
    const needed = dataMembers(input).find((view) => isRestartForbidden(view, input.all, input.desired));
    if (needed === undefined) return null;
    return `writes depend on ${needed.member.name}, which compaction can slow down; set spec.maintenance.interruption: Allowed, or add members`;
  },
  begin: (input, { spec: { collections = [] } }) => ({
    members: dataMembers(input).map(({ member }) => member.name),
    work: {
      kind: 'Compact',
      collections,
      found: [],
      endedJobs: 0,
      done: [],
      freedByMember: [],
      freedByCollection: [],
      unusedBytes: 0,
    },
  }),
  progress: (input, operation) => {
    const { done: completed, failure, collections, found, job } = operation.work;
    const result = resultText(operation.work);
    if (failure !== undefined && failure.count >= MAX_FAILURES)
      return {
        completed,
        ...ended('Failed', `${failure.message} (gave up after ${failure.count} attempts); ${result}`),
      };
    if (job !== undefined) return { completed, current: job.member };
    if (isCancelled(input, operation))
      return { completed, ...ended('Cancelled', `cancelled on request; ${result}`) };
    if (remainingMembers(input, operation).length > 0) return { completed };
    const missing = collections.filter((name) => !found.includes(name));
    return missing.length === 0
      ? { completed, ...ended('Succeeded', result) }
      : { completed, ...ended('Failed', `no collection matches ${formatList(missing)}; ${result}`) };
  },
  // The member stays locked until its job has stopped. A job that cannot be reached ends by itself.
  cancel: (input, { work: { job } }) => (job && reportOf(input, job) ? null : input.state),
};

export const isCancelled = ({ observed }: PlannerInput, { uid }: Running<'Compact'>): boolean =>
  !observed.requests.some((request) => request.uid === uid && !request.cancelRequested);

const totalOf = (freed: readonly Freed[]): Bytes => freed.reduce((sum, { bytes }) => sum + bytes, 0);

function resultText({ freedByMember, freedByCollection, unusedBytes }: CompactionWork): string {
  const listed = (freed: readonly Freed[], preposition: string): string =>
    freed
      .slice(0, NAMED_COLLECTIONS)
      .map(({ name, bytes }) => `${formatBytes(bytes)} ${preposition} ${name}`)
      .join(', ') + (freed.length > NAMED_COLLECTIONS ? ', …' : '');
  const total = totalOf(freedByMember);
  const returned =
    total === 0
      ? 'no space was returned'
      : `returned ${formatBytes(total)}: ${listed(freedByMember, 'on')}; in all, ${listed(freedByCollection, 'of')}`;
  return unusedBytes > Math.max(NOTABLE, total / 4)
    ? `${returned}; ${formatBytes(unusedBytes)} is still unused, which a resync of each member returns`
    : returned;
}

/** The largest first. */
const added = (freed: readonly Freed[], more: readonly Freed[]): readonly Freed[] =>
  [...Map.groupBy([...freed, ...more], ({ name }) => name)]
    .map(([name, same]) => ({ name, bytes: totalOf(same) }))
    .filter(({ bytes }) => bytes > 0)
    .sort((a, b) => b.bytes - a.bytes);

const withFailure = ({ failure }: CompactionWork, message: string): Pick<CompactionWork, 'failure'> => ({
  failure: { count: (failure?.count ?? 0) + 1, message },
});

function afterReport(
  work: CompactionWork,
  member: string,
  report: CompactionReport,
): Partial<CompactionWork> {
  const { state, message, freedBytes, largest, found, unusedBytes } = report;
  const collections = largest.map(({ namespace: name, bytes }) => ({ name, bytes }));
  const totals = {
    found: [...new Set([...work.found, ...found])],
    freedByMember: added(work.freedByMember, [{ name: member, bytes: freedBytes }]),
    freedByCollection: added(work.freedByCollection, collections).slice(0, NAMED_COLLECTIONS + 1),
  };
  if (state === 'succeeded')
    return {
      ...totals,
      failure: undefined,
      done: [...work.done, member],
      unusedBytes: work.unusedBytes + unusedBytes,
    };
  if (state === 'failed') return { ...totals, ...withFailure(work, `${member} failed while ${message}`) };
  if (freedBytes > 0) return { ...totals, failure: undefined };
  return {
    ...totals,
    ...(state === 'expired' && withFailure(work, `${member} freed nothing while ${message}`)),
  };
}

/** Adds an ended job to the operation's progress. */
export const trackCompaction: StateUpdate = (input) => {
  const { state, now } = input;
  const job = runningWork(state, 'Compact')?.work.job;
  if (job === undefined) return state;
  const end = (change: (work: CompactionWork) => Partial<CompactionWork>) =>
    withWork(state, 'Compact', (work) => ({
      ...change(work),
      job: undefined,
      endedJobs: work.endedJobs + 1,
    }));
  const report = reportOf(input, job);
  if (report !== undefined)
    return report.state === 'running' ? state : end((work) => afterReport(work, job.member, report));
  const view = findView(input, job.member);
  if (view === undefined || now > job.until + REPORTED_WITHIN) return end(() => ({}));
  return isLost(job, view.facts, Math.abs(now - job.sentAt))
    ? end((work) => withFailure(work, `the agent of ${job.member} lost the job`))
    : state;
};
