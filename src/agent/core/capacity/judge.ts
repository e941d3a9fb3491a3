/** Decides which limits a member reports, and whether it refuses new clients. Pure. */
import { LIMITS, type LimitName } from '../../../model/mongodb/limits.ts';
import type { LimitFacts } from '../../../protocol/facts.ts';
import type { Reception } from './newClient.ts';
import { shareOf, type Usage } from './usage.ts';

/** A warning ends this share of the limit below its threshold, and smaller changes of the use are not reported. */
const STEP = 0.1;
/** A server that refuses clients at this share of a limit is taken to be at that limit. */
const AT_LIMIT = 0.95;
const FAILURES_TO_REFUSE = 3;
const SUCCESSES_TO_RECOVER = 2;

export type Limit = LimitFacts & { readonly name: LimitName };

/** The limit that would explain refused clients. */
export const blockingLimit = (usages: readonly Usage[]): LimitName | undefined =>
  usages
    .filter((usage) => LIMITS[usage.name].refusesClients && shareOf(usage) >= AT_LIMIT)
    .sort((a, b) => shareOf(b) - shareOf(a))[0]?.name;

/** `hit` are the limits that are known to have been reached, whatever their use is now. */
export function limitsToReport(
  usages: readonly Usage[],
  hit: readonly LimitName[],
  reported: readonly Limit[],
): readonly Limit[] {
  const measured = usages.flatMap((usage): readonly Limit[] => {
    const { name, used, max } = usage;
    const before = reported.find((limit) => limit.name === name);
    const reached = used >= max || hit.includes(name);
    const { warnAt } = LIMITS[name];
    const threshold = before === undefined ? warnAt : warnAt - Math.min(STEP, (1 - warnAt) / 2);
    if (!reached && shareOf(usage) < threshold) return [];
    const isSimilar =
      before?.reached === reached && before.max === max && Math.abs(used - (before.used ?? 0)) < STEP * max;
    return [isSimilar ? before : { name, reached, used, max }];
  });
  const unmeasured = [...new Set(hit)].filter((name) => !usages.some((usage) => usage.name === name));
  return [...measured, ...unmeasured.map((name) => ({ name, reached: true }))];
}

export interface Admission {
  readonly isRefusing: boolean;
  /** Consecutive attempts that contradict `isRefusing`. */
  readonly doubts: number;
}

export const ADMITTING: Admission = { isRefusing: false, doubts: 0 };

export interface Attempt {
  readonly reception: Reception;
  /** The server answers on an older connection, or is at a limit. Otherwise it may be frozen or shutting down. */
  readonly isAlive: boolean;
  readonly isAgentStarved: boolean;
}

export function nextAdmission(before: Admission, { reception, isAlive, isAgentStarved }: Attempt): Admission {
  if (reception === 'timedOut' && isAgentStarved) return before;
  const failed = isAlive && (reception === 'dropped' || reception === 'timedOut');
  if (failed === before.isRefusing) return { ...before, doubts: 0 };
  const doubts = before.doubts + 1;
  return doubts < (failed ? FAILURES_TO_REFUSE : SUCCESSES_TO_RECOVER)
    ? { ...before, doubts }
    : { isRefusing: failed, doubts: 0 };
}
