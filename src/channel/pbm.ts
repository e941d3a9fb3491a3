/** Schemas of the PBM and storage messages. */

import { z } from 'zod';
import { clusterSettingsSchema, databaseSettingsSchema } from '../model/kinds/databaseSettings.ts';
import type {
  PbmFacts,
  PbmGoal,
  PbmJob,
  PbmStorage,
  StorageCommand,
  StorageResult,
} from '../protocol/pbm.ts';
import type { SnapshotRepository } from '../protocol/snapshot.ts';
import { snapshotMetadata, snapshotName, snapshotProgress, snapshotSource } from './snapshot.ts';
import { flag, list, number, object, secretText, text, union } from './wire.ts';

const optionalText = text.exactOptional();
const login = object({ user: text, db: text, password: secretText });
/** Used as a command-line argument and as a file name. */
const name = text.regex(/^\w[\w:.-]*$/);

export const pbmGoal: z.ZodType<PbmGoal> = object({
  version: number,
  run: flag,
  login,
  nextLogin: login.exactOptional(),
  storageCaPem: optionalText,
  storagePaths: list(text.startsWith('/')).exactOptional(),
  storageMarkers: list(object({ path: text, file: text.startsWith('/'), main: flag })).exactOptional(),
  physicalRestore: flag.exactOptional(),
});

export const storage = union<PbmStorage, 'type'>('type', {
  filesystem: object({ path: text.startsWith('/'), marker: text.startsWith('/').exactOptional() }),
  s3: object({
    bucket: text,
    region: text,
    prefix: text,
    endpointUrl: optionalText,
    forcePathStyle: flag,
    client: z.literal('minio').exactOptional(),
    insecureSkipTLSVerify: flag.exactOptional(),
    caPem: optionalText,
    credentials: object({ accessKeyId: secretText, secretAccessKey: secretText }).exactOptional(),
    serverSideEncryption: object({ algorithm: text, kmsKeyId: optionalText }).exactOptional(),
  }),
});

const snapshotRepository: z.ZodType<SnapshotRepository> = object({ storage, password: secretText });
const snapshots = object({ password: secretText.exactOptional() }).exactOptional();

export const pbmJob = union<PbmJob>('kind', {
  snapshot: object({
    name: snapshotName,
    repository: snapshotRepository,
    source: snapshotSource,
    interrupts: flag,
    readData: flag,
  }),
  configure: object({
    storage,
    pitr: object({ enabled: flag, oplogSpanMin: number.exactOptional(), compression: optionalText }),
    resync: flag.exactOptional(),
    oplogOnly: object({ restart: flag, base: name.exactOptional() }).exactOptional(),
  }),
  setPitr: object({ enabled: flag, saveRest: flag.exactOptional() }),
  addProfile: object({ name, storage }),
  removeProfile: object({ name }),
  resync: object({ profile: name.exactOptional() }),
  backup: object({
    type: z.enum(['logical', 'physical']),
    profile: name.exactOptional(),
    compression: optionalText,
  }),
  deleteBackup: object({ name }),
  deletePitr: object({ olderThan: number.exactOptional(), snapshot: flag.exactOptional() }),
  restore: object({
    backup: name,
    time: number.exactOptional(),
    namespaces: list(text).exactOptional(),
    remap: z.record(text, text).exactOptional(),
    physical: storage.exactOptional(),
    skipChecks: flag.exactOptional(),
  }),
});

export const storageCommand = union<StorageCommand>('kind', {
  check: object({ storage }),
  marker: object({
    storage,
    name: text.regex(/^\.belay-storage-[\w-]+$/),
    action: z.enum(['read', 'write', 'remove']),
  }),
  list: object({ storage, snapshots }),
  verify: object({
    storage,
    backup: name,
    time: number.exactOptional(),
    namespaces: list(text).exactOptional(),
    skipChecks: flag.exactOptional(),
  }),
  deleteBackup: object({ storage, snapshots, backup: name }),
  purge: object({ storage, snapshots }),
});

const STATES = ['running', 'succeeded', 'failed', 'cancelled'] as const;
const ranges = list(object({ start: number, end: number, endReason: optionalText }));
const backup = object({
  name: text,
  type: text,
  state: z.enum(STATES),
  error: optionalText,
  profile: optionalText,
  problem: optionalText,
  sizeBytes: number,
  startedAt: number,
  finishedAt: number,
  restoreTo: number,
  mongodbVersion: text,
  fcv: text,
  replicaSets: list(object({ name: text, configServer: flag })),
  settings: databaseSettingsSchema.exactOptional(),
  snapshot: snapshotMetadata.exactOptional(),
});

const node = object({ replicaSet: text, host: text, ok: flag, error: optionalText });
const pitr = object({
  enabled: flag,
  running: flag,
  error: optionalText,
  ranges,
  unchecked: flag.exactOptional(),
});

export const pbmFacts: z.ZodType<PbmFacts> = object({
  goalVersion: number,
  acknowledged: number,
  agent: z.enum(['stopped', 'installing', 'starting', 'running', 'failed']),
  message: text,
  version: text.nullable(),
  unconfined: optionalText,
  unmounted: list(text).exactOptional(),
  requests: list(
    object({
      id: text,
      state: z.enum([...STATES, 'unknown']),
      startedAt: number,
      finishedAt: number.exactOptional(),
      name: optionalText,
      message: text,
      backup: backup.exactOptional(),
      settings: clusterSettingsSchema.exactOptional(),
      progress: snapshotProgress.exactOptional(),
    }),
  ),
  inventory: object({
    storage: text.nullable(),
    profiles: list(text),
    resharding: flag.exactOptional(),
    nodes: list(node),
    operations: list(object({ type: text, replicaSet: text, stale: flag })),
    backups: list(backup),
    pitr,
  }).nullable(),
});

/** PBM's errors have no codes. They are classified on receipt, which also covers older agents. */
export function classifyPbmErrors(facts: PbmFacts): PbmFacts {
  const { inventory } = facts;
  if (inventory === null) return facts;
  const nodes = inventory.nodes.map((each) =>
    each.error?.includes('not initialized') ? { ...each, storageEmptied: true } : each,
  );
  const needsBase = /insufficient range|backup is required/.test(inventory.pitr.error ?? '');
  return {
    ...facts,
    inventory: { ...inventory, nodes, pitr: { ...inventory.pitr, ...(needsBase && { needsBase }) } },
  };
}

export const storageResult: z.ZodType<StorageResult> = z.discriminatedUnion('ok', [
  object({
    ok: z.literal(true),
    found: list(object({ prefix: text, backups: list(backup), ranges })),
    namespaces: z.array(text).exactOptional(),
    uuids: z.record(text, text).exactOptional(),
    marker: object({ present: flag, mounted: flag }).exactOptional(),
  }),
  object({
    ok: z.literal(false),
    code: z.enum([
      'StorageUnavailable',
      'StorageAccessDenied',
      'StorageNotMounted',
      'BackupIncomplete',
      'OplogMissing',
    ]),
    pending: flag.exactOptional(),
    message: text,
  }),
]);
