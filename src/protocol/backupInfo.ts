/** What an agent reports about one backup of any type. Times are Unix milliseconds. */
import { z } from 'zod';
import { SECOND } from '../base/units.ts';
import { backupOrigin } from './backupOrigin.ts';
import { databaseSettings } from './recordedSettings.ts';
import { flag, list, number, object, text } from './schema.ts';
import { type SnapshotMetadata, snapshotMetadata } from './snapshot.ts';

export const BACKUP_STATES = ['running', 'succeeded', 'failed', 'cancelled'] as const;

export const backupInfo = object({
  name: text,
  type: text,
  /** A backup without a recent heartbeat is `failed`. */
  state: z.enum(BACKUP_STATES),
  error: text.exactOptional(),
  /** Absent on the main storage. */
  profile: text.exactOptional(),
  /** Why a full restore of this successful backup would fail or differ from the source. */
  problem: text.exactOptional(),
  /** Why the last check of a snapshot's repository did not finish. */
  checkFailure: text.exactOptional(),
  sizeBytes: number,
  startedAt: number,
  finishedAt: number,
  restoreTo: number,
  mongodbVersion: text,
  fcv: text,
  replicaSets: list(object({ name: text, configServer: flag })),
  /** Absent in an inventory, and for a backup without a record. */
  settings: databaseSettings.exactOptional(),
  /** Only in the listing of a storage. A snapshot has it in its `source`. */
  origin: backupOrigin.exactOptional(),
  /** Present if `type` is `snapshot`. An inventory has none. */
  snapshot: snapshotMetadata.exactOptional(),
});
export type BackupInfo = z.output<typeof backupInfo>;

export const topologyOf = ({ replicaSets }: Pick<BackupInfo, 'replicaSets'>): string =>
  replicaSets
    .map(({ name }) => name)
    .sort()
    .join();

/** A snapshot in the form in which all backups are listed. */
export const snapshotBackup = ({ settings, ...snapshot }: SnapshotMetadata): BackupInfo => ({
  name: snapshot.name,
  type: 'snapshot',
  state: 'succeeded',
  sizeBytes: snapshot.addedBytes,
  startedAt: snapshot.startedAt,
  finishedAt: snapshot.finishedAt,
  restoreTo: snapshot.cluster?.restoreTo ?? snapshot.lastWrite.seconds * SECOND,
  mongodbVersion: snapshot.mongodbVersion,
  fcv: snapshot.fcv,
  replicaSets: snapshot.cluster?.parts.map(({ replicaSet, shardIndex }) => ({
    name: replicaSet,
    configServer: shardIndex === undefined,
  })) ?? [{ name: snapshot.replicaSet, configServer: false }],
  snapshot,
  ...(settings && { settings }),
});
