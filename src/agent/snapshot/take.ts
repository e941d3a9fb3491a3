/**
 * Takes a snapshot. A first pass stores the files of the running member. The second, under `fsyncLock`, reads only the
 * files that have changed and uploads only their changed parts.
 */

import { readdir, realpath, stat, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { REPOSITORY, type Restic, type ResticMessage, runRestic } from '../../backup/restic/cli.ts';
import { readSnapshotMetadata, snapshotBackup, writeSnapshotMetadata } from '../../backup/restic/metadata.ts';
import { forget, hasFailed, repairRepository, runUnlocked } from '../../backup/restic/repository.ts';
import { WRONG_PASSWORD } from '../../backup/restic/stored.ts';
import type { StorageFiles } from '../../backup/storage/files.ts';
import { openStorage } from '../../backup/storage/run.ts';
import { asBelayError } from '../../base/error.ts';
import { type Bytes, formatBytes, formatDuration, MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { DatabaseSettings } from '../../protocol/databaseSettings.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';
import {
  SNAPSHOT_LOCK_LIMIT,
  type SnapshotJob,
  type SnapshotMetadata,
  type SnapshotProgress,
} from '../../protocol/snapshot.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { readRecord, systemUserPrefixOf, unlessRefused } from '../databaseSettings/record.ts';
import { removeRecordFile, writeRecordFile } from '../databaseSettings/snapshot.ts';
import type { JobContext, JobResult, SnapshotMember } from '../pbm/context.ts';
import { LockWatch, needOf, primaryIn } from './lockWatch.ts';
import { type Position, SnapshotServer } from './server.ts';

const POLL: Millis = 100;
const WATCH_INTERVAL: Millis = 500;
/** Rollouts and repairs wait for a running backup, so it must not wait long for its maintenance lock. */
const PERMISSION_LIMIT: Millis = 3 * MINUTE;
const REPLICATION_LIMIT: Millis = 5 * MINUTE;
/** restic retries a failed upload for 15 minutes, which is too long for a locked member. */
const STALL_LIMIT: Millis = 2 * MINUTE;
/** Above the longest wait for the lock of the repository. */
const FIRST_PASS_STALL_LIMIT: Millis = 45 * MINUTE;
const SILENCE_LIMIT: Millis = 15 * SECOND;
const STORAGE_LIMIT: Millis = MINUTE;
const CLEANUP_LIMIT: Millis = 20 * SECOND;
/** The coarsest modification time of a file system. */
const TIME_RESOLUTION: Millis = SECOND;

export const FIRST_PASS = 'first-pass';
/** They change under the lock, and mongod does not need them. */
const EXCLUDED = [
  'diagnostic.data',
  '_tmp',
  'mongod.lock',
  'journal/WiredTigerPreplog.*',
  'journal/WiredTigerTmplog.*',
];

interface Pass {
  readonly id: string;
  readonly addedBytes: Bytes;
  readonly restoredBytes: Bytes;
}

export async function takeSnapshot(context: JobContext, job: SnapshotJob): Promise<JobResult> {
  const cancelled = new AbortController();
  const timer = setInterval(() => context.entry().cancel && cancelled.abort(), POLL);
  const snapshot = new Snapshot(context, job, AbortSignal.any([context.signal, cancelled.signal]));
  try {
    return { state: 'succeeded', message: '', backup: snapshotBackup(await snapshot.take()) };
  } catch (error) {
    if (cancelled.signal.aborted) return { state: 'cancelled', message: '' };
    throw hasFailed(error, 'wrongPassword') ? new Error(WRONG_PASSWORD) : error;
  } finally {
    clearInterval(timer);
    await snapshot.cleanUp();
  }
}

class Snapshot {
  readonly #context: JobContext;
  readonly #member: SnapshotMember;
  readonly #job: SnapshotJob;
  readonly #signal: AbortSignal;
  readonly #server = new SnapshotServer(() => this.#config);
  #progress: SnapshotProgress = { stage: 'copying', doneBytes: 0, totalBytes: 0 };
  #progressAt: Millis = 0;
  /** The restic snapshots to forget in the end. */
  #leftovers: { readonly restic: Restic; readonly tags: readonly string[] } | null = null;

  constructor(context: JobContext, job: SnapshotJob, signal: AbortSignal) {
    this.#context = context;
    this.#member = context.member;
    this.#job = job;
    this.#signal = signal;
  }

  async take(): Promise<SnapshotMetadata> {
    const { name, repository, source } = this.#job;
    const { request, sentAfter } = this.#context.entry();
    this.#report('looking for restic, and installing it if necessary');
    const build = await this.#member.restic();
    const restic = { ...repository, build, workDirectory: this.#member.workDirectory };
    if (sentAfter !== undefined) return this.#recover(restic);
    this.#context.save({ sentAfter: '', request: { ...request, name } });
    const path = await realpath(this.#member.dataPath());
    if (await this.#server.isLocked()) throw new Error('the member is already under fsyncLock');
    await this.#server.flush();
    // The files that the flush wrote must look older than the first pass.
    await Promise.all([this.#prepare(restic), sleep(TIME_RESOLUTION + POLL)]);
    this.#leftovers = { restic, tags: [name] };
    const first = await this.#firstPass(restic, path);
    const settings = await this.#recordSettings(path);
    await this.#catchUp(PERMISSION_LIMIT);
    this.#report('waiting for a maintenance lock', { stage: 'awaitingLock' });
    await this.#until(
      `no maintenance lock was granted within ${formatDuration(PERMISSION_LIMIT)}`,
      PERMISSION_LIMIT,
      async () => this.#context.entry().mayLock === true,
    );
    const { second, lastWrite, ...locked } = await this.#underLock(restic, path, first.id);
    await this.#confirm(lastWrite);
    const metadata: SnapshotMetadata = {
      ...second,
      ...locked,
      name,
      path,
      lastWrite: { seconds: lastWrite.ts.t, increment: lastWrite.ts.i, term: lastWrite.t },
      replicaSet: this.#config.replicaSet,
      member: this.#config.member,
      source,
      ...(settings && { settings }),
      addedBytes: first.addedBytes + second.addedBytes,
      startedAt: request.startedAt,
      finishedAt: Date.now(),
    };
    this.#signal.throwIfAborted();
    // From here on the metadata may exist, even if writing it fails.
    this.#leftovers = { restic, tags: [name, FIRST_PASS] };
    if (this.#job.part === undefined)
      await this.#withFiles((files) => writeSnapshotMetadata(files, metadata));
    // Its lag is expected only while the job runs.
    await this.#catchUp(REPLICATION_LIMIT).catch(() => {});
    return metadata;
  }

  /** Best effort: deleting the Backup removes whatever remains. */
  async cleanUp(): Promise<void> {
    this.#server.close();
    await removeRecordFile(this.#member.dataPath()).catch(() => {});
    // restic would lock the repository against the other parts.
    if (this.#leftovers === null || this.#job.part === 'later') return;
    const { restic, tags } = this.#leftovers;
    const signal = AbortSignal.any([this.#context.signal, AbortSignal.timeout(CLEANUP_LIMIT)]);
    await forget(restic, tags, signal).catch(() => {});
  }

  get #config(): MemberGoalConfig {
    const config = this.#member.config();
    if (config === null) throw new Error('the member has no configuration');
    return config;
  }

  /** The previous agent stopped during this job. */
  async #recover(restic: Restic): Promise<SnapshotMetadata> {
    const { name } = this.#job;
    await this.#unlock();
    const metadata = await this.#withFiles((files) => readSnapshotMetadata(files, name));
    this.#leftovers = { restic, tags: metadata === null ? [name] : [name, FIRST_PASS] };
    if (metadata === null) throw new Error('the agent restarted during the snapshot');
    return metadata;
  }

  async #prepare(restic: Restic): Promise<void> {
    if (this.#job.part === 'later') return;
    this.#report('checking the repository');
    try {
      await repairRepository(restic, this.#job.readData, this.#waitingRun);
    } catch (error) {
      if (!hasFailed(error, 'noRepository')) throw error;
      await this.#removeUnfinishedRepository();
      await runRestic(restic, ['init'], { signal: this.#signal });
    }
  }

  /** An interrupted `restic init` leaves a key without a config, which makes the next one fail. */
  #removeUnfinishedRepository(): Promise<void> {
    return this.#withFiles(async (files) => {
      const keys: string[] = [];
      for await (const { key } of files.list(`${REPOSITORY}/`)) {
        if (!key.startsWith(`${REPOSITORY}/keys/`))
          throw new Error(
            `${REPOSITORY}/config is missing; put it back, or move the directory ${REPOSITORY} away`,
          );
        keys.push(key);
      }
      for (const key of keys) await files.remove(key);
    });
  }

  async #firstPass(restic: Restic, path: string): Promise<Pass> {
    const began = Date.now();
    const stalled = new AbortController();
    this.#progressAt = performance.now();
    const timer = setInterval(() => {
      if (performance.now() - this.#progressAt > FIRST_PASS_STALL_LIMIT)
        stalled.abort(
          new Error(`the storage accepted no data for ${formatDuration(FIRST_PASS_STALL_LIMIT)}`),
        );
    }, MINUTE);
    const pass = await this.#pass(path, 'copying the files', async (args, onMessage) => {
      // mongod may delete files meanwhile.
      await runUnlocked(restic, [...args, '--force', `--tag=${FIRST_PASS}`], {
        ...this.#waitingRun,
        signal: AbortSignal.any([this.#signal, stalled.signal]),
        onMessage,
      }).catch((error: unknown) => hasFailed(error, 'incomplete') || Promise.reject(error));
    }).finally(() => clearInterval(timer));
    await markChanged(path, began - TIME_RESOLUTION);
    return pass;
  }

  /** A full disk must not prevent a snapshot, which then has its settings but no record to compare a restore with. */
  async #recordSettings(path: string): Promise<DatabaseSettings | undefined> {
    this.#report('reading the settings');
    const record = await readRecord({
      replicaSets: [this.#config.replicaSet],
      withMember: (_, work) => this.#server.withMember(work),
      systemUserPrefix: systemUserPrefixOf(this.#config),
    }).catch(unlessRefused);
    if (record === null) return undefined;
    await writeRecordFile(path, record).catch(() => removeRecordFile(path));
    return record.settings;
  }

  /** Waits for the writes that the primary has now. */
  async #catchUp(limit: Millis): Promise<void> {
    let target: Position['ts'] | undefined;
    this.#report('waiting for the member to catch up');
    await this.#until('the member did not catch up with a primary', limit, async () => {
      const status = await this.#server.status();
      const primary = primaryIn(status);
      if (primary === undefined || primary.self) return primary !== undefined;
      target ??= await this.#server.lastWriteOf(primary.name);
      return status.optimes.appliedOpTime.ts.greaterThanOrEqual(target);
    });
  }

  async #underLock(
    restic: Restic,
    path: string,
    parent: string,
  ): Promise<
    Pick<SnapshotMetadata, 'mongodbVersion' | 'fcv' | 'lockedMillis'> & { second: Pass; lastWrite: Position }
  > {
    const server = this.#server;
    const { interrupts } = this.#job;
    await this.#member.redirectSecondaries();
    const status = await server.status();
    const need = needOf(status, await server.voters(), interrupts);
    if (need !== null) throw new Error(`not locked: ${need}`);
    this.#signal.throwIfAborted();
    this.#report('locking the member', { stage: 'locked', doneBytes: 0 });
    const ended = new AbortController();
    const signal = AbortSignal.any([this.#signal, ended.signal]);
    const began = performance.now();
    try {
      await this.#member.lock.acquire(primaryIn(status)?.self === true);
      // restic takes a while to stop, and the member must not wait for that.
      signal.addEventListener('abort', () => void this.#member.lock.release());
      const lastWrite = await server.lastWrite();
      const versions = await server.versions();
      void this.#watch(new LockWatch(server, interrupts, lastWrite.ts), signal).then((reason) =>
        ended.abort(new Error(`given up: ${reason}`)),
      );
      const second = await this.#pass(path, 'copying the changes under fsyncLock', (args, onMessage) =>
        runRestic(restic, [...args, `--parent=${parent}`], { signal, onMessage }),
      );
      if (!(await server.isLocked()) || !(await server.lastWrite()).ts.equals(lastWrite.ts))
        throw new Error('given up: the member restarted, or was unlocked');
      return { ...versions, second, lastWrite, lockedMillis: Math.round(performance.now() - began) };
    } finally {
      ended.abort();
      await this.#unlock();
    }
  }

  /** Returns why the lock must end. */
  async #watch(watch: LockWatch, signal: AbortSignal): Promise<string> {
    const began = performance.now();
    let answeredAt = began;
    this.#progressAt = began;
    while (!signal.aborted) {
      try {
        const reason = await watch.check();
        if (reason !== null) return reason;
        answeredAt = performance.now();
      } catch (error) {
        if (performance.now() - answeredAt > SILENCE_LIMIT)
          return `the replica set cannot be observed: ${asBelayError(error).message}`;
      }
      if (performance.now() - this.#progressAt > STALL_LIMIT)
        return `the storage accepted no data for ${formatDuration(STALL_LIMIT)}`;
      if (performance.now() - began > SNAPSHOT_LOCK_LIMIT)
        return `the member was locked for ${formatDuration(SNAPSHOT_LOCK_LIMIT)}`;
      await sleep(WATCH_INTERVAL);
    }
    return 'stopped';
  }

  async #unlock(): Promise<void> {
    await bounded(systemClock, this.#member.lock.release(), SILENCE_LIMIT).catch(() => {});
    if (!this.#member.lock.pending) this.#report('the member is unlocked', { stage: 'confirming' });
  }

  /** An entry that is in the oplog after the commit point has passed it can never be rolled back. */
  async #confirm(lastWrite: Position): Promise<void> {
    let present = false;
    this.#report('waiting until the last write is majority-committed');
    await this.#until('the last write was not majority-committed', REPLICATION_LIMIT, async () => {
      const committed = (await this.#server.status()).optimes.readConcernMajorityOpTime;
      if (committed === undefined || committed.ts.lessThan(lastWrite.ts)) return false;
      present = await this.#server.hasEntry(lastWrite);
      return true;
    });
    if (!present) throw new Error('the last write in the snapshot was rolled back');
  }

  async #pass(
    path: string,
    activity: string,
    run: (args: readonly string[], onMessage: (message: ResticMessage) => void) => Promise<unknown>,
  ): Promise<Pass> {
    let summary: ResticMessage = {};
    const pattern = path.replace(/[\\*?[]/g, '\\$&');
    const excluded = EXCLUDED.map((name) => `--exclude=${pattern}/${name}`);
    this.#report(activity);
    await run(
      ['backup', path, `--tag=${this.#job.name}`, `--host=${this.#config.member}`, ...excluded],
      (message) => {
        if (message['message_type'] === 'summary') summary = message;
        const doneBytes = Number(message['bytes_done'] ?? message['total_bytes_processed'] ?? 0);
        const totalBytes = Math.max(doneBytes, Number(message['total_bytes'] ?? 0));
        if (doneBytes === 0 || doneBytes === this.#progress.doneBytes) return;
        this.#progressAt = performance.now();
        this.#report(`${activity}: ${formatBytes(doneBytes)} of ${formatBytes(totalBytes)}`, {
          doneBytes,
          totalBytes,
        });
      },
    );
    const { snapshot_id: id, data_added_packed: added, total_bytes_processed: restored } = summary;
    if (typeof id !== 'string') throw new Error('restic did not report a snapshot');
    return { id, addedBytes: Number(added), restoredBytes: Number(restored) };
  }

  get #waitingRun(): { readonly signal: AbortSignal; readonly onWait: () => void } {
    const message =
      'waiting for a prune of the repository; the lock of a killed one expires after 30 minutes';
    return { signal: this.#signal, onWait: () => this.#report(message) };
  }

  /** An error counts as not yet. */
  async #until(failure: string, limit: Millis, reached: () => Promise<boolean>): Promise<void> {
    const deadline = performance.now() + limit;
    for (;;) {
      const result = await reached().catch(asBelayError);
      if (result === true) return;
      if (performance.now() > deadline) throw new Error(result ? `${failure}: ${result.message}` : failure);
      await sleep(result ? WATCH_INTERVAL : POLL, undefined, { signal: this.#signal });
    }
  }

  async #withFiles<T>(work: (files: StorageFiles) => Promise<T>): Promise<T> {
    const files = await openStorage(this.#job.repository.storage, this.#context.signal);
    return bounded(systemClock, work(files), STORAGE_LIMIT).finally(() => files.close?.());
  }

  #report(message: string, change: Partial<SnapshotProgress> = {}): void {
    this.#progress = { ...this.#progress, ...change };
    this.#context.progress(message, this.#progress);
  }
}

/** A write just after restic has read a file can leave its times unchanged. A new ctime makes restic read it again. */
async function markChanged(path: string, since: Millis): Promise<void> {
  for (const entry of (await readdir(path, { withFileTypes: true }).catch(ignoreMissing)) ?? []) {
    const file = join(path, entry.name);
    if (entry.isDirectory()) await markChanged(file, since);
    const info = entry.isFile() ? await stat(file).catch(ignoreMissing) : undefined;
    if (info && info.mtimeMs >= since) await utimes(file, info.atime, new Date()).catch(ignoreMissing);
  }
}

function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error;
}
