/** The table of all effects. An effect does not decide whether it may run; its guard does. */

import { BelayError } from '../../base/error.ts';
import type { Subject } from '../../engine/provider.ts';
import type { Fence } from '../../engine/store.ts';
import { type Desired, isInfrastructure, type State, type Step } from '../plan/index.ts';
import { ADOPTION_EFFECTS } from './adoption/steps.ts';
import { BACKUP_EFFECTS } from './backup/steps.ts';
import { BALANCER_EFFECTS } from './changes/balancer/steps.ts';
import { COLLECTION_RESTORE_EFFECTS } from './collectionRestore.ts';
import type { Effect } from './effect.ts';
import type { Observation } from './observe.ts';
import { RESTORE_EFFECTS } from './restore/effects.ts';
import { BOOTSTRAP_EFFECTS } from './steps/bootstrap.ts';
import { EXPOSURE_EFFECTS } from './steps/exposure.ts';
import { MEMBERSHIP_EFFECTS } from './steps/membership.ts';
import { PROVISIONING_EFFECTS } from './steps/provisioning.ts';
import { REMOVAL_EFFECTS } from './steps/removal.ts';
import { REPAIR_EFFECTS } from './steps/repair.ts';
import { ROLLOUT_EFFECTS } from './steps/rollout.ts';
import { SHARDING_EFFECTS } from './steps/sharding.ts';
import { TLS_EFFECTS } from './steps/tls.ts';
import { USER_EFFECTS } from './steps/users.ts';
import type { EffectDeps, EffectTable, StepEffect, Work } from './steps/work.ts';
import { EFFECT_LIMIT, within } from './within.ts';

const EFFECTS: EffectTable<Step> = {
  ...PROVISIONING_EFFECTS,
  ...BOOTSTRAP_EFFECTS,
  ...ADOPTION_EFFECTS,
  ...BACKUP_EFFECTS,
  ...MEMBERSHIP_EFFECTS,
  ...ROLLOUT_EFFECTS,
  ...USER_EFFECTS,
  ...TLS_EFFECTS,
  ...EXPOSURE_EFFECTS,
  ...SHARDING_EFFECTS,
  ...BALANCER_EFFECTS,
  ...RESTORE_EFFECTS,
  ...COLLECTION_RESTORE_EFFECTS,
  ...REMOVAL_EFFECTS,
  ...REPAIR_EFFECTS,
};

/** Runs one step. The retry class of a thrown BelayError determines the outcome. */
export function perform(
  deps: EffectDeps,
  step: Step,
  subject: Subject<Desired, State>,
  context: { readonly stepId: string; readonly fence: Fence; readonly observed: Observation },
): Promise<Effect> {
  const { observed, stepId, fence } = context;
  const work: Work = { ...deps, ...subject, reading: observed, stepId, fence };
  return within(deps.clock, EFFECT_LIMIT, step.kind, effect(work, step), 'unknown-outcome').catch(
    (failure: unknown) => notSent(step, failure),
  );
}

/** A disconnected host does not fail an infrastructure step: the step resumes without backoff when the host reconnects. */
function notSent(step: Step, failure: unknown): Effect {
  if (failure instanceof BelayError && failure.code === 'AgentNotConnected' && isInfrastructure(step.kind)) {
    return { outcome: { kind: 'unknown', message: failure.message } };
  }
  throw failure;
}

async function effect(work: Work, step: Step): Promise<Effect> {
  return (EFFECTS[step.kind] as StepEffect<Step>)(work, step);
}
