/** A member's `fsyncLock`. */

import type { Document } from 'mongodb';
import type { Log } from '../../../../base/log.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { codeOf } from '../../../../driver/command.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import { retry } from '../../../../system/retry.ts';
import { PendingUndo } from './pendingUndo.ts';
import { SnapshotServer, whileWriting } from './server.ts';

/** Without progress. Above the time that mongod itself waits for running writes. */
const LOCK_TIMEOUT: Millis = 2 * MINUTE;
/** IllegalOperation, LockTimeout, MaxTimeMSExpired, ExceededTimeLimit. */
const TRY_LATER = [20, 24, 50, 262];
const FIRST_WAIT: Millis = 250;
const BRIEF_WAIT: Millis = 25;
/** One attempt in this many waits longer, for work that ends by itself. */
const BRIEF_ATTEMPTS = 60;
const LONGEST_WAIT: Millis = 5 * SECOND;
/** Above MongoDB's default lifetime of a transaction. */
const TRANSACTION_PATIENCE: Millis = 70 * SECOND;
const TRANSACTION_PAUSE: Millis = 2 * SECOND;

const isTemporary = (error: unknown): boolean => TRY_LATER.includes(codeOf(error) ?? 0);

interface Options {
  readonly path: string;
  readonly config: () => MemberGoalConfig | null;
  readonly pid: () => number | null;
  readonly unlocked: () => void;
  readonly log: Log;
}

export class FsyncLock extends PendingUndo {
  readonly #options: Options;
  /** It keeps its connection, so that no login adds to the time under lock. */
  readonly #client: SnapshotServer;
  /** This process took the lock at its first attempt, and has not tried to release it. Otherwise the number of nested locks is unknown. */
  #held = false;
  /** When the last attempt began, by `performance.now()`. */
  requestedAt: Millis = 0;

  constructor(options: Options) {
    super({ ...options, action: 'unlock the member', undo: () => this.#unlock(), undone: options.unlocked });
    this.#options = options;
    this.#client = new SnapshotServer(options.config);
  }

  /** Comes before `acquire`. The caller releases the lock, even if either throws. */
  async prepare(): Promise<void> {
    this.record('');
    await this.#client.connect();
  }

  async acquire(isPrimary: boolean, isBrief: boolean, signal: AbortSignal): Promise<void> {
    this.#held = true;
    if (isPrimary && this.#options.config()?.role !== 'replicaSet')
      await this.#lockBetweenTransactions(signal);
    else if (isPrimary && isBrief) await this.#lockAfterTransactions(signal);
    else await this.#lock({});
  }

  async #lock(options: Document): Promise<void> {
    this.requestedAt = performance.now();
    try {
      await whileWriting(this.#options.pid(), 'fsyncLock', LOCK_TIMEOUT, () => this.#client.lock(options));
    } catch (error) {
      this.#held = false;
      this.#client.close();
      throw error;
    }
  }

  /** mongod honours the timeout only with `forBackup`, as mongos sends it, and then also refuses the lock during a DDL command. */
  #lockInAttempts(
    pace: { readonly limit: Millis; readonly pause: Millis; readonly signal: AbortSignal },
    waitOf: (attempt: number) => Millis,
  ): Promise<void> {
    let attempts = 0;
    return retry({ ...pace, isTemporary }, () =>
      this.#lock({ forBackup: true, fsyncLockAcquisitionTimeoutMillis: waitOf(attempts++) }),
    );
  }

  /**
   * On a primary, the lock waits for prepared transactions, and meanwhile blocks the write with which their coordinator
   * decides them. So many brief attempts look for a moment between two transactions.
   */
  #lockBetweenTransactions(signal: AbortSignal): Promise<void> {
    const waitOf = (attempt: number): Millis =>
      attempt % BRIEF_ATTEMPTS === 0
        ? Math.min((1 + attempt / BRIEF_ATTEMPTS) * FIRST_WAIT, LONGEST_WAIT)
        : BRIEF_WAIT;
    return this.#lockInAttempts({ limit: LOCK_TIMEOUT, pause: BRIEF_WAIT, signal }, waitOf);
  }

  /** All writes queue behind a lock that waits for an open transaction. If no short attempt succeeds, the lock does wait. */
  #lockAfterTransactions(signal: AbortSignal): Promise<void> {
    const waitOf = (attempt: number): Millis => (1 + Math.floor(attempt / 8)) * FIRST_WAIT;
    return this.#lockInAttempts(
      { limit: TRANSACTION_PATIENCE, pause: TRANSACTION_PAUSE, signal },
      waitOf,
    ).catch((error: unknown) =>
      signal.aborted || codeOf(error) === null ? Promise.reject(error) : this.#lock({}),
    );
  }

  async #unlock(): Promise<void> {
    const held = this.#held;
    this.#held = false;
    await this.#client.unlock(held ? 'one' : 'all');
    this.#client.close();
  }
}
