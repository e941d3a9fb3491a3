/** Opens a storage of any type. The clients of buckets and servers are imported on demand. */

import { posix } from 'node:path';
import { MINUTE, type Millis } from '../../base/units.ts';
import { type StorageTarget, usesRclone } from '../../protocol/storage.ts';
import { whileProgressing } from '../../system/progress.ts';
import { directoryFiles, type StorageFiles, withReadProgress } from './files.ts';
import { requireMarker } from './marker.ts';
import { mountOf } from './mount.ts';

/** An SFTP server limits the connections of an account, so only short work should ask for more than one. */
export async function openStorage(
  storage: StorageTarget,
  signal: AbortSignal,
  sftpConnections = 1,
): Promise<StorageFiles> {
  const files = await openFiles(storage, signal, sftpConnections);
  return storage.readOnly ? withoutWrites(files) : files;
}

function withoutWrites({ rename: _, removeEmpty: __, ...files }: StorageFiles): StorageFiles {
  const refuse = (): Promise<never> => Promise.reject(new Error('the BackupStorage has spec.readOnly'));
  return { ...files, write: refuse, remove: refuse };
}

async function openFiles(
  storage: StorageTarget,
  signal: AbortSignal,
  sftpConnections: number,
): Promise<StorageFiles> {
  if (storage.type === 's3') return (await import('./s3.ts')).s3Files(storage, signal);
  if (usesRclone(storage)) return (await import('./rclone.ts')).rcloneFiles(storage, signal, sftpConnections);
  await requireMarker(storage);
  return whileMounted(storage, directoryFiles(storage.path, signal, mountOf(storage).calls));
}

/**
 * Checks the marker after each write and listing. If the mount is lost meanwhile, both succeed on the local directory beneath it,
 * which would count a file as stored, or the storage as empty.
 */
const whileMounted = (storage: StorageTarget, files: StorageFiles): StorageFiles => ({
  ...files,
  async *list(directory, options) {
    yield* files.list(directory, options);
    await requireMarker(storage);
  },
  async write(...args) {
    await files.write(...args);
    await requireMarker(storage);
  },
});

export async function withStorage<T>(
  storage: StorageTarget,
  signal: AbortSignal,
  work: (files: StorageFiles) => Promise<T>,
): Promise<T> {
  const files = await openStorage(storage, signal);
  return work(files).finally(() => files.close?.());
}

/** Fails once the work has neither read anything nor called `advance` for the time `limit`. */
export const withStorageProgress = <T>(
  storage: StorageTarget,
  outer: AbortSignal,
  work: (files: StorageFiles, advance: () => void) => Promise<T>,
  limit: Millis = 10 * MINUTE,
): Promise<T> =>
  whileProgressing({ what: 'the storage', limit, signal: outer }, ({ signal, advance }) =>
    withStorage(storage, signal, (files) => work(withReadProgress(files, advance), advance)),
  );

/** The directory at a path relative to this one. */
export const directoryAt = (storage: StorageTarget, path: string): StorageTarget =>
  storage.type === 'filesystem'
    ? { ...storage, path: posix.join(storage.path, path) }
    : { ...storage, prefix: posix.join('/', storage.prefix, path).slice(1) };

/** The directory with this name beside a database's own. Without a name, that is its own. */
export const besideDirectory = (storage: StorageTarget, name: string | undefined): StorageTarget =>
  name === undefined ? storage : directoryAt(storage, `../${name}`);
