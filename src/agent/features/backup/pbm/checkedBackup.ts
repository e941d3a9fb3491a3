/** Takes a backup, checks that it can be restored, and writes its settings record and its manifest. */

import type { MongoClient, Timestamp } from 'mongodb';
import { largeDocuments, repairDumpIndex } from '../../../../backup/pbm/dump/dumps.ts';
import { removeDuplicates } from '../../../../backup/pbm/dump/duplicates.ts';
import { requireMetadata, sizesOf } from '../../../../backup/pbm/layout.ts';
import {
  changeManifest,
  type Manifest,
  readManifest,
  writeManifest,
} from '../../../../backup/pbm/manifest.ts';
import type { BackupMetadata } from '../../../../backup/pbm/metadata.ts';
import type { Corrections } from '../../../../backup/pbm/replay/corrections.ts';
import { inspectRestore, isRefusal, refuseSkipped } from '../../../../backup/pbm/replay/inspect.ts';
import type { StorageFiles } from '../../../../backup/storage/files.ts';
import { liveCollections, liveIndexes } from '../../../../collections/liveCatalog.ts';
import { RawDocument } from '../../../../collections/rawDocument.ts';
import { ignoreRefusal, timeLimit } from '../../../../driver/command.ts';
import { readRecord, systemUserPrefixOf, unlessRefused } from '../../databaseSettings/record.ts';
import type { JobResult } from '../queue/queue.ts';
import type { TransferJob } from './cli.ts';
import { type JobContext, retryBriefly } from './context.ts';
import { setsOf, writeStoredRecord } from './settings.ts';
import { runTransfer } from './transfer.ts';

/** The index options that PBM leaves out of a logical backup. */
const OMITTED = ['hidden', 'prepareUnique', 'originalSpec'];

/** PBM's errors that a snapshot avoids. */
const LIMITS: readonly (readonly [RegExp, string])[] = [
  [/sharded timeseries/, 'a logical backup cannot copy a sharded time series collection; use type: snapshot'],
  [
    /file name too long/,
    "a collection's name is too long for a file of a logical backup; rename it, or use an S3 storage or type: snapshot",
  ],
  [
    /CappedPositionLost/,
    'a capped collection was overwritten faster than PBM read it; enlarge it, or use type: snapshot',
  ],
];

function withAdvice(message: string): string {
  const advice = LIMITS.find(([error]) => error.test(message))?.[1];
  return advice === undefined ? message : `${advice}; PBM reported: ${message}`;
}

export async function runCheckedBackup(
  context: JobContext,
  job: Extract<TransferJob, { kind: 'backup' }>,
): Promise<JobResult> {
  const result = await runTransfer(context, job);
  const { state, backup } = result;
  if (state === 'failed') return { ...result, message: withAdvice(result.message) };
  if (state !== 'succeeded' || backup === undefined) return result;
  context.progress('checking the backup');
  // A backup is usable if either step fails. A restore then checks it in full, and removes the duplicates.
  const attempt = <T>(work: (files: StorageFiles) => Promise<T>): Promise<T | null> =>
    retryBriefly(context, () => context.access.withStorage(work, job.profile)).catch(() => null);
  let manifest = await attempt((files) => record(context, files, backup.name, job.origin));
  if (job.type === 'logical' && manifest && !manifest.problem && !manifest.deduplicated)
    manifest = (await attempt((files) => checkDumps(context, files, backup.name))) ?? manifest;
  const { problem, settings } = manifest ?? {};
  return { ...result, backup: { ...backup, ...(problem && { problem }), ...(settings && { settings }) } };
}

async function record(
  context: JobContext,
  files: StorageFiles,
  name: string,
  origin: Manifest['origin'],
): Promise<Manifest> {
  const existing = await readManifest(files, name);
  if (existing !== null) return existing;
  const meta = await requireMetadata(files, name);
  const manifest: Manifest = { origin, sizes: {}, indexOptions: {}, skipped: [] };
  manifest.settings = await recordSettings(context, files, meta);
  const sets = meta.type === 'logical' ? meta.replsets.map((set) => set.name) : [];
  for (const set of sets) Object.assign(manifest.indexOptions, await indexOptions(context, set));
  try {
    for (const set of sets) await repairDumpIndex(files, name, set);
    for (const set of sets) {
      const contents = await inspectRestore(files, { meta }, set);
      if (contents === null) continue;
      const skipped = await context.access.withPrimary(set, (client) =>
        skippedCollections(client, contents, meta.last_write_ts),
      );
      manifest.skipped.push(...skipped);
    }
    refuseSkipped({ meta }, manifest.skipped);
  } catch (error) {
    if (!isRefusal(error)) throw error;
    manifest.problem = error.message;
  }
  for (const [key, size] of await sizesOf(files, `${name}/`))
    manifest.sizes[key.slice(name.length + 1)] = size;
  await writeManifest(files, name, manifest);
  return manifest;
}

/** This can take as long as the dump did, so it ends when the backup is cancelled, as it is for a restore. */
async function checkDumps(context: JobContext, files: StorageFiles, name: string): Promise<Manifest | null> {
  if (context.entry().cancel) return null;
  const meta = await requireMetadata(files, name);
  const progress = (message: string): void => {
    if (context.entry().cancel) throw new Error('cancelled');
    context.progress(message);
  };
  const large: string[] = [];
  let result: Partial<Manifest> = { deduplicated: true, largeDocuments: large };
  try {
    for (const { name: set } of meta.replsets) {
      await removeDuplicates({ files, meta, set, progress });
      large.push(...(await largeDocuments({ files, meta, set, progress })));
    }
  } catch (error) {
    if (!isRefusal(error)) throw error;
    result = { problem: error.message };
  }
  return changeManifest(files, name, (manifest) => Object.assign(manifest, result));
}

async function recordSettings(
  { access, member }: JobContext,
  files: StorageFiles,
  meta: BackupMetadata,
): Promise<Manifest['settings']> {
  const record = await readRecord({
    replicaSets: setsOf(meta),
    withMember: access.withPrimary,
    systemUserPrefix: systemUserPrefixOf(member.config()),
    at: meta.last_write_ts,
  }).catch(unlessRefused);
  if (record === null) return undefined;
  const settings = {
    ...record.settings,
    ...(meta.replsets.length > 1 && { balancer: meta.balancer !== 'off' }),
  };
  await writeStoredRecord(files, meta.name, { ...record, settings });
  return settings;
}

/** PBM copies nothing from a collection whose estimated count is 0, which can be wrong after an unclean shutdown. */
async function skippedCollections(
  client: MongoClient,
  { catalog, filled }: Corrections,
  atClusterTime: Timestamp,
): Promise<readonly string[]> {
  const skipped: string[] = [];
  for (const [uuid, { db, name, dump }] of catalog.collections) {
    if (dump?.bytes !== 0 || filled.has(uuid)) continue;
    const find = {
      find: name,
      limit: 1,
      projection: { _id: 1 },
      readConcern: { level: 'snapshot', atClusterTime },
    };
    // The server may no longer have that snapshot.
    const reply = await client.db(db).command(find, timeLimit()).catch(ignoreRefusal);
    if (reply?.['cursor'].firstBatch.length > 0) skipped.push(`${db}.${name}`);
  }
  return skipped;
}

const indexOptions = ({ access }: JobContext, set: string): Promise<Manifest['indexOptions']> =>
  access.withPrimary(set, async (client) => {
    const found: Manifest['indexOptions'] = {};
    for await (const { db, name, uuid } of liveCollections(client))
      for (const [index, spec] of await liveIndexes(client.db(db), { name })) {
        const options = new Map([...spec].filter(([field]) => OMITTED.includes(field)));
        if (options.size > 0)
          found[`${set}/${uuid}/${index}`] = RawDocument.from(options).bytes.toString('base64');
      }
    return found;
  });
