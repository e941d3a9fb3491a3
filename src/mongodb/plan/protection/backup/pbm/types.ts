/** PBM's part of the backup planner's state, jobs and steps. */
import type { Millis } from '../../../../../base/units.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';

export interface PbmConfig {
  readonly storage: string;
  readonly revision: string;
  readonly pitr: { readonly enabled: boolean; readonly oplogSpanMin: number; readonly compression: string };
  /** The storage's keys are in the members' key file, and not in the database. */
  readonly keyFile?: true;
  readonly oplogOnly?: true;
  /** With `oplogOnly`, so that the saved oplog of a new shard is begun before its first snapshot. */
  readonly shards?: number;
}

/** A job that configures PBM or deletes its data, as it is stored: without its secrets. */
export type PbmTask =
  | {
      readonly kind: 'configure';
      readonly config: PbmConfig;
      readonly resync: boolean;
      readonly oplogOnly?: { readonly restart: boolean; readonly base?: string };
    }
  | { readonly kind: 'addProfile'; readonly name: string; readonly revision: string; readonly keyFile?: true }
  | { readonly kind: 'removeProfile'; readonly name: string }
  | { readonly kind: 'deleteBackup'; readonly name: string }
  | { readonly kind: 'deletePitr'; readonly olderThan: Millis; readonly snapshot?: true };

/** The storage whose S3 keys the members give to PBM in a file. */
export interface KeyFile {
  readonly namespace: string;
  readonly storage: string;
  readonly fingerprint: string | null;
}

export interface PbmState {
  readonly keyFile?: KeyFile | undefined;
  /** By storage, the fingerprint of the S3 keys that PBM has had in the database. Absent in the state of 0.7.0. */
  readonly exposedKeys?: Readonly<Record<string, string>>;
  /** The database needs no PBM. With `hasKeys`, PBM's collections still have its config, which can include a storage's keys. */
  readonly withoutPbm?: 'hasKeys' | 'clean';
  readonly applied: { readonly config: PbmConfig; readonly at: Millis } | null;
  /** Storage name to the `configRevision` of its profile. */
  readonly profiles: Readonly<Record<string, string>>;
  readonly oplogPrunedTo: Millis;
  /** Every backup that PBM started up to this time has had a Backup object. */
  readonly cataloguedUntil?: Millis;
}

export type PbmStep =
  /** Sets aside the PBM configuration of an adopted replica set. */
  | { readonly kind: 'claimPbm'; readonly via: string; readonly replace: boolean }
  | { readonly kind: 'removeStorageKeys'; readonly via: string }
  | { readonly kind: 'adoptBackup'; readonly storage: string; readonly backup: BackupInfo };
