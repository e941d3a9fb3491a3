/**
 * Copies a member's files into the repository. With reflinks, they are cloned under `fsyncLock`, and restic reads the clone.
 * Otherwise rounds upload the files of the running member, and restic reads what has changed into a spool during a hold: the pause
 * of checkpoints, or the lock of two passes.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Restic } from '../../../../backup/snapshots/cli.ts';
import { COMPARED } from '../../../../backup/snapshots/contents.ts';
import { type Bytes, MIB, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { DatabaseSettings } from '../../../../protocol/databaseSettings.ts';
import {
  type Measures,
  type MethodFields,
  SNAPSHOT_LOCK_LIMIT,
  type SnapshotJob,
} from '../../../../protocol/snapshot.ts';
import { dataUsage } from '../../../core/host/space.ts';
import { type Clone, type CloneAttempt, CloneFailure, CrowdedClone, SpoiledClone } from './clone.ts';
import type { SnapshotMember } from './context.ts';
import { liveArguments, markChanged, tableBytes } from './files.ts';
import { type Guard, startGuard } from './guard.ts';
import { LongPause, OnlineClone } from './online.ts';
import type { Pass, Passes, PassOptions, ReadFiles } from './passes.ts';
import { expectedGrowth, needsAnotherRound, type Round } from './rounds.ts';
import type { Written } from './server.ts';
import type { SourceMember } from './source.ts';
import { roomForSpool } from './spool.ts';
import type { Locked, LockOptions } from './underLock.ts';

/** The tag of each round's restic snapshot. */
export const FIRST_PASS = 'first-pass';

/** The times without progress under the lock, and while checkpoints are paused. */
const LOCKED_STALL_LIMIT: Millis = 2 * MINUTE;
const PAUSED_STALL_LIMIT: Millis = 5 * MINUTE;
const CLONE_ATTEMPTS = 3;
/** An online snapshot reads this much in a few seconds, so it needs no round. */
const LITTLE_DATA: Bytes = 256 * MIB;
/** Above the coarsest resolution of a file system's modification times. */
const TIME_RESOLUTION: Millis = 1.1 * SECOND;

type Captured = Locked & { readonly settings: DatabaseSettings | undefined };
type Copy = Pick<Pass, 'id' | 'restoredBytes'> & Captured & MethodFields & Measures;

interface CopierOptions {
  readonly member: SnapshotMember;
  readonly job: SnapshotJob;
  readonly source: SourceMember;
  readonly passes: Passes;
  readonly signal: AbortSignal;
  readonly restic: Restic;
  /** The data directory, without links. */
  readonly path: string;
  /** Removes a restic snapshot that must not be used. */
  readonly reject: (id: string) => Promise<void>;
}

export class Copier {
  readonly #options: CopierOptions;
  /** The last of the rounds is the parent of the next pass, which skips the files that have not changed since. */
  #parent: (Round & { readonly id: string }) | null = null;
  #rounds = 0;
  #flushedAt: Millis = 0;
  /** Of all attempts. */
  #lockedMillis: Millis = 0;

  constructor(options: CopierOptions) {
    this.#options = options;
  }

  /** Comes before `copy`. */
  async flush(): Promise<void> {
    this.#options.passes.report('writing the cache to the data files');
    await this.#options.source.flush();
    this.#flushedAt = performance.now();
  }

  async copy(): Promise<Copy> {
    const copy = await this.#copyWithBestMethod();
    return { ...copy, rounds: this.#rounds, lockedMillis: this.#lockedMillis };
  }

  async #copyWithBestMethod(): Promise<Copy> {
    const { member, job, source } = this.#options;
    let obstacle = '';
    for (const clone of member.clones.filter(({ method }) => job.online || method !== 'online')) {
      const copy = (await clone.obstacle()) ?? (await this.#tryClone(clone));
      if (typeof copy !== 'string') return copy;
      obstacle = copy;
    }
    const isShortLockPromised = job.online !== undefined || job.stallLimit !== undefined;
    const stallsWrites = await source.isNeededForWrites();
    if (isShortLockPromised && stallsWrites)
      throw new Error(
        `${obstacle}; two passes would stall writes for too long, which only spec.backup.snapshotMethod: Locked permits`,
      );
    return { ...(await this.#copyInTwoPasses(stallsWrites)), method: 'twoPass', methodReason: obstacle };
  }

  /** Returns the copy, or why this kind of clone gives none. */
  async #tryClone(clone: Clone): Promise<Copy | string> {
    const { member, source } = this.#options;
    const isOnline = clone instanceof OnlineClone;
    let failure: CloneFailure | null = null;
    for (let attempt = 1; ; attempt++) {
      try {
        return await (isOnline ? this.#copyOnline(clone, failure) : this.#copyReflinks(clone));
      } catch (error) {
        if (!(error instanceof CloneFailure)) throw error;
        member.log.warn("a snapshot's clone failed", { attempt, error: error.message });
        const mayWorkAgain =
          error instanceof SpoiledClone ||
          error instanceof LongPause ||
          (isOnline && error instanceof CrowdedClone);
        if (!mayWorkAgain || attempt === CLONE_ATTEMPTS) return error.message;
        failure = error;
      }
      // mongod may be restarting.
      await source.catchUp();
      // The checkpoint frees the journal of the pause.
      await this.flush();
      if ((await clone.obstacle()) !== null) return failure.message;
    }
  }

  async #copyReflinks(clone: Clone): Promise<Copy> {
    const { passes, path, signal } = this.#options;
    const paths = await clone.create(path);
    const [pass, captured] = await this.#withClone(clone, signal, ({ signal }) =>
      passes.run('copying the clone', { ...this.#pass(['--force', ...paths]), signal, cwd: clone.root }),
    );
    await this.#verify(clone, pass);
    return { ...filesOf(pass), ...captured, method: 'reflink', holdMillis: captured.lockedMillis };
  }

  /** `failure` has ended the previous attempt. */
  async #copyOnline(clone: OnlineClone, failure: CloneFailure | null): Promise<Copy> {
    const { member, passes, path } = this.#options;
    const size = await tableBytes(path);
    const isLittle = size < LITTLE_DATA && size < this.#roomForSpool(size);
    if (!isLittle && (this.#parent === null || failure instanceof LongPause))
      await this.#uploadInRounds(size);
    const expected = this.#parent === null ? size : expectedGrowth(this.#parent, size);
    // The spool may have taken the space that the files needed, so the next attempt has none.
    const growth = failure instanceof CrowdedClone ? Number.POSITIVE_INFINITY : expected;
    const pause = async (read: ReadFiles, signal: AbortSignal): Promise<Captured & Measures> => {
      const before = await dataUsage(path);
      const [, captured] = await this.#withClone(clone, signal, async (attempt) => {
        await read('copying the files while checkpoints are paused', attempt.signal, PAUSED_STALL_LIMIT);
        await clone.confirmPause(attempt);
      });
      const holdMillis = Math.round(performance.now() - clone.pausedAt);
      return {
        ...captured,
        holdMillis,
        growthBytes: Math.max(0, (await dataUsage(path)).bytes - before.bytes),
      };
    };
    const paths = await clone.create(path);
    // A hard link changes the ctime of a file.
    const options = this.#pass([...this.#changedFiles(), '--ignore-ctime', ...paths]);
    const [pass, held] = await passes
      .runHeld(
        { ...options, cwd: clone.root, priority: 'shared', dataPath: member.dataPath(), growth },
        pause,
      )
      .finally(() => clone.discard());
    await this.#verify(clone, pass);
    return { ...filesOf(pass), ...held, online: true };
  }

  /** Fills the created clone under a short lock, lets `use` read it, and discards it. */
  async #withClone<T>(
    clone: Clone,
    outer: AbortSignal,
    use: (attempt: CloneAttempt) => Promise<T>,
  ): Promise<[T, Captured]> {
    const { source, path, job } = this.#options;
    const { interrupts, stallLimit } = job;
    const ended = new AbortController();
    const signal = AbortSignal.any([outer, ended.signal]);
    let guard: Guard | null = null;
    try {
      const settings = await source.recordSettings(path);
      guard = await startGuard(source.config);
      if (guard === null) throw new CloneFailure('the process that guards the lock did not start');
      const attempt: CloneAttempt = { path, guard, signal, fail: (failure) => ended.abort(failure) };
      await source.awaitPermission(clone.method);
      await clone.prepare(attempt);
      const bound = { guard, limit: stallLimit ?? SNAPSHOT_LOCK_LIMIT, stalls: stallLimit !== undefined };
      const locked = await this.#underLock({ signal, interrupts, bound }, (signal) =>
        clone.capture({ ...attempt, signal }),
      );
      await clone.complete(attempt);
      // The entry could leave the oplog while restic reads.
      await source.confirm(locked.lastWrite, signal);
      return [await use(attempt), { ...locked, settings }];
    } finally {
      ended.abort();
      source.reportUnlocked();
      await clone.discard().finally(guard?.stop);
    }
  }

  async #verify(clone: Clone, pass: Pass): Promise<void> {
    try {
      clone.verify(pass);
    } catch (error) {
      await this.#options.reject(pass.id).catch(() => {});
      throw error;
    }
  }

  async #copyInTwoPasses(stallsWrites: boolean): Promise<Copy> {
    const { member, passes, source, path, job } = this.#options;
    const size = await tableBytes(path);
    await this.#uploadInRounds(size);
    // Compression is two thirds of restic's work, which is not worth a longer stall.
    const compression = stallsWrites && size < this.#roomForSpool(0) ? ['--compression=off'] : [];
    const options = this.#pass([...(await liveArguments(path)), ...this.#changedFiles(), ...compression]);
    const lock = async (read: ReadFiles, signal: AbortSignal): Promise<Captured> => {
      const settings = await source.recordSettings(path);
      await source.awaitPermission('twoPass');
      const locked = await this.#underLock({ signal, interrupts: job.interrupts }, (signal) =>
        read('copying the changes under fsyncLock', signal, LOCKED_STALL_LIMIT),
      );
      await source.confirm(locked.lastWrite, signal);
      return { ...locked, settings };
    };
    const [pass, held] = await passes.runHeld(
      { ...options, priority: 'normal', dataPath: member.dataPath(), growth: 0 },
      lock,
    );
    return { ...filesOf(pass), ...held, holdMillis: held.lockedMillis };
  }

  async #uploadInRounds(size: Bytes): Promise<void> {
    const rounds: Round[] = [];
    for (;;) {
      const round = await this.#round();
      rounds.push(round);
      const room = this.#roomForSpool(expectedGrowth(round, size));
      if (!needsAnotherRound(rounds, size, room)) return;
    }
  }

  async #round(): Promise<Round> {
    const { passes, source, path } = this.#options;
    // The files that the flush wrote must look older than the round.
    await sleep(Math.max(0, this.#flushedAt + TIME_RESOLUTION - performance.now()));
    // The counters only guide the rounds, and mongod may be restarting.
    const written = (): Promise<Written | null> => source.server.written().catch(() => null);
    const [began, beganAt, before] = [performance.now(), Date.now(), await written()];
    // The next checkpoint deletes the journal.
    const args = [
      ...(await liveArguments(path, ['journal'])),
      ...this.#changedFiles(),
      `--tag=${FIRST_PASS}`,
    ];
    const activity = `copying the files${this.#rounds++ > 0 ? `, round ${this.#rounds}` : ''}`;
    const { id, newBytes } = await passes.run(activity, { ...this.#pass(args), mayMissFiles: true });
    await markChanged(path, beganAt - SECOND);
    const millis = performance.now() - began;
    const after = await written();
    const since = (counter: keyof Written): Bytes =>
      before && after ? Math.max(0, after[counter] - before[counter]) : 0;
    this.#parent = {
      id,
      millis,
      newBytes,
      writtenBytes: since('dataFiles'),
      writtenBlocks: since('blocks'),
      journalBytes: since('journal'),
    };
    return this.#parent;
  }

  /** An earlier snapshot is never a parent, because nothing has marked the files that changed while restic read them. */
  #changedFiles(): readonly string[] {
    return [this.#parent === null ? '--force' : `--parent=${this.#parent.id}`];
  }

  #roomForSpool(growth: Bytes): Bytes {
    return roomForSpool(this.#options.member.dataPath(), growth);
  }

  #pass(args: readonly string[]): PassOptions {
    const { restic, signal, job, source } = this.#options;
    return {
      restic,
      signal,
      args: [`--tag=${job.name}`, `--tag=${COMPARED}`, `--host=${source.config.member}`, ...args],
    };
  }

  async #underLock(options: LockOptions, work: (signal: AbortSignal) => Promise<void>): Promise<Locked> {
    const [, locked] = await this.#options.source.underLock(options, work);
    this.#lockedMillis += locked.lockedMillis;
    return locked;
  }
}

const filesOf = ({ id, restoredBytes }: Pass): Pick<Pass, 'id' | 'restoredBytes'> => ({ id, restoredBytes });
