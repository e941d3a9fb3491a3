/** Gets the files of a snapshot. The repository is not locked, so it may be read-only, and a crash leaves nothing in it. */

import { mkdir, rm } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { ResticError, type ResticMessage, runRestic } from '../../backup/restic/cli.ts';
import { MarkerMissing } from '../../backup/storage/marker.ts';
import { type Bytes, formatBytes } from '../../base/units.ts';
import type { RecoverySource } from '../../protocol/recovery.ts';
import { PART_OPLOG } from '../../protocol/snapshot.ts';
import { readSpace } from '../host/space.ts';
import { type RecoveryContext, RecoveryFailure } from './context.ts';
import { SPACE_RESERVE, WORKING_SPACE } from './limits.ts';
import { dataPathOf } from './scratchMongod.ts';

const MISSING = /does not exist|no such file|not found in|no matching ID|failed to find snapshot/i;
const DAMAGED = /ciphertext verification|invalid data|wrong (hash|data)|too short|decrypting|decompressing/i;

/** restic's manual recommends these settings of the Go runtime to save memory. */
const SMALL_HEAP = { GOGC: '20', GOMAXPROCS: '1' };

function classified(error: unknown): unknown {
  if (error instanceof MarkerMissing) return new RecoveryFailure('member', error.message);
  if (!(error instanceof ResticError)) return error;
  const { kind, message } = error;
  if (kind === 'wrongPassword')
    return new RecoveryFailure('source', "the storage's password does not open the snapshot repository");
  // A directory may be mounted on other hosts.
  if (kind === 'noRepository' || /no space left|quota exceeded|permission denied/i.test(message))
    return new RecoveryFailure('member', message);
  return MISSING.test(message) || DAMAGED.test(message)
    ? new RecoveryFailure('source', `the snapshot is missing or damaged: ${message}`)
    : error;
}

async function read(
  { restic: build, directory, signal, small }: RecoveryContext,
  { storage, password }: RecoverySource,
  args: readonly string[],
  onMessage: (message: ResticMessage) => void,
): Promise<void> {
  const restic = { build, storage, password, workDirectory: join(directory, 'restic') };
  const fewConnections = [`--option=${storage.type === 'filesystem' ? 'local' : 's3'}.connections=2`];
  const run = (): Promise<unknown> =>
    runRestic(restic, [...args, '--no-lock', '--no-cache', ...(small ? fewConnections : [])], {
      signal,
      onMessage,
      ...(small && { environment: SMALL_HEAP }),
    });
  await run()
    // A prune may have moved the data to other packs since the index was read.
    .catch((error) =>
      error instanceof ResticError && MISSING.test(error.message) ? run() : Promise.reject(error),
    )
    .catch((error) => Promise.reject(classified(error)));
}

/** The data directory within the snapshot, and its size. */
async function inspect(
  context: RecoveryContext,
  source: RecoverySource,
): Promise<{ readonly tree: string; readonly size: Bytes }> {
  let root: string | undefined;
  let total = 0;
  await read(context, source, ['ls', source.snapshot], ({ type, name, path, size = 0 }) => {
    if (type === 'file') total += Number(size);
    if (type === 'file' && name === '_mdb_catalog.wt') root = posix.dirname(String(path));
  });
  if (root === undefined) throw new RecoveryFailure('source', 'the snapshot has no MongoDB data directory');
  return { tree: `${source.snapshot}:${root}`, size: total };
}

export async function restoreFiles(context: RecoveryContext, source: RecoverySource): Promise<void> {
  const { tree, size } = await inspect(context, source);
  const needed = size + WORKING_SPACE + SPACE_RESERVE;
  const free = readSpace(context.directory)?.freeBytes ?? needed;
  if (free < needed)
    throw new RecoveryFailure(
      'member',
      `the restored files need ${formatBytes(needed)} of disk space, and ${formatBytes(free)} is free`,
    );
  const target = dataPathOf(context);
  await mkdir(target, { recursive: true, mode: 0o700 });
  context.progress('files', 0, size);
  // restic checks the hash of every block before writing it. --verify would hash the page cache a second time.
  const args = ['restore', tree, `--target=${target}`, '--exclude-xattr=*'];
  await read(context, source, args, ({ bytes_restored: done }) => {
    if (typeof done === 'number') context.progress('files', done, size);
  });
  await rm(join(target, 'diagnostic.data'), { recursive: true, force: true });
}

/** Writes the oplog of a sharded cluster's part to a file. */
export const restoreOplog = (
  context: RecoveryContext,
  source: RecoverySource,
  target: string,
): Promise<void> =>
  read(context, source, ['dump', source.oplog ?? '', `/${PART_OPLOG}`, `--target=${target}`], () => {});

/** restic checks the hash of every block that it reads. */
export async function checkFiles(context: RecoveryContext, source: RecoverySource): Promise<void> {
  await read(context, source, ['dump', source.snapshot, '/', '--target=/dev/null'], () => {});
  if (source.oplog !== undefined) await restoreOplog(context, source, '/dev/null');
}
