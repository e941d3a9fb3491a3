/** A snapshot's way to its storage. restic uploads through the agent, which limits the rate and repeats failed requests. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Restic } from '../../../../backup/snapshots/cli.ts';
import { guarded } from '../../../../backup/snapshots/guard.ts';
import { storageFailure } from '../../../../backup/storage/failure.ts';
import type { StorageFiles } from '../../../../backup/storage/files.ts';
import { BRIEF, isTemporaryFailure, pauseAfter } from '../../../../backup/storage/retries.ts';
import { type Bytes, KIB, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { StorageTarget } from '../../../../protocol/storage.ts';
import { retry } from '../../../../system/retry.ts';

/** In bytes a second, while the snapshot yields. It keeps the open requests from timing out. */
const TRICKLE: Bytes = 128 * KIB;
/** restic does not repeat a request that the guard has refused, so its own retries do not matter here. */
const RETRY_LIMIT: Millis = 15 * MINUTE;
/** Timers fire late, so this much unused time may be made up for. */
const BURST: Millis = 100;

export interface UplinkOptions {
  /** In bytes a second. */
  readonly rate: Bytes | undefined;
  /** The link is needed for something else. */
  readonly yields: () => boolean;
  /** Receives each error of the storage that is retried, and null when a retry has succeeded. */
  readonly onRetry: (error: string | null) => void;
}

export class Uplink {
  /** Includes the bytes of failed requests. */
  sentBytes: Bytes = 0;
  readonly #options: UplinkOptions;
  /** When the bytes so far will have left at the permitted rate, by `performance.now()`. */
  #busyUntil: Millis = 0;

  constructor(options: UplinkOptions) {
    this.#options = options;
  }

  /** Runs restic commands through this link. `overlay` stands between them and the storage. */
  serve<T>(
    restic: Restic,
    work: (restic: Restic) => Promise<T>,
    overlay = (files: StorageFiles): StorageFiles => files,
  ): Promise<T> {
    return guarded(restic, { hidden: [] }, work, {
      patience: BRIEF,
      pace: this.pace,
      overlay: (files, signal) => overlay(this.#retrying(restic.storage, files, signal)),
    });
  }

  /** Resolves when these bytes may be sent. All requests share the rate. */
  readonly pace = async (bytes: Bytes): Promise<void> => {
    const { rate = Number.POSITIVE_INFINITY, yields } = this.#options;
    const now = performance.now();
    const permitted = yields() ? Math.min(rate, TRICKLE) : rate;
    this.#busyUntil = Math.max(this.#busyUntil, now - BURST) + (bytes * SECOND) / permitted;
    if (this.#busyUntil > now) await sleep(this.#busyUntil - now);
    this.sentBytes += bytes;
  };

  #retrying(storage: StorageTarget, files: StorageFiles, signal: AbortSignal): StorageFiles {
    const repeated = async <T>(request: () => Promise<T>): Promise<T> => {
      let hasFailed = false;
      const onRetry = (error: unknown): void => {
        hasFailed = true;
        this.#options.onRetry(storageFailure(storage, error).message);
      };
      const policy = { limit: RETRY_LIMIT, pause: pauseAfter, isTemporary: isTemporaryFailure, signal };
      const answer = await retry({ ...policy, onRetry }, request).catch((error: unknown) => {
        signal.throwIfAborted();
        throw new Error(storageFailure(storage, error).message, { cause: error });
      });
      if (hasFailed) this.#options.onRetry(null);
      return answer;
    };
    return {
      ...files,
      async *list(...args) {
        yield* await repeated(() => Array.fromAsync(files.list(...args)));
      },
      read: (...args) => repeated(() => files.read(...args)),
      write: (...args) => repeated(() => files.write(...args)),
      remove: (key) => repeated(() => files.remove(key)),
    };
  }
}
