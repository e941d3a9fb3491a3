/** Finds the damaged locks and snapshot files of a repository. A file's name is the SHA-256 hash of its content, so this needs no password. */
import { hash } from 'node:crypto';
import { join, posix } from 'node:path';
import { MINUTE, type Millis } from '../../base/units.ts';
import { type StorageTarget, storageLocation } from '../../protocol/storage.ts';
import { inBatches, type StorageFiles } from '../storage/files.ts';
import { mountOf } from '../storage/mount.ts';
import { REPOSITORY } from './cli.ts';

/** A running restic replaces its lock every five minutes, so a lock that lasts longer has no owner. */
const LOCK_LIFETIME: Millis = 6 * MINUTE;
/** restic's own limit for the age of a lock, which allows for clocks that differ. */
const STALE_LOCK_AGE: Millis = 30 * MINUTE;
const FILE_ID = /\/[0-9a-f]{64}$/;

interface Inspected {
  readonly key: string;
  readonly id: string;
  /** Null if the agent's user may not read it. */
  readonly data: Buffer | null;
  readonly intact: boolean;
}

/** By location: the unreadable locks, and when this process first saw each. */
const unreadableLocks = new Map<string, ReadonlyMap<string, Millis>>();

async function inspect(files: StorageFiles, directory: 'locks' | 'snapshots'): Promise<readonly Inspected[]> {
  const keys: string[] = [];
  for await (const { key } of files.list(`${REPOSITORY}/${directory}/`))
    if (FILE_ID.test(key)) keys.push(key);
  const inspected = await inBatches(keys, async (key): Promise<readonly Inspected[]> => {
    const id = posix.basename(key);
    try {
      const data = await files.read(key);
      return data === null ? [] : [{ key, id, data, intact: hash('sha256', data) === id }];
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EACCES') throw error;
      return [{ key, id, data: null, intact: false }];
    }
  });
  return inspected.flat();
}

/** Only a filesystem tells the age of a file. */
async function isStale(storage: StorageTarget, key: string): Promise<boolean> {
  if (storage.type !== 'filesystem') return false;
  const [info] = await mountOf(storage).calls.infos([join(storage.path, key)]);
  return Date.now() - (info?.mtimeMs ?? 0) > STALE_LOCK_AGE;
}

/** Removes the locks that restic cannot read and that no process can hold. Returns the keys of the other unreadable ones. */
export async function removeUnreadableLocks(
  files: StorageFiles,
  storage: StorageTarget,
): Promise<readonly string[]> {
  const location = storageLocation(storage);
  const remaining = new Map<string, Millis>();
  for (const { key, data, intact } of await inspect(files, 'locks')) {
    // restic ignores an empty lock.
    if (intact || data?.length === 0) continue;
    const firstSeen = unreadableLocks.get(location)?.get(key) ?? performance.now();
    if (performance.now() - firstSeen > LOCK_LIFETIME || (await isStale(storage, key)))
      await files.remove(key);
    else remaining.set(key, firstSeen);
  }
  unreadableLocks.set(location, remaining);
  return [...remaining.keys()];
}

/** The restic snapshots whose own file is damaged. restic can neither restore nor forget them. */
export const damagedSnapshotFiles = async (files: StorageFiles): Promise<readonly Inspected[]> =>
  (await inspect(files, 'snapshots')).filter(({ intact, data }) => !intact && data !== null);
