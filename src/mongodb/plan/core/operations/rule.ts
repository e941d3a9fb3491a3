import type { OperationType } from '../../../../model/index.ts';
import type { OperationKind } from '../../../../protocol/concurrency.ts';
import type { PlannerInput } from '../planner.ts';
import type { State } from '../types.ts';
import type {
  EndedOperation,
  OperationRequest,
  Requested,
  Running,
  RunningOperation,
  WorkKind,
} from './types.ts';

/** An operation's progress in one observation. `ended` is its result, if it has finished. */
export interface Progress {
  readonly completed?: readonly string[];
  readonly ended?: Pick<EndedOperation, 'state' | 'message'>;
  /** The state to continue with, if ending the operation changes it. */
  readonly left?: State;
  /** Override the current member and percentage that are derived from `completed`. */
  readonly current?: string;
  readonly percent?: number;
}

export const RUNNING: Progress = {};
export const ended = (state: EndedOperation['state'], message: string): Progress => ({
  ended: { state, message },
});

/**
 * The pure rules of one operation type. They only validate and track progress; planners do the work from
 * `State.operation`, under the usual guards. Progress is persisted, so it survives a crash.
 */
export interface OperationRule<Type extends OperationType = OperationType, Kind extends WorkKind = WorkKind> {
  /** Says that the database is already as requested, or returns null. When its turn comes, the operation then succeeds without doing anything. */
  reached?(input: PlannerInput, request: Requested<Type>): string | null;
  /** Why the operation is impossible, or null. It then fails without changing anything. */
  refuse?(input: PlannerInput, request: Requested<Type>): string | null;
  /** Why the operation must stay Waiting, or null. Its waits for other work are in `protocol/concurrency.ts`. */
  waitFor?(input: PlannerInput, request: Requested<Type>): string | null;
  /** The request's row in that table. By default, its type. */
  kind?(input: PlannerInput, request: Requested<Type>): OperationKind;
  /** Fixes the operation's parameters and target members, and may update the state. */
  begin(
    input: PlannerInput,
    request: Requested<Type>,
  ): { readonly work: Running<Kind>['work']; readonly members?: readonly string[]; readonly state?: State };
  progress(input: PlannerInput, operation: Running<Kind>): Progress;
  /**
   * The state after cancelling, or the reason why cancelling is unsafe now; null while an accepted cancellation is under way.
   * By default, nothing is undone.
   */
  cancel?(input: PlannerInput, operation: Running<Kind>): State | string | null;
}

/** Finds the rule of any feature's operation. */
export interface OperationRules {
  readonly forRequest: (input: PlannerInput, request: OperationRequest) => OperationRule | undefined;
  readonly forRunning: (operation: RunningOperation) => OperationRule | undefined;
}
