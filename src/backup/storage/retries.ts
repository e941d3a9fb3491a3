/** The retry policy for requests to a bucket or an SFTP server: which errors are repeated, for how long, and when silence is an error. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Bytes, formatDuration, KIB, MIB, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import { retry } from '../../system/retry.ts';
import type { StorageError } from './failure.ts';
import { inChunks, type Pace } from './files.ts';

const FIRST_PAUSE: Millis = 250;
const LONGEST_PAUSE: Millis = 15 * SECOND;
/** Each pause is longer by up to this share, so that parallel requests do not return together. */
const JITTER = 0.25;

/** A request fails if no byte is sent or received for this long. */
export const SILENCE: Millis = 30 * SECOND;
/** The time limit for a listing among many delete markers, and for joining the parts of a large file. */
export const SLOW_ANSWER: Millis = 10 * MINUTE;
/** The chunk size of an upload. It is small, because Node reports no progress within one write to a TLS socket. */
export const UPLOAD_CHUNK: Bytes = 64 * KIB;
/** Linux buffers this much of an upload, whose progress is then invisible. */
const SEND_BUFFER: Bytes = 4 * MIB;
const SLOWEST_BYTES_PER_SECOND: Bytes = 64 * KIB;

/** How long a request is repeated: until the storage has first served one, and afterwards. */
export interface Patience {
  readonly atFirst: Millis;
  readonly later: Millis;
}

/** The patience for work that has a deadline, or that reports its error and starts again by itself. */
export const BRIEF: Patience = { atFirst: 3 * SECOND, later: 3 * SECOND };
/** The patience for work that would lose its progress. A storage that is down from the start is still reported at once. */
export const PATIENT: Patience = { ...BRIEF, later: 4 * MINUTE };

/** HTTP statuses and network errors that say nothing about the request itself. */
const TEMPORARY: readonly unknown[] = [
  ...[408, 429, 'RequestTimeout', 'SlowDown', 'InternalError', 'OperationAborted'],
  ...['ECONNRESET', 'ECONNREFUSED', 'ECONNABORTED', 'EPIPE', 'ETIMEDOUT', 'EHOSTUNREACH', 'ENETUNREACH'],
  ...['EAI_AGAIN', 'EAGAIN'],
  // The host's identity has worked before, and its provider could not renew it yet.
  'ExpiredToken',
];
/** The server errors that a retry does not cure: not implemented, and out of space. */
const LASTING_SERVER_ERRORS: readonly number[] = [501, 507];

export function isTemporaryFailure(error: unknown): boolean {
  const { $metadata, statusCode, name, code } = error as StorageError;
  const status = $metadata?.httpStatusCode ?? statusCode ?? 0;
  return (
    (status >= 500 && !LASTING_SERVER_ERRORS.includes(status)) ||
    $metadata?.clockSkewCorrected === true ||
    [status, name, code].some((each) => TEMPORARY.includes(each))
  );
}

export const pauseAfter = (failures: number): Millis =>
  Math.min(FIRST_PAUSE * 2 ** (failures - 1), LONGEST_PAUSE) * (1 + JITTER * Math.random());

/** The silence that an upload of this size may have. */
export const silenceOfUpload = (size: Bytes): Millis =>
  SILENCE + Math.floor(Math.min(size, SEND_BUFFER) / SLOWEST_BYTES_PER_SECOND) * SECOND;

export class Unanswered extends Error {
  readonly code = 'ETIMEDOUT';

  constructor(silence: Millis) {
    super(`the storage did not answer for ${formatDuration(silence)}`);
  }
}

/** One attempt. It ends when the signal aborts, and calls `advance` when bytes move. */
type Request<T> = (signal: AbortSignal, advance: () => void) => Promise<T>;

/** The requests of one client. */
export class Requests {
  /** A counter that grows while bytes move or answers arrive. */
  activity = 0;
  readonly #pace: Pace | undefined;
  readonly #signal: AbortSignal;
  readonly #patience: Patience;
  #wasServed = false;

  constructor(signal: AbortSignal, patience: Patience, pace?: Pace) {
    this.#signal = signal;
    this.#patience = patience;
    this.#pace = pace;
  }

  /** The body of an upload, at the client's pace. `advance` is called when a chunk has been taken. */
  async *chunksOf(body: Buffer, advance?: () => void): AsyncGenerator<Buffer> {
    for await (const chunk of inChunks(body, UPLOAD_CHUNK, this.#pace)) {
      yield chunk;
      advance?.();
    }
  }

  /** Repeats an idempotent request after a temporary error, with pauses that double. */
  async repeat<T>(request: () => Promise<T>): Promise<T> {
    const limit = this.#wasServed ? this.#patience.later : this.#patience.atFirst;
    const policy = { limit, pause: pauseAfter, isTemporary: isTemporaryFailure, signal: this.#signal };
    const answer = await retry(policy, request);
    this.#wasServed = true;
    this.activity++;
    return answer;
  }

  /** Sends a request, and repeats it after a transient error or a silence. */
  send<T>(request: Request<T>, silence: Millis = SILENCE): Promise<T> {
    return this.repeat(() => this.#attempt(request, silence, this.#signal));
  }

  /** Requests a page of a listing. An unanswered request may be lost or only slow, so it stays open while it is sent again. */
  list<T>(request: Request<T>): Promise<T> {
    return this.repeat(async () => {
      const answered = new AbortController();
      const signal = AbortSignal.any([this.#signal, answered.signal]);
      const again = async (): Promise<T> => {
        await sleep(SILENCE, undefined, { signal });
        const policy = { limit: SLOW_ANSWER, pause: pauseAfter, isTemporary: isTemporaryFailure, signal };
        return retry(policy, () => this.#attempt(request, SILENCE, signal));
      };
      return Promise.race([this.#attempt(request, SLOW_ANSWER, signal), again()]).finally(() =>
        answered.abort(),
      );
    });
  }

  async #attempt<T>(request: Request<T>, silence: Millis, outer: AbortSignal): Promise<T> {
    const silent = new AbortController();
    const timer = setTimeout(() => silent.abort(new Unanswered(silence)), silence).unref();
    const advance = (): void => {
      this.activity++;
      timer.refresh();
    };
    try {
      return await request(AbortSignal.any([outer, silent.signal]), advance);
    } catch (error) {
      throw silent.signal.reason ?? error;
    } finally {
      clearTimeout(timer);
    }
  }
}
