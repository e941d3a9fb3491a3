import type { PlannerInput } from '../planner.ts';
import type { State } from '../types.ts';
import type { EndedOperation, OperationRequest, RunningOperation } from './types.ts';

export type Begun = Pick<RunningOperation, 'members' | 'work'>;

/** An operation's progress in one observation. `ended` is its result, if it has finished. */
export interface Progress {
  readonly completed: readonly string[];
  readonly ended: Pick<EndedOperation, 'state' | 'message'> | null;
  /** The state to continue with, if ending the operation changes it. */
  readonly left?: State;
  /** Override the current member and percentage that are derived from `completed`. */
  readonly current?: string;
  readonly percent?: number;
}

/**
 * The pure rules of one operation type. They only validate and track progress; planners do the work from
 * `State.operation`, under the usual guards. Progress is persisted, so it survives a crash.
 */
export interface OperationRule {
  /** Why the operation is impossible, or null. It then fails without changing anything. */
  readonly refuse: (input: PlannerInput, request: OperationRequest) => string | null;
  /** Why the operation must stay Waiting, or null. By default, it waits for a settled cluster. */
  readonly waitFor?: (input: PlannerInput, request: OperationRequest) => string | null;
  /** The operation repairs damage, so it starts beside a running one. */
  readonly isRepair?: (input: PlannerInput, request: OperationRequest) => boolean;
  /** Fixes the operation's parameters and returns the updated state. */
  readonly begin: (
    input: PlannerInput,
    request: OperationRequest,
  ) => { readonly begun: Begun; readonly state: State };
  readonly progress: (input: PlannerInput, operation: RunningOperation) => Progress;
  /**
   * The state after cancelling, or the reason why cancelling is unsafe now; null while an accepted cancellation is under way.
   * By default, nothing is undone.
   */
  readonly cancel?: (input: PlannerInput, operation: RunningOperation) => State | string | null;
  /** Refused during an adoption: it would shut out the external members, or stop the members that they depend on. */
  readonly afterAdoption?: true;
}

/** Finds the rule of any feature's operation. */
export interface OperationRules {
  readonly forRequest: (input: PlannerInput, request: OperationRequest) => OperationRule | undefined;
  readonly forRunning: (operation: RunningOperation) => OperationRule | undefined;
}
