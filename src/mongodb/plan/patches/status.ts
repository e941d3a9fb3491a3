/** The status, problems and events of automatic patches. */

import { definedFields } from '../../../base/records.ts';
import { formatList } from '../../../base/units.ts';
import type { MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import type { PatchStatus } from '../../../model/kinds/patches.ts';
import { editSpec } from '../../../model/remedies/remedy.ts';
import { settledVersion } from '../core/activity/patch.ts';
import type { EventDraft } from '../core/events.ts';
import { readLog } from '../core/memberFailure.ts';
import { discoveryGap, hostsText, patchOffers, sourceOf, unreportedMembers } from '../core/patchOffers.ts';
import type { PlannerInput } from '../core/planner.ts';
import { type ProblemDraft, problem } from '../core/problems.ts';
import { closedWindow, closedWindowText, formatMinute } from '../core/windows.ts';
import { membersOn } from './memberHealth.ts';
import { installFailure, type Obstacle, patchObstacle } from './preparation.ts';
import { revertTarget } from './previousBuild.ts';
import { nextRelease, type Release } from './release.ts';
import { ownTrial, trialObstacle } from './trial.ts';
import type { PatchAttempt } from './types.ts';

/** Null while disruptions are allowed. */
function windowText({ desired, state, now }: PlannerInput): string | null {
  const closed = closedWindow(desired, state, now);
  return closed && closedWindowText(closed);
}

/** An attempt that restarts members. */
const activeAttempt = ({ state }: PlannerInput): PatchAttempt | undefined =>
  state.patch?.attempt?.stage === 'Installing' ? undefined : state.patch?.attempt;

/** The problem AgentSilent has the remedies. */
function disconnectedHosts(input: PlannerInput): Obstacle | null {
  const members = unreportedMembers(input);
  return members.length === 0
    ? null
    : { message: `no agent is connected for ${hostsText(input.observed, members)}` };
}

const obstacleOf = (input: PlannerInput, { version }: Release): Obstacle | null =>
  disconnectedHosts(input) ??
  patchObstacle(input) ??
  installFailure(input, version) ??
  trialObstacle(input, version);

function waitingText(input: PlannerInput, release: Release): string {
  const { version, dueAt } = release;
  if (dueAt === null)
    return `${version} is a new release, and its delay starts when the control plane's clock is correct`;
  if (dueAt !== undefined) return `${version} is a new release, and waits until ${formatMinute(dueAt)}`;
  const obstacle = obstacleOf(input, release);
  if (obstacle !== null) return `${version} waits, because ${obstacle.message}`;
  const window = windowText(input);
  return window === null
    ? `${version} is applied as soon as every host has installed it`
    : `${version} waits for ${window}`;
}

function attemptStatus(input: PlannerInput, { version: release, stage }: PatchAttempt): PatchStatus {
  const { desired, state } = input;
  const { version } = desired;
  const patched = membersOn(input, release).length;
  const count = `${release} is on ${patched} of ${state.members.length} members`;
  const isApplying = stage === 'Applying';
  const hasRestarts = isApplying ? patched < state.members.length : patched > 0;
  const window = hasRestarts ? windowText(input) : null;
  const notes = [window && `further restarts wait for ${window}`, disconnectedHosts(input)?.message];
  const progress = [count, ...notes].filter(Boolean).join('; ');
  return isApplying
    ? { state: stage, version, previous: settledVersion(desired, state), release, message: progress }
    : { state: 'Reverting', version, release, message: `returning to ${version}: ${progress}` };
}

function idleStatus(input: PlannerInput): PatchStatus {
  const { desired, state } = input;
  const { version } = desired;
  if (!desired.automaticPatches)
    return { state: 'Current', version, message: `patches are manual; members keep ${version}` };
  const next = nextRelease(input);
  if (next !== null)
    return { state: 'Waiting', version, release: next.version, message: waitingText(input, next) };
  const { version: release, failure } = state.patch?.skipped ?? {};
  if (release !== undefined && failure !== undefined)
    return { state: 'Failed', version, release, message: `${release} failed; staying on ${version}` };
  const outage = unreportedMembers(input).length === state.members.length ? disconnectedHosts(input) : null;
  if (outage !== null)
    return {
      state: 'Waiting',
      version,
      message: `the releases after ${version} are unknown, because ${outage.message}`,
    };
  const notes = [release && `${release} is skipped`, discoveryGap(input, version)].filter(Boolean);
  return {
    state: 'Current',
    version,
    message: [`no release to apply after ${version}`, ...notes].join('; '),
  };
}

export function patchStatus(input: PlannerInput): Pick<MongoDBStatus, 'patch'> {
  if (!input.desired.automaticPatches && input.state.patch === undefined) return {};
  const attempt = activeAttempt(input);
  const status = attempt === undefined ? idleStatus(input) : attemptStatus(input, attempt);
  return {
    patch: { ...status, ...definedFields({ previous: revertTarget(input), trial: ownTrial(input) }) },
  };
}

/** For a plan. A patch that has not begun is no step, so that an unchanged file shows no drift. */
export function patchNotices(input: PlannerInput): readonly string[] {
  const { patch } = patchStatus(input);
  return patch === undefined || patch.state === 'Current' ? [] : [patch.message];
}

export const patchProblems = (input: PlannerInput): readonly ProblemDraft[] => [
  ...failureProblems(input),
  ...(input.desired.automaticPatches && activeAttempt(input) === undefined ? holdProblems(input) : []),
];

function failureProblems(input: PlannerInput): readonly ProblemDraft[] {
  const { desired, state } = input;
  const { version, failure } = state.patch?.skipped ?? {};
  if (failure === undefined || (!desired.automaticPatches && activeAttempt(input) === undefined)) return [];
  const { member, message, crashedAt } = failure;
  return [
    problem(
      'PatchFailed',
      `the automatic patch to MongoDB ${version} has stopped, because ${message}`,
      ...(member === undefined ? [] : [readLog(member, `find the cause in the log of ${member}`, crashedAt)]),
      { action: 'RetryPatch', description: 'if the cause is gone, try the release again' },
      { action: 'SkipPatch', description: 'dismiss this failure, and wait for a later release' },
    ),
  ];
}

function holdProblems(input: PlannerInput): readonly ProblemDraft[] {
  const release = nextRelease(input);
  if (release === null) return unknownSource(input);
  const obstacle = release.dueAt === undefined ? obstacleOf(input, release) : null;
  return obstacle?.remedies === undefined
    ? []
    : [problem('PatchHeld', `the automatic patch to ${waitingText(input, release)}`, ...obstacle.remedies)];
}

/** Releases are on offer, but it cannot be shown that they have the source of the running build. */
function unknownSource(input: PlannerInput): readonly ProblemDraft[] {
  // The observation has no sources yet for a host on which this reconcile has placed a member.
  const observedHosts = Object.keys(input.observed.releases?.sources ?? {});
  if (input.state.members.some(({ host }) => !observedHosts.includes(host ?? ''))) return [];
  const { version } = input.desired;
  const offers = patchOffers(input, version);
  const isKnown = sourceOf(input, version) !== null;
  const unclear = offers.filter(({ source }) => !isKnown || source === null).map((offer) => offer.version);
  if (unclear.length === 0) return [];
  return [
    problem(
      'PatchHeld',
      `automatic patches leave out ${formatList(unclear.slice(0, 3))}, because the hosts have different install sources`,
      editSpec('give the agents the same sources, or set spec.version', 'spec.version'),
    ),
  ];
}

/** The problem PatchFailed causes its own event. */
export function patchEvents(before: MongoDBStatus | null, after: MongoDBStatus): readonly EventDraft[] {
  const [was, is] = [before?.patch, after.patch];
  if (was?.state === is?.state && was?.release === is?.release) return [];
  const events: EventDraft[] = [];
  const add = (reason: string, message: string): number => events.push({ type: 'Normal', reason, message });
  if (was?.state === 'Applying' && after.version === was.release && is?.version === was.release)
    add('PatchApplied', `all members run MongoDB ${was.release}`);
  if (was?.state === 'Reverting' && is?.state !== 'Applying' && is?.state !== 'Reverting')
    add('PatchReverted', `all members have returned from MongoDB ${was.release}`);
  if (is?.state === 'Waiting' && is.release !== undefined) add('PatchPending', is.message);
  if (is?.state === 'Applying') add('PatchStarted', `patching MongoDB ${is.previous} to ${is.release}`);
  return events;
}
