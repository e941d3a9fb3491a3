/** restic writes a lock and an index before it frees any space. On a full disk, deleting this file makes room for them. */
import { randomBytes } from 'node:crypto';
import { MIB } from '../../base/units.ts';
import type { StorageTarget } from '../../protocol/storage.ts';
import type { StorageFiles } from '../storage/files.ts';
import { REPOSITORY } from './cli.ts';

const RESERVE = `${REPOSITORY}/reserve`;

const isDisk = ({ type }: StorageTarget): boolean => type === 'filesystem' || type === 'sftp';

/** Best effort. Its content is random, because the file system may compress. */
export async function keepReserve(files: StorageFiles, storage: StorageTarget): Promise<void> {
  if (!isDisk(storage) || (await files.size(RESERVE).catch(() => 0)) > 0) return;
  await files.write(RESERVE, randomBytes(MIB)).catch(() => {});
}

/** Throws with advice if restic could not write its lock even so. */
export async function releaseReserve(files: StorageFiles, storage: StorageTarget): Promise<void> {
  if (!isDisk(storage)) return;
  await files.remove(RESERVE);
  try {
    await files.write(RESERVE, 'a test');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    // SFTP has no code for a full disk.
    if (code !== undefined && code !== 'ENOSPC' && code !== 'EDQUOT') throw error;
    throw new Error(
      `restic must write a lock before it can free space (${code ?? message}); free a few MiB on the storage, for example by deleting a snapshot that succeeded`,
    );
  }
  await files.remove(RESERVE);
}
