/** A logical restore whose result equals the source: PBM replays a corrected copy of the oplog, then the catalog is repaired. */
import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { zstdCompress } from 'node:zlib';
import { asBelayError } from '../../base/error.ts';
import { type Bytes, MIB, MINUTE } from '../../base/units.ts';
import type { Corrections } from '../oplog/corrections.ts';
import { endOf, inspectRestore, isRefusal, isSelected, type RestoreTarget } from '../oplog/inspect.ts';
import { DamagedFile } from '../storage/documents.ts';
import { repairDumpIndex } from '../storage/dumpIndex.ts';
import type { StorageFiles } from '../storage/files.ts';
import { readMetadata } from '../storage/layout.ts';
import type { TransferJob } from './cli.ts';
import { aliasOf } from './collections.ts';
import { type JobContext, type JobResult, poll } from './context.ts';
import { repairCatalog } from './repair.ts';
import { runTransfer } from './transfer.ts';

type RestoreJob = Extract<TransferJob, { kind: 'restore' }>;

const PART_SIZE: Bytes = 16 * MIB;

interface Inspection {
  readonly target: RestoreTarget;
  /** By the source's replica set name. */
  readonly sets: ReadonlyMap<string, Corrections>;
}

export async function runCheckedRestore(context: JobContext, job: RestoreJob): Promise<JobResult> {
  if (job.physical || job.skipChecks) return runTransfer(context, job);
  // Inside the backup, so that a copy left by a lost host is deleted with it.
  const directory = `${job.backup}/belay-restore-${createHash('sha256').update(context.entry().request.id).digest('hex').slice(0, 16)}/`;
  try {
    const inspection = context.entry().sentAfter === undefined ? await inspect(context, job) : undefined;
    if (inspection) await prepare(context, inspection, directory);
    if (inspection && context.entry().cancel) return { state: 'cancelled', message: '' };
    const { time: _, ...untimed } = job;
    const result = await runTransfer(context, {
      ...(context.entry().corrected ? { ...untimed, backup: aliasOf(job.backup) } : job),
      orderedInserts: inspection !== undefined && hasCappedData(inspection),
    });
    return result.state === 'succeeded' ? await repair(context, job, inspection) : result;
  } finally {
    if (context.entry().corrected !== undefined && !context.signal.aborted)
      await removeCopy(context, directory).catch(() => {});
  }
}

/** Retries errors of the storage and the database for a minute. */
async function retrying<T>(context: JobContext, work: () => Promise<T>): Promise<T> {
  const result = await poll<T | Error>(context, () =>
    work().then(
      (value) => ({ value }),
      (error: unknown) =>
        isRefusal(error) ? { value: error } : { waiting: asBelayError(error).message, limit: MINUTE },
    ),
  );
  if (result instanceof Error) throw result;
  return result;
}

const inspect = (context: JobContext, { backup, time, namespaces }: RestoreJob): Promise<Inspection> =>
  retrying(context, () =>
    context.access.withStorage(async (files) => {
      context.progress('reading the oplog');
      const meta = await readMetadata(files, `${backup}.pbm.json`);
      if (meta === null) throw new DamagedFile(`${backup}.pbm.json`);
      const target = { meta, time, namespaces };
      const sets = new Map<string, Corrections>();
      for (const { name } of meta.replsets) {
        const corrections = await inspectRestore(files, target, name);
        if (corrections !== null) sets.set(name, corrections);
      }
      return { target, sets };
    }),
  );

const hasCappedData = ({ target, sets }: Inspection): boolean =>
  [...sets.values()].some(({ catalog }) =>
    [...catalog.collections.values()].some(
      ({ db, name, options, dump }) => options.has('capped') && dump?.bytes && isSelected(target, db, name),
    ),
  );

async function prepare(context: JobContext, { target, sets }: Inspection, directory: string): Promise<void> {
  const { name, replsets } = target.meta;
  const corrected = sets.size === replsets.length && [...sets.values()].some(({ needed }) => needed);
  if (corrected) context.save({ corrected });
  await retrying(context, () =>
    context.access.withStorage(async (files) => {
      for (const set of sets.keys()) await repairDumpIndex(files, name, set);
      if (!corrected) return;
      context.progress('writing a corrected copy of the oplog');
      for (const set of sets.keys()) await writeCopy(files, target, set, directory + set);
      await context.collections.addAlias(name, directory, endOf(target));
    }),
  ).catch((error: unknown) => {
    throw new Error(
      `cannot write the corrected oplog; make the storage writable, with room for it, or create a restore with --skip-checks (spec.skipChecks), which may fail or leave documents, indexes and collection options that differ from the source: ${asBelayError(error).message}`,
    );
  });
}

async function writeCopy(
  files: StorageFiles,
  target: RestoreTarget,
  set: string,
  directory: string,
): Promise<void> {
  let entries: Buffer[] = [];
  let size = 0;
  let parts = 0;
  const flush = async (): Promise<void> => {
    // PBM requires two timestamps in the name, but only uses the alphabetical order.
    const stamp = `19700101000001-${100_000_000 + parts++}`;
    await files.write(
      `${directory}/${stamp}.${stamp}.zst`,
      await promisify(zstdCompress)(Buffer.concat(entries)),
    );
    [entries, size] = [[], 0];
  };
  await inspectRestore(files, target, set, async ({ bytes }) => {
    if (size >= PART_SIZE) await flush();
    entries.push(bytes);
    size += bytes.length;
  });
  await flush();
}

async function removeCopy({ collections, access }: JobContext, directory: string): Promise<void> {
  await collections.removeAliases();
  await access.withStorage(async (files) => {
    for await (const { key } of files.list(directory)) await files.remove(key);
  });
}

/** Never throws, because PBM has ended and the outcome is known. */
async function repair(context: JobContext, job: RestoreJob, inspection?: Inspection): Promise<JobResult> {
  try {
    const { target, sets } = inspection ?? (await inspect(context, job));
    const targets = new Map(Object.entries(job.remap ?? {}).map(([to, from]) => [from, to]));
    context.progress('comparing collections and indexes');
    const results = await Promise.allSettled(
      [...sets].map(([set, corrections]) =>
        retrying(context, () =>
          context.access.withPrimary(targets.get(set) ?? set, (client) =>
            repairCatalog(client, target, corrections, context.progress),
          ),
        ),
      ),
    );
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    return { state: 'succeeded', message: '' };
  } catch (error) {
    return {
      state: 'failed',
      message: `the restored data does not match the source: ${asBelayError(error).message}`,
    };
  }
}
