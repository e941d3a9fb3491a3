/** Updates `state.migration` from the agents' reports, and assigns the job to a member. */

import { equalValues } from '../../../../base/equal.ts';
import { definedFields } from '../../../../base/records.ts';
import { type Bytes, MINUTE, type Millis } from '../../../../base/units.ts';
import type { MigrationReport } from '../../../../protocol/migration.ts';
import { MIGRATION_EXPIRY } from '../../core/activity/migration.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { withoutRetry } from '../../core/state.ts';
import type { State } from '../../core/types.ts';
import { availableMemory } from '../../protection/restore/snapshots/jobMemory.ts';
import { withExpiry } from '../../protection/restore/state.ts';
import { assignedJobState, canRunJob, copyId, jobReport, wantedJobId } from './job.ts';
import type { AssignedJob, MigrationState } from './types.ts';

/** An attempt that has run this long has overcome the failure of the previous one. */
const RECOVERED_AFTER: Millis = 5 * MINUTE;

/** Returns the same state if nothing changes. Fields set to undefined are removed. */
export function withMigration(state: State, change: MigrationState): State {
  const migration = definedFields({ ...state.migration, ...change });
  return equalValues(migration, state.migration) ? state : { ...state, migration };
}

export function updateMigration(input: PlannerInput): State {
  if (input.state.migration === undefined) return input.state;
  return [recordCutover, assignJob, recordReport].reduce(
    (state, update) => update({ ...input, state }),
    input.state,
  );
}

/** The first report of an opened target counts even from a job that a restored state does not know. */
function recordCutover(input: PlannerInput): State {
  const { state, all, now } = input;
  const known = state.migration?.cutover;
  if (known !== undefined) {
    const { lateWrites, hasGap, areAllListed } = jobReport(input)?.opened ?? known;
    return withMigration(state, {
      cutover: { ...known, lateWrites, hasGap, ...definedFields({ areAllListed }) },
    });
  }
  const opened = all.map(({ facts }) => facts?.migration?.opened).find((each) => each !== undefined);
  if (opened === undefined) return state;
  const finished = withMigration(state, { cutover: { ...opened, seenAt: now }, failure: undefined });
  return state.restore?.expiry?.at === MIGRATION_EXPIRY.at ? withExpiry(finished, false, now) : finished;
}

/** The member after the given one, or else the one with the most memory. Undefined if none can run the job. */
function nextMember(input: PlannerInput, after: string | undefined): string | undefined {
  const candidates = input.all.filter(canRunJob);
  const position = candidates.findIndex(({ member }) => member.name === after);
  const next =
    position < 0
      ? candidates.toSorted((a, b) => availableMemory(b) - availableMemory(a))[0]
      : candidates[(position + 1) % candidates.length];
  return next?.member.name;
}

/** The job stays where it is while no other member can take it. */
function nextJob(input: PlannerInput, id: string): AssignedJob | undefined {
  const { state, desired, all } = input;
  const job = state.migration?.job;
  const assignTo = (member: string | undefined): AssignedJob | undefined =>
    member === undefined ? job && { ...job, id } : { id, member, attempts: 0 };
  const view = all.find(({ member }) => member.name === job?.member);
  const canStay = view !== undefined && canRunJob(view);
  if (job?.id !== id) return assignTo(canStay ? view.member.name : nextMember(input, undefined));
  // No step could start the job elsewhere.
  if (desired.paused) return job;
  const current = assignedJobState(input, job);
  if (current.kind === 'silent' && !current.overdue && view !== undefined)
    return { ...job, silentSince: current.since };
  const keepsFailing = current.kind === 'failed' && current.fault === 'member';
  const { silentSince: _, ...connected } = job;
  return canStay && !keepsFailing ? connected : assignTo(nextMember(input, job.member));
}

/** A failure belongs to the job, and the retry of its step to the job and its member. */
function assignJob(input: PlannerInput): State {
  const { state } = input;
  const id = wantedJobId(input);
  const [before, job] = [state.migration?.job, id === null ? undefined : nextJob(input, id)];
  const isSameJob = job?.id === before?.id;
  const next = withMigration(state, { job, ...(!isSameJob && { failure: undefined }) });
  const isUnchanged = isSameJob && job?.member === before?.member;
  return isUnchanged || before === undefined ? next : withoutRetry(next, 'runMigration', before.member);
}

const doneBytes = ({ progress }: MigrationReport): Bytes =>
  (progress?.bytes.copied ?? 0) + (progress?.bytes.verified ?? 0);

function recordReport(input: PlannerInput): State {
  const { state, now } = input;
  const { job, failure } = state.migration ?? {};
  const report = jobReport(input);
  if (job === undefined || report === undefined) return state;
  const isCaughtUp = report.state === 'running' && report.progress?.caughtUp === true;
  const confirmed = withMigration(state, {
    ...(report.closed && { blocked: true }),
    ...(isCaughtUp && { verified: copyId(input) }),
    ...(report.failure?.code === 'VerificationFailed' && { verified: undefined }),
  });
  if (report.failure !== undefined)
    return withMigration(confirmed, { failure: { ...report.failure, doneBytes: doneBytes(report) } });
  const hasRecovered =
    isCaughtUp ||
    report.watching === true ||
    doneBytes(report) > (failure?.doneBytes ?? 0) ||
    now - (job.sentAt ?? now) > RECOVERED_AFTER;
  return hasRecovered
    ? withMigration(confirmed, { failure: undefined, job: { ...job, attempts: 0 } })
    : confirmed;
}
