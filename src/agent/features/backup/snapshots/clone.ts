/** A clone keeps a member's files readable as they were under a brief `fsyncLock`, so that restic can read them afterwards. */
import { mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { asBelayError } from '../../../../base/error.ts';
import { type Bytes, formatBytes } from '../../../../base/units.ts';
import { outsideText } from '../../../../protocol/dataDirectory.ts';
import { cloneReserve } from '../../../../protocol/snapshot.ts';
import { SNAPSHOT_PREFIX } from '../../../core/host/dataTree.ts';
import { anchorsIn, storableParts } from './files.ts';
import type { Guard } from './guard.ts';
import { removeIfAgentDies, watchFreeSpace } from './scratch.ts';

/** One of Node's four I/O threads stays free. */
export const FILES_AT_ONCE = 3;

/** In a clone's root: the directories on other disks that have a part of the clone, one on each line. */
const OUTSIDE_FILE = 'belay-other-disks';

/** The snapshot cannot use this kind of clone. Another method may still work. */
export class CloneFailure extends Error {}

/** Another clone of the same kind may work. */
export class SpoiledClone extends CloneFailure {}

/** The volume ran short of space. */
export class CrowdedClone extends CloneFailure {}

export interface CloneAttempt {
  /** The data directory. Its files get the same path below `root`, so that restic stores them under their own names. */
  readonly path: string;
  readonly guard: Guard;
  /** Aborts when the attempt ends. */
  readonly signal: AbortSignal;
  /** Ends the attempt. */
  readonly fail: (failure: CloneFailure) => void;
}

/** What restic has read. */
export interface CloneContents {
  readonly files: number;
  readonly restoredBytes: Bytes;
}

/** restic has stored the anchors since 0.19, although they are excluded. */
export const isCountOf = ({ files }: Pick<CloneContents, 'files'>, count: number, anchors: number): boolean =>
  files === count || files === count + anchors;

/** Whether restic has stored exactly these files. It counts neither a link nor the files behind one that it has not followed. */
export const hasRead = (read: CloneContents, sizes: ReadonlyMap<string, Bytes>, anchors = 0): boolean =>
  isCountOf(read, sizes.size, anchors) && read.restoredBytes === sizes.values().reduce((a, b) => a + b, 0);

async function linkToEmpty(link: string, directory: string): Promise<void> {
  await rm(directory, { recursive: true, force: true });
  for (const each of [directory, dirname(link)]) await mkdir(each, { recursive: true, mode: 0o700 });
  await symlink(directory, link);
}

/** An attempt calls `create`, `prepare`, `capture` under the lock, `complete`, `verify` after restic, and in any case `discard`. */
export abstract class Clone {
  abstract readonly method: 'reflink' | 'online';
  protected abstract readonly directoryName: string;
  protected readonly dataPath: () => string;
  /** The number of empty files through which restic enters the parts on other disks. */
  protected anchors = 0;
  /** Creating and deleting never overlap. */
  #last: Promise<unknown> = Promise.resolve();
  #stopCleaners: (() => void)[] = [];
  /** A directory on each disk that has files of the database. */
  #disks: readonly string[] = [];

  constructor(dataPath: () => string) {
    this.dataPath = dataPath;
  }

  /** Beside the data directory, so it is deleted with the volume and does not count as data. */
  get root(): string {
    return join(dirname(this.dataPath()), this.directoryName);
  }

  /** Why no clone can be made now; null if one can. */
  abstract obstacle(): Promise<string | null>;

  /**
   * Creates the empty directory in which restic starts, and returns the paths that restic must read. No file can be cloned to
   * another disk, so each linked or mounted directory holds its own part of the clone, to which the root has a link. All are
   * deleted if the agent dies.
   */
  async create(path: string): Promise<readonly string[]> {
    await this.discard();
    const parts = (await storableParts(this.dataPath())).filter(({ type }) => type !== 'other');
    const file = parts.find(({ type }) => type === 'file');
    if (file !== undefined) throw new CloneFailure(`${outsideText(file.part)}, so it cannot be cloned`);
    const [{ root }, disks] = [this, parts.map(({ part }) => part.target)];
    const [copy, names] = [join(root, path), parts.map(({ name }) => name)];
    this.#disks = names.includes('') ? disks : [this.dataPath(), ...disks];
    this.#stopCleaners = [root, ...disks.map(this.#partIn)].map(removeIfAgentDies);
    const anchors = await this.step(undefined, async () => {
      await mkdir(root, { recursive: true, mode: 0o700 });
      if (parts.length > 0) await writeFile(join(root, OUTSIDE_FILE), disks.join('\n'), { flush: true });
      for (const { name, part } of parts) await linkToEmpty(join(copy, name), this.#partIn(part.target));
      await mkdir(copy, { recursive: true, mode: 0o700 });
      return anchorsIn(copy, names);
    });
    this.anchors = anchors.length;
    // restic stores a relative path as it is given.
    const paths = [copy, ...anchors].map((each) => `.${each.slice(root.length)}`);
    return anchors.length === 0 ? paths : [...paths, `--exclude=${SNAPSHOT_PREFIX}*`];
  }

  readonly #partIn = (directory: string): string => join(directory, `${SNAPSHOT_PREFIX}${this.method}`);

  /** Watches the free space. */
  async prepare({ signal, fail }: CloneAttempt): Promise<void> {
    signal.throwIfAborted();
    for (const disk of this.#disks)
      watchFreeSpace(disk, signal, ({ freeBytes, totalBytes }) => {
        if (freeBytes >= cloneReserve(totalBytes)) return;
        const [free, place] = [
          formatBytes(freeBytes),
          disk === this.dataPath() ? 'its volume' : `the disk of ${disk}`,
        ];
        fail(new CrowdedClone(`the clone was deleted, because only ${free} of ${place} was free`));
      });
    // restic may take a while to stop.
    signal.addEventListener('abort', () => void this.discard().catch(() => {}));
  }

  abstract capture(attempt: CloneAttempt): Promise<void>;

  async complete(_: CloneAttempt): Promise<void> {}

  /** Throws unless restic has read the data as it was under the lock. */
  abstract verify(read: CloneContents): void;

  /** Comes before the deletion of the files. */
  protected abstract release(directories: readonly string[]): Promise<void>;

  discard(): Promise<void> {
    const [root, stopCleaners] = [this.root, this.#stopCleaners.splice(0)];
    return this.#inTurn(async () => {
      try {
        const outside = await readFile(join(root, OUTSIDE_FILE), 'utf8').catch(() => '');
        const directories = [...outside.split('\n').filter(Boolean).map(this.#partIn), root];
        await this.release(directories);
        for (const directory of directories) await rm(directory, { recursive: true, force: true });
      } finally {
        for (const stop of stopCleaners) stop();
      }
    });
  }

  /** Runs one step of the creation, whose every error is a `CloneFailure`. */
  protected step<T>(signal: AbortSignal | undefined, work: () => Promise<T>): Promise<T> {
    return this.#inTurn(() => (signal?.aborted ? Promise.reject(signal.reason) : work()))
      .catch((error) => {
        throw error instanceof CloneFailure
          ? error
          : new CloneFailure(`cloning failed: ${asBelayError(error).message}`);
      })
      .finally(() => signal?.throwIfAborted());
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => {});
    return result;
  }
}
