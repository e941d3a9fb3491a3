/**
 * Stands between restic and the storage during the pass that needs the hold: the lock, or the pause of checkpoints.
 *
 * restic starts before the hold, locks the repository and asks for the index, which it needs before it reads a file. The spool
 * answers only when the hold has begun, and then keeps restic's packs on the member's volume. restic writes its snapshot last, so
 * that request ends the hold, and is answered once everything has been uploaded. Meanwhile restic keeps its lock of the
 * repository, and no prune can delete data that the snapshot needs. See decision 59.
 */
import { hash } from 'node:crypto';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join, posix } from 'node:path';
import { cachedIndex, REPOSITORY, type Restic } from '../../../../backup/snapshots/cli.ts';
import { uploadLanes } from '../../../../backup/snapshots/guard.ts';
import type { StorageFiles, StoredFile } from '../../../../backup/storage/files.ts';
import { inLanes } from '../../../../base/lanes.ts';
import { type Bytes, formatBytes, MIB } from '../../../../base/units.ts';
import { discardedBuffers } from '../../../../internals/v8.ts';
import { cloneReserve, spoolRoom } from '../../../../protocol/snapshot.ts';
import { abortable } from '../../../../system/clock.ts';
import { readSpace } from '../../../core/host/space.ts';
import { removeIfAgentDies, watchFreeSpace } from './scratch.ts';

const INDEX = `${REPOSITORY}/index/`;
/** Beyond this, restic downloads the files of the index that are not in its cache during the hold. */
const PREFETCH_LIMIT: Bytes = 32 * MIB;

/** Beside the data directory, so it is deleted with the volume and does not count as data. */
export const spoolDirectory = (dataPath: string): string => join(dirname(dataPath), 'snapshot-spool');
/** It exists from the beginning of the hold. */
const packDirectory = (dataPath: string): string => join(spoolDirectory(dataPath), 'packs');

export const removeSpool = (dataPath: string): Promise<void> =>
  rm(spoolDirectory(dataPath), { recursive: true, force: true });

/** The space for a spool now, if the files may grow by this much. */
export function roomForSpool(dataPath: string, growth: Bytes): Bytes {
  const space = readSpace(dirname(dataPath));
  return space === null ? 0 : spoolRoom(space, growth);
}

export interface SpoolOptions {
  readonly dataPath: string;
  /** The spool leaves this much space for the growth of the files, besides the volume's reserve. */
  readonly growth: Bytes;
  readonly restic: Restic;
  /** Aborts when the pass ends. */
  readonly signal: AbortSignal;
  /** Ends the pass. */
  readonly fail: (failure: Error) => void;
  readonly onUploaded: (doneBytes: Bytes, totalBytes: Bytes) => void;
}

/** A file of the index, and the packs that came before it. It may list any of them, so it is uploaded after them. */
interface Batch {
  readonly packs: readonly string[];
  readonly index: { readonly key: string; readonly data: Buffer };
}

export class Spool {
  /** All packs of the hold. */
  bytes: Bytes = 0;
  /** The packs for which there was no room, and which went straight to the storage. */
  overflowBytes: Bytes = 0;
  readonly #options: SpoolOptions;
  readonly #waiting = Promise.withResolvers<void>();
  readonly #held = Promise.withResolvers<void>();
  readonly #read = Promise.withResolvers<void>();
  readonly #accepted = Promise.withResolvers<void>();
  readonly #prefetched = new Map<string, Buffer>();
  readonly #batches: Batch[] = [];
  readonly #packs: string[] = [];
  readonly #writes = new Set<Promise<unknown>>();
  #onDisk: Bytes = 0;
  #stopCleaner = (): void => {};

  constructor(options: SpoolOptions) {
    this.#options = options;
  }

  /** Resolves when restic needs nothing more from the storage, and waits for the hold. */
  get ready(): Promise<void> {
    return this.#waiting.promise;
  }

  /** Lets restic read the files. Resolves when it has read them all. */
  async fill(): Promise<void> {
    // A full disk must not prevent a snapshot.
    await mkdir(packDirectory(this.#options.dataPath), { mode: 0o700 }).catch(() => {});
    this.#held.resolve();
    return this.#read.promise;
  }

  /** Uploads the spool, and then lets restic finish. */
  upload(): void {
    this.#accepted.resolve();
  }

  async discard(): Promise<void> {
    await Promise.allSettled(this.#writes);
    await removeSpool(this.#options.dataPath).finally(this.#stopCleaner);
  }

  readonly overlay = (files: StorageFiles): StorageFiles => {
    const listIndex = (): Promise<readonly StoredFile[]> => this.#listIndex(files);
    return {
      ...files,
      async *list(directory, options) {
        yield* directory === INDEX ? await listIndex() : files.list(directory, options);
      },
      read: async (key, range) => (range ? undefined : this.#prefetched.get(key)) ?? files.read(key, range),
      write: async (key, data) => {
        const [, type] = key.split('/');
        if (type === 'data') return this.#store(files, key, data as Buffer);
        if (type === 'index')
          return void this.#batches.push({
            packs: this.#packs.splice(0),
            index: { key, data: data as Buffer },
          });
        if (type === 'snapshots') await this.#drain(files);
        return files.write(key, data);
      },
    };
  };

  async #listIndex(files: StorageFiles): Promise<readonly StoredFile[]> {
    const { restic, signal } = this.#options;
    const [listed, cached] = await Promise.all([Array.fromAsync(files.list(INDEX)), cachedIndex(restic)]);
    let total: Bytes = 0;
    await inLanes(listed, uploadLanes(restic), async ({ key, size }) => {
      if (cached.has(posix.basename(key)) || total + size > PREFETCH_LIMIT) return;
      total += size;
      const data = await files.read(key);
      if (data !== null && isIntact(key, data)) this.#prefetched.set(key, data);
    });
    await this.#tracked(this.#create());
    this.#waiting.resolve();
    await abortable(this.#held.promise, signal);
    return listed;
  }

  async #create(): Promise<void> {
    const { dataPath, signal, fail } = this.#options;
    signal.throwIfAborted();
    await removeSpool(dataPath);
    this.#stopCleaner = removeIfAgentDies(spoolDirectory(dataPath));
    await mkdir(spoolDirectory(dataPath), { mode: 0o700 }).catch(() => {});
    watchFreeSpace(dirname(dataPath), signal, ({ freeBytes, totalBytes }) => {
      if (this.#onDisk > 0 && freeBytes < cloneReserve(totalBytes) / 2)
        fail(
          new Error(`the spool was deleted, because only ${formatBytes(freeBytes)} of its volume was free`),
        );
    });
  }

  async #store(files: StorageFiles, key: string, data: Buffer): Promise<void> {
    const { dataPath, growth, signal } = this.#options;
    signal.throwIfAborted();
    this.bytes += data.length;
    const path = this.#pathOf(key);
    const fits = roomForSpool(dataPath, growth) >= data.length * (this.#writes.size + 1);
    if (
      fits &&
      (await this.#tracked(writeFile(path, data, { mode: 0o600 })).then(
        () => true,
        () => false,
      ))
    ) {
      this.#onDisk += data.length;
      this.#packs.push(key);
      return;
    }
    await rm(path, { force: true }).catch(() => {});
    this.overflowBytes += data.length;
    await files.write(key, data);
  }

  async #drain(files: StorageFiles): Promise<void> {
    const { restic, signal, onUploaded } = this.#options;
    this.#prefetched.clear();
    this.#read.resolve();
    await abortable(this.#accepted.promise, signal);
    const total = this.#onDisk;
    const upload = async (key: string): Promise<void> => {
      signal.throwIfAborted();
      const data = await readFile(this.#pathOf(key));
      // Later snapshots would rely on a damaged pack.
      if (!isIntact(key, data)) throw new Error(`${this.#pathOf(key)} has changed; check the member's disk`);
      await files.write(key, data);
      await rm(this.#pathOf(key));
      this.#onDisk -= data.length;
      discardedBuffers(2 * data.length);
      onUploaded(total - this.#onDisk, total);
    };
    for (const { packs, index } of this.#batches.splice(0)) {
      await inLanes(packs, uploadLanes(restic), upload);
      await files.write(index.key, index.data);
    }
    await inLanes(this.#packs.splice(0), uploadLanes(restic), upload);
  }

  #pathOf(key: string): string {
    return join(packDirectory(this.#options.dataPath), posix.basename(key));
  }

  /** `discard` waits for it, so that no file appears afterwards. */
  #tracked(write: Promise<void>): Promise<void> {
    this.#writes.add(write);
    return write.finally(() => this.#writes.delete(write));
  }
}

/** The name of each file in a repository is the hash of its content. */
const isIntact = (key: string, data: Buffer): boolean => hash('sha256', data) === posix.basename(key);
