import type { Millis } from '../../../../base/units.ts';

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

/** A MongoDBUser that refers to this cluster. */
export interface DesiredUser {
  readonly uid: string;
  readonly name: string;
  readonly username: string;
  readonly db: string;
  readonly roles: readonly { readonly role: string; readonly db: string }[];
  /** The optional `createUser` fields that the document sets; absent if it sets none. */
  readonly options?: Readonly<Record<string, unknown>>;
  /** The document cannot be applied as it is, so the database user stays unchanged. */
  readonly skipped?: boolean;
  /** The secret that holds the password. Its fingerprint detects changes. */
  readonly passwordRef: string | null;
  readonly passwordFingerprint: string | null;
  /** The connection string secret, if the document names one. */
  readonly connectionSecret?: string;
  /** The document does not ask to take over a user that exists without Belay. */
  readonly keepOther?: true;
  /** A lock-out has revoked these credentials, so `options` allow no login. */
  readonly lockedOut?: true;
  readonly deleting: boolean;
}

/** A MongoDBUser as last applied to the database. */
export interface AppliedUser {
  readonly uid: string;
  readonly username: string;
  readonly db: string;
  /** The connection string secret, if the document named one. */
  readonly connectionSecret?: string;
  /** Names of the options that Belay may have set. They are reset when the document omits them. */
  readonly options?: readonly string[];
  /** Recorded only for the users of the MCP server. */
  readonly grant?: Pick<DesiredUser, 'roles' | 'passwordRef'>;
  /**
   * Belay may not have created the user. After a lost reply, the generated password in `passwordRef` proves that it did.
   * `other`: the user was found with another password.
   */
  readonly unproven?: { readonly passwordRef: string | null; readonly other?: true };
  /**
   * Data from before `since` may have another password. Absent if a release before 0.4.0 last applied the user.
   * `revoked`: this state was restored, and the password was replaced after the state's backup.
   */
  readonly password?: {
    readonly fingerprint: string | null;
    readonly since: Millis;
    readonly revoked?: true;
  };
  /** Fingerprint of the applied user; `UNCONFIRMED` until a reply confirms it. */
  readonly hash: string;
}
