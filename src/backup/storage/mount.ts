/**
 * Makes the file system calls of each storage in a process of its own. A call to a mount that hangs cannot be aborted. In this
 * process it would hold one of Node's four I/O threads, which all files and name lookups share, and would prevent the exit.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { dirname, extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { succeeds } from '../../base/attempt.ts';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { StorageTarget } from '../../protocol/storage.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { processEnvironment } from '../../system/environment.ts';
import { innermostMount, isWithin, parseMounts } from '../../system/mounts.ts';
import { readKernelFile } from '../../system/procfs.ts';
import {
  discardedMessage,
  FILE_CALLS,
  type FileCalls,
  type FileReply,
  type FileRequest,
} from './fileCalls.ts';

/** After a call has waited this long, a probe shows whether the call is slow or the whole mount hangs. */
const PROBE_AFTER: Millis = 2 * SECOND;
/** Below the minute that several callers wait, so that their error names the mount. */
const PROBE_LIMIT: Millis = 45 * SECOND;
/** A single call can hang although the mount responds, such as one that began before the storage was mounted again. */
const CALL_LIMIT: Millis = 10 * MINUTE;
const IDLE_LIMIT: Millis = MINUTE;
/** A process survives SIGKILL while a FUSE server holds its request. */
const MAX_SURVIVORS = 4;

const mountTable = (): string => readKernelFile('/proc/self/mountinfo') ?? '';

/** Names the mount that contains a path, from the text of /proc/self/mountinfo. It follows no links, since that could hang. */
export function describeMount(path: string, table: string): string {
  const { point = '/', type } = innermostMount(path, parseMounts(table)) ?? {};
  return point === '/' ? `the file system of ${path}` : `the mount ${point} (${type})`;
}

export class MountNotResponding extends Error {
  constructor(path: string) {
    super(`${describeMount(path, mountTable())} does not respond; check its server, or mount it again`);
  }
}

/** The parent's end of `fileWorker.ts`. */
class FileWorker {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, (reply: FileReply | Error) => void>();
  #lastId = 0;
  #idle: NodeJS.Timeout | undefined;
  ended = false;

  constructor() {
    const script = fileURLToPath(new URL(`./fileWorker${extname(import.meta.url)}`, import.meta.url));
    this.#child = spawn(process.execPath, ['--max-semi-space-size=1', '--v8-pool-size=1', script], {
      cwd: '/',
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      serialization: 'advanced',
      detached: true,
      env: processEnvironment({}),
    });
    this.#child.on('message', (reply: FileReply) => this.#received(reply));
    this.#child.on('error', (error) => this.end(new Error(`cannot reach the storage: ${error.message}`)));
    this.#child.on('exit', (code, signal) =>
      this.end(new Error(`the process that reads and writes the storage ended with ${signal ?? code}`)),
    );
    this.#child.unref();
    this.#child.channel?.unref();
  }

  get hasExited(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  call(name: FileRequest['name'], args: FileRequest['args']): Promise<unknown> {
    const id = ++this.#lastId;
    clearTimeout(this.#idle);
    return new Promise((resolve, reject) => {
      this.#child.send({ id, name, args } satisfies FileRequest);
      this.#waiting.set(id, (reply) => {
        if (reply instanceof Error) return reject(reply);
        discardedMessage([...args, reply.result]);
        if (reply.error) reject(Object.assign(new Error(), reply.error));
        else resolve(reply.result);
      });
    });
  }

  /** Kills the process, and fails the calls that wait for it. */
  end(reason: Error): void {
    this.ended = true;
    this.#child.kill('SIGKILL');
    for (const settle of this.#waiting.values()) settle(reason);
    this.#waiting.clear();
  }

  #received(reply: FileReply): void {
    this.#waiting.get(reply.id)?.(reply);
    this.#waiting.delete(reply.id);
    if (this.#waiting.size === 0 && !reply.hasOpenFiles)
      this.#idle = setTimeout(() => this.end(new Error('the storage was idle')), IDLE_LIMIT).unref();
  }
}

/** The directory of a filesystem storage. Its calls throw `MountNotResponding` instead of hanging. */
class Mount {
  readonly calls = Object.fromEntries(
    Object.keys(FILE_CALLS).map((name) => [
      name,
      (...args: readonly unknown[]) => this.#call(name as FileRequest['name'], args),
    ]),
  ) as FileCalls;
  readonly #root: string;
  #worker: FileWorker | undefined;
  #probing: { readonly since: Millis; readonly ended: Promise<void> } | null = null;
  /** Set while the last probe has had no answer: the workers that were killed since, and the mount table at that time. */
  #hanging: { readonly killed: readonly FileWorker[]; readonly table: string } | null = null;

  constructor(root: string) {
    this.#root = root;
  }

  /** The cause for a caller whose own time limit has passed; null if the mount responds. */
  get problem(): MountNotResponding | null {
    const isLate = this.#probing !== null && performance.now() - this.#probing.since > PROBE_AFTER;
    return isLate || this.#hanging !== null ? new MountNotResponding(this.#root) : null;
  }

  get #survivors(): readonly FileWorker[] {
    return this.#hanging?.killed.filter(({ hasExited }) => !hasExited) ?? [];
  }

  get #runningWorker(): FileWorker {
    if (this.#worker === undefined || this.#worker.ended) this.#worker = new FileWorker();
    return this.#worker;
  }

  async #call(name: FileRequest['name'], args: FileRequest['args']): Promise<unknown> {
    if (this.#hanging !== null && this.#mayStartWorker())
      await bounded(systemClock, this.#probe(), PROBE_AFTER).catch(() => {});
    if (this.#hanging !== null) throw new MountNotResponding(this.#root);
    const worker = this.#runningWorker;
    const answer = worker.call(name, args);
    let waited: Millis = 0;
    // This timer also keeps the process alive until the answer.
    const timer = setInterval(() => {
      waited += PROBE_AFTER;
      if (waited < CALL_LIMIT) void this.#probe();
      else worker.end(new MountNotResponding(this.#root));
    }, PROBE_AFTER);
    return answer.finally(() => clearInterval(timer));
  }

  /** Workers that cannot be killed must not pile up. But they hang forever if the storage was mounted again. */
  #mayStartWorker(): boolean {
    return this.#survivors.length < MAX_SURVIVORS || this.#hanging?.table !== mountTable();
  }

  /** Ends the worker unless the mount answers in time. Callers share one probe. */
  #probe(): Promise<void> {
    const run = async (worker: FileWorker): Promise<void> => {
      try {
        // A worker that has ended for another reason says nothing about the mount.
        const answered = succeeds(worker.call('probe', [this.#root]));
        if (await bounded(systemClock, answered, PROBE_LIMIT)) this.#hanging = null;
      } catch {
        this.#hanging = { killed: [...this.#survivors, worker], table: mountTable() };
        worker.end(new MountNotResponding(this.#root));
      }
      this.#probing = null;
    };
    this.#probing ??= { since: performance.now(), ended: run(this.#runningWorker) };
    return this.#probing.ended;
  }
}

/** By directory. */
const mounts = new Map<string, Mount>();

export function mountAt(directory: string): Mount {
  const mount = mounts.get(directory) ?? new Mount(directory);
  mounts.set(directory, mount);
  return mount;
}

/** The folders of one BackupStorage share a process. Its marker is at its top. */
export const mountOf = ({ path, marker }: Extract<StorageTarget, { type: 'filesystem' }>): Mount =>
  mountAt(marker === undefined ? path : dirname(marker));

/** For a folder whose BackupStorage is unknown: the innermost known directory that contains it, or else one of its own. */
export function mountContaining(folder: string): Mount {
  const known = [...mounts.keys()].filter((directory) => isWithin(folder, directory));
  return mountAt(known.sort().at(-1) ?? folder);
}
