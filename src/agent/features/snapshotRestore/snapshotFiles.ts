/** Gets the files of a snapshot. The repository is not locked, so it may be read-only, and a crash leaves nothing in it. */

import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { join, posix } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { ResticError, ResticOutOfMemory, type ResticRun } from '../../../backup/snapshots/cli.ts';
import { REPAIRABLE, runReading } from '../../../backup/snapshots/repository.ts';
import { MarkerMissing } from '../../../backup/storage/marker.ts';
import { type Bytes, MIB } from '../../../base/units.ts';
import { showsHostError } from '../../../model/kinds/restoreCause.ts';
import type { RecoverySource } from '../../../protocol/recovery.ts';
import { BACKUP_UNUSABLE, UNRELATED } from '../../../protocol/restoreCause.ts';
import { PART_OPLOG } from '../../../protocol/snapshot.ts';
import { workersWithin } from '../../../system/memoryBudget.ts';
import { childActivity } from '../../../system/progress.ts';
import { newNonce, temporaryCipher } from '../../../system/temporaryCipher.ts';
import { MemoryShortage, measuring, type RecoveryContext, RecoveryFailure } from '../../jobs/context.ts';
import { RESTIC_RUNS } from '../../jobs/limits.ts';
import { dataPathOf } from '../../jobs/scratchMongod.ts';
import { whileFlushing } from './flush.ts';

const LARGE_FILE: Bytes = 32 * MIB;
const WORKER_MEMORY: Bytes = 128 * MIB;
const MAX_WORKERS = 8;
const MISSING =
  /does not exist|no such file|not found in|Unknown blob|no matching ID|failed to find snapshot/i;
const DAMAGED = /ciphertext verification|invalid data|wrong (hash|data)|too short|decrypting|decompressing/i;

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
  if (!MISSING.test(message) && !DAMAGED.test(message)) return error;
  // These files belong to no single snapshot, and data that is not found may only be missing from the index.
  const isShared = REPAIRABLE.test(message) || message.includes('config or key');
  const damage = isShared ? ({ code: 'RepositoryDamaged' } as const) : BACKUP_UNUSABLE;
  const cause = showsHostError(message) ? UNRELATED : damage;
  return new RecoveryFailure('source', `the snapshot is missing or damaged: ${message}`, cause);
}

/** A repeated restore keeps the parts of the files that it has already. */
async function read(
  context: RecoveryContext,
  { storage, password }: RecoverySource,
  args: readonly string[],
  reader: Pick<ResticRun, 'onMessage' | 'output'> = {},
): Promise<void> {
  const { restic: build, directory, signal } = context;
  const restic = { build, storage, password, workDirectory: join(directory, 'restic') };
  for (let run = 1; ; run++) {
    const { measure, onSpawn } = childActivity();
    let storageFailed = false;
    const running = runReading(restic, [...args, '--no-lock', '--no-cache'], {
      signal,
      memory: context.memory(),
      ...reader,
      onSpawn,
      onRetry: (error) => {
        storageFailed = true;
        context.retrying(error);
      },
    });
    try {
      await measuring(context, measure, running);
      return;
    } catch (error) {
      const failure = classified(error);
      if (!(error instanceof ResticError)) throw failure;
      // A prune may have moved the data to other packs since the index was read.
      const moved = run === 1 && MISSING.test(error.message);
      if (!moved && !(storageFailed && failure === error && run < RESTIC_RUNS)) throw failure;
    }
  }
}

interface Contents {
  /** The data directory within the snapshot. */
  readonly tree: string;
  readonly size: Bytes;
  /** Relative to the data directory. */
  readonly largeFiles: readonly string[];
  /** Of the oplog of a sharded cluster's part. */
  readonly oplogSize: Bytes;
}

export async function inspect(context: RecoveryContext, source: RecoverySource): Promise<Contents> {
  const list = async (id: string | undefined): Promise<ReadonlyMap<string, Bytes>> => {
    const sizes = new Map<string, Bytes>();
    if (id !== undefined)
      await read(context, source, ['ls', id], {
        onMessage: ({ type, path, size = 0 }) => {
          if (type === 'file') sizes.set(String(path), Number(size));
        },
      });
    return sizes;
  };
  const files = await list(source.snapshot);
  const catalog = [...files.keys()].find((path) => posix.basename(path) === '_mdb_catalog.wt');
  if (catalog === undefined)
    throw new RecoveryFailure('source', 'the snapshot has no MongoDB data directory', BACKUP_UNUSABLE);
  const root = posix.dirname(catalog);
  return {
    tree: `${source.snapshot}:${root}`,
    largeFiles: [...files].flatMap(([path, size]) => (size < LARGE_FILE ? [] : posix.relative(root, path))),
    size: [...files.values()].reduce((sum, size) => sum + size, 0),
    oplogSize: (await list(source.oplog)).get(`/${PART_OPLOG}`) ?? 0,
  };
}

export async function restoreFiles(
  context: RecoveryContext,
  source: RecoverySource,
  { tree, size, largeFiles }: Contents,
): Promise<void> {
  const target = dataPathOf(context);
  await mkdir(target, { recursive: true, mode: 0o700 });
  context.progress('files', 0, size);
  // restic checks the hash of every block before writing it. --verify would hash the page cache a second time.
  const args = ['restore', tree, `--target=${target}`, '--exclude-xattr=*'];
  // From a directory, restic would use two workers, each of which waits for its reads.
  const workers = Math.max(2, workersWithin(context.memory(), WORKER_MEMORY, MAX_WORKERS));
  const writing = read(context, source, [...args, `--option=local.connections=${workers}`], {
    onMessage: ({ bytes_restored: done, bytes_skipped: kept = 0 }) => {
      if (typeof done === 'number') context.progress('files', done + Number(kept), size);
    },
  });
  const paths = largeFiles.map((name) => join(target, name));
  await whileFlushing(paths, writing);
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
