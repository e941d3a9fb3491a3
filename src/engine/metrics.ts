/** Counters exported by the server. A pass, as in the metric names, is one reconcile. */
import type { Millis } from '../base/units.ts';

export interface EngineMetrics {
  passes: number;
  passFailures: number;
  /** Store writes made by reconciles. */
  passWrites: number;
  /** Objects whose last reconcile converged. */
  converged: number;
  /** Effects by outcome. */
  readonly effects: { done: number; failed: number; unknown: number };
  /** Guard refusals by reason. */
  readonly refusals: Map<string, number>;
  /** Waits and blocks by reason. */
  readonly waits: Map<string, number>;
  /** Steps by kind. */
  readonly steps: Map<string, number>;
  /** Receives each duration, for histograms. */
  observer?: { reconcile(millis: Millis): void; step(kind: string, millis: Millis): void };
}

export const newMetrics = (): EngineMetrics => ({
  passes: 0,
  passFailures: 0,
  passWrites: 0,
  converged: 0,
  effects: { done: 0, failed: 0, unknown: 0 },
  refusals: new Map(),
  waits: new Map(),
  steps: new Map(),
});

export function count(counters: Map<string, number>, name: string): void {
  counters.set(name, (counters.get(name) ?? 0) + 1);
}

export function countStep(metrics: EngineMetrics, kind: string, millis: Millis): void {
  count(metrics.steps, kind);
  metrics.observer?.step(kind, millis);
}
