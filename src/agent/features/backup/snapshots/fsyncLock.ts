/** A member's `fsyncLock`. It outlives its connection, so a file records it until mongod has confirmed the unlock. */

import { existsSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Document } from 'mongodb';
import { asBelayError } from '../../../../base/error.ts';
import type { Log } from '../../../../base/log.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { codeOf } from '../../../../driver/command.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import { atomicWrite } from '../../../../system/files.ts';
import { retry } from '../../../../system/retry.ts';
import { SnapshotServer, whileWriting } from './server.ts';

/** Without progress. Above the time that mongod itself waits for running writes. */
const LOCK_TIMEOUT: Millis = 2 * MINUTE;
const RETRY: Millis = SECOND;
/** IllegalOperation, LockTimeout, MaxTimeMSExpired, ExceededTimeLimit. */
const TRY_LATER = [20, 24, 50, 262];
const FIRST_WAIT: Millis = 250;
const LONGEST_WAIT: Millis = 5 * SECOND;

interface Options {
  readonly path: string;
  readonly config: () => MemberGoalConfig | null;
  readonly pid: () => number | null;
  readonly unlocked: () => void;
  readonly log: Log;
}

export class FsyncLock {
  readonly #options: Options;
  /** It keeps its connection, so that no login adds to the time under lock. */
  readonly #client: SnapshotServer;
  /** This process took the lock, and has not tried to release it. Otherwise the number of nested locks is unknown. */
  #held = false;
  #releasing: Promise<void> | null = null;
  #closed = false;

  constructor(options: Options) {
    this.#options = options;
    this.#client = new SnapshotServer(options.config);
  }

  /** The member may be locked. */
  get pending(): boolean {
    return existsSync(this.#options.path);
  }

  /** Comes before `acquire`. The caller releases the lock, even if either throws. */
  async prepare(): Promise<void> {
    if (this.pending || this.#closed) throw new Error('the member is still being unlocked');
    atomicWrite(this.#options.path, '');
    await this.#client.connect();
  }

  async acquire(isPrimary: boolean): Promise<void> {
    if (isPrimary && this.#options.config()?.role !== 'replicaSet') await this.#lockBetweenTransactions();
    else await this.#lock({});
    this.#held = true;
  }

  async #lock(options: Document): Promise<void> {
    try {
      await whileWriting(this.#options.pid(), 'fsyncLock', LOCK_TIMEOUT, () => this.#client.lock(options));
    } catch (error) {
      this.#client.close();
      throw error;
    }
  }

  /**
   * On a primary, the lock waits for prepared transactions, and meanwhile blocks the write with which their coordinator
   * decides them. So each attempt is short. mongod honours the timeout only with `forBackup`, as mongos sends it, and then
   * also refuses the lock during a DDL command.
   */
  #lockBetweenTransactions(): Promise<void> {
    const waitOf = (attempt: number): Millis => Math.min(attempt * FIRST_WAIT, LONGEST_WAIT);
    const isTemporary = (error: unknown): boolean => !this.#closed && TRY_LATER.includes(codeOf(error) ?? 0);
    let attempts = 0;
    return retry({ limit: LOCK_TIMEOUT, pause: waitOf, isTemporary }, () =>
      this.#lock({ forBackup: true, fsyncLockAcquisitionTimeoutMillis: waitOf(++attempts) }),
    );
  }

  /** Keeps trying until mongod answers. Never rejects. */
  release(): Promise<void> {
    if (!this.pending) return Promise.resolve();
    this.#releasing ??= this.#unlock().finally(() => {
      this.#releasing = null;
    });
    return this.#releasing;
  }

  /** Makes one more attempt. The next agent does the rest. */
  close(): Promise<void> {
    this.#closed = true;
    return this.release();
  }

  async #unlock(): Promise<void> {
    const { path, unlocked, log } = this.#options;
    for (let failures = 0; ; failures++) {
      try {
        const held = this.#held;
        this.#held = false;
        await this.#client.unlock(held ? 'one' : 'all');
        this.#client.close();
        rmSync(path, { force: true });
        return unlocked();
      } catch (error) {
        if (failures === 0) log.warn('cannot unlock the member yet', { error: asBelayError(error).message });
      }
      if (this.#closed) return;
      await sleep(RETRY, undefined, { ref: false });
    }
  }
}
