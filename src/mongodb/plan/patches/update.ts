/** The state of automatic patches. It only decides which build is desired, and the rollout restarts the members. */

import { equalValues } from '../../../base/equal.ts';
import { HOUR, type Millis } from '../../../base/units.ts';
import { timingOf } from '../../../model/kinds/timing.ts';
import { withdrawalOf } from '../../../model/mongodb/faults.ts';
import { isPatchOf, patchedVersion } from '../../../model/mongodb/patchVersions.ts';
import { compareVersions } from '../../../model/mongodb/series.ts';
import { isDown } from '../changes/rollout/rollout.ts';
import { specVersionOf, withPatch } from '../core/activity/patch.ts';
import { exclusiveRestore } from '../core/activity/restore.ts';
import type { MemberView } from '../core/interpret.ts';
import { catalogOf, patchOffers, unreportedMembers } from '../core/patchOffers.ts';
import { isRestarting } from '../core/pendingChange.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { State } from '../core/types.ts';
import { closedWindow } from '../core/windows.ts';
import { keepsCrashing } from '../repair/crashes.ts';
import { isFailing, memberFailure, membersOn, trackMembers } from './memberHealth.ts';
import { installFailure, isPrepared, patchObstacle, rejection } from './preparation.ts';
import { nextRelease } from './release.ts';
import { queuedSince, trialObstacle } from './trial.ts';
import type { PatchAttempt, PatchFailure, PatchState } from './types.ts';

/** The download begins this long before a window, so that it takes none of the window's time. */
const INSTALL_AHEAD: Millis = HOUR;

/** Values of `PatchAttempt.only`, which lists the members that may change their build. */
const ALL_MEMBERS = undefined;
const NO_MEMBERS: readonly string[] = [];

type Update = (input: PlannerInput, patch: PatchState) => PatchState;

export function updatePatch(input: PlannerInput): State {
  const { desired } = input;
  if (input.state.patch === undefined && !desired.automaticPatches) return input.state;
  let { state } = input;
  for (const update of [followSpec, keepNewerBuild, advanceAttempt, forgetOldReleases]) {
    const patch = state.patch ?? { specVersion: specVersionOf(desired) };
    const updated = update({ ...input, state, desired: withPatch(desired, state) }, patch);
    state = { ...state, patch: updated };
  }
  const isNeeded = desired.automaticPatches || state.patch?.applied || state.patch?.attempt;
  const patch = isNeeded ? state.patch : undefined;
  return equalValues(patch, input.state.patch) ? input.state : { ...state, patch };
}

/** The builds that members have, or are getting. */
const deployedBuilds = ({ members, pending }: State): readonly string[] =>
  [...members.map((member) => member.deployedVersion), ...pending.map(({ version }) => version)].filter(
    (version) => version !== null,
  );

/** The newest deployed patch release after `version`, or else `version`. */
const newestDeployed = (state: State, version: string): string =>
  deployedBuilds(state).reduce(patchedVersion, version);

const allRun = (state: State, version: string): boolean =>
  state.members.every((member) => member.deployedVersion === version && !isRestarting(state, member));

/**
 * Reacts to a change of `spec.version`. The attempt ends if the spec now names its release or a later one. If the user
 * lowered the version, the newer build that the members run is skipped, so that it is not applied again automatically.
 */
const followSpec: Update = ({ desired, state }, patch) => {
  const specVersion = specVersionOf(desired);
  if (specVersion === patch.specVersion) return patch;
  const attempt = isPatchOf(patch.attempt?.version, specVersion) ? patch.attempt : undefined;
  const floor = patchedVersion(desired.version, patch.skipped?.version);
  const left = newestDeployed(state, floor);
  const goesBack = compareVersions(specVersion, patch.specVersion) < 0 && left !== floor;
  return { ...patch, specVersion, attempt, skipped: goesBack ? { version: left } : patch.skipped };
};

/**
 * Starts an attempt if a member runs a newer build than the state records, so that the other members get it too. This
 * happens after a restore of the control plane.
 */
const keepNewerBuild: Update = ({ desired, state }, patch) => {
  const known = patchedVersion(desired.version, patch.skipped?.version);
  const version = newestDeployed(state, known);
  return version === known ? patch : { ...patch, attempt: { version, stage: 'Applying' } };
};

const advanceAttempt: Update = (input, patch) => {
  const { attempt } = patch;
  if (attempt === undefined || attempt.stage === 'Installing') return prepare(input, patch);
  return attempt.stage === 'Applying' ? supervise(input, patch, attempt) : revert(input, patch, attempt);
};

const forgetOldReleases: Update = ({ desired, state }, patch) => {
  if (patch.attempt !== undefined || !allRun(state, desired.version)) return patch;
  return {
    ...patch,
    applied: isPatchOf(patch.applied, patch.specVersion) ? patch.applied : undefined,
    skipped: isPatchOf(patch.skipped?.version, desired.version) ? patch.skipped : undefined,
  };
};

/** Stops applying the release. Members that have it return to the previous build. */
export const abandon = (patch: PatchState, version: string, failure?: PatchFailure): PatchState => ({
  ...patch,
  // No member restarts until `revert` has chosen them.
  attempt: { version, stage: 'Reverting', only: NO_MEMBERS },
  skipped: { version, failure },
});

const prepare: Update = (input, patch) => {
  const { desired, state, now } = input;
  const installing = patch.attempt?.version;
  const message = installing && (rejection(input, installing) ?? unusableBuild(input, installing));
  if (installing && message) return abandon(patch, installing, { message });
  const idle = { ...patch, attempt: undefined };
  const release = nextRelease(input);
  if (release === null || release.dueAt !== undefined || unreportedMembers(input).length > 0) return idle;
  const { version } = release;
  const closed = closedWindow(desired, state, now);
  const isEarly = closed !== null && closed.opensAt - now > INSTALL_AHEAD;
  // A failing installation is repeated between the windows, so that its warning stays.
  if ((isEarly && installFailure(input, version) === null) || patchObstacle(input) !== null) return idle;
  if (closed !== null || !isPrepared(input, version))
    return { ...patch, attempt: { version, stage: 'Installing' } };
  if (trialObstacle(input, version) !== null)
    return { ...patch, attempt: { version, stage: 'Installing', since: queuedSince(input, version) } };
  return { ...patch, attempt: { version, stage: 'Applying', since: now } };
};

/** An agent stops offering a build that it has downloaded and cannot run. */
function unusableBuild(input: PlannerInput, version: string): string | null {
  const areReported = input.all.every(({ facts }) => facts !== null);
  const isOffered = patchOffers(input, input.desired.version).some((offer) => offer.version === version);
  return areReported && !isOffered ? (installFailure(input, version)?.message ?? null) : null;
}

function supervise(input: PlannerInput, patch: PatchState, before: PatchAttempt): PatchState {
  const { desired, state, now } = input;
  const { version } = before;
  // The members are stopped on purpose.
  if (desired.suspend || desired.deleting !== null || exclusiveRestore(state) !== null)
    return { ...patch, attempt: { ...before, members: undefined, healthySince: undefined } };
  const attempt = trackMembers(input, before);
  const failure = memberFailure(input, attempt) ?? releaseFailure(input, version);
  if (failure !== null) return abandon(patch, version, failure);
  const isClosed = closedWindow(desired, state, now) !== null;
  const hasBegun = deployedBuilds(state).includes(version);
  if (!hasBegun && (isClosed || !desired.automaticPatches)) return { ...patch, attempt: undefined };
  const isObserved = now - (attempt.healthySince ?? now) >= timingOf(desired).patchObservation;
  if (isObserved && allRun(state, version)) return { ...patch, applied: version, attempt: undefined };
  const only = movableMembers(input, version, isClosed);
  return { ...patch, attempt: { ...attempt, only, proven: attempt.proven || isObserved || undefined } };
}

function releaseFailure(input: PlannerInput, version: string): PatchFailure | null {
  const withdrawal = withdrawalOf(catalogOf(input.observed), version);
  const message = withdrawal === undefined ? rejection(input, version) : `it was withdrawn: ${withdrawal}`;
  return message === null ? null : { message };
}

/**
 * Chooses the members that may get the release now. A member that is down is left out, because its failure would count
 * against the release. The exception is a member that was stopped by a collation from the patched members.
 */
function movableMembers({ all }: PlannerInput, version: string, isClosed: boolean): PatchAttempt['only'] {
  const down = all.filter((view) => view.member.deployedVersion !== version && isDown(view));
  if (down.length === 0 && !isClosed) return ALL_MEMBERS;
  return down
    .filter(({ facts }) => facts?.process.kind === 'exited' && facts.process.otherCollation)
    .map(({ member }) => member.name);
}

const mustReturnFirst = (view: MemberView): boolean =>
  view.member.stage === 'upgrading' || isFailing(view) || keepsCrashing(view.member);

/** Failing members return first and at once. Healthy ones wait for a window. */
function revert(input: PlannerInput, patch: PatchState, attempt: PatchAttempt): PatchState {
  const { desired, state, now } = input;
  const isReturning = state.members.some(({ stage }) => stage === 'upgrading');
  if (!deployedBuilds(state).includes(attempt.version) && !isReturning)
    return { ...patch, attempt: undefined };
  const first = patch.skipped?.failure?.member;
  const failing = membersOn(input, attempt.version)
    .filter((view) => view.member.name === first || mustReturnFirst(view))
    .map(({ member }) => member.name);
  const isLimited = failing.length > 0 || closedWindow(desired, state, now) !== null;
  return { ...patch, attempt: { ...attempt, only: isLimited ? failing : ALL_MEMBERS } };
}
