/** Runs restic's passes over a member's files, and reports the progress of their snapshot. */

import type { Restic, ResticMessage, ResticRun } from '../../../../backup/snapshots/cli.ts';
import type { ReadRestic } from '../../../../backup/snapshots/contents.ts';
import { hasFailed, runUnlocked } from '../../../../backup/snapshots/repository.ts';
import { type Bytes, formatBytes, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { Measures, SnapshotProgress } from '../../../../protocol/snapshot.ts';
import { childActivity, whileProgressing } from '../../../../system/progress.ts';
import type { QueuedJob } from '../queue/queue.ts';
import type { OnProgress } from './localCopy.ts';
import { Spool, type SpoolOptions } from './spool.ts';
import { Uplink, type UplinkOptions } from './uplink.ts';

/** A storage that has failed for this long makes the database's backups not ready. */
const ERROR_PATIENCE: Millis = 15 * SECOND;
/** The longest pause between the attempts of a request. Bytes that are sent this soon after an error may fail again. */
const RETRY_PAUSE: Millis = 90 * SECOND;
/** The time without progress outside the hold. Above the longest wait for the lock of the repository. */
export const STALL_LIMIT: Millis = 45 * MINUTE;

export const withStorageError = (activity: string, error: string | null): string =>
  error === null ? activity : `${activity}; retrying after a storage error: ${error}`;

export interface Pass {
  readonly id: string;
  readonly restoredBytes: Bytes;
  readonly files: number;
  /** The data that the repository did not have, before compression. */
  readonly newBytes: Bytes;
  /** The same for each file that has such data, by its path. restic reports it only with `--verbose=2`. */
  readonly newBytesByFile: ReadonlyMap<string, Bytes>;
}

export interface PassOptions extends Pick<ResticRun, 'signal' | 'cwd' | 'priority'> {
  readonly restic: Restic;
  /** For `restic backup`. */
  readonly args: readonly string[];
  /** mongod may delete files during the pass. */
  readonly mayMissFiles?: boolean;
}

/** Lets restic read the files, and resolves when it has. `limit` is the time without progress. */
export type ReadFiles = (activity: string, signal: AbortSignal, limit: Millis) => Promise<void>;

export class Passes {
  readonly #context: Pick<QueuedJob, 'progress'>;
  readonly #uplink: Uplink;
  readonly #yields: () => boolean;
  readonly #restic = childActivity();
  #progress: SnapshotProgress = { stage: 'copying', doneBytes: 0, totalBytes: 0 };
  #activity = '';
  #message = '';
  /** While restic fills it. */
  #spool: Spool | null = null;
  /** Set while a request is retried. */
  #failing: { readonly error: string; readonly since: Millis; readonly at: Millis } | null = null;
  /** Another process has locked the repository, and restic is started again and again. */
  #awaitsRepository = false;
  /** By all passes. */
  addedBytes: Bytes = 0;

  constructor(context: Pick<QueuedJob, 'progress'>, link: Omit<UplinkOptions, 'onRetry'>) {
    this.#context = context;
    this.#yields = link.yields;
    this.#uplink = new Uplink({ ...link, onRetry: this.#onRetry });
  }

  /** Uploads the files as restic reads them. */
  run(activity: string, options: PassOptions): Promise<Pass> {
    return this.#watched(activity, options.signal, (signal) => this.#start({ ...options, signal }));
  }

  /** restic reads the files into a spool when `hold` lets it. The spool is uploaded once `hold` has returned. */
  async runHeld<T>(
    options: PassOptions & Pick<SpoolOptions, 'dataPath' | 'growth'>,
    hold: (read: ReadFiles, signal: AbortSignal) => Promise<T>,
  ): Promise<[Pass, T & Measures]> {
    const ended = new AbortController();
    const signal = AbortSignal.any([options.signal, ended.signal]);
    const fail = (failure: unknown): void => ended.abort(failure);
    const spool = new Spool({ ...options, signal, fail, onUploaded: this.#advance });
    const running = this.#start({ ...options, signal }, spool.overlay);
    running.catch(fail);
    try {
      await this.watch('opening the repository', signal, STALL_LIMIT, spool.ready);
      this.#spool = spool;
      const held = await hold((...args) => this.watch(...args, spool.fill()), signal).finally(() => {
        this.#spool = null;
      });
      const uploadBegan = performance.now();
      spool.upload();
      const pass = await this.watch('uploading the spool', signal, STALL_LIMIT, running);
      const { bytes: spoolBytes, overflowBytes } = spool;
      const uploadMillis = Math.round(performance.now() - uploadBegan);
      return [pass, { ...held, spoolBytes, uploadMillis, ...(overflowBytes > 0 && { overflowBytes }) }];
    } finally {
      ended.abort();
      // restic may take a while to stop, and mongod may need the space.
      await Promise.all([spool.discard(), running.catch(() => {})]);
    }
  }

  /** Lets `work` read from the repository. */
  read<T>(
    activity: string,
    { restic, signal: outer }: Pick<PassOptions, 'restic' | 'signal'>,
    work: (read: ReadRestic) => Promise<T>,
  ): Promise<T> {
    return this.#watched(activity, outer, (signal) =>
      this.#uplink.serve(restic, (served) =>
        work((args, reader) => runUnlocked(served, args, { ...this.reporting(signal), ...reader })),
      ),
    );
  }

  /** Waits for a pass of the local copy. */
  copy(
    activity: string,
    signal: AbortSignal,
    limit: Millis,
    pass: (onProgress: OnProgress) => Promise<void>,
  ): Promise<void> {
    this.#activity = activity;
    this.report(activity);
    const measure = (): Bytes => this.#progress.doneBytes;
    return whileProgressing({ what: "the copy on the member's volume", limit, measure, signal }, () =>
      pass(this.#advance),
    );
  }

  /** Ends the work if it stalls, and waits until it has ended. */
  async #watched<T>(
    activity: string,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const ended = new AbortController();
    const running = work(AbortSignal.any([signal, ended.signal]));
    try {
      return await this.watch(activity, signal, STALL_LIMIT, running);
    } finally {
      ended.abort();
      await running.catch(() => {});
    }
  }

  /** Waits for a step of a pass, while restic works or bytes go to a storage that accepts them. */
  watch<T>(activity: string, signal: AbortSignal, limit: Millis, step: Promise<T>): Promise<T> {
    this.#activity = activity;
    this.#awaitsRepository = false;
    this.report(activity);
    let traffic = '';
    const measure = (): string => {
      const isRetrying = this.#failing !== null && performance.now() - this.#failing.at < RETRY_PAUSE;
      if (!isRetrying && !this.#awaitsRepository)
        traffic = `${this.#restic.measure()} ${this.#uplink.sentBytes}`;
      this.report(this.#message);
      return `${traffic} ${this.#progress.doneBytes}`;
    };
    const cause = (): string | null => this.#failing?.error ?? null;
    return whileProgressing({ what: 'the upload to the storage', limit, measure, cause, signal }, () => step);
  }

  async #start(
    { restic, args, mayMissFiles, ...run }: PassOptions,
    overlay?: Spool['overlay'],
  ): Promise<Pass> {
    let summary: ResticMessage = {};
    let readBytes: Bytes = 0;
    const newBytesByFile = new Map<string, Bytes>();
    const onMessage = (message: ResticMessage): void => {
      this.#awaitsRepository = false;
      if (message['message_type'] === 'summary') summary = message;
      const { item, data_size: size } = message;
      if (typeof item === 'string' && !item.endsWith('/') && size) newBytesByFile.set(item, Number(size));
      const doneBytes = Number(message['bytes_done'] ?? 0);
      if (doneBytes <= readBytes) return;
      readBytes = doneBytes;
      this.#advance(doneBytes, Math.max(doneBytes, Number(message['total_bytes'] ?? 0)));
    };
    await this.#uplink.serve(
      restic,
      (served) =>
        runUnlocked(served, ['backup', ...args], { ...this.reporting(run.signal), ...run, onMessage }).catch(
          (error: unknown) => (mayMissFiles && hasFailed(error, 'incomplete')) || Promise.reject(error),
        ),
      overlay,
    );
    const { snapshot_id: id, data_added_packed: added, total_bytes_processed: restored } = summary;
    if (typeof id !== 'string') throw new Error('restic did not report a snapshot');
    this.addedBytes += Number(added);
    const [files, newBytes] = [Number(summary['total_files_processed']), Number(summary['data_added'])];
    return { id, restoredBytes: Number(restored), files, newBytes, newBytesByFile };
  }

  readonly #advance = (doneBytes: Bytes, totalBytes: Bytes): void =>
    this.report(`${this.#activity}: ${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}`, {
      doneBytes,
      totalBytes,
    });

  readonly #onRetry = (error: string | null): void => {
    const at = performance.now();
    this.#failing = error === null ? null : { error, since: this.#failing?.since ?? at, at };
    this.report(this.#message);
  };

  /** For a restic command at a low priority. Reports its retries, and its waits for the repository. */
  reporting(signal: AbortSignal): ResticRun & { readonly onWait: (message: string) => void } {
    const onWait = (message: string): void => {
      this.#awaitsRepository = true;
      this.report(message);
    };
    return { signal, priority: 'low', onRetry: this.#onRetry, onSpawn: this.#restic.onSpawn, onWait };
  }

  report(message: string, change: Partial<SnapshotProgress> = {}): void {
    this.#progress = { ...this.#progress, ...change };
    this.#message = message;
    const failing = this.#failing;
    const shown = [
      message,
      this.#spool?.overflowBytes &&
        'the volume has no more room for the spool, so the rest is uploaded at once',
      this.#yields() && 'leaving the link to the oplog archive, which is late',
    ]
      .filter(Boolean)
      .join('; ');
    this.#context.progress(withStorageError(shown, failing?.error ?? null), {
      ...this.#progress,
      ...(failing && performance.now() - failing.since >= ERROR_PATIENCE && { storageError: failing.error }),
    });
  }
}
