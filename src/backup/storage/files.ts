/** The files of a backup storage, and the implementation for a directory. */

import { randomUUID } from 'node:crypto';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { attempt } from '../../base/attempt.ts';
import { inLanes } from '../../base/lanes.ts';
import { MIB, MINUTE } from '../../base/units.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { type DirectoryEntry, FILE_CALLS, type FileCalls, nullIfMissing } from './fileCalls.ts';

/** The number of files whose sizes one call reads. */
const LIST_BATCH = 64;

export interface StoredFile {
  readonly key: string;
  readonly size: number;
  /** Changes when the file is written. */
  readonly version: string;
  /** The file's storage class may be an archive. */
  readonly cold?: boolean;
}

export interface ByteRange {
  readonly offset: number;
  readonly length: number;
}

/** The Range header for the rest of a range or of a whole file, after `received` bytes. */
export const rangeHeader = (range: ByteRange | undefined, received = 0): string =>
  range ? `bytes=${range.offset + received}-${range.offset + range.length - 1}` : `bytes=${received}-`;

export const contentOf = async (stream: Readable | null): Promise<Buffer | null> =>
  stream && Buffer.concat(await stream.toArray());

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
  read(key: string, range?: ByteRange): Promise<Buffer | null>;
  /** Null if the file does not exist. The caller destroys the stream. */
  stream(key: string): Promise<Readable | null>;
  size(key: string): Promise<number>;
  /** The file appears whole or not at all, and then survives a power cut. A stream of over 100 GiB needs its largest possible size. */
  write(key: string, data: string | Buffer | AsyncIterable<Buffer>, maxBytes?: number): Promise<void>;
  /** Replaces `to` atomically. Object stores cannot. */
  rename?(from: string, to: string): Promise<void>;
  /** Succeeds if the file does not exist. */
  remove(key: string): Promise<void>;
  /** Removes a directory and those below it, as far as they hold no files. Object stores have no directories. */
  removeEmpty?(directory: string): Promise<void>;
  /** A `measure` of progress, which changes while a client sends or receives. */
  readonly activity?: () => number;
  close?(): void;
}

/** Resolves when this many bytes of an upload may be sent. */
export type Pace = (bytes: number) => Promise<void>;

export async function* inChunks(data: Buffer, size: number, pace?: Pace): AsyncGenerator<Buffer> {
  for (let at = 0; at < data.length; at += size) {
    const chunk = data.subarray(at, at + size);
    await pace?.(chunk.length);
    yield chunk;
  }
}

/** Parts of a key come from files on the storage. */
export function insideStorage(key: string): string {
  if (key.split('/').includes('..')) throw new Error(`${key} is outside the storage`);
  return key;
}

/** A stream of the results of `next`, until one is null. Unlike Readable.from, it calls `close` even while a read hangs. */
export function pulling(next: () => Promise<Buffer | null>, close: () => void, options = {}): Readable {
  const stream: Readable = new Readable({
    ...options,
    read: () =>
      void next().then(
        (data) => stream.push(data),
        (error) => stream.destroy(error),
      ),
    destroy: (error, done) => {
      close();
      done(error);
    },
  });
  return stream;
}

/** Null if the file does not exist. */
async function fileStream(calls: FileCalls, path: string, signal: AbortSignal): Promise<Readable | null> {
  const file = randomUUID();
  if ((await calls.open(file, path, 'r').catch(nullIfMissing)) === null) return null;
  const next = (): Promise<Buffer | null> =>
    calls.read(file, MIB).then((data) => (data.length > 0 ? data : null));
  return pulling(next, () => calls.close(file).catch(() => {}), { signal, highWaterMark: MIB });
}

async function writeAndFlush(
  calls: FileCalls,
  path: string,
  chunks: Iterable<string | Buffer> | AsyncIterable<Buffer>,
  signal: AbortSignal,
): Promise<void> {
  const file = randomUUID();
  await calls.open(file, path, 'w');
  try {
    for await (const chunk of chunks) {
      signal.throwIfAborted();
      await calls.append(file, chunk);
    }
    await calls.sync(file);
  } catch (error) {
    await calls.close(file).catch(() => {});
    throw error;
  }
  await calls.close(file);
}

/** The default `calls` run in this process, so they are only for a local directory. See `mount.ts`. */
export function directoryFiles(root: string, signal: AbortSignal, calls = FILE_CALLS): StorageFiles {
  const pathOf = (key: string): string => join(root, insideStorage(key));
  const entriesOf = async (directory: string): Promise<readonly DirectoryEntry[]> =>
    (await calls.entries(pathOf(directory)).catch(nullIfMissing)) ?? [];

  async function* below(
    directory: string,
    entries: readonly DirectoryEntry[],
    shallow = false,
  ): AsyncGenerator<StoredFile> {
    const keys = entries.flatMap(({ name, isFile }) => (isFile ? directory + name : []));
    for (let at = 0; at < keys.length; at += LIST_BATCH) {
      signal.throwIfAborted();
      const batch = keys.slice(at, at + LIST_BATCH);
      const infos = await calls.infos(batch.map(pathOf));
      for (const [index, key] of batch.entries()) {
        const info = infos[index];
        if (info) yield { key, size: info.size, version: `${info.size} ${info.ctimeMs}` };
      }
    }
    const directories = entries.flatMap(({ name, isDirectory }) =>
      isDirectory && name !== 'lost+found' ? `${directory}${name}/` : [],
    );
    if (shallow) return yield* directories.map((key) => ({ key, size: 0, version: '' }));
    // Several directories are read at once, because even an empty restic repository has 256.
    for (let at = 0; at < directories.length; at += PARALLEL) {
      signal.throwIfAborted();
      const batch = directories.slice(at, at + PARALLEL);
      const contents = await Promise.all(batch.map(entriesOf));
      for (const [index, key] of batch.entries()) yield* below(key, contents[index]!);
    }
  }

  return {
    async *list(directory, options) {
      yield* below(directory, await entriesOf(directory), options?.shallow);
    },
    read: async (key, range) => {
      signal.throwIfAborted();
      const path = pathOf(key);
      return (range ? calls.readPart(path, range.offset, range.length) : calls.readFile(path)).catch(
        nullIfMissing,
      );
    },
    stream: async (key) => fileStream(calls, pathOf(key), signal),
    size: async (key) => (await calls.info(pathOf(key))).size,
    write: async (key, data) => {
      const path = pathOf(key);
      const temporary = `${path}.${randomUUID()}.tmp`;
      const chunks = typeof data === 'string' || Buffer.isBuffer(data) ? [data] : data;
      signal.throwIfAborted();
      await calls.makeDirectory(dirname(path));
      try {
        await writeAndFlush(calls, temporary, chunks, signal);
        await calls.rename(temporary, path);
      } catch (error) {
        await calls.remove(temporary).catch(() => {});
        throw error;
      }
    },
    rename: (from, to) => calls.rename(pathOf(from), pathOf(to)),
    remove: async (key) => {
      signal.throwIfAborted();
      await calls.remove(pathOf(key));
      for (let parent = dirname(key); parent !== '.'; parent = dirname(parent))
        await calls.removeDirectory(join(root, parent)).catch(() => {});
    },
    async removeEmpty(directory) {
      const entries = await calls.entries(pathOf(directory)).catch(nullIfMissing);
      for (const { name, isDirectory } of entries ?? [])
        if (isDirectory) await this.removeEmpty?.(`${directory}${name}/`);
      await calls.removeDirectory(pathOf(directory)).catch(() => {});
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
  read: (key, range) => files.read(key, range).finally(advance),
  // A listener would start a stream that is not paused, before its reader is there.
  stream: async (key) => (await files.stream(key))?.pause().on('data', advance) ?? null,
});

export const PARALLEL = 16;

/** Maps the keys, PARALLEL at a time. It fails only when the running calls have ended. */
export async function inBatches<K, T>(keys: readonly K[], action: (key: K) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  await inLanes(keys.entries(), PARALLEL, async ([index, key]) => {
    results[index] = await action(key);
  });
  return results;
}

/** The non-empty files. */
export async function listFiles(files: StorageFiles, directory: string): Promise<readonly StoredFile[]> {
  const listed: StoredFile[] = [];
  for await (const file of files.list(directory)) if (file.size > 0) listed.push(file);
  return listed;
}

export const sizesByKey = (listed: readonly StoredFile[]): ReadonlyMap<string, number> =>
  new Map(listed.map(({ key, size }) => [key, size]));

/** Null if the file is missing or cannot be parsed. */
export async function readParsed<T>(
  files: StorageFiles,
  key: string,
  parse: (data: Buffer) => T,
): Promise<T | null> {
  const data = await bounded(systemClock, files.read(key), MINUTE);
  return data && attempt(() => parse(data), null);
}
