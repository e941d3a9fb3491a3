/** The input and result of a lock request. */
import type { Millis } from '../../base/units.ts';
import { PRIORITY_RANGE } from '../../model/index.ts';
import { refuse } from './rules/context.ts';
import type { Action, Code, Entry, Mode, Pending, Permission, Refusal } from './types.ts';

/** The actions of an atomic request (`partial: false`) are granted together or not at all. */
export interface RequestInput {
  readonly uid?: string | null;
  readonly owner: string;
  readonly description?: string;
  readonly mode: Mode;
  readonly priority?: number;
  readonly partial: boolean;
  readonly maxInFlight?: number;
  readonly duration?: Millis | null;
  readonly ignoreTenants?: boolean;
  readonly evict?: boolean;
  readonly stepDown?: boolean;
  readonly stallsWrites?: true;
  readonly hold?: Entry['hold'];
  readonly compat?: boolean;
  readonly actions: readonly { readonly action: Action; readonly at: readonly [number, number] }[];
  /** Queue the actions that cannot be granted now. */
  readonly schedule: boolean;
  readonly dry?: boolean;
}

/** The result of evaluating a request once. */
export interface LockResult {
  readonly code: Code;
  /** The new locks, in evaluation order. */
  readonly granted: readonly Permission[];
  /** In request order. */
  readonly pending: readonly Pending[];
  /** The first refusal. */
  readonly refusal: Refusal | null;
  /** When to retry; null if an action was granted or none is pending. */
  readonly retryAt: Millis | null;
  readonly entry: Entry | null;
}

/** An error message if the priority is invalid. */
export function priorityProblem(priority: number, enabled: boolean): string | null {
  if (!Number.isInteger(priority) || priority < PRIORITY_RANGE.least || priority > PRIORITY_RANGE.most)
    return `priority ${priority} is not a whole number from ${PRIORITY_RANGE.least} to ${PRIORITY_RANGE.most}`;
  return priority !== 0 && !enabled ? 'priorities are disabled; omit the priority' : null;
}

/** Makes an owner's name safe for ids, which users paste into shells. */
export const slug = (owner: string): string => owner.replace(/[^\w.@-]+/g, '-');

/** The sequence number at the end of an id. */
export const numberOf = (id: string): number => Number(/-(\d+)$/.exec(id)?.[1] ?? 0);

export const inOrder = (pending: readonly Pending[]): readonly Pending[] =>
  [...pending].sort((a, b) => a.at[0] - b.at[0] || a.at[1] - b.at[1]);

export const disabledRefusal = (): Refusal =>
  refuse(
    'ERROR_TEMP',
    'Disabled',
    'maintenance is switched off: no new locks are granted until it is switched on',
  );

export const refused = (refusal: Refusal, retryAt: Millis | null = null): LockResult => ({
  code: refusal.code,
  granted: [],
  pending: [],
  refusal,
  retryAt,
  entry: null,
});
