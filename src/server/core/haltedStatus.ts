import { formatMoment, type Millis } from '../../base/units.ts';
import { withTransitionTimes } from '../../engine/status.ts';
import type { Health } from '../../model/kinds/health.ts';
import type { MongoDBStatus } from '../../model/kinds/mongodbStatus.ts';
import { problemInfo } from '../../model/kinds/problemTable.ts';

export interface HaltCause {
  readonly reason: string;
  readonly message: string;
  /** The remedy. */
  readonly description: string;
}

const UNKNOWN: Health = {
  state: 'Unknown',
  reads: 'Unknown',
  writes: 'Unknown',
  replicaSets: [],
  problems: [],
};

/** The parts of the status that the report replaces. */
const REPLACED: readonly unknown[] = ['Health', 'Blocked'];

/** The status of a database that is not reconciled: its health is unknown, and the cause blocks it. */
export function haltedStatus(
  before: MongoDBStatus,
  { reason, message, description }: HaltCause,
  generation: number,
  now: Millis,
): Readonly<Record<string, unknown>> {
  const cause = { reason, message };
  const conditions = [
    { type: 'Ready', status: 'Unknown', observedGeneration: generation, ...cause },
    { type: 'Blocked', status: 'True', observedGeneration: generation, ...cause },
    ...before.conditions.filter(({ type }) => type !== 'Ready' && type !== 'Blocked'),
  ];
  const remedy = { action: 'Manual', description, losesData: false };
  const earlier = (before.problems ?? []).filter(({ code }) => !REPLACED.includes(problemInfo(code)?.source));
  const since = before.problems?.find(({ code }) => code === reason)?.since ?? formatMoment(now);
  const block = { code: reason, since, message, remedies: [remedy], details: { members: [] } };
  const status = {
    ...before,
    phase: 'Reconciling',
    now: undefined,
    message,
    conditions,
    health: UNKNOWN,
    blocks: [{ ...cause, members: [] }],
    problems: [block, ...earlier],
    remedies: [{ reason, ...remedy }],
  };
  return withTransitionTimes(status, before, now);
}
