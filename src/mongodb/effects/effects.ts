/** The table of all effects. An effect does not decide whether it may run; its guard does. */

import { hasCode } from '../../base/error.ts';
import type { Subject } from '../../engine/provider.ts';
import type { Fence } from '../../engine/store.ts';
import type { Step } from '../plan/core/decisions.ts';
import { isInfrastructure } from '../plan/core/state.ts';
import type { Desired, State } from '../plan/core/types.ts';
import { BALANCER_EFFECTS } from './changes/balancer/steps.ts';
import { COMPACTION_EFFECTS } from './changes/compaction/steps.ts';
import { DATA_MOVE_EFFECTS } from './changes/dataMove/steps.ts';
import { EXPOSURE_EFFECTS } from './changes/exposure/steps.ts';
import { ROLLOUT_EFFECTS } from './changes/rollout/steps.ts';
import { SHARD_REMOVAL_EFFECTS } from './changes/shardRemoval/steps.ts';
import { TLS_EFFECTS } from './changes/tls/steps.ts';
import { USER_EFFECTS } from './changes/users/steps.ts';
import type { Effect } from './core/effect.ts';
import { effectLimit, within } from './core/within.ts';
import type { EffectDeps, EffectTable, StepEffect, Work } from './core/work.ts';
import { ADOPTION_EFFECTS } from './external/adoption/steps.ts';
import { MIGRATION_EFFECTS } from './external/migration/steps.ts';
import { REMOVAL_EFFECTS } from './lifecycle/removal/steps.ts';
import { LIFECYCLE_EFFECTS } from './lifecycle/steps.ts';
import type { Observation } from './observe.ts';
import { BACKUP_EFFECTS } from './protection/backup/steps.ts';
import { COLLECTION_RESTORE_EFFECTS } from './protection/collectionRestore/steps.ts';
import { PROOF_EFFECTS } from './protection/proof/steps.ts';
import { REHEARSAL_EFFECTS } from './protection/rehearsal/steps.ts';
import { RESTORE_EFFECTS } from './protection/restore/effects.ts';
import { REPAIR_EFFECTS } from './repair/steps.ts';
import { SEEDING_EFFECTS } from './seeding/steps.ts';

const EFFECTS: EffectTable<Step> = {
  ...LIFECYCLE_EFFECTS,
  ...ADOPTION_EFFECTS,
  ...MIGRATION_EFFECTS,
  ...BACKUP_EFFECTS,
  ...ROLLOUT_EFFECTS,
  ...COMPACTION_EFFECTS,
  ...DATA_MOVE_EFFECTS,
  ...USER_EFFECTS,
  ...TLS_EFFECTS,
  ...EXPOSURE_EFFECTS,
  ...BALANCER_EFFECTS,
  ...SHARD_REMOVAL_EFFECTS,
  ...RESTORE_EFFECTS,
  ...COLLECTION_RESTORE_EFFECTS,
  ...PROOF_EFFECTS,
  ...REHEARSAL_EFFECTS,
  ...REMOVAL_EFFECTS,
  ...REPAIR_EFFECTS,
  ...SEEDING_EFFECTS,
};

/** Runs one step. The retry class of a thrown BelayError determines the outcome. */
export function perform(
  deps: EffectDeps,
  step: Step,
  subject: Subject<Desired, State, 'MongoDB'>,
  context: { readonly stepId: string; readonly fence: Fence; readonly observed: Observation },
): Promise<Effect> {
  const { observed, stepId, fence } = context;
  const work: Work = { ...deps, ...subject, reading: observed, stepId, fence };
  const effect = async (): Promise<Effect> => (EFFECTS[step.kind] as StepEffect<Step>)(work, step);
  return within(deps.clock, effectLimit(step), step.kind, effect(), 'unknown-outcome').catch(
    (failure: unknown) => notSent(step, failure),
  );
}

/** A disconnected host does not fail an infrastructure step: the step resumes without backoff when the host reconnects. */
function notSent(step: Step, failure: unknown): Effect {
  if (hasCode(failure, 'AgentNotConnected') && isInfrastructure(step.kind)) {
    return { outcome: { kind: 'unknown', message: failure.message } };
  }
  throw failure;
}
