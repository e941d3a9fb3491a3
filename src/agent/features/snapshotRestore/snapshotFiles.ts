/** Gets the files of a snapshot. The repository is not locked, so it may be read-only, and a crash leaves nothing in it. */

import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { METADATA_FILES } from '../../../backup/replay/neededData.ts';
import { ResticError, ResticOutOfMemory, type ResticRun } from '../../../backup/snapshots/cli.ts';
import { incompleteness } from '../../../backup/snapshots/completeness.ts';
import {
  type BackupFile,
  type Listing,
  listDataDirectory,
  listEntries,
  type ReadRestic,
  readBackupFile,
} from '../../../backup/snapshots/contents.ts';
import { REPAIRABLE, runReading } from '../../../backup/snapshots/repository.ts';
import { MarkerMissing } from '../../../backup/storage/marker.ts';
import { type Bytes, MIB } from '../../../base/units.ts';
import { showsHostError } from '../../../model/kinds/restoreCause.ts';
import { directoryNameOf } from '../../../protocol/backupDirectory.ts';
import type { RecoverySource } from '../../../protocol/recovery.ts';
import { BACKUP_UNUSABLE, UNRELATED } from '../../../protocol/restoreCause.ts';
import { PART_OPLOG } from '../../../protocol/snapshot.ts';
import { storageLocation } from '../../../protocol/storage.ts';
import { workersWithin } from '../../../system/memoryBudget.ts';
import { childActivity } from '../../../system/progress.ts';
import { newNonce, temporaryCipher } from '../../../system/temporaryCipher.ts';
import { MemoryShortage, measuring, type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { RESTIC_RUNS, STORAGE_OUTAGE_LIMIT } from '../../jobs/limits.ts';
import { requireOwnFiles } from '../../jobs/ownFiles.ts';
import { dataPathOf } from '../../jobs/scratchMongod.ts';
import { whileFlushing } from './flush.ts';

const LARGE_FILE: Bytes = 32 * MIB;
const WORKER_MEMORY: Bytes = 128 * MIB;
const MAX_WORKERS = 8;
const MISSING =
  /does not exist|no such file|not found in|Unknown blob|no matching ID|failed to find snapshot/i;
const DAMAGED = /ciphertext verification|invalid data|wrong (hash|data)|too short|decrypting|decompressing/i;
/**
 * Matches a storage's refusal, which says nothing about the files, even if it reads "The AWS Access
 * Key Id you provided does not exist".
 */
const REFUSED = /Access ?Denied|Access Key Id|Forbidden|Unauthorized|not authorized|token has expired/i;
/** A restore ends with this error for each file of which it could download nothing, whatever the cause. */
const NOT_WRITTEN = /[:;] (\/[^:;]+): (?:lchown|chmod|failed to restore timestamp) [^;]*no such file/;

/** A part of the snapshot's files is not enough, or is not known to be. The message says why. */
export class NeedsMoreFiles extends Error {
  readonly needs: 'oplogFile' | 'allFiles';

  constructor(reason: string, needs: NeedsMoreFiles['needs'] = 'allFiles') {
    super(reason);
    this.needs = needs;
  }

  /** mongod or a check has failed on a part of the files. */
  static after(failure: Error): NeedsMoreFiles {
    return Object.assign(new NeedsMoreFiles(failure.message), { cause: failure });
  }
}

function classified(error: unknown): unknown {
  if (error instanceof MarkerMissing) return new RecoveryFailure('member', error.message);
  if (error instanceof ResticOutOfMemory) return new MemoryShortage(error.message);
  if (!(error instanceof ResticError)) return error;
  const { kind, message } = error;
  if (kind === 'wrongPassword')
    return new RecoveryFailure(
      'source',
      "the storage's password does not open the snapshot repository",
      UNRELATED,
    );
  // A directory may be mounted on other hosts.
  if (kind === 'noRepository' || /no space left|quota exceeded|permission denied/i.test(message))
    return new RecoveryFailure('member', message);
  if (REFUSED.test(message) || NOT_WRITTEN.test(message)) return error;
  if (!MISSING.test(message) && !DAMAGED.test(message)) return error;
  // These files belong to no single snapshot, and data that is not found may only be missing from the index.
  const isShared = REPAIRABLE.test(message) || message.includes('config or key');
  const damage = isShared ? ({ code: 'RepositoryDamaged' } as const) : BACKUP_UNUSABLE;
  const cause = showsHostError(message) ? UNRELATED : { ...damage, inSharedFiles: true };
  return new RecoveryFailure('source', `the snapshot is missing or damaged: ${message}`, cause);
}

/** A repeated restore keeps the parts of the files that it has already. */
async function read(
  context: RecoveryContext,
  { storage, password, keyCopies }: RecoverySource,
  args: readonly string[],
  reader: Pick<ResticRun, 'onMessage' | 'output'> = {},
): Promise<void> {
  const { restic: build, directory, signal } = context;
  const restic = { build, storage, password, workDirectory: join(directory, 'restic') };
  /** When the storage's present outage began, by `performance.now()`. */
  let failingSince: number | undefined;
  for (let run = 1; ; run++) {
    const { measure, onSpawn } = childActivity();
    let storageFailed = false;
    const running = runReading(
      restic,
      [...args, '--no-lock', '--no-cache'],
      {
        signal,
        memory: context.memory(),
        ...reader,
        onSpawn,
        onRetry: (error) => {
          storageFailed = true;
          failingSince = error === null ? undefined : (failingSince ?? performance.now());
          context.retrying(error);
        },
      },
      keyCopies?.[directoryNameOf(storageLocation(storage))],
    );
    try {
      await measuring(context, measure, running);
      return;
    } catch (error) {
      const failure = classified(error);
      if (!(error instanceof ResticError)) throw failure;
      // A prune may have moved the data to other packs since the index was read.
      const moved = run === 1 && MISSING.test(error.message);
      const isInOutage =
        performance.now() - (failingSince ?? Number.NEGATIVE_INFINITY) < STORAGE_OUTAGE_LIMIT;
      if (!moved && !(storageFailed && failure === error && (run < RESTIC_RUNS || isInOutage))) throw failure;
    }
  }
}

export interface Contents extends Listing {
  readonly size: Bytes;
  /** The size of the oplog of a sharded cluster's part. */
  readonly oplogSize: Bytes;
  readonly backupFile: BackupFile | null;
}

/** Fails for a snapshot that does not have the whole database. With `skipChecks`, that is only a warning. */
export async function inspect(
  context: RecoveryContext,
  source: RecoverySource,
  skipChecks = false,
): Promise<Contents> {
  const reader: ReadRestic = (args, options) => read(context, source, args, options);
  const listing = await listDataDirectory(reader, source.snapshot);
  if (listing === null)
    throw new RecoveryFailure('source', 'the snapshot has no MongoDB data directory', BACKUP_UNUSABLE);
  const backupFile = await readBackupFile(reader, listing);
  const reason = incompleteness(listing, backupFile?.tables ?? []);
  if (reason !== null && !skipChecks) throw new RecoveryFailure('source', reason, BACKUP_UNUSABLE);
  if (reason !== null) context.warn(reason);
  const oplog = source.oplog === undefined ? undefined : await listEntries(reader, source.oplog);
  return {
    ...listing,
    backupFile,
    size: [...listing.files.values()].reduce((sum, size) => sum + size, 0),
    oplogSize: oplog?.files.get(`/${PART_OPLOG}`) ?? 0,
  };
}

export const sizeOf = ({ files }: Contents, names: readonly string[]): Bytes =>
  names.reduce((sum, name) => sum + (files.get(name) ?? 0), 0);

/** The metadata files are left out, because a job with a limit counts them once. Each start of mongod needs them again. */
function announceDownload(context: RecoveryContext, contents: Contents, names: readonly string[]): void {
  const dataFiles = names.filter((name) => !METADATA_FILES.includes(name));
  context.beforeDownload?.(sizeOf(contents, dataFiles));
}

/** The space that these files need beyond what an earlier attempt of the job has written. */
export async function missingBytes(
  context: RecoveryContext,
  { files }: Contents,
  names: Iterable<string> = files.keys(),
): Promise<Bytes> {
  let missing = 0;
  for (const name of names) {
    const written = await stat(join(dataPathOf(context), name)).catch(() => null);
    missing += Math.max(0, (files.get(name) ?? 0) - (written?.size ?? 0));
  }
  return missing;
}

/** restic reads a line of its pattern files as a glob, and expands variables in it. */
const patternOf = (name: string): string => `/${name.replace(/[\\*?[]/g, '\\$&').replace(/\$/g, '$$$$')}`;

/** restic matches every pattern against every file, so it gets the shorter of the two lists. */
async function filterOptions(
  { directory }: RecoveryContext,
  { files, links }: Contents,
  names: readonly string[] | undefined,
): Promise<readonly string[]> {
  if (names === undefined && links.length === 0) return ['--delete'];
  const wanted = new Set(names ?? files.keys());
  const others = [...files.keys(), ...links].filter((name) => !wanted.has(name));
  const [option, listed] = names && names.length <= others.length ? ['include', names] : ['exclude', others];
  const path = join(directory, 'patterns');
  await writeFile(path, listed.map(patternOf).join('\n'));
  return [`--${option}-file=${path}`, ...(names === undefined ? ['--delete'] : [])];
}

/** restic succeeds even if a pattern matches nothing. */
async function requireRestored(target: string, { files }: Contents, names: readonly string[]): Promise<void> {
  for (const name of names) {
    const restored = await stat(join(target, name)).catch(() => null);
    if (restored === null || restored.size !== files.get(name))
      throw new NeedsMoreFiles(`restic did not restore ${name}`);
  }
}

/**
 * Restores the files with these names, and leaves the others alone. Without names, the directory becomes equal to the snapshot.
 * It never restores a link.
 */
export async function restoreFiles(
  context: RecoveryContext,
  source: RecoverySource,
  contents: Contents,
  names?: readonly string[],
): Promise<void> {
  const target = dataPathOf(context);
  const wanted = names ?? [...contents.files.keys()];
  const size = sizeOf(contents, wanted);
  announceDownload(context, contents, wanted);
  await mkdir(target, { recursive: true, mode: 0o700 });
  await requireOwnFiles(target);
  context.progress('files', 0, size);
  const filter = await filterOptions(context, contents, names);
  // restic checks the hash of every block before writing it. --verify would hash the page cache a second time.
  const args = ['restore', contents.tree, `--target=${target}`, '--exclude-xattr=*', ...filter];
  // From a directory, restic would use two workers, each of which waits for its reads.
  const workers = Math.max(2, workersWithin(context.memory(), WORKER_MEMORY, MAX_WORKERS));
  const writing = read(context, source, [...args, `--option=local.connections=${workers}`], {
    onMessage: ({ bytes_restored: done, bytes_skipped: kept = 0 }) => {
      if (typeof done === 'number') context.progress('files', done + Number(kept), size);
    },
  }).catch(async (error: unknown) => {
    const file = error instanceof ResticError && NOT_WRITTEN.exec(error.message)?.[1];
    if (!file) throw error;
    // This fails at the file's first block, with the storage's own error.
    await read(context, source, ['dump', contents.tree, file, '--target=/dev/null']);
    throw new Error(`the download of ${file} failed, but the storage returned it when asked again`);
  });
  const large = wanted.filter((name) => sizeOf(contents, [name]) >= LARGE_FILE);
  await whileFlushing(
    large.map((name) => join(target, name)),
    writing,
  );
  await requireOwnFiles(target);
  if (names !== undefined) await requireRestored(target, contents, names);
  await rm(join(target, 'diagnostic.data'), { recursive: true, force: true });
}

/** Writes the oplog of a sharded cluster's part to an encrypted file, and opens that. */
export async function restoreOplog(
  context: RecoveryContext,
  source: RecoverySource,
  target: string,
): Promise<Readable> {
  const nonce = newNonce();
  await read(context, source, ['dump', source.oplog ?? '', `/${PART_OPLOG}`], {
    output: (stream) => pipeline(stream, temporaryCipher(nonce), createWriteStream(target)),
  });
  const decrypted = temporaryCipher(nonce);
  // Errors surface when the result is read.
  pipeline(createReadStream(target), decrypted).catch(() => {});
  return decrypted;
}

/** restic checks the hash of every block that it reads. */
export async function checkFiles(context: RecoveryContext, source: RecoverySource): Promise<void> {
  for (const id of [source.snapshot, source.oplog])
    if (id !== undefined) await read(context, source, ['dump', id, '/', '--target=/dev/null']);
}
