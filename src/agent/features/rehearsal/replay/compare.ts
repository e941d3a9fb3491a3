/** Compares one sample's outcomes before and after the change. */
import type { FindingKind, UncomparedReason } from '../../../../model/kinds/rehearsalReport.ts';
import { type Baseline, type Completed, type Outcome, sameDigests } from './outcomes.ts';
import type { Traits } from './prepare.ts';

export const WORK_FACTOR = 2;
/** A smaller difference in documents or keys costs too little to report. */
const MIN_DIFFERENCE = 100;
const MIN_SORTED = 1_000;
/** Without counters, a sample must be this much faster than the time limit to count as different. */
const TIME_FACTOR = 5;

export interface Comparison {
  readonly differences: readonly FindingKind[];
  /** Why the result, or for WorkNotCounted the work, was not compared. */
  readonly uncompared?: UncomparedReason;
  readonly work?: { readonly before: number; readonly after: number };
}

const uncompared = (reason: UncomparedReason): Comparison => ({ differences: [], uncompared: reason });

const isTooLarge = (outcome: Outcome): boolean => outcome.kind === 'skipped' && outcome.reason === 'TooLarge';

/** The time for its run or its variant was used up. */
export const wasNotRun = (outcome: Outcome): boolean =>
  outcome.kind === 'skipped' && outcome.reason === 'TimeLimit';

export function compareSample({ first, second, traits }: Baseline, after: Outcome): Comparison {
  const isRead = traits?.isWrite === false;
  if (after.kind === 'failed' && (first.kind === 'timedOut' || isTooLarge(first)))
    return { differences: ['NewError'] };
  if (after.kind === 'completed' && isRead && isTooLarge(first)) return { differences: ['ResultChanged'] };
  if (first.kind === 'skipped') return uncompared(first.reason);
  if (wasNotRun(after)) return uncompared('TimeLimit');
  if (first.kind === 'timedOut') {
    const isFast = after.kind === 'completed' && TIME_FACTOR * after.millis <= first.millis;
    return { differences: isFast ? ['LessWork'] : [], uncompared: 'TimeLimit' };
  }
  if (first.kind === 'failed' || second.kind === 'failed' || traits === null) {
    if (first.kind !== second.kind) return uncompared('Nondeterministic');
    // Another error code is no new failure.
    return after.kind === 'completed' ? { differences: ['ErrorGone'] } : uncompared('FailsBefore');
  }
  if (after.kind === 'failed') return { differences: ['NewError'] };
  if (second.kind === 'timedOut') return uncompared('TimeLimit');
  if (after.kind === 'timedOut') return { differences: ['MoreWork'] };
  if (second.kind === 'skipped') return uncompared(second.reason);
  if (after.kind === 'completed') return compareCompleted(first, second, after, traits);
  if (after.reason === 'KeyTaken') return uncompared(after.reason);
  return { differences: [isRead && isTooLarge(after) ? 'ResultChanged' : 'NewError'] };
}

function compareCompleted(first: Completed, second: Completed, after: Completed, traits: Traits): Comparison {
  // A random result still takes comparable work.
  const result = traits.volatile ? 'unknown' : compareResults(first, second, after, traits);
  const work = traits.workCounted ? compareWork(first, second, after) : null;
  const differences = [
    ...(result === 'same' || result === 'unknown' ? [] : [result]),
    ...(work?.differences ?? []),
  ];
  // Only the reference form shows what a write stores, and that other documents are an equally valid choice.
  const needsReference =
    (traits.isWrite && first.reference !== undefined) ||
    (result === 'UnspecifiedOrder' && first.result.content !== after.result.content);
  if (result === 'unknown' || (needsReference && after.reference === undefined))
    return { ...work, differences, uncompared: 'Nondeterministic' };
  return { ...work, differences, ...(work === null && { uncompared: 'WorkNotCounted' }) };
}

function compareResults(
  first: Completed,
  second: Completed,
  after: Completed,
  { orderDependent, grouped }: Traits,
): 'same' | 'unknown' | 'ResultChanged' | 'UnspecifiedOrder' {
  const repeats = sameDigests(first.result, second.result);
  const referenceRepeats =
    first.reference && second.reference ? sameDigests(first.reference, second.reference) : repeats;
  const reference =
    first.reference && after.reference && referenceRepeats
      ? sameDigests(first.reference, after.reference)
      : null;
  if (reference === false) return 'ResultChanged';
  if (!repeats)
    return reference || (referenceRepeats && sameDigests(first.result, after.result)) ? 'same' : 'unknown';
  if (sameDigests(first.result, after.result)) return 'same';
  if (!orderDependent) return 'ResultChanged';
  const samePlan = first.work?.plan === after.work?.plan;
  if (reference) {
    // Ties may come in any order, and groups come in another order in each process.
    return first.result.content === after.result.content || (grouped && samePlan)
      ? 'same'
      : 'UnspecifiedOrder';
  }
  if (first.documents !== after.documents) return 'ResultChanged';
  if (grouped) return 'unknown';
  return samePlan && first.result.content !== after.result.content ? 'ResultChanged' : 'UnspecifiedOrder';
}

/** An index scan that fetches each document counts once. */
const examined = ({ work }: Completed): number => Math.max(work?.docsExamined ?? 0, work?.keysExamined ?? 0);

const exceeds = (more: number, less: number): boolean =>
  more >= WORK_FACTOR * less && more - less >= MIN_DIFFERENCE;

function compareWork(first: Completed, second: Completed, after: Completed): Comparison | null {
  if (!first.work || !second.work || !after.work) return null;
  const [before, now] = [[examined(first), examined(second)], examined(after)];
  const work = { before: examined(first), after: now };
  if (exceeds(now, Math.max(...before))) return { differences: ['MoreWork'], work };
  if (exceeds(Math.min(...before), now)) return { differences: ['LessWork'], work };
  const isNewSort = after.work.sortsInMemory && !first.work.sortsInMemory && after.documents >= MIN_SORTED;
  return { differences: isNewSort ? ['NewSort'] : [], work };
}
