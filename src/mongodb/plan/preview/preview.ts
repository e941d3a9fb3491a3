/** `belay plan`: runs the production planner against a model in which every step succeeds, until it converges. */

import type { StepEffect } from '../../../api/preview.ts';
import { check } from '../../../base/error.ts';
import type { Bytes, Millis } from '../../../base/units.ts';
import { afterDraining } from '../changes/shardRemoval/steps.ts';
import { withPatch } from '../core/activity/patch.ts';
import type { BlockReason, Plan, Step, WaitReason } from '../core/decisions.ts';
import { views } from '../core/interpret.ts';
import { RETRY_CAP } from '../core/limits.ts';
import type { Model } from '../core/prediction/model.ts';
import { type PreviewVotes, votesOf } from '../core/prediction/votes.ts';
import type { Disruption } from '../core/stepDefinition.ts';
import type { Desired, Observed, State } from '../core/types.ts';
import { withoutOplogWait } from '../external/adoption/oplogWindow.ts';
import { planSequential } from '../plan.ts';
import { definitionOf, guard, predictStep, targetOf } from '../steps.ts';
import { advance } from '../updateState.ts';
import { afterWaits } from './pending.ts';

export interface PreviewStep {
  readonly number: number;
  /** A cutover's stages are not steps of the planner. */
  readonly verb: Step['kind'] | 'checkSource' | 'copyChanges' | 'allowWrites';
  readonly targets: readonly string[];
  readonly detail: string;
  /** The effect on availability, in words. */
  readonly impact: string;
  readonly effect: StepEffect;
  readonly reason: string;
  /** The step starts an initial sync. */
  readonly syncs?: true;
  /** The size of the initial sync; null if there is none or its size is unknown. */
  readonly copies: Bytes | null;
  readonly votes: PreviewVotes | null;
}

export interface Preview {
  readonly steps: readonly PreviewStep[];
  /** The blocks that keep the plan from converging. */
  readonly refusals: readonly { readonly by: BlockReason; readonly detail: string; readonly fix: string }[];
  /** The waits before the first step, or after the last if the plan does not converge. */
  readonly waits: readonly {
    readonly on: WaitReason | 'Paused' | 'PlanTruncated';
    readonly detail: string;
  }[];
  readonly converges: boolean;
}

/** A preview with the final observation and state, and the locks that each step would request. */
export interface DetailedPreview extends Preview {
  readonly observed: Observed;
  readonly state: State;
  readonly disruptions: readonly (Disruption & { readonly step: number })[];
}

/** Bounds the time of a request. */
const MAX_ROUNDS = 200;
/** A plan that needs more rounds than this per member is looping. */
const ROUNDS_PER_MEMBER = 30;
/** Waits that only the passing of time ends. */
const TIMED: ReadonlySet<WaitReason> = new Set([
  'MaintenanceWindow',
  'ClientsLookAgain',
  'OplogWindow',
  'PatchObservation',
]);

export function preview(observed: Observed, desired: Desired, state: State, now: Millis): Preview {
  const { steps, refusals, waits, converges } = detailedPreview(observed, desired, state, now);
  return { steps, refusals, waits, converges };
}

export function detailedPreview(
  observed: Observed,
  desired: Desired,
  state: State,
  now: Millis,
): DetailedPreview {
  const steps: PreviewStep[] = [];
  const disruptions: DetailedPreview['disruptions'][number][] = [];
  // The services of a running cluster are not listed.
  let model: Model = { observed: { ...observed, services: observed.services ?? [] }, desired, state };
  let at = now;
  let waits: Preview['waits'] = [];
  const result = (refusals: Preview['refusals'], converges: boolean): DetailedPreview => {
    return { observed: model.observed, state: model.state, disruptions, steps, refusals, waits, converges };
  };
  const restore = state.restore?.active;
  if (restore !== undefined && desired.deleting === null) {
    waits = [
      { on: 'RestoreInProgress', detail: `changes are planned when restore ${restore.name} has ended` },
    ];
    return result([], false);
  }
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const previous = model.state;
    const advanced = advance(previous, model.desired, model.observed, at);
    model = { ...model, state: advanced, desired: withPatch(model.desired, advanced) };
    const next = planSequential({ ...model, now: at, all: views(model.state, model.observed) });
    const number = steps.length + 1;
    if (next.act !== null) {
      const before = model;
      const locks = next.act.steps.flatMap((step) => definitionOf(step).disruptions(step, before));
      disruptions.push(...locks.map((lock) => ({ ...lock, step: number })));
      model = perform(model, next.act.steps, at);
      steps.push(describe(number, next.act, before, model));
      if (model.deleted) return result([], true);
    }
    // Some state changes need a second observation, such as a member that must stay caught up.
    if (next.act !== null || model.state !== previous) {
      at += 1000;
      continue;
    }
    const drained = next.blocks.length === 0 ? afterDraining(model) : null;
    if (drained !== null) {
      model = drained;
      continue;
    }
    const timed = next.waits.find((w) => TIMED.has(w.on) && (w.until ?? at) > at);
    if (timed?.until !== undefined) {
      if (timed.on !== 'ClientsLookAgain')
        waits = [...waits, { on: timed.on, detail: `from step ${number} on: ${timed.detail}` }];
      if (timed.on === 'OplogWindow') model = { ...model, desired: withoutOplogWait(model.desired) };
      at = timed.until;
      continue;
    }
    // Once per preview, report the waits and continue as if they had ended.
    const skippable =
      waits.length === 0 && next.waits.length > 0 && next.blocks.length === 0 && !next.converged;
    const settled = skippable ? afterWaits(model, at) : null;
    if (waits.length === 0) waits = waitsOf(next);
    if (settled === null) {
      const suspended = model.desired.suspend && next.waits.length === 0 && next.blocks.length === 0;
      return result(refusalsOf(next), next.converged || suspended);
    }
    model = settled;
    at += RETRY_CAP;
  }
  const members = Math.max(state.members.length, model.state.members.length);
  check(members * ROUNDS_PER_MEMBER > MAX_ROUNDS, 'L2', `the plan exceeds ${MAX_ROUNDS} rounds`);
  const detail = `only the first ${steps.length} steps of this large change are shown; the others are planned as it runs`;
  waits = [...waits, { on: 'PlanTruncated', detail }];
  return result([], false);
}

/** Applies the steps to the model. Their guards must agree with the planner. */
export function perform(model: Model, steps: readonly Step[], now: Millis): Model {
  return steps.reduce((next, step, i) => {
    const stepId = `preview/${now}/${i}`;
    const refusal = guard(step, next.observed, next.desired, next.state, now, stepId);
    check(refusal === null, 'S16', `a planned step fails its precondition: ${step.kind}: ${refusal?.detail}`);
    return predictStep(next, step, stepId, now);
  }, model);
}

/** A paused spec is accepted, so its block is shown as a wait. */
const waitsOf = ({ blocks, waits }: Plan): Preview['waits'] => [
  ...blocks.flatMap(({ by, detail }) => (by === 'Paused' ? { on: by, detail } : [])),
  ...waits.map(({ on, detail }) => ({ on, detail })),
];

const refusalsOf = ({ blocks }: Plan): Preview['refusals'] =>
  blocks.flatMap(({ by, detail, fix }) => (by === 'Paused' ? [] : { by, detail, fix }));

function describe(
  number: number,
  action: NonNullable<Plan['act']>,
  before: Model,
  after: Model,
): PreviewStep {
  const all = action.steps.map((step) => {
    const batch = action.steps.filter(({ kind }) => kind === step.kind);
    return { verb: step.kind, label: targetOf(step), ...definitionOf(step).describe(step, before, batch) };
  });
  const {
    verb,
    detail = action.change ?? action.detail,
    impact,
    effect = 'Other',
    syncs,
    copies = null,
  } = all[0]!;
  const targets = all.map(({ label }) => label);
  return {
    number,
    verb,
    targets,
    detail,
    impact,
    effect,
    reason: action.because,
    ...(syncs && { syncs }),
    copies,
    votes: votesOf(all, before, after),
  };
}
