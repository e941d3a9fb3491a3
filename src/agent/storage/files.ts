/** The files of a backup storage, and the implementation for a directory. */
import { mkdir, readdir, readFile, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/** Keys are paths relative to the storage. */
export interface StorageFiles {
  /** All files below a directory, which is empty or ends with a slash. */
  list(directory: string): AsyncIterable<{ readonly key: string; readonly size: number }>;
  /** Null if the file does not exist. */
  read(key: string): Promise<Buffer | null>;
  write(key: string, text: string): Promise<void>;
  /** Succeeds if the file does not exist. */
  remove(key: string): Promise<void>;
  close?(): void;
}

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null;
  throw error;
}

export function directoryFiles(root: string, signal: AbortSignal): StorageFiles {
  return {
    async *list(directory) {
      const entries = await readdir(join(root, directory), { withFileTypes: true }).catch(nullIfMissing);
      for (const entry of entries ?? []) {
        signal.throwIfAborted();
        const key = directory + entry.name;
        if (entry.isDirectory() && entry.name !== 'lost+found') yield* this.list(`${key}/`);
        const info = entry.isFile() ? await stat(join(root, key)).catch(nullIfMissing) : null;
        if (info !== null) yield { key, size: info.size };
      }
    },
    read: (key) => readFile(join(root, key), { signal }).catch(nullIfMissing),
    write: async (key, text) => {
      await mkdir(dirname(join(root, key)), { recursive: true, mode: 0o700 });
      await writeFile(join(root, key), text, { signal, flush: true });
    },
    remove: async (key) => {
      signal.throwIfAborted();
      await rm(join(root, key), { force: true });
      // rmdir fails unless the directory is empty.
      for (let parent = dirname(key); parent !== '.'; parent = dirname(parent))
        await rmdir(join(root, parent)).catch(() => {});
    },
  };
}
