import type { Millis } from '../base/units.ts';

interface ConditionLike {
  readonly type?: unknown;
  readonly status?: unknown;
  readonly [other: string]: unknown;
}

/** Sets each condition's `lastTransitionTime`, keeping the previous one if its `status` is unchanged. */
export function withTransitionTimes(
  status: Readonly<Record<string, unknown>>,
  before: unknown,
  now: Millis,
): Readonly<Record<string, unknown>> {
  const next = conditionsOf(status);
  if (next === null) return status;
  const known = new Map((conditionsOf(before) ?? []).map((c) => [c.type, c]));
  const conditions = next.map((condition) => {
    const was = known.get(condition.type);
    const kept = was?.status === condition.status ? was?.['lastTransitionTime'] : undefined;
    return { ...condition, lastTransitionTime: kept ?? new Date(now).toISOString() };
  });
  return { ...status, conditions };
}

/** Null if the stored status has no list of conditions. */
export function conditionsOf(status: unknown): readonly ConditionLike[] | null {
  const conditions = (status as { conditions?: unknown } | null)?.conditions;
  return Array.isArray(conditions) ? (conditions as readonly ConditionLike[]) : null;
}
