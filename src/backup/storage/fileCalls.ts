/** The file system calls of a storage. Their arguments and results can be sent between processes. */

import { createReadStream } from 'node:fs';
import { type FileHandle, mkdir, open, readdir, readFile, rm, rmdir, stat, statfs } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { discardedBuffers } from '../../internals/v8.ts';
import { renameDurably } from '../../system/durable.ts';

export interface FileInfo {
  readonly size: number;
  readonly ctimeMs: number;
  readonly mtimeMs: number;
}

export interface DirectoryEntry {
  readonly name: string;
  readonly isDirectory: boolean;
  readonly isFile: boolean;
}

/** By an id that the caller chooses. A descriptor's number could name another file in the next process. */
const openFiles = new Map<string, FileHandle>();

export const hasOpenFiles = (): boolean => openFiles.size > 0;

export function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === 'ENOENT') return null;
  throw error;
}

function fileOf(id: string): FileHandle {
  const file = openFiles.get(id);
  if (file === undefined) throw new Error('the connection to the storage was interrupted');
  return file;
}

async function info(path: string): Promise<FileInfo> {
  const { size, ctimeMs, mtimeMs } = await stat(path);
  return { size, ctimeMs, mtimeMs };
}

export const FILE_CALLS = {
  info,
  /** Null for a file that does not exist. */
  infos: (paths: readonly string[]): Promise<readonly (FileInfo | null)[]> =>
    Promise.all(paths.map((path) => info(path).catch(nullIfMissing))),
  identity: async (path: string): Promise<{ readonly dev: bigint; readonly ino: bigint }> => {
    const { dev, ino } = await stat(path, { bigint: true });
    return { dev, ino };
  },
  /** A network file system answers `stat` from its cache, but sends `statfs` to its server. */
  probe: async (path: string): Promise<void> => void (await statfs(path).catch(() => {})),
  entries: async (path: string): Promise<readonly DirectoryEntry[]> =>
    (await readdir(path, { withFileTypes: true })).map((entry) => ({
      name: entry.name,
      isDirectory: entry.isDirectory(),
      isFile: entry.isFile(),
    })),
  readFile: (path: string): Promise<Buffer> => readFile(path),
  readPart: (path: string, start: number, length: number): Promise<Buffer> =>
    buffer(createReadStream(path, { start, end: start + length - 1 })),
  open: async (id: string, path: string, flags: 'r' | 'w'): Promise<void> =>
    void openFiles.set(id, await open(path, flags, 0o600)),
  /** Empty at the end of the file. */
  read: async (id: string, length: number): Promise<Buffer> => {
    const { buffer, bytesRead } = await fileOf(id).read(Buffer.allocUnsafe(length), 0, length);
    return buffer.subarray(0, bytesRead);
  },
  append: (id: string, data: string | Buffer): Promise<void> => fileOf(id).appendFile(data),
  sync: (id: string): Promise<void> => fileOf(id).sync(),
  close: async (id: string): Promise<void> => {
    const file = openFiles.get(id);
    openFiles.delete(id);
    await file?.close();
  },
  makeDirectory: async (path: string): Promise<void> =>
    void (await mkdir(path, { recursive: true, mode: 0o700 })),
  rename: (from: string, to: string): Promise<void> => renameDurably(from, to),
  remove: (path: string): Promise<void> => rm(path, { force: true }),
  /** Fails unless the directory is empty. */
  removeDirectory: (path: string): Promise<void> => rmdir(path),
};

export type FileCalls = typeof FILE_CALLS;

export interface FileRequest {
  readonly id: number;
  readonly name: keyof FileCalls;
  readonly args: readonly unknown[];
}

export interface FileReply {
  readonly id: number;
  readonly result?: unknown;
  readonly error?: { readonly message: string; readonly code: string | undefined };
  readonly hasOpenFiles: boolean;
}

/** Counts the buffers in a message and their serialized copies as garbage. Each process would otherwise keep about 60 MiB of them. */
export function discardedMessage(values: readonly unknown[]): void {
  for (const value of values) if (Buffer.isBuffer(value)) discardedBuffers(2 * value.length);
}
