/** The table of all step kinds, and the rules that apply to every step. */

import type { Millis } from '../../base/units.ts';
import { BALANCER_STEPS } from './changes/balancer/steps.ts';
import { COMPACTION_STEPS } from './changes/compaction/steps.ts';
import { DATA_MOVE_STEPS } from './changes/dataMove/steps.ts';
import { EXPOSURE_STEPS } from './changes/exposure/steps.ts';
import { ROLLOUT_STEPS } from './changes/rollout/steps.ts';
import { SHARD_REMOVAL_STEPS } from './changes/shardRemoval/steps.ts';
import { TLS_STEPS } from './changes/tls/steps.ts';
import { USER_STEPS } from './changes/users/steps.ts';
import type { Step, StepOutcome } from './core/decisions.ts';
import { withoutUnanswered, withUnanswered } from './core/failures.ts';
import { type Refusal, refuse } from './core/guard.ts';
import { withViews } from './core/planner.ts';
import type { Model } from './core/prediction/model.ts';
import { isInfrastructure, pendingOf, withFailure, withoutPending, withoutRetry } from './core/state.ts';
import type { DefinitionOf, Disruption, StepDefinition, StepTable } from './core/stepDefinition.ts';
import type { Desired, Observed, State } from './core/types.ts';
import { ADOPTION_STEPS } from './external/adoption/steps.ts';
import { MIGRATION_STEPS } from './external/migration/steps.ts';
import { BOOTSTRAP_STEPS } from './lifecycle/bootstrap/steps.ts';
import { MEMBERSHIP_STEPS } from './lifecycle/membership/steps.ts';
import { PROVISIONING_STEPS } from './lifecycle/provisioning/steps.ts';
import { REMOVAL_STEPS } from './lifecycle/removal/steps.ts';
import { SHARDING_STEPS } from './lifecycle/sharding/sharding.ts';
import { BACKUP_STEPS } from './protection/backup/steps.ts';
import { OMITTED_TTL_STEPS } from './protection/collectionRestore/omittedTtls.ts';
import { COLLECTION_RESTORE_STEPS } from './protection/collectionRestore/progress.ts';
import { PROOF_STEPS } from './protection/proof/progress.ts';
import { KEPT_VOLUME_STEPS } from './protection/recovery/keptVolumes.ts';
import { OWN_DATA_STEPS } from './protection/recovery/ownData.ts';
import { REHEARSAL_STEPS } from './protection/rehearsal/progress.ts';
import { RESTORE_STEPS } from './protection/restore/steps.ts';
import { REPAIR_STEPS } from './repair/steps.ts';
import { SEEDING_STEPS } from './seeding/steps.ts';

export const STEPS: StepTable<Step> = {
  ...PROVISIONING_STEPS,
  ...BOOTSTRAP_STEPS,
  ...ADOPTION_STEPS,
  ...MIGRATION_STEPS,
  ...BACKUP_STEPS,
  ...MEMBERSHIP_STEPS,
  ...ROLLOUT_STEPS,
  ...COMPACTION_STEPS,
  ...DATA_MOVE_STEPS,
  ...USER_STEPS,
  ...TLS_STEPS,
  ...EXPOSURE_STEPS,
  ...SHARDING_STEPS,
  ...BALANCER_STEPS,
  ...SHARD_REMOVAL_STEPS,
  ...RESTORE_STEPS,
  ...COLLECTION_RESTORE_STEPS,
  ...OMITTED_TTL_STEPS,
  ...OWN_DATA_STEPS,
  ...KEPT_VOLUME_STEPS,
  ...PROOF_STEPS,
  ...REHEARSAL_STEPS,
  ...REMOVAL_STEPS,
  ...REPAIR_STEPS,
  ...SEEDING_STEPS,
};

export const definitionOf: DefinitionOf = (step) => STEPS[step.kind] as StepDefinition<Step>;

export const targetOf = (step: Step): string => definitionOf(step).target(step);

/** How the executor resumes unfinished steps. The journal may hold kinds from another release. */
export const INTENT_MATCHING = {
  of: (kind: string): string => STEPS[kind as Step['kind']]?.attemptGroup ?? kind,
  needsNewId: (kind: string): boolean => STEPS[kind as Step['kind']]?.neverResumed === true,
};

/** Null allows the step. */
export function guard(
  step: Step,
  observed: Observed,
  desired: Desired,
  state: State,
  now: Millis,
  stepId?: string,
): Refusal | null {
  if (desired.paused && desired.deleting === null) return refuse('Paused', 'the cluster has been paused');
  return definitionOf(step).guard(step, { ...withViews({ observed, desired, state, now }), stepId });
}

export const disruptionsOf = (
  step: Step,
  state: State,
  observed: Observed,
  desired: Desired,
): readonly Disruption[] => definitionOf(step).disruptions(step, { state, observed, desired });

const LOCK_HOLDERS = [...new Set(Object.values(STEPS).map(({ conflicts }) => conflicts.locksHeld))];

/** Members with a disruption in progress; their locks stay held. */
export const underWay = (state: State, desired: Desired): readonly string[] =>
  LOCK_HOLDERS.flatMap((locksHeld) => locksHeld(state, desired));

export const startStep = (state: State, step: Step, stepId: string, now: Millis): State =>
  definitionOf(step).onIntent(state, step, { stepId, now });

export const cancelStep = (state: State, step: Step, stepId: string): State =>
  definitionOf(step).onCancel({ ...state, pending: state.pending.filter((p) => p.stepId !== stepId) }, step);

/** Applies a step's outcome to the state. An unknown outcome is only counted; the next observation resolves it. */
export function applyOutcome(
  before: State,
  step: Step,
  stepId: string,
  outcome: StepOutcome,
  now: Millis,
): State {
  const definition = definitionOf(step);
  const target = definition.target(step);
  if (outcome.kind === 'unknown') return withUnanswered(before, step.kind, target, outcome.message, now);
  const state = withoutUnanswered(before, step.kind, target);
  if (outcome.kind === 'failed') {
    const cleared = pendingOf(state, target)?.stepId === stepId ? withoutPending(state, target) : state;
    const failed = withFailure(cleared, step.kind, target, outcome.code, outcome.message, now, outcome.retry);
    return definition.onFailure(failed, step, outcome.code);
  }
  const done = definition.onSuccess(state, step, outcome.result, { stepId, now });
  // An infrastructure step keeps its failure count until its operation succeeds.
  return isInfrastructure(step.kind) ? done : withoutRetry(done, step.kind, target);
}

/** The model after the step has succeeded. */
export function predictStep(model: Model, step: Step, stepId: string, now: Millis): Model {
  const definition = definitionOf(step);
  const started = startStep(model.state, step, stepId, now);
  const result = definition.predictResult({ ...model, state: started }, step, { stepId, now });
  const state = applyOutcome(started, step, stepId, { kind: 'done', result }, now);
  return definition.predict({ ...model, state }, step, stepId);
}
