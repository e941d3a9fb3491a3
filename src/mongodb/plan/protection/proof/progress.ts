/** Begins the next proof, follows its jobs and records the result. */

import { equalValues } from '../../../../base/equal.ts';
import { MINUTE, type Millis } from '../../../../base/units.ts';
import type { Proof, ProofVerdict } from '../../../../model/kinds/proof.ts';
import type { RecoveryReport } from '../../../../protocol/recovery.ts';
import { type JobState, jobState, recoveryOf, withAttempt } from '../../core/agentJob.ts';
import { findView } from '../../core/cluster.ts';
import type { Plan } from '../../core/decisions.ts';
import { refuse } from '../../core/guard.ts';
import type { MemberView } from '../../core/interpret.ts';
import { removalStep, withJobSteps } from '../../core/jobQueue.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { retryOf } from '../../core/state.ts';
import { MEMBER_JOB, type StepTable } from '../../core/stepDefinition.ts';
import type { State } from '../../core/types.ts';
import { areProofsOff, provenTimesOf } from '../backup/catalog/proofs.ts';
import { timeText } from '../backup/catalog/restorePoints.ts';
import type { BackupRequest } from '../backup/types.ts';
import type { RestoreSource } from '../restore/types.ts';
import { chooseMember, firstMember, otherWork, provableSource } from './checks.ts';
import {
  awaitsBackup,
  awaitsOplog,
  dueSnapshots,
  isPostponed,
  nextProofCheck,
  postponementOf,
  provableSnapshots,
  setupOf,
  targetOf,
} from './due.ts';
import type { ActiveProof, ProofState, ProofStep } from './types.ts';

const SILENCE_LIMIT: Millis = MINUTE;

/** The active proof, with its snapshot. */
interface Subject {
  readonly active: ActiveProof;
  readonly backup: BackupRequest;
  readonly source: RestoreSource;
}

type Change = Partial<ProofState>;

/** Null if the proof is no longer wanted, or would test another setup than the current one. */
function subjectOf(input: PlannerInput): Subject | null {
  const active = input.state.proofs?.active;
  const backup = active && provableSnapshots(input).find(({ uid }) => uid === active.uid);
  if (!active || !backup || areProofsOff(input)) return null;
  const source = provableSource(input, backup);
  const isCurrent = active.setup === setupOf(input, backup) && otherWork(input) === null;
  return source.ok && isCurrent ? { active, backup, source: source.value } : null;
}

function jobOf(input: PlannerInput, active: ActiveProof): JobState<RecoveryReport> {
  const view = findView(input, active.member);
  const retry = retryOf(input.state, 'startProof', active.member);
  const report = recoveryOf(view, active.requestId);
  // Further attempts at a failing storage would hold up the proofs of the others.
  if (report?.state === 'failed') return { kind: 'failed', fault: 'member', reason: report.message };
  const seen = { connected: view?.facts != null, report, retry };
  return jobState(active, seen, input.now, SILENCE_LIMIT);
}

const newJob = ({ now }: PlannerInput, uid: string, member: string) =>
  ({ member, requestId: `proof-${uid}-${now}`, attempts: 0 }) as const;

/** The postponements of the storages that satisfy `isKept`. */
const keptPostponements = ({ proofs }: State, isKept: (storage: string) => boolean): Change => ({
  postponedOn: Object.fromEntries(Object.entries(proofs?.postponedOn ?? {}).filter(([name]) => isKept(name))),
});

function begin(input: PlannerInput): Change {
  const due = dueSnapshots(input);
  const ready = due.filter(
    (each) => !awaitsOplog(input, each) && !awaitsBackup(input, each) && !isPostponed(input, each),
  );
  const isDue = (storage: string): boolean => due.some(({ status }) => status.storage === storage);
  return { ...keptPostponements(input.state, isDue), ...(ready.length > 0 && firstProof(input, ready)) };
}

function firstProof(input: PlannerInput, ready: readonly BackupRequest[]): Change {
  // An earlier proof may still be deleting its files.
  const hasJob = input.all.some(({ facts }) => facts?.recoveries?.some(({ kind }) => kind === 'proof'));
  if (hasJob || otherWork(input) !== null) return {};
  for (const backup of ready) {
    const member = firstMember(input, backup);
    if (!member.ok) continue;
    const proof = {
      uid: backup.uid,
      setup: setupOf(input, backup),
      ...targetOf(input, backup),
      verdicts: [],
    };
    return { active: { ...proof, ...newJob(input, backup.uid, member.value) } };
  }
  return {};
}

function postpone(input: PlannerInput, { active, backup, source }: Subject, reason: string): Change {
  const { state, now } = input;
  const postponement = {
    since: postponementOf(input, backup)?.since ?? now,
    at: now,
    member: active.member,
    reason,
  };
  return { active: undefined, postponedOn: { ...state.proofs?.postponedOn, [source.storage]: postponement } };
}

/** What a proof that stands in for a new snapshot adds to its result. */
function replayResultOf(
  { target, wholeOplog }: ActiveProof,
  { status }: BackupRequest,
  verdicts: readonly ProofVerdict[],
  worst: ProofVerdict,
): Pick<Proof, 'wholeOplog' | 'target' | 'provenTimes'> {
  if (!wholeOplog || target === null) return {};
  const sum = (field: 'downloadedBytes' | 'readMillis'): number =>
    verdicts.reduce((all, verdict) => all + (verdict.wholeOplog?.[field] ?? 0), 0);
  const wasRead = verdicts.every((verdict) => verdict.wholeOplog?.readMillis !== undefined);
  const earlier = provenTimesOf(status).filter((time) => time < target.time);
  return {
    wholeOplog: {
      downloadedBytes: sum('downloadedBytes'),
      ...(wasRead && { readMillis: sum('readMillis') }),
    },
    target: timeText(target.time),
    provenTimes: (worst.state === 'Proven' ? [...earlier, target.time] : earlier).map(timeText),
  };
}

/** The worst of the verdicts speaks for the snapshot. A failure ends the proof, so it can only be the last. */
function resultOf({ now }: PlannerInput, { active, backup, source }: Subject, last: ProofVerdict): Proof {
  const verdicts = [...active.verdicts, last];
  const worst = verdicts.findLast(({ state }) => state !== 'Proven') ?? last;
  const subject =
    source.replicaSets.length > 1 ? `${source.replicaSets[verdicts.lastIndexOf(worst)]?.name}: ` : '';
  const at = timeText(now);
  return {
    ...worst,
    message: subject + worst.message,
    downloadedBytes: verdicts.reduce((sum, { downloadedBytes }) => sum + downloadedBytes, 0),
    ...replayResultOf(active, backup, verdicts, worst),
    at,
    ...(worst.state === 'Failed' && { failingSince: backup.status.proof?.failingSince ?? at }),
    setup: active.setup,
  };
}

/** Repeats a first failure, on another member if there is one. Otherwise goes on to the next replica set. */
function afterVerdict(input: PlannerInput, subject: Subject, verdict: ProofVerdict): Change {
  const { active, source } = subject;
  const { uid, setup, target, wholeOplog } = active;
  const hasFailed = verdict.state === 'Failed';
  const repeats = hasFailed && !active.isRepetition;
  const verdicts = repeats ? active.verdicts : [...active.verdicts, verdict];
  const nextSet = source.replicaSets[verdicts.length];
  if (nextSet === undefined || (hasFailed && !repeats)) {
    const proof = resultOf(input, subject, verdict);
    const others = input.state.proofs?.results.filter((result) => result.uid !== uid) ?? [];
    const postponed = keptPostponements(input.state, (storage) => storage !== source.storage);
    return { active: undefined, ...postponed, results: [...others, { uid, proof }] };
  }
  const member = chooseMember(input, source, nextSet, active.member);
  if (!member.ok) return postpone(input, subject, member.error);
  const job = newJob(input, uid, member.value);
  return {
    active: { uid, setup, target, wholeOplog, verdicts, ...job, ...(repeats && { isRepetition: true }) },
  };
}

function follow(input: PlannerInput): Change {
  const subject = subjectOf(input);
  if (subject === null) return { active: undefined };
  const { silentSince: _, ...active } = subject.active;
  const job = jobOf(input, subject.active);
  if (job.kind === 'silent')
    return job.overdue
      ? postpone(input, subject, `the agent of ${active.member} is not connected`)
      : { active: { ...active, silentSince: job.since } };
  if (job.kind === 'failed') return postpone(input, subject, `${active.member}: ${job.reason}`);
  return job.kind === 'succeeded' && job.report.proof
    ? afterVerdict(input, subject, job.report.proof)
    : { active };
}

export function trackProofs(input: PlannerInput): State {
  const { state, observed } = input;
  const { proofs: before, ...others } = state;
  const changed = { results: [], ...before, ...(before?.active ? follow(input) : begin(input)) };
  const isUnwritten = ({ uid, proof }: ProofState['results'][number]): boolean =>
    observed.backup?.backups.some((each) => each.uid === uid && each.status.proof?.at !== proof.at) === true;
  const { active, postponedOn = {} } = changed;
  const postponed = Object.keys(postponedOn).length > 0 && { postponedOn };
  const results = areProofsOff(input) ? [] : changed.results.filter(isUnwritten);
  const isIdle = active === undefined && !postponed && results.length === 0;
  const proofs = isIdle ? undefined : { results, ...(active && { active }), ...postponed };
  if (equalValues(proofs, before)) return state;
  const isSameJob = active?.requestId === before?.active?.requestId;
  const retries = state.retries.filter(({ action }) => isSameJob || !isProofAction(action));
  return { ...others, retries, ...(proofs && { proofs }) };
}

const isWanted = ({ proofs }: State, member: string, requestId: string): boolean =>
  proofs?.active?.member === member && proofs.active.requestId === requestId;

function stepsOf(input: PlannerInput, { member: { name: member }, facts }: MemberView): readonly ProofStep[] {
  const stale = facts?.recoveries?.find(
    ({ kind, requestId }) => kind === 'proof' && !isWanted(input.state, member, requestId),
  );
  if (stale !== undefined) return [{ kind: 'removeProofJob', member, requestId: stale.requestId }];
  const subject = input.state.proofs?.active?.member === member ? subjectOf(input) : null;
  return subject !== null && jobOf(input, subject.active).kind === 'due'
    ? [{ kind: 'startProof', member, proof: subject.active, source: subject.source }]
    : [];
}

export function planProofs(input: PlannerInput, plan: Plan): Plan {
  const check = nextProofCheck(input);
  return withJobSteps(
    input,
    check === undefined ? plan : { ...plan, retryAt: Math.min(check, plan.retryAt ?? check) },
    { because: 'Backup', detail: 'prove a snapshot' },
    input.all.flatMap((view) => stepsOf(input, view)),
  );
}

export const PROOF_STEPS: StepTable<ProofStep> = {
  startProof: {
    ...MEMBER_JOB,
    guard: ({ member, proof }, { state }) =>
      isWanted(state, member, proof.requestId) ? null : refuse('Stale', 'the proof has moved on'),
    onIntent: (state, _, { now }) => {
      const { proofs } = state;
      return proofs?.active
        ? { ...state, proofs: { ...proofs, active: withAttempt(proofs.active, now) } }
        : state;
    },
  },
  removeProofJob: removalStep(isWanted),
};

export const isProofAction = (action: string): boolean => Object.hasOwn(PROOF_STEPS, action);
