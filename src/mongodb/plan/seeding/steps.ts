import { withAttempt } from '../core/agentJob.ts';
import { findView } from '../core/cluster.ts';
import { predictConfigResult, withConfigAccepted, withVersionUsed } from '../core/configDelivery.ts';
import type { StepResult } from '../core/decisions.ts';
import { type GuardInput, type Refusal, refuse } from '../core/guard.ts';
import { type Model, updateFacts, withStarted } from '../core/prediction/model.ts';
import { memberOf, withMember } from '../core/state.ts';
import { MEMBER_JOB, NO_IMPACT, type StepTable } from '../core/stepDefinition.ts';
import type { State } from '../core/types.ts';
import { nextStep } from './planner.ts';
import type { DataSwitch, Seed, SeedingStep } from './types.ts';

function withSeed(state: State, { member }: SeedingStep, change: (seed: Seed) => Seed | undefined): State {
  const seed = memberOf(state, member)?.seed;
  return seed === undefined ? state : withMember(state, member, { seed: change(seed) });
}

const stale = (member: string): Refusal => refuse('Stale', `the state of ${member} has changed`);

const COMMON = {
  ...MEMBER_JOB,
  guard: ({ kind, member }: SeedingStep, input: GuardInput): Refusal | null => {
    const view = findView(input, member);
    const next = view && nextStep(input, view);
    return next?.kind === kind ? null : stale(member);
  },
};

export const predictSwitch = (model: Model, { member, data }: DataSwitch): Model =>
  updateFacts(withStarted(model, member), member, () => ({ data: { ...data, setAside: [] } }));

const SWITCH = {
  ...COMMON,
  onIntent: withVersionUsed,
  predictResult: predictConfigResult,
  predict: predictSwitch,
};

const withSwitched = (state: State, step: DataSwitch, result: StepResult): State =>
  withMember(withConfigAccepted(state, step, result), step.member, {
    data: step.data,
    // The size of the oplog is stored in the files.
    oplogSizeMB: null,
  });

export function withDownloaded(model: Model, member: string): Model {
  const seed = memberOf(model.state, member)?.seed;
  if (seed?.phase !== 'downloading') return model;
  return updateFacts(model, member, ({ data }) => ({
    data: { epoch: 0, directory: 0, generation: 0, ...data, setAside: [seed.directory] },
  }));
}

export const SEEDING_STEPS: StepTable<SeedingStep> = {
  downloadSnapshot: {
    ...COMMON,
    guard: ({ member }, { state }) =>
      memberOf(state, member)?.seed?.phase === 'downloading' ? null : stale(member),
    onIntent: (state, step, { now }) => withSeed(state, step, (seed) => withAttempt(seed, now)),
    predict: (model, { member }) => withDownloaded(model, member),
    describe: () => ({ ...NO_IMPACT, syncs: true }),
  },
  cancelDownload: {
    ...COMMON,
    predict: (model, { member }) => updateFacts(model, member, () => ({ recoveries: [] })),
  },
  startOnSnapshot: {
    ...SWITCH,
    onIntent: (state, step) =>
      withSeed(withVersionUsed(state, step), step, (seed) => ({ ...seed, phase: 'switching' })),
    onSuccess: (state, step, result) =>
      withSeed(withSwitched(state, step, result), step, (seed) =>
        seed.phase === 'switching' ? { ...seed, phase: 'catchingUp' } : seed,
      ),
  },
  discardSeed: {
    ...SWITCH,
    onSuccess: (state, step, result) => withSeed(withSwitched(state, step, result), step, () => undefined),
  },
  markOplog: {
    ...COMMON,
    onSuccess: (state, step, { mark: ts }, { now }) =>
      withSeed(state, step, (seed) => (ts === undefined ? seed : { ...seed, mark: { ts, at: now } })),
    predictResult: () => ({ mark: '0' }),
  },
  confirmSeed: {
    ...COMMON,
    onSuccess: (state, step) => withSeed(state, step, () => undefined),
  },
};
