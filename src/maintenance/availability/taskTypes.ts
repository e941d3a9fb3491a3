/** The requests and replies of the task operations. */
import type { Millis } from '../../base/units.ts';
import type { Compat } from './compat.ts';
import type { Action, Entry, Mode, ReasonCode, Refusal } from './types.ts';

/** YDB's operation status. REST maps it to error codes. */
export type TaskStatus = 'SUCCESS' | 'BAD_REQUEST' | 'UNSUPPORTED' | 'UNAVAILABLE' | 'INTERNAL_ERROR';

export interface TaskSpec {
  readonly uid: string;
  readonly owner: string;
  readonly description: string;
  /** Null if the client sent no valid mode. */
  readonly mode: Mode | null;
  readonly priority: number;
  readonly dryRun: boolean;
  readonly maxInFlight: number;
  /** Primaries step down before their locks are granted. */
  readonly stepDown?: boolean;
  readonly groups: readonly (readonly Action[])[];
}

export interface TaskOptions {
  readonly compat?: Compat;
  /** Whether smart mode is allowed. */
  readonly smart?: boolean;
  /** Whether one group may hold several actions. */
  readonly composite?: boolean;
  readonly priorities?: boolean;
  /** Evaluate a dry run as if maintenance were switched on. */
  readonly ignoreSwitch?: boolean;
  /** Whether the service that reverts drains and cordons is reachable. */
  readonly tabletsReachable?: boolean;
}

/** One action in a reply. */
export interface ActionView {
  readonly action: Action;
  readonly status: 'PENDING' | 'PERFORMED' | 'IN_PROGRESS';
  /** Null if the action was not evaluated. */
  readonly reason: ReasonCode | 'OK' | null;
  readonly details: string;
  readonly deadline: Millis | null;
  /** The lock id; null while the action is pending, and in a dry run. */
  readonly id: string | null;
  readonly at: readonly [group: number, action: number];
  readonly refusal: Refusal | null;
}

export type FailureCause = 'NotFound' | 'AlreadyExists';

export interface TaskReply {
  readonly status: TaskStatus;
  readonly issues: readonly string[];
  /** Refines BAD_REQUEST, which is all that YDB's API tells. */
  readonly cause?: FailureCause | undefined;
  readonly uid: string;
  /** The actions, by group. */
  readonly groups: readonly (readonly ActionView[])[];
  readonly retryAfter: Millis | null;
  /** This call granted an action. */
  readonly granted?: boolean;
  readonly createTime: Millis | null;
  readonly lastRefreshTime: Millis | null;
  /** Null if the task does not exist. */
  readonly entry: Entry | null;
}
