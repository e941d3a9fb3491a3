/**
 * A new MongoDB with a recovery window that finds volumes compares them with the storage before any member starts.
 * Writes to an outdated volume could never be joined with the archived ones.
 */

import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { LaterWrites } from '../../../../protocol/comparison.ts';
import { restoreStopsBackups } from '../../core/activity/restore.ts';
import { majority } from '../../core/availability/check.ts';
import type { StepOf } from '../../core/decisions.ts';
import type { State } from '../../core/inputs/state.ts';
import type { MemberView } from '../../core/interpret.ts';
import type { OperationRule } from '../../core/operations/rule.ts';
import {
  act,
  backingOff,
  blocked,
  type Planner,
  type PlannerInput,
  type StateUpdate,
  verdict,
  wait,
} from '../../core/planner.ts';
import { BACKGROUND_STEP, memberTarget, type StepTable } from '../../core/stepDefinition.ts';
import { isRouter, wantedMember } from '../../core/topology.ts';
import type { RetryState } from '../../core/types.ts';
import { hasLostVolume } from '../../lifecycle/pods/members.ts';
import { ACCEPT_DATA_LOSS } from '../backup/catalog/missingData.ts';
import { outdatedDataIn } from '../backup/catalog/outdatedData.ts';
import { isContinuous } from '../backup/state.ts';
import type { OutdatedData } from '../backup/types.ts';

type Results = NonNullable<State['volumeComparison']>;

const SKIP: Remedy = {
  action: 'AcceptDataLoss',
  description: 'start on the volumes without the comparison',
};

/** The results with which no member is compared again. */
const settled = ({ members }: State): Results => Object.fromEntries(members.map(({ name }) => [name, {}]));

/** The repeated failure of a comparison. A single failure may be that of a pod that is still starting. */
const comparisonFailure = ({ retries }: State): RetryState | undefined =>
  retries.find(({ action, failures }) => action === 'compareVolume' && failures > 1);

/** The voters that have volumes. Only a voter is known to have the majority-committed writes. */
const votersWithVolumes = ({ state, desired, observed, all }: PlannerInput): readonly MemberView[] =>
  all.filter(
    ({ member }) =>
      !isRouter(member) &&
      member.volumeId !== null &&
      member.newestRun !== undefined &&
      wantedMember(state, desired, member)?.votes !== 0 &&
      !hasLostVolume(state, observed, member),
  );

const canCompare = ({ member, facts }: MemberView): boolean => member.stage === 'deployed' && facts !== null;

/** What the members that could be elected lack; null until that is known. A single member may only have lagged. */
function differencesOf(
  state: State,
  voters: readonly MemberView[],
  results: Results,
): readonly LaterWrites[] | null {
  const answers = voters.flatMap(({ member }) => results[member.name] ?? []);
  const isComplete = voters.every((view) => view.member.name in results || !canCompare(view));
  if (!isComplete || answers.length < majority(voters.length)) return null;
  const readable = answers.filter((answer) => answer !== 'unreadable');
  const outdated = readable.filter((each) => outdatedDataIn(state, [each]) !== null);
  return outdated.length >= Math.min(majority(voters.length), readable.length) ? outdated : [];
}

/** Whether the volumes are of a deleted database. That ends once a member has started, so no restart waits for a storage. */
export function hasKeptVolumes({ state, desired }: PlannerInput): boolean {
  const isNew =
    state.retained && !desired.suspend && state.members.every(({ activated }) => activated === null);
  return Boolean(isNew && desired.ownData && isContinuous({ desired }) && !restoreStopsBackups(state));
}

/** The result of the comparison. Undefined until every replica set has been compared. */
function comparisonResult(input: PlannerInput): OutdatedData | null | undefined {
  const { state } = input;
  const sets = [...Map.groupBy(votersWithVolumes(input), ({ member }) => member.replicaSet).values()];
  const differences = sets.map((voters) => differencesOf(state, voters, state.volumeComparison ?? {}));
  return differences.every((each) => each !== null) ? outdatedDataIn(state, differences.flat()) : undefined;
}

export const trackKeptVolumes: StateUpdate = (input) => {
  const { volumeComparison, resumingSince: _, ...state } = input.state;
  if (!hasKeptVolumes(input)) {
    const retries = state.retries.filter(({ action }) => action !== 'compareVolume');
    const isClean = volumeComparison === undefined && retries.length === state.retries.length;
    return isClean ? input.state : { ...input.state, retries, volumeComparison: undefined };
  }
  const outdated = comparisonResult(input);
  if (!outdated) return input.state;
  // `earlierData` holds the members from here on. A restore would wait for the end of the resumption.
  return {
    ...state,
    volumeComparison: settled(input.state),
    earlierData: state.earlierData?.outdated ? state.earlierData : { outdated, holds: true },
  };
};

export const awaitsComparison = (input: PlannerInput): boolean =>
  hasKeptVolumes(input) && comparisonResult(input) === undefined;

export const planComparison: Planner = (input) => {
  const { state, desired } = input;
  const detail = `compare the volumes of ${desired.name} with BackupStorage ${desired.ownData?.storage}`;
  const due = votersWithVolumes(input)
    .filter(canCompare)
    .map(({ member }) => member.name)
    .filter((name) => state.volumeComparison?.[name] === undefined);
  const waits = due.map((name) => backingOff(input, 'compareVolume', name));
  const steps = due
    .filter((_, index) => waits[index] === null)
    .map((member) => ({ kind: 'compareVolume', member }) as const);
  const failure = comparisonFailure(state);
  return verdict(
    [
      failure
        ? blocked(
            'DataSourceUnavailable',
            `no member starts until Belay can ${detail}: ${failure.message}`,
            manual(
              'correct the cause, such as the storage, its Secrets or the memory of the pod; Belay keeps trying',
            ),
            SKIP,
          )
        : null,
      steps.length > 0 ? act('Creating', steps, detail) : null,
      ...(due.length > 0
        ? waits
        : [wait('AgentNotConnected', `waiting for a majority of the pods, to ${detail}`)]),
    ],
    true,
  );
};

export const cannotCompare = (input: PlannerInput): boolean =>
  awaitsComparison(input) && comparisonFailure(input.state) !== undefined;

/** AcceptDataLoss, while the comparison fails. Each primary compares itself with the storage later. */
export const SKIP_COMPARISON: OperationRule = {
  kind: () => 'AcceptMemberLoss',
  begin: ({ state }) => ({
    work: { kind: 'AcceptDataLoss' },
    state: { ...state, volumeComparison: settled(state) },
  }),
  progress: ACCEPT_DATA_LOSS.progress,
};

export const KEPT_VOLUME_STEPS: StepTable<StepOf<'compareVolume'>> = {
  compareVolume: {
    ...BACKGROUND_STEP,
    target: memberTarget,
    onSuccess: (state, { member }, { comparison }) =>
      comparison === undefined
        ? state
        : { ...state, volumeComparison: { ...state.volumeComparison, [member]: comparison } },
  },
};
