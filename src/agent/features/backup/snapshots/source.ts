/** The member whose files a snapshot copies: the steps before and after its lock, each with its own limit. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { CatalogFile } from '../../../../backup/snapshots/completeness.ts';
import { asBelayError } from '../../../../base/error.ts';
import { formatDuration, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { DatabaseSettings } from '../../../../protocol/databaseSettings.ts';
import type { MemberGoalConfig } from '../../../../protocol/goalConfig.ts';
import type { SnapshotJob, SnapshotProgress } from '../../../../protocol/snapshot.ts';
import { abortable, bounded, systemClock } from '../../../../system/clock.ts';
import { NoProgress, whileProgressing } from '../../../../system/progress.ts';
import {
  readRecord,
  removeRecordFile,
  systemUserPrefixOf,
  unlessRefused,
  writeRecordFile,
} from '../../databaseSettings/record.ts';
import { readCatalog } from './catalog.ts';
import type { SnapshotContext, SnapshotMember } from './context.ts';
import { needOf, primaryIn } from './lockWatch.ts';
import type { Passes } from './passes.ts';
import { type Position, SnapshotServer, whileWriting } from './server.ts';
import { type Locked, type LockOptions, underLock } from './underLock.ts';
import { untilQuick } from './untilQuick.ts';

const POLL: Millis = 100;
const RETRY: Millis = 500;
/** Rollouts and repairs wait for a running backup, so it must not wait long for its maintenance lock. */
const PERMISSION_LIMIT: Millis = 3 * MINUTE;
/** Replication and a flush may take any time, and fail only after this long without progress. */
const REPLICATION_LIMIT: Millis = 5 * MINUTE;
const FLUSH_LIMIT: Millis = 10 * MINUTE;
const QUICK_CATCH_UP: Millis = 5 * SECOND;

export class SourceMember {
  readonly server: SnapshotServer = new SnapshotServer(() => this.config);
  readonly #context: SnapshotContext;
  readonly #member: SnapshotMember;
  readonly #job: SnapshotJob;
  readonly #passes: Passes;
  readonly #signal: AbortSignal;

  constructor(context: SnapshotContext, job: SnapshotJob, passes: Passes, signal: AbortSignal) {
    this.#context = context;
    this.#member = context.member;
    this.#job = job;
    this.#passes = passes;
    this.#signal = signal;
  }

  async isNeededForWrites(): Promise<boolean> {
    return needOf(await this.server.status(), await this.server.voters(), false) !== null;
  }

  /** Waits until the member has caught up, and the control plane holds a maintenance lock for it. Each `fsyncLock` needs a new permission. */
  async awaitPermission(method: NonNullable<SnapshotProgress['method']>): Promise<void> {
    await untilQuick(QUICK_CATCH_UP, () => this.catchUp(PERMISSION_LIMIT));
    this.#context.save({ mayLock: false });
    this.#passes.report('waiting for a maintenance lock', { stage: 'awaitingLock', method });
    await this.#until(
      `no maintenance lock was granted within ${formatDuration(PERMISSION_LIMIT)}`,
      PERMISSION_LIMIT,
      async () => this.#context.entry().mayLock === true,
    );
    this.#passes.report('locking the member', { stage: 'locked', doneBytes: 0 });
  }

  flush(): Promise<unknown> {
    return whileWriting(this.#member.pid(), 'fsync', FLUSH_LIMIT, () =>
      abortable(this.server.flush(), this.#signal),
    );
  }

  /** A full disk must not prevent a snapshot, which then has its settings but no record to compare a restore with. */
  async recordSettings(path: string): Promise<DatabaseSettings | undefined> {
    this.#passes.report('reading the settings');
    // The record must have the member's own interval of checkpoints.
    const [, online] = this.#member.clones;
    await bounded(systemClock, abortable(online.pause.release(), this.#signal), MINUTE);
    // A rehearsal that was sent just before this snapshot may have begun to sample since.
    await this.endSampling();
    const record = await readRecord({
      replicaSets: [this.config.replicaSet],
      withMember: (_, work) => this.server.withMember(work),
      systemUserPrefix: systemUserPrefixOf(this.config),
      withoutMember: this.#job.backupMember === true,
    }).catch(unlessRefused);
    if (record === null) return undefined;
    await writeRecordFile(path, record).catch(() => removeRecordFile(path));
    return record.settings;
  }

  /** Empty if the server refuses to list it, as it does while a view is invalid. mongod may be restarting. */
  async catalog(): Promise<readonly CatalogFile[]> {
    let files: readonly CatalogFile[] | null = null;
    await this.#until("the member's catalog could not be read", REPLICATION_LIMIT, async () => {
      files = await this.server.withMember(readCatalog).catch(unlessRefused);
      return true;
    });
    return files ?? [];
  }

  /** Waits for the writes that the primary has now. */
  async catchUp(limit: Millis = REPLICATION_LIMIT): Promise<void> {
    let target: Position['ts'] | undefined;
    this.#passes.report('waiting for the member to catch up');
    await this.#until('the member did not catch up with a primary', limit, async () => {
      const status = await this.server.status();
      const primary = primaryIn(status);
      if (primary === undefined || primary.self) return primary !== undefined;
      target ??= await this.server.lastWriteOf(primary.name);
      const applied = status.optimes.appliedOpTime.ts;
      if (applied.greaterThanOrEqual(target)) return true;
      this.#passes.report(
        `waiting for the member to catch up: ${formatDuration((target.t - applied.t) * SECOND)} of writes left`,
      );
      return applied;
    });
  }

  underLock<T>(options: LockOptions, work: (signal: AbortSignal) => Promise<T>): Promise<[T, Locked]> {
    const steps = { flush: () => this.flush(), onWait: (message: string) => this.#passes.report(message) };
    return underLock(this.#member, this.server, { ...options, ...steps }, work).finally(() =>
      this.reportUnlocked(),
    );
  }

  reportUnlocked(): void {
    if (!this.#member.lock.pending) this.#passes.report('the member is unlocked', { stage: 'confirming' });
  }

  /**
   * Waits until the snapshot's last write can no longer be rolled back, and throws if it has been. An entry is safe if it is
   * still in the oplog after the majority commit point has passed it.
   */
  async confirm(lastWrite: Position, signal: AbortSignal): Promise<void> {
    let present = false;
    this.#passes.report('waiting until the last write is majority-committed');
    await this.#until(
      'the last write was not majority-committed',
      REPLICATION_LIMIT,
      async () => {
        const committed = (await this.server.status()).optimes.readConcernMajorityOpTime;
        if (committed === undefined || committed.ts.lessThan(lastWrite.ts)) return committed?.ts ?? false;
        present = await this.server.hasEntry(lastWrite);
        return true;
      },
      signal,
    );
    if (!present) throw new Error('the last write in the snapshot was rolled back');
  }

  /** Polls until `reached` returns true, and retries it after an error. It may return an oplog position instead, and `limit` restarts whenever that changes. */
  async #until(
    failure: string,
    limit: Millis,
    reached: () => Promise<boolean | Position['ts']>,
    signal = this.#signal,
  ): Promise<void> {
    let [position, cause] = ['', ''];
    await whileProgressing({ what: failure, limit, signal, measure: () => position }, async ({ signal }) => {
      while (!signal.aborted) {
        const result = await reached().catch(asBelayError);
        if (result === true) return;
        cause = result instanceof Error ? `: ${result.message}` : '';
        if (result && !cause) position = result.toString();
        await sleep(cause ? RETRY : POLL);
      }
      throw signal.reason;
    }).catch((error: unknown) =>
      Promise.reject(error instanceof NoProgress ? new Error(failure + cause) : error),
    );
  }

  get config(): MemberGoalConfig {
    const config = this.#member.config();
    if (config === null) throw new Error('the member has no configuration');
    return config;
  }

  /** The profiler keeps the samples of a rehearsal in the data files. */
  endSampling(): Promise<void> {
    return abortable(this.#member.endSampling(), this.#signal);
  }
}
