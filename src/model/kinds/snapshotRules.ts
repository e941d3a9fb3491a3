/** What a snapshot requires of its database and its storage. */

export const noPasswordText = (storage: string): string =>
  `snapshots are encrypted, and BackupStorage ${storage} has no password; set its spec.encryption.passwordSecretKeyRef`;
