/**
 * A copy of a member's data files that shares their blocks (reflinks). It is made in an instant, and takes up space only
 * as mongod overwrites the originals.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { constants, existsSync } from 'node:fs';
import { copyFile, mkdir, readlink, rm, stat, symlink, truncate } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { asBelayError } from '../../../../base/error.ts';
import { inLanes } from '../../../../base/lanes.ts';
import { type Bytes, formatBytes, type Millis } from '../../../../base/units.ts';
import { cloneObstacle, cloneReserve } from '../../../../protocol/snapshot.ts';
import { processEnvironment } from '../../../../system/environment.ts';
import { readSpace, usedBytes } from '../../../core/host/space.ts';
import { dataFiles } from './files.ts';

const SPACE_INTERVAL: Millis = 100;
/** One of Node's four I/O threads stays free. */
const FILES_AT_ONCE = 3;
const UNSUPPORTED: readonly unknown[] = ['ENOTSUP', 'EOPNOTSUPP', 'ENOTTY', 'ENOSYS', 'EXDEV', 'EINVAL'];

/** The snapshot cannot use a clone. Two passes may still work. */
export class CloneFailure extends Error {}

const reflink = (from: string, to: string): Promise<void> =>
  copyFile(from, to, constants.COPYFILE_FICLONE_FORCE);

let probes = 0;

/** Clones one small data file. Null if that gives no answer, as before mongod's first start or on a full disk. */
export async function supportsReflinks(dataPath: string): Promise<boolean | null> {
  const probe = join(dirname(dataPath), `reflink-probe-${probes++}`);
  try {
    await reflink(join(dataPath, 'storage.bson'), probe);
    await rm(probe, { force: true });
    return true;
  } catch (error) {
    return UNSUPPORTED.includes((error as NodeJS.ErrnoException).code) ? false : null;
  }
}

export class DataClone {
  readonly #dataPath: () => string;
  /** Creating and deleting never overlap. */
  #last: Promise<unknown> = Promise.resolve();
  #cleaner: ChildProcess | null = null;

  constructor(dataPath: () => string) {
    this.#dataPath = dataPath;
  }

  /** Beside the data directory, so it is deleted with the volume and does not count as data. */
  get root(): string {
    return join(dirname(this.#dataPath()), 'snapshot-clone');
  }

  /** Why no clone can be made now; null if one can. */
  async obstacle(): Promise<string | null> {
    const path = this.#dataPath();
    const [reflinks, space] = [await supportsReflinks(path), readSpace(path)];
    if (reflinks === null || space === null) return 'a test clone on its volume failed';
    return cloneObstacle({ ...space, reflinks, usedBytes: reflinks ? await usedBytes(path) : 0 });
  }

  /** Starts a shell that deletes the clone if the agent dies, because then nothing watches the free space. */
  async prepare(): Promise<void> {
    await this.discard();
    this.#cleaner = spawn('/bin/sh', ['-c', 'read -r _; rm -rf -- "$0"', this.root], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
      env: processEnvironment({}),
    }).on('error', () => {});
  }

  /**
   * Clones the files of `path` to the same path below `root`, so that restic stores them under their own names. Returns
   * their size.
   */
  create(path: string, signal: AbortSignal): Promise<Bytes> {
    const target = join(this.root, path);
    const work = async (): Promise<Bytes> => {
      await mkdir(target, { recursive: true, mode: 0o700 });
      const files: string[] = [];
      for await (const { name, entry } of dataFiles(path)) {
        const [from, to] = [join(path, name), join(target, name)];
        if (entry.isDirectory()) await mkdir(to, { mode: (await stat(from)).mode });
        else if (entry.isSymbolicLink()) await symlink(await readlink(from), to);
        else if (entry.isFile()) files.push(name);
      }
      let total = 0;
      await inLanes(files, FILES_AT_ONCE, async (name) => {
        signal.throwIfAborted();
        await reflink(join(path, name), join(target, name));
        const { size } = await stat(join(target, name));
        total += size;
      });
      return total;
    };
    return this.#inTurn(work)
      .catch((error) => Promise.reject(new CloneFailure(`cloning failed: ${asBelayError(error).message}`)))
      .finally(() => signal.throwIfAborted());
  }

  /** Deletes the clone as soon as the volume's reserve is reached, and aborts the returned signal. */
  watchSpace(until: AbortSignal): AbortSignal {
    const full = new AbortController();
    const timer = setInterval(() => {
      const space = readSpace(this.#dataPath());
      if (space === null || space.freeBytes >= cloneReserve(space.totalBytes)) return;
      clearInterval(timer);
      const free = formatBytes(space.freeBytes);
      full.abort(new CloneFailure(`the clone was deleted, because only ${free} of its volume was free`));
      this.discard().catch(() => {});
    }, SPACE_INTERVAL);
    until.addEventListener('abort', () => clearInterval(timer));
    return full.signal;
  }

  discard(): Promise<void> {
    const [root, cleaner] = [this.root, this.#cleaner];
    this.#cleaner = null;
    return this.#inTurn(async () => {
      try {
        if (!existsSync(root)) return;
        // Deleting does not free a file that restic still has open.
        for await (const { name, entry } of dataFiles(root))
          if (entry.isFile()) await truncate(join(root, name)).catch(() => {});
        await rm(root, { recursive: true, force: true });
      } finally {
        cleaner?.kill('SIGKILL');
      }
    });
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#last.then(work);
    this.#last = result.catch(() => {});
    return result;
  }
}
