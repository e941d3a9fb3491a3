/** What a snapshot requires of its database and its storage. */

export const notEncryptedText = (storage: string, what: string): string =>
  `the password of BackupStorage ${storage} encrypts only snapshots, and not ${what}`;

export const noPasswordText = (storage: string): string =>
  `snapshots are encrypted, and BackupStorage ${storage} has no password; set its spec.encryption.passwordSecretKeyRef`;

export const SHARDED_SNAPSHOT =
  'a snapshot copies one replica set, and the copies of several shards would not be consistent with each other; use type logical for a sharded cluster';
