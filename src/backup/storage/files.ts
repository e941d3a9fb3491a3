/** The files of a backup storage, and the implementation for a directory. */
import { randomUUID } from 'node:crypto';
import { mkdir, open, readdir, readFile, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import { MIB } from '../../base/units.ts';

export interface StoredFile {
  readonly key: string;
  readonly size: number;
  /** Changes when the file is written. */
  readonly version: string;
  /** Its storage class may be an archive. */
  readonly cold?: boolean;
}

/** Keys are paths relative to the storage. */
export interface StorageFiles {
  /**
   * All files below a directory, which is empty or ends with a slash. With `shallow`, a subdirectory is a single entry whose
   * key ends with a slash.
   */
  list(directory: string, options?: { readonly shallow: boolean }): AsyncIterable<StoredFile>;
  /** Whether a cold file must be restored in its bucket before it can be read. */
  isArchived?(key: string): Promise<boolean>;
  /** Null if the file does not exist. */
  read(key: string): Promise<Buffer | null>;
  /** Null if the file does not exist. The caller destroys the stream. */
  stream(key: string): Promise<Readable | null>;
  size(key: string): Promise<number>;
  /** The file appears whole or not at all. A stream of over 100 GiB needs its largest possible size. */
  write(key: string, data: string | Buffer | AsyncIterable<Buffer>, maxBytes?: number): Promise<void>;
  /** Replaces `to` atomically. Object stores cannot. */
  rename?(from: string, to: string): Promise<void>;
  /** Succeeds if the file does not exist. */
  remove(key: string): Promise<void>;
  /** Removes a directory and those below it, as far as they hold no files. Object stores have no directories. */
  removeEmpty?(directory: string): Promise<void>;
  close?(): void;
}

export function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null;
  throw error;
}

/** Parts of a key come from files on the storage. */
export function insideStorage(key: string): string {
  if (key.split('/').includes('..')) throw new Error(`${key} is outside the storage`);
  return key;
}

export function directoryFiles(root: string, signal: AbortSignal): StorageFiles {
  const pathOf = (key: string): string => join(root, insideStorage(key));
  return {
    async *list(directory, options) {
      const entries = await readdir(pathOf(directory), { withFileTypes: true }).catch(nullIfMissing);
      for (const entry of entries ?? []) {
        signal.throwIfAborted();
        const key = directory + entry.name;
        if (entry.isDirectory() && entry.name !== 'lost+found')
          yield* options?.shallow ? [{ key: `${key}/`, size: 0, version: '' }] : this.list(`${key}/`);
        const info = entry.isFile() ? await stat(pathOf(key)).catch(nullIfMissing) : null;
        if (info !== null) yield { key, size: info.size, version: `${info.size} ${info.ctimeMs}` };
      }
    },
    read: (key) => readFile(pathOf(key), { signal }).catch(nullIfMissing),
    stream: async (key) =>
      (await open(pathOf(key)).catch(nullIfMissing))?.createReadStream({ signal, highWaterMark: MIB }) ??
      null,
    size: async (key) => (await stat(pathOf(key))).size,
    write: async (key, data) => {
      const path = pathOf(key);
      const temporary = `${path}.${randomUUID()}.tmp`;
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      try {
        await writeFile(temporary, data, { signal, flush: true });
        await rename(temporary, path);
      } finally {
        await rm(temporary, { force: true });
      }
    },
    rename: (from, to) => rename(pathOf(from), pathOf(to)),
    remove: async (key) => {
      signal.throwIfAborted();
      await rm(pathOf(key), { force: true });
      // rmdir fails unless the directory is empty.
      for (let parent = dirname(key); parent !== '.'; parent = dirname(parent))
        await rmdir(join(root, parent)).catch(() => {});
    },
    async removeEmpty(directory) {
      const entries = await readdir(pathOf(directory), { withFileTypes: true }).catch(nullIfMissing);
      for (const entry of entries ?? [])
        if (entry.isDirectory()) await this.removeEmpty?.(`${directory}${entry.name}/`);
      await rmdir(pathOf(directory)).catch(() => {});
    },
  };
}

/** Calls `advance` whenever the storage returns something. */
export const withReadProgress = (files: StorageFiles, advance: () => void): StorageFiles => ({
  ...files,
  async *list(directory, options) {
    for await (const file of files.list(directory, options)) {
      advance();
      yield file;
    }
  },
  read: (key) => files.read(key).finally(advance),
  // A listener would start a stream that is not paused, before its reader is there.
  stream: async (key) => (await files.stream(key))?.pause().on('data', advance) ?? null,
});

const PARALLEL = 16;

export async function inBatches<K, T>(keys: readonly K[], action: (key: K) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let at = 0; at < keys.length; at += PARALLEL)
    results.push(...(await Promise.all(keys.slice(at, at + PARALLEL).map(action))));
  return results;
}
