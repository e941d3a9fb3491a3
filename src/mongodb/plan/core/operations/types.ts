/** An Operation while it waits, runs and has ended. */

import type { Millis } from '../../../../base/units.ts';
import type { OperationSpec, OperationType } from '../../../../model/index.ts';
import type { OpTime } from '../../../../protocol/oplogRanges.ts';
import type { TtlProgress } from '../../../../protocol/recovery.ts';
import type { CompactionWork } from '../../changes/compaction/types.ts';
import type { DataMoveWork } from '../../changes/dataMove/types.ts';

/** An unfinished Operation that targets this cluster. */
export interface OperationRequest {
  readonly uid: string;
  readonly name: string;
  readonly spec: OperationSpec;
  readonly createdAt: Millis;
  readonly cancelRequested: boolean;
  readonly requestedBy?: string;
}

export interface ForcedSet {
  readonly replicaSet: string;
  /** The surviving members' hosts, newest write first. `via` is the first of them. */
  readonly keep: readonly string[];
  readonly via: string;
}

/** An operation's parameters and progress. The parameters are fixed when it starts. */
export type OperationWork =
  /** `told`: a router confirmed the change. */
  | { readonly kind: 'SwitchBalancer'; readonly enabled: boolean; readonly told: boolean }
  | { readonly kind: 'Restart' }
  /** A Restart of frozen members, with their process ids. */
  | { readonly kind: 'Kill'; readonly pids: Readonly<Record<string, number>> }
  | { readonly kind: 'Resync' }
  | CompactionWork
  | DataMoveWork
  | { readonly kind: 'ResumeExpiry' }
  /** A ResumeExpiry of one restore's collections. `advancedAt`: when it began, or an agent last reported `progress`. */
  | {
      readonly kind: 'SetTtls';
      readonly restore: string;
      readonly progress?: TtlProgress;
      readonly advancedAt: Millis;
    }
  | { readonly kind: 'AcceptDataLoss' }
  | { readonly kind: 'Patch' }
  /** The progress is in `State.adoption`. */
  | { readonly kind: 'Adoption' }
  | {
      readonly kind: 'Cutover';
      readonly timeoutMillis: Millis;
      readonly force: boolean;
      readonly waitsForClients?: true;
    }
  | { readonly kind: 'RestartMigration' }
  /** `sentAt`: when the last attempt began. */
  | { readonly kind: 'Switchover'; readonly sentAt: Millis | null; readonly attempts: number }
  | { readonly kind: 'RotateKeyfile' }
  /** A Replace in pods. */
  | { readonly kind: 'ReplaceVolume'; readonly hostname: string }
  /** `before`: the members' certificate fingerprints at the start. */
  | { readonly kind: 'RotateTLS'; readonly before: Readonly<Record<string, string | null>> }
  /**
   * `staged`: new passwords exist. `begun`: the database may have them. `sets`: the replica sets that have them.
   * `kept`: they are now the current passwords.
   */
  | {
      readonly kind: 'RotateUsers';
      readonly users: readonly string[];
      readonly staged: boolean;
      readonly begun: boolean;
      readonly sets: readonly string[];
      readonly kept: boolean;
      /** Present if the users' connections end too: the members and routers that have not confirmed that. */
      readonly unconfirmed?: readonly string[];
    }
  /** The placement constraints are in the new member's `replacement`. */
  | { readonly kind: 'Replace'; readonly substitute: string }
  /** `told`: one set name for each command that succeeded. `toldAt`: when the last one did. */
  | {
      readonly kind: 'RaiseFCV';
      readonly version: string;
      readonly told: readonly string[];
      readonly toldAt?: Millis;
    }
  | (ForcedSet & {
      readonly kind: 'ForceReconfig';
      /** The other replica sets that have lost their majority. */
      readonly others?: readonly ForcedSet[];
      /** By replica set, where the survivors' oplog ended when the command was sent. */
      readonly last?: Readonly<Record<string, OpTime>>;
      /** When the command was last sent. Members report the new primary before the new configuration. */
      readonly sentAt: Millis | null;
    })
  /** `told`: the generation in which `spec.suspend` was set; null until then. */
  | { readonly kind: 'Suspension'; readonly suspend: boolean; readonly told: number | null };

export interface RunningOperation {
  readonly uid: string;
  readonly name: string;
  readonly type: OperationType;
  readonly startedAt: Millis;
  /** The target members. */
  readonly members: readonly string[];
  readonly completed: readonly string[];
  readonly work: OperationWork;
}

/** A request of this type, and a running operation with this kind of work. */
export type Requested<Type extends OperationType> = OperationRequest & {
  readonly spec: { readonly type: Type };
};
export type Running<Kind extends WorkKind> = RunningOperation & { readonly work: { readonly kind: Kind } };
export type WorkKind = OperationWork['kind'];

export interface EndedOperation {
  readonly uid: string;
  readonly state: 'Succeeded' | 'Failed' | 'Cancelled';
  readonly message: string;
  readonly startedAt: Millis | null;
  readonly finishedAt: Millis;
  readonly completed: readonly string[];
}
