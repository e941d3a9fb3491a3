/** Request ids, timeouts and disconnect handling for both directions of a connection. */

import type { Clock } from '../base/clock.ts';
import { asBelayError, BelayError, type RetryClass } from '../base/error.ts';
import type { Millis } from '../base/units.ts';
import { MAX_REQUESTS } from './limits.ts';
import { decodeError, encodeError, type RequestMessage } from './protocol.ts';

interface Pending {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: BelayError) => void;
  readonly cancelTimer: () => void;
  readonly unanswered: RetryClass;
}

/** Sets the retry class of an unanswered request: only reads are safe to repeat. */
export interface AskOptions {
  readonly timeoutMillis: Millis;
  readonly unanswered: 'later' | 'unknown-outcome';
  /** The end of the timeout in the peer's own time. */
  readonly expiresAt?: Millis;
}

/** One side of a connection. `answer` handles the other side's requests; its failures go back as errors. */
export class Requests {
  readonly #pending = new Map<number, Pending>();
  readonly #send: (message: RequestMessage) => void;
  readonly #answer: (method: string, params: unknown, expiresAt?: Millis) => Promise<unknown>;
  readonly #clock: Clock;
  #next = 1;
  #closed = false;

  constructor(options: {
    readonly send: (message: RequestMessage) => void;
    readonly answer: (method: string, params: unknown, expiresAt?: Millis) => Promise<unknown>;
    readonly clock: Clock;
  }) {
    this.#send = options.send;
    this.#answer = options.answer;
    this.#clock = options.clock;
  }

  /** Throws the peer's error, `NoAnswer` after a timeout or disconnect, or `TooManyRequests` before sending. */
  ask(method: string, params: unknown, options: AskOptions): Promise<unknown> {
    if (this.#closed) return Promise.reject(disconnected());
    if (this.#pending.size >= MAX_REQUESTS) {
      return Promise.reject(
        new BelayError('TooManyRequests', `${MAX_REQUESTS} requests to this host are in flight`),
      );
    }
    const id = this.#next++;
    return new Promise((resolve, reject) => {
      const cancelTimer = this.#clock.at(this.#clock.now() + options.timeoutMillis, () =>
        this.#fail(id, `${method} timed out after ${options.timeoutMillis} ms`),
      );
      this.#pending.set(id, { resolve, reject, cancelTimer, unanswered: options.unanswered });
      const { expiresAt } = options;
      this.#send({ t: 'ask', id, method, params, ...(expiresAt !== undefined && { expiresAt }) });
    });
  }

  take(message: RequestMessage): void {
    if (message.t === 'ask') {
      void this.#serve(message);
      return;
    }
    const pending = this.#forget(message.id);
    if (message.t === 'reply') pending?.resolve(message.result);
    else pending?.reject(decodeError(message.error));
  }

  /** Fails all requests in flight. */
  close(): void {
    this.#closed = true;
    for (const id of [...this.#pending.keys()]) this.#fail(id, 'the connection closed before the response');
  }

  async #serve({ id, method, params, expiresAt }: Extract<RequestMessage, { t: 'ask' }>): Promise<void> {
    try {
      const result = await this.#answer(method, params, expiresAt);
      if (!this.#closed) this.#send({ t: 'reply', id, result: result ?? null });
    } catch (failure) {
      if (!this.#closed) this.#send({ t: 'error', id, error: encodeError(asBelayError(failure)) });
    }
  }

  #forget(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    pending?.cancelTimer();
    return pending;
  }

  #fail(id: number, message: string): void {
    const pending = this.#forget(id);
    pending?.reject(new BelayError('NoAnswer', message, { retry: pending.unanswered }));
  }
}

/** The request was not sent, so it is safe to retry. */
export function disconnected(host?: string): BelayError {
  const who = host === undefined ? 'The agent' : `The agent of host ${host}`;
  return new BelayError('AgentNotConnected', `${who} is not connected`, {
    fix: 'Start `belay agent` on the host, or check its log for connection errors.',
  });
}
