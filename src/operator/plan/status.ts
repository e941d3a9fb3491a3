/** The outcome of a reconcile and the status that reports it. */
import { formatMoment, type Millis } from '../../base/units.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { columnFields } from './columns.ts';
import { availability, healthIn } from './health.ts';
import { reportedIn } from './reported.ts';
import { riskCondition } from './risks.ts';
import type { Resource } from './shapes.ts';

export interface Outcome {
  readonly phase: 'Pending' | 'Running' | 'Updated' | 'Ready' | 'Succeeded' | 'Failed' | 'Unsupported';
  readonly reason: string;
  readonly message?: string | undefined;
  readonly ready?: true;
}

export const pending = (reason: string, message: string): Outcome => ({ phase: 'Pending', reason, message });
export const failed = (reason: string, message: string): Outcome => ({ phase: 'Failed', reason, message });
export const ready = (phase: Outcome['phase']): Outcome => ({ phase, reason: phase, ready: true });

/** Ends a reconcile early with an outcome. */
export class Halt extends Error {
  readonly outcome: Outcome;

  constructor(outcome: Outcome) {
    super(outcome.message);
    this.outcome = outcome;
  }
}

/** The condition by which Flux and Helm tell work in progress from a failure. It is absent unless it is True. */
function progressType({ phase, reason, ready }: Outcome): 'Reconciling' | 'Stalled' | undefined {
  if (ready || reason === 'Suspended') return undefined;
  return phase === 'Failed' || phase === 'Unsupported' ? 'Stalled' : 'Reconciling';
}

/** Equal inputs give a status equal to the stored one, whatever the time. */
export function statusOf(
  { kind, metadata, status }: Resource,
  outcome: Outcome,
  fields: Loose,
  now: Millis,
): Loose {
  const { phase, reason, message } = outcome;
  const observedGeneration = metadata.generation;
  const since = (same: boolean, time: string | undefined): string =>
    (same ? time : undefined) ?? formatMoment(now);
  const condition = (type: string, draft: { readonly status: string }): Loose => {
    const before = status?.conditions?.find((other) => other.type === type);
    const unchanged = before?.status === draft.status;
    const lastTransitionTime = since(unchanged, before?.lastTransitionTime);
    return { type, ...draft, observedGeneration, lastTransitionTime };
  };
  const progress = progressType(outcome);
  const readiness = { status: outcome.ready ? 'True' : 'False', reason, message: message ?? '' };
  const progressing = { ...readiness, status: 'True' };
  const health = healthIn({ ...status, ...fields });
  const risk = riskCondition({ ...status, ...fields });
  const reported = reportedIn({ ...status, ...fields }).conditions;
  const missing = reported.find((one) => one.type === 'DataMissing' && one.status === 'True');
  const dangers = [
    missing && 'DataMissing',
    risk && 'DataAtRisk',
    metadata.deletionTimestamp && 'Deleting',
  ].flatMap((danger) => danger || []);
  return {
    ...status,
    ...fields,
    ...(kind === 'MongoDB' && columnFields({ ...status, ...fields }, dangers)),
    phase,
    message: message ?? missing?.message,
    observedGeneration,
    lastTransition: since(status?.phase === phase, status?.lastTransition),
    conditions: [
      condition('Ready', readiness),
      ...(health === undefined ? [] : [condition('Available', availability(health))]),
      ...(risk === undefined ? [] : [condition('DataAtRisk', risk)]),
      ...(progress === undefined ? [] : [condition(progress, progressing)]),
      ...reported.map((one) => condition(one.type, one)),
    ],
  };
}

export const unlessEmpty = <T>(items: readonly T[]): readonly T[] | undefined =>
  items.length === 0 ? undefined : items;
