/**
 * A fleet tries a release on a few databases first. No database is chosen in advance, because it might never be able to take
 * the release. Each one publishes in its status that it is ready, and the first ones in that queue begin.
 */
import { formatDuration, formatList, type Millis, SECOND } from '../../../base/units.ts';
import type { PatchTrial } from '../../../model/kinds/patches.ts';
import { timingOf } from '../../../model/kinds/timing.ts';
import { editSpec, manual } from '../../../model/remedies/remedy.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { Obstacle } from './preparation.ts';
import { lastPatchOf, patchBeforeCrashes } from './previousBuild.ts';
import type { FleetTrial } from './types.ts';

/** The number of databases that go first. */
const TRIAL_SIZE = 3;
/** Databases that become ready together see each other's status within this time. */
const QUEUE_SETTLES: Millis = 5 * SECOND;

/** This database's experience with a release. Undefined if it has none that concerns the others. */
export function ownTrial({ desired, state }: PlannerInput): PatchTrial | undefined {
  const { attempt, skipped } = state.patch ?? {};
  const at = (time: Millis): string => new Date(time).toISOString();
  if (attempt?.since !== undefined) {
    const trialState = attempt.stage === 'Applying' ? 'Started' : 'Queued';
    return { release: attempt.version, state: trialState, since: at(attempt.since) };
  }
  // A release that rejects this database's options or collations may work for the others.
  if (skipped?.failure?.member !== undefined || skipped?.failure?.isReverted)
    return { release: skipped.version, state: 'Failed' };
  const suspected = state.members.map(patchBeforeCrashes).find((patch) => patch !== null);
  if (suspected !== undefined) return { release: suspected.to, state: 'Failed' };

  const release = desired.version;
  const patchTimes = state.members.flatMap((member) => lastPatchOf(member)?.at ?? []);
  const runsRelease = state.members.every(({ deployedVersion }) => deployedVersion === release);
  if (patchTimes.length === 0 || !runsRelease || desired.suspend) return undefined;
  const crashTimes = state.members.flatMap(({ crashes }) => (crashes?.count ? crashes.seenAt : []));
  return { release, state: 'Applied', since: at(Math.max(...patchTimes, ...crashTimes)) };
}

const keyOf = ({ namespace, name }: Pick<FleetTrial, 'namespace' | 'name'>): string => `${namespace}/${name}`;

const oldestFirst = (a: FleetTrial, b: FleetTrial): number =>
  a.since - b.since || (keyOf(a) < keyOf(b) ? -1 : 1);

/** The oldest and newest few of each release and state. The others change no decision, however large the fleet is. */
export function decisiveTrials(trials: readonly FleetTrial[]): readonly FleetTrial[] {
  const kept = TRIAL_SIZE + 1;
  const groups = Map.groupBy(trials, ({ release, state }) => `${release} ${state}`);
  return [...groups.values()].flatMap((group) =>
    group.toSorted(oldestFirst).filter((_, index) => index < kept || index >= group.length - kept),
  );
}

/** The database's place in the queue for a release. It is the present time if the database is not queued yet. */
export function queuedSince({ state, now }: PlannerInput, release: string): Millis {
  const { version, since = now } = state.patch?.attempt ?? {};
  return version === release ? Math.min(since, now) : now;
}

/** Why the database must not begin with the release yet. */
export function trialObstacle(input: PlannerInput, release: string): Obstacle | null {
  const { desired, observed, now } = input;
  const { patchTrial, patchTimeout } = timingOf(desired);
  const fleet = observed.releases?.fleet;
  if (fleet === undefined || patchTrial === 0) return null;
  const others = fleet.trials.filter((trial) => trial.release === release && keyOf(trial) !== keyOf(desired));
  const {
    Queued = [],
    Started = [],
    Applied = [],
    Failed = [],
  } = Object.groupBy(others, ({ state }) => state);
  const ageOf = ({ since }: FleetTrial): Millis => Math.abs(now - since);

  if (Applied.filter((trial) => ageOf(trial) >= patchTrial).length >= TRIAL_SIZE) return null;
  if (Failed.length > 0) return failedElsewhere(input, Failed);

  const { namespace, name } = desired;
  const own: FleetTrial = { namespace, name, release, state: 'Queued', since: queuedSince(input, release) };
  // A patch that does not finish, for example because a host has failed, gives up its place.
  const inProgress = Started.filter((trial) => ageOf(trial) < patchTrial + patchTimeout);
  const ahead = [...Applied, ...inProgress, ...Queued.filter((trial) => oldestFirst(trial, own) < 0)];
  if (ahead.length >= TRIAL_SIZE)
    return {
      message: `${namesOf(input, ahead.slice(0, TRIAL_SIZE))} must first run it for ${formatDuration(patchTrial)} without a crash`,
    };
  const mayMissOthers = fleet.size > TRIAL_SIZE && ageOf(own) < QUEUE_SETTLES;
  return mayMissOthers ? { message: `only ${TRIAL_SIZE} databases try it first` } : null;
}

const failedElsewhere = (input: PlannerInput, failed: readonly FleetTrial[]): Obstacle => ({
  message: `it has failed on ${namesOf(input, failed.slice(0, TRIAL_SIZE))}`,
  remedies: [
    manual('if the release is not at fault, retry the patch or dismiss its failure on that database'),
    editSpec(
      'to apply it without regard to other databases, set spec.timing.patchTrial to 0s',
      'spec.timing.patchTrial',
    ),
  ],
});

/** The viewers of a database may have no access to other namespaces, so the databases there are only counted. */
function namesOf({ desired }: PlannerInput, trials: readonly FleetTrial[]): string {
  const names = trials.filter(({ namespace }) => namespace === desired.namespace).map(({ name }) => name);
  const hidden = trials.length - names.length;
  const elsewhere =
    hidden === 1 ? 'a database in another namespace' : `${hidden} databases in other namespaces`;
  return formatList(hidden === 0 ? names : [...names, elsewhere]);
}
