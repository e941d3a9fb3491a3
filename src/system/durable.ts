/** How a file gets a name that survives a power cut: on a local disk, in a directory storage and on an SFTP server. */
import { closeSync, fsyncSync, openSync, renameSync } from 'node:fs';
import { open, rename, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';

/** A file system whose calls return `Done`, which is nothing or a promise. */
export interface Disk<Done> {
  rename(from: string, to: string): Done;
  /** Flushes these directories, each of which contains the one before it. It may leave out those on another file system. */
  flushDirectories(paths: readonly string[]): Done;
}

/** The directories that lead to a path, innermost first, up to `top`. */
export function directoriesAbove(path: string, top = '/'): readonly string[] {
  const parent = dirname(resolve(path));
  return parent === resolve(top) || parent === '/' ? [parent] : [parent, ...directoriesAbove(parent, top)];
}

/**
 * Makes the calls that rename a flushed file or directory durably. A name is data of its directory, so each directory that leads
 * to the file is flushed: any of them may be new, and another writer may have created it. `top` is known to be durable.
 */
function* renameCalls<Done>(disk: Disk<Done>, from: string, to: string, top?: string): Generator<Done> {
  yield disk.rename(from, to);
  yield disk.flushDirectories(directoriesAbove(to, top));
  if (dirname(from) !== dirname(to)) yield disk.flushDirectories([dirname(from)]);
}

export async function renameDurably(from: string, to: string, disk = LOCAL_DISK): Promise<void> {
  for (const call of renameCalls(disk, from, to)) await call;
}

/** Blocks the process, so it flushes only the file's own directory. Create that one with `makeFolder`. */
export function renameDurablySync(from: string, to: string): void {
  Array.from(renameCalls(BLOCKING_DISK, from, to, dirname(to)));
}

/**
 * The errors that a flush of a directory may have. Some network file systems cannot flush one, because their server does that.
 * Belay has not created a directory that it cannot read, and one that has been deleted meanwhile holds no file.
 */
const HARMLESS: readonly unknown[] = ['EINVAL', 'ENOTSUP', 'ENOSYS', 'EACCES', 'EPERM', 'ENOENT'];

function ignoreHarmless(error: unknown): void {
  if (!HARMLESS.includes((error as NodeJS.ErrnoException).code)) throw error;
}

export const LOCAL_DISK: Disk<Promise<void>> = {
  rename: (from, to) => rename(from, to),
  async flushDirectories(paths) {
    let device: number | undefined;
    for (const path of paths)
      try {
        const { dev } = await stat(path);
        device ??= dev;
        if (dev !== device) return;
        await using directory = await open(path, 'r');
        await directory.sync();
      } catch (error) {
        ignoreHarmless(error);
      }
  },
};

export const BLOCKING_DISK: Disk<void> = {
  rename: (from, to) => renameSync(from, to),
  flushDirectories(paths) {
    for (const path of paths)
      try {
        const directory = openSync(path, 'r');
        try {
          fsyncSync(directory);
        } finally {
          closeSync(directory);
        }
      } catch (error) {
        ignoreHarmless(error);
      }
  },
};
