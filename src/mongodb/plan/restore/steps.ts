import { DAY, type Millis } from '../../../base/units.ts';
import type { StepOf } from '../decisions.ts';
import { refuse } from '../guard.ts';
import { views } from '../interpret.ts';
import { UNCONFIRMED } from '../limits.ts';
import { withoutRetry } from '../state.ts';
import {
  alwaysAllowed,
  clusterTarget,
  NO_CONFLICTS,
  NO_STATE_UPDATES,
  noImpact,
  notDisruptive,
  type StepDefinition,
  type StepTable,
  unchanged,
} from '../stepDefinition.ts';
import type { State } from '../types.ts';
import { restoreObstacle } from './planner.ts';
import { openTasks } from './stages.ts';
import { exclusiveRestore, withActive, withRestore } from './state.ts';
import type { ActiveRestore, RestoreStep, StageStep } from './types.ts';

/** The locks are released when the restore ends, and must not expire before. */
const LOCK_DURATION: Millis = 30 * DAY;
/** Ahead of waiting maintenance tasks, some of which may never be granted. Granted tasks are still waited for. */
const LOCK_PRIORITY = -100;

const restoringMembers = (state: State): readonly string[] =>
  exclusiveRestore(state) === null ? [] : state.members.map(({ name }) => name);

export const newRestore = (request: StepOf<'beginRestore'>['request'], now: Millis): ActiveRestore => ({
  ...request,
  startedAt: now,
  stage: 'verifyBackup',
  completed: [],
  waitingSince: null,
  job: null,
  exclusive: true,
  touched: false,
});

const complete = (state: State, { target }: StageStep): State =>
  withActive(state, { completed: [...(state.restore?.active?.completed ?? []), target] });

const touch = (state: State): State => withActive(state, { touched: true });

const TASK: StepDefinition<StageStep> = {
  target: (step) => step.target,
  guard: (step, input) => {
    const restore = input.state.restore?.active;
    const plannerInput = { ...input, all: views(input.state, input.observed) };
    const current = restore?.uid === step.restore && restore.stage === step.kind;
    return current && openTasks(plannerInput, restore).some(({ via }) => via?.member.name === step.via)
      ? null
      : refuse('Stale', `${step.via} can no longer run this step`);
  },
  conflicts: NO_CONFLICTS,
  // beginRestore has acquired the locks.
  disruptions: notDisruptive,
  ...NO_STATE_UPDATES,
  onSuccess: complete,
  predict: unchanged,
  describe: noImpact,
};

const JOB: StepDefinition<StageStep> = {
  ...TASK,
  onSuccess: (state) => {
    const job = state.restore?.active?.job;
    return job == null ? state : withActive(state, { job: { ...job, accepted: true } });
  },
};

const previewRestored = (state: State): State =>
  withRestore(state, { hold: undefined, initialRestore: 'proven' });

export const RESTORE_STEPS: StepTable<RestoreStep> = {
  queueClone: {
    target: clusterTarget,
    guard: alwaysAllowed,
    conflicts: NO_CONFLICTS,
    disruptions: notDisruptive,
    ...NO_STATE_UPDATES,
    onSuccess: (state) => withRestore(state, { initialRestore: 'queued' }),
    predict: (model) => ({ ...model, state: previewRestored(model.state) }),
    describe: noImpact,
  },
  beginRestore: {
    target: clusterTarget,
    guard: (_, input) => {
      const obstacle = restoreObstacle({ ...input, all: views(input.state, input.observed) });
      return obstacle === null ? null : refuse('OperationPending', obstacle);
    },
    conflicts: { ...NO_CONFLICTS, locksHeld: restoringMembers },
    disruptions: ({ request }, { state }) =>
      state.members.map(({ name }) => ({
        member: name,
        why: `restore ${request.name}`,
        mode: 'force',
        priority: LOCK_PRIORITY,
        duration: LOCK_DURATION,
      })),
    ...NO_STATE_UPDATES,
    onSuccess: (state, { request }, _, { now }) => withRestore(state, { active: newRestore(request, now) }),
    // The preview of a MongoDB shows a queued restore as one step.
    predict: (model, { request }) => ({
      ...model,
      state: withRestore(previewRestored(model.state), { active: undefined }),
      observed: {
        ...model.observed,
        restores: (model.observed.restores ?? []).filter(({ uid }) => uid !== request.uid),
      },
    }),
    describe: ({ request }) => ({ impact: `destroys ${request.namespaces.join(', ') || 'all databases'}` }),
  },
  verifyBackup: {
    ...TASK,
    onSuccess: (state, step, result) => withActive(complete(state, step), result.restore ?? {}),
  },
  createRecoveryUser: TASK,
  stopPitr: JOB,
  attachStorage: JOB,
  suspendUsers: { ...TASK, onIntent: touch },
  blockWrites: { ...TASK, onIntent: touch },
  dropData: { ...TASK, onIntent: touch },
  stopRouters: TASK,
  dropShardData: TASK,
  restoreData: { ...JOB, onIntent: touch },
  resetUsers: {
    ...TASK,
    onSuccess: (state, step) => ({
      ...complete(withoutRetry(state, 'reconcileSystemUsers', step.target), step),
      users: state.users.map((user) => ({ ...user, hash: UNCONFIRMED })),
      replicaSets: state.replicaSets.map((set) => {
        if (set.name !== step.target) return set;
        // A physical restore resets the version of the replica set config.
        const { reconfigured: _, ...rest } = set;
        return state.restore?.active?.source.physical ? rest : set;
      }),
    }),
  },
  unblockWrites: TASK,
  detachStorage: TASK,
  resumeBalancer: TASK,
  dropRecoveryUser: TASK,
};
