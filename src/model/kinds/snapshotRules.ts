/** What a snapshot requires of its database and its storage. */
import { seriesOf } from '../series.ts';

export const notEncryptedText = (storage: string, what: string): string =>
  `the password of BackupStorage ${storage} encrypts only snapshots, and not ${what}`;

export const noPasswordText = (storage: string): string =>
  `snapshots are encrypted, and BackupStorage ${storage} has no password; set its spec.encryption.passwordSecretKeyRef`;

/** A restore edits the sharding metadata, whose layout differs between release series. */
const SHARDED_SERIES: readonly string[] = ['8.0'];

export const shardedSnapshotProblem = (version: string): string | null =>
  SHARDED_SERIES.includes(seriesOf(version) ?? '')
    ? null
    : `snapshots of a sharded cluster need MongoDB ${SHARDED_SERIES.join(' or ')}, and this one has ${version}`;
