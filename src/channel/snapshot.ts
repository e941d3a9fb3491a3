/** Schemas of the snapshot messages. */

import { z } from 'zod';
import { databaseSettingsSchema } from '../model/kinds/databaseSettings.ts';
import type { SnapshotMetadata, SnapshotProgress, SnapshotSource } from '../protocol/snapshot.ts';
import { number, object, text } from './wire.ts';

/** Used as a file name and as a restic tag. */
export const snapshotName = text.regex(/^snapshot-[\w-]+$/);

export const snapshotSource: z.ZodType<SnapshotSource> = object({
  uid: text,
  name: text,
  type: z.enum(['Standalone', 'ReplicaSet']),
  fileLayout: z.record(text, text),
});

const time = number.min(0).max(8e15);

/** Also parses the file in a storage. */
export const snapshotMetadata: z.ZodType<SnapshotMetadata> = object({
  name: snapshotName,
  id: text.regex(/^[0-9a-f]{64}$/),
  path: text.startsWith('/'),
  lastWrite: object({ seconds: z.uint32(), increment: z.uint32(), term: z.int() }),
  mongodbVersion: text,
  fcv: text,
  replicaSet: text,
  member: text,
  source: snapshotSource,
  settings: databaseSettingsSchema.exactOptional(),
  restoredBytes: number,
  addedBytes: number,
  lockedMillis: number,
  startedAt: time,
  finishedAt: time,
});

export const snapshotProgress: z.ZodType<SnapshotProgress> = object({
  stage: z.enum(['copying', 'awaitingLock', 'locked', 'confirming']),
  doneBytes: number,
  totalBytes: number,
});
