import type { DesiredUser } from '../types.ts';

export type UserStep =
  | { readonly kind: 'reconcileSystemUsers'; readonly replicaSet: string; readonly via: string }
  | { readonly kind: 'applyUser'; readonly via: string; readonly user: DesiredUser; readonly hash: string }
  | {
      readonly kind: 'dropUser';
      readonly via: string;
      readonly username: string;
      readonly db: string;
      readonly uid: string;
    }
  /** Generates new passwords for system users and stores them beside the current ones. */
  | { readonly kind: 'stageLogins'; readonly users: readonly string[] }
  /** Sends an agent the credentials for this phase of the rotation, without a restart. */
  | { readonly kind: 'giveLogins'; readonly member: string; readonly configVersion: number }
  /** Sets the staged passwords on one replica set. */
  | {
      readonly kind: 'rotateUsers';
      readonly replicaSet: string;
      readonly via: string;
      readonly users: readonly string[];
    }
  /** Makes the staged passwords the current ones. */
  | { readonly kind: 'keepLogins'; readonly users: readonly string[] };
