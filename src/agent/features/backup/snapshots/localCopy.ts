/**
 * A plain copy of a member's files on its own volume. The hold only brings the copy up to date, and restic reads it afterwards, so
 * no block is compressed or uploaded twice. See decision 68.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, extname, join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { attempt } from '../../../../base/attempt.ts';
import { type Bytes, formatBytes, type Millis, SECOND } from '../../../../base/units.ts';
import { cloneReserve } from '../../../../protocol/snapshot.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { endingWithParent, processEnvironment } from '../../../../system/environment.ts';
import { lowerPriority } from '../../../../system/priority.ts';
import { CrowdedClone } from './clone.ts';
import type { CopiedFile, CopyMessage, CopyOrder, CopyPass } from './copyFiles.ts';
import { dataFiles } from './files.ts';
import { removeIfAgentDies, truncateFiles, watchFreeSpace } from './scratch.ts';

/** A process that waits for a hung disk survives SIGKILL. */
const EXIT_PATIENCE: Millis = 5 * SECOND;
const SCRIPT = fileURLToPath(new URL(`./copyFiles${extname(import.meta.url)}`, import.meta.url));

export type OnProgress = (doneBytes: Bytes, totalBytes: Bytes) => void;

/** Beside the data directory, so it is deleted with the volume and does not count as data. */
export const copyDirectory = (dataPath: string): string => join(dirname(dataPath), 'snapshot-copy');

export async function removeLocalCopy(dataPath: string): Promise<void> {
  await truncateFiles(copyDirectory(dataPath));
  await rm(copyDirectory(dataPath), { recursive: true, force: true });
}

/** The volume has no room for the copy. A spool needs less. */
export class CrowdedCopy extends CrowdedClone {}

function copyFailure({
  message,
  code,
}: {
  readonly message: string;
  readonly code?: string | undefined;
}): Error {
  const text = `copying the files on the member's volume failed: ${message}`;
  return code === 'ENOSPC' || code === 'EDQUOT' ? new CrowdedCopy(text) : new Error(text);
}

/** It is started ahead of its pass, so that the hold does not wait for that. */
export class CopyProcess {
  readonly child: ChildProcessByStdio<Writable, Readable, null>;
  /** Resolves to the reason. */
  readonly ended: Promise<string>;
  readonly #lines: AsyncIterableIterator<string>;

  readonly #failure: typeof copyFailure;

  constructor(pass: CopyPass, root: string, failure = copyFailure) {
    this.#failure = failure;
    const args = ['--max-semi-space-size=1', SCRIPT, pass, root];
    this.child = spawn(...endingWithParent(process.execPath, args, 'KILL'), {
      stdio: ['pipe', 'pipe', 'ignore'],
      env: processEnvironment({}),
    });
    this.child.stdin.on('error', () => {});
    this.#lines = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]();
    this.ended = new Promise((resolve) => {
      this.child.on('error', ({ message }) => resolve(message));
      this.child.on('exit', (code, signal) => resolve(signal ? `killed by ${signal}` : `exit code ${code}`));
    });
  }

  async run(onProgress: OnProgress): Promise<readonly CopiedFile[]> {
    this.child.stdin.write('\n');
    for await (const line of this.#lines) {
      const message = attempt((): CopyMessage | null => JSON.parse(line), null);
      if (message === null) break;
      if ('copied' in message) return message.copied;
      if ('error' in message) throw this.#failure({ message: message.error, code: message.code });
      onProgress(message.doneBytes, message.totalBytes);
    }
    throw this.#failure({ message: await this.ended });
  }
}

/** An attempt calls `begin`, `update` during the hold, `complete`, and in any case `discard`. */
export class LocalCopy {
  /** The data directory has its own path below it, so that restic stores the files under their own names. */
  readonly root: string;
  readonly #dataPath: string;
  readonly #path: string;
  readonly #key = randomBytes(16).toString('hex');
  readonly #processes: Readonly<Record<CopyPass, CopyProcess>>;
  readonly #stopCleaner: () => void;
  /** The directories and files that the first pass has copied, and that the second has not. */
  readonly #outdated = new Set<string>();
  #files: readonly CopiedFile[] = [];
  #discarded: Promise<void> | undefined;

  /** `path` is the data directory without links. `fail` ends the attempt, which aborts `signal`. */
  constructor(dataPath: string, path: string, signal: AbortSignal, fail: (failure: Error) => void) {
    this.root = copyDirectory(dataPath);
    this.#dataPath = dataPath;
    this.#path = path;
    this.#processes = {
      first: new CopyProcess('first', this.root),
      second: new CopyProcess('second', this.root),
    };
    this.#stopCleaner = removeIfAgentDies(this.root);
    watchFreeSpace(dirname(dataPath), signal, ({ freeBytes, totalBytes }) => {
      if (freeBytes >= cloneReserve(totalBytes)) return;
      fail(
        new CrowdedCopy(
          `the copy was deleted, because only ${formatBytes(freeBytes)} of its volume was free`,
        ),
      );
    });
    // restic may take a while to stop, and mongod may need the space.
    signal.addEventListener('abort', () => void this.discard().catch(() => {}));
  }

  /** Copies the files of the running member, at a low priority. */
  async begin(onProgress: OnProgress): Promise<void> {
    await removeLocalCopy(this.#dataPath);
    const { child } = this.#processes.first;
    if (child.pid !== undefined) child.once('exit', lowerPriority(child.pid));
    // The next checkpoint deletes the journal.
    const order = await this.#orderOf(this.#path, (name) => !name.startsWith('journal/'));
    for (const name of [...order.directories, ...order.files]) this.#outdated.add(name);
    await this.#run('first', order, onProgress);
  }

  /** Brings the copy up to date with the files in `from`: the data directory under the lock, or the links of an online snapshot. */
  async update(from: string, onProgress: OnProgress): Promise<void> {
    const order = await this.#orderOf(from, () => true);
    this.#files = await this.#run('second', order, onProgress);
    for (const name of order.directories) this.#outdated.delete(name);
    for (const { name } of this.#files) this.#outdated.delete(name);
  }

  /** Deletes what mongod has deleted between the passes, and returns the files that remain. */
  async complete(): Promise<readonly CopiedFile[]> {
    for (const name of this.#outdated)
      await rm(join(this.root, this.#path, name), { recursive: true, force: true });
    return this.#files;
  }

  discard(): Promise<void> {
    this.#discarded ??= (async () => {
      const processes = Object.values(this.#processes);
      for (const { child } of processes) child.kill('SIGKILL');
      await bounded(systemClock, Promise.all(processes.map(({ ended }) => ended)), EXIT_PATIENCE).catch(
        () => {},
      );
      await removeLocalCopy(this.#dataPath).finally(this.#stopCleaner);
    })();
    return this.#discarded;
  }

  async #orderOf(from: string, isWanted: (name: string) => boolean): Promise<CopyOrder> {
    const [directories, files]: [string[], string[]] = [[], []];
    for await (const { name, type } of dataFiles(from))
      if (isWanted(name)) (type === 'file' ? files : directories).push(name);
    return { from, to: join(this.root, this.#path), directories, files, key: this.#key };
  }

  async #run(pass: CopyPass, order: CopyOrder, onProgress: OnProgress): Promise<readonly CopiedFile[]> {
    if (this.#discarded) throw new Error('the copy was deleted');
    try {
      if (pass === 'first') await mkdir(this.root, { mode: 0o700 });
      await writeFile(join(this.root, `${pass}.json`), JSON.stringify(order), { mode: 0o600 });
    } catch (error) {
      throw copyFailure(error as NodeJS.ErrnoException);
    }
    return this.#processes[pass].run(onProgress);
  }
}
