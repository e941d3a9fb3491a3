/** The ResumeExpiry operation with `spec.restore`. An agent sets the TTLs that the restore has left out, a few seconds' worth in each step. */

import { formatCount, formatDuration, MINUTE, type Millis } from '../../../../base/units.ts';
import { OMISSIONS_COLLECTION } from '../../../../model/kinds/omissionsCollection.ts';
import { isOperation, meet } from '../../../../protocol/concurrency.ts';
import type { TtlProgress } from '../../../../protocol/recovery.ts';
import { workUnderWay } from '../../core/activity/underWay.ts';
import { refuse } from '../../core/guard.ts';
import { isHealthy, type MemberView } from '../../core/interpret.ts';
import { ended, type OperationRule, type Progress } from '../../core/operations/rule.ts';
import { runningWork } from '../../core/operations/running.ts';
import { act, backingOff, type Planner, type PlannerInput, verdict, wait } from '../../core/planner.ts';
import { retryOf } from '../../core/state.ts';
import { BACKGROUND_STEP, type StepTable, withWork } from '../../core/stepDefinition.ts';
import { isRouter } from '../../core/topology.ts';
import { databaseObstacle } from './checks.ts';
import type { SetTtlsStep } from './types.ts';

const STALL_LIMIT: Millis = 30 * MINUTE;

const dataMembers = ({ all }: PlannerInput): readonly MemberView[] =>
  all.filter(({ member }) => !isRouter(member));

/** The agent finds the primary or the router itself. */
const chooseAgent = (input: PlannerInput): MemberView | undefined =>
  dataMembers(input).find((view) => isHealthy(view, input.all));

const NO_AGENT = 'no healthy member can set the TTLs';

const handled = ({ set, kept, gone, refused }: TtlProgress): number => set + kept + gone + refused;

function resultOf(restore: string, progress: TtlProgress): Progress {
  const { total, set, kept, gone, refused, examples } = progress;
  if (total === 0)
    return ended(
      'Failed',
      `admin.${OMISSIONS_COLLECTION} has no TTL of restore ${restore}; check the name, and whether its status lists any`,
    );
  const unset = gone + refused;
  const others =
    unset > examples.length ? ` and ${unset - examples.length} more in admin.${OMISSIONS_COLLECTION}` : '';
  const message = [
    `set ${set} of ${formatCount(total, 'TTL')} that restore ${restore} left out`,
    ...(kept === 0 ? [] : [`kept the value that somebody has given ${kept} of them since`]),
    ...(unset === 0
      ? []
      : [`not set: ${examples.join(', ')}${others}; set those that you need with collMod`]),
  ];
  return ended(refused === 0 ? 'Succeeded' : 'Failed', message.join('; '));
}

export const SET_OMITTED_TTLS: OperationRule<'ResumeExpiry', 'SetTtls'> = {
  kind: () => 'SetTtls',
  waitFor: (input, { spec }) => {
    const isOpen = input.observed.collectionRestores?.some(({ name }) => name === spec.restore);
    if (isOpen) return `restore ${spec.restore} has not ended`;
    return databaseObstacle(input, undefined) ?? (chooseAgent(input) === undefined ? NO_AGENT : null);
  },
  begin: ({ now }, { spec }) => ({ work: { kind: 'SetTtls', restore: spec.restore ?? '', advancedAt: now } }),
  progress: ({ state, now }, { work: { restore, progress, advancedAt } }) => {
    if (progress !== undefined && handled(progress) >= progress.total) return resultOf(restore, progress);
    if (now - advancedAt < STALL_LIMIT)
      return { percent: progress ? Math.floor((100 * handled(progress)) / progress.total) : 0 };
    const cause = retryOf(state, 'setTtls', restore)?.message ?? 'the database was not available';
    return ended(
      'Failed',
      `no TTL was set for ${formatDuration(STALL_LIMIT)} (${cause}); resume expiry again to continue`,
    );
  },
};

export const planOmittedTtls: Planner = (input) => {
  const operation = runningWork(input.state, 'SetTtls');
  if (operation === undefined) return null;
  const { restore } = operation.work;
  const agent = chooseAgent(input);
  // The operation has had its turn in the queue, but a restore can still begin.
  const others = workUnderWay(input).filter(({ kind }) => !isOperation(kind));
  const obstacle = databaseObstacle(input, meet('SetTtls', others).waitsFor);
  if (obstacle !== null || agent === undefined) return verdict([wait('Backoff', obstacle ?? NO_AGENT)]);
  const step = { kind: 'setTtls', via: agent.member.name, restore, operation: operation.uid } as const;
  const detail = `set the TTLs that restore ${restore} left out; expired documents are then deleted`;
  return verdict([backingOff(input, 'setTtls', restore) ?? act('Restoring', [step], detail)]);
};

export const OMITTED_TTL_STEPS: StepTable<SetTtlsStep> = {
  setTtls: {
    ...BACKGROUND_STEP,
    target: ({ restore }) => restore,
    guard: ({ operation }, { state }) =>
      runningWork(state, 'SetTtls')?.uid === operation ? null : refuse('Stale', 'the operation has ended'),
    onSuccess: (state, _, { ttls }, { now }) =>
      ttls === undefined ? state : withWork(state, 'SetTtls', () => ({ progress: ttls, advancedAt: now })),
    predictResult: () => ({ ttls: { total: 1, set: 1, kept: 0, gone: 0, refused: 0, examples: [] } }),
  },
};
