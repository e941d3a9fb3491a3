/** Lets long-running commands survive an outage of the control plane. */
import { BelayError } from '../../../base/error.ts';
import { formatDuration, MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import type { Context } from '../../core/context.ts';

/** Longer than an upgrade of the control plane or a failover of its store. */
export const RECONNECT_TIMEOUT: Millis = 15 * MINUTE;
const RETRY_DELAY: Millis = 2 * SECOND;

const isTransient = (failure: unknown): failure is BelayError =>
  failure instanceof BelayError && failure.retry !== 'never' && failure.code !== 'MaintenanceDisabled';

/** Retries requests, and reports each disconnection and reconnection once. */
export class Reconnector {
  readonly #context: Context;
  #disconnectedAt: Millis | null = null;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Retries transient failures until `RECONNECT_TIMEOUT` has passed or the signal aborts. */
  async send<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    for (;;) {
      try {
        const response = await work();
        this.#onReply();
        return response;
      } catch (failure) {
        if (!isTransient(failure)) {
          // An error reply shows that the control plane is reachable.
          if (failure instanceof BelayError) this.#onReply();
          throw failure;
        }
        this.#onFailure(failure);
        if (signal.aborted || this.#downtime() >= RECONNECT_TIMEOUT) throw failure;
      }
      await pause(this.#context, RETRY_DELAY, signal);
    }
  }

  #downtime(): Millis {
    return this.#disconnectedAt === null ? 0 : this.#context.now() - this.#disconnectedAt;
  }

  #onFailure(failure: BelayError): void {
    if (this.#disconnectedAt !== null) return;
    this.#disconnectedAt = this.#context.now();
    this.#context.terminal.err(
      `${failure.message}; retrying for up to ${formatDuration(RECONNECT_TIMEOUT)}, locks are kept until they expire`,
    );
  }

  #onReply(): void {
    if (this.#disconnectedAt === null) return;
    this.#context.terminal.err(`reconnected to the control plane after ${formatDuration(this.#downtime())}`);
    this.#disconnectedAt = null;
  }
}

/** Resolves early if the signal aborts. */
export const pause = (context: Context, millis: Millis, signal: AbortSignal): Promise<void> =>
  signal.aborted ? Promise.resolve() : context.io.sleep(Math.max(0, millis), signal);
