/**
 * Copies a member's files into the restic repository. README.md in this folder has a worked example.
 *
 * The files must all be from one moment, so Belay keeps them consistent for a while, with `fsyncLock` or by pausing checkpoints.
 * That time is the *hold*, and it should be short. With reflinks, the hold only makes a *clone* of the files, which restic reads
 * afterwards. Otherwise the files are read twice, once before the hold and once during it, in one of two ways:
 *
 * - With enough room on the volume, they are written to a *local copy*. The hold updates that copy, and restic reads it afterwards.
 * - Without that room, restic uploads the running member's files in one or more *rounds*. During the hold it reads the changed files
 *   again, and its output waits in a *spool* on the volume, so that the hold does not depend on the network.
 */

import { dirname, join, relative } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Restic } from '../../../../backup/snapshots/cli.ts';
import { COMPARED } from '../../../../backup/snapshots/contents.ts';
import { type Bytes, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { hasFastestCompression } from '../../../../install/restic.ts';
import type { DatabaseSettings } from '../../../../protocol/databaseSettings.ts';
import {
  type Measures,
  type MethodFields,
  SNAPSHOT_LOCK_LIMIT,
  type SnapshotJob,
} from '../../../../protocol/snapshot.ts';
import { dataUsage, fileBytes, readSpace } from '../../../core/host/space.ts';
import { localContents, type SnapshotContents } from './catalog.ts';
import { type Clone, type CloneAttempt, CloneFailure, CrowdedClone, hasRead, SpoiledClone } from './clone.ts';
import type { SnapshotMember } from './context.ts';
import { liveArguments, markChanged, stillWritten, tableBytes } from './files.ts';
import { type Guard, startGuard } from './guard.ts';
import { readLastHold, saveLastHold } from './lastHold.ts';
import { LocalCopy } from './localCopy.ts';
import { LongPause, OnlineClone } from './online.ts';
import { type Pass, type Passes, type PassOptions, type ReadFiles, STALL_LIMIT } from './passes.ts';
import type { ReflinkClone } from './reflinks.ts';
import { expectedGrowth, needsAnotherRound, type Round } from './rounds.ts';
import type { Written } from './server.ts';
import type { SourceMember } from './source.ts';
import { roomForSpool, type SpoolOptions } from './spool.ts';
import { type ChangedFile, filesLeftToSpool, type LastHold, measureHold, usesLocalCopy } from './staging.ts';
import type { Locked, LockOptions } from './underLock.ts';

/** The tag of each round's restic snapshot. */
export const FIRST_PASS = 'first-pass';

/** A hold is given up after this long without progress. The limit is shorter under the lock, because the member then does not replicate. */
const LOCKED_STALL_LIMIT: Millis = 2 * MINUTE;
const PAUSED_STALL_LIMIT: Millis = 5 * MINUTE;
const CLONE_ATTEMPTS = 3;
/** A round begins this long after the flush. restic detects changes by modification times, which some file systems keep in whole seconds. */
const TIME_RESOLUTION: Millis = 1.1 * SECOND;

type Captured = Locked & { readonly settings: DatabaseSettings | undefined };
type Held = Captured & MethodFields & Measures;
/** Holds the member while `read` reads its files. */
type Hold = (read: ReadFiles, signal: AbortSignal) => Promise<Held>;
/** The result of copying the files. It has `contents` if the files could be listed locally, which saves reading the repository. */
type Copy = Pick<Pass, 'id' | 'restoredBytes'> & Held & { readonly contents?: SnapshotContents };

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
  readonly #lastHold: LastHold | null;
  /** The files that the rounds leave out, because the hold would have to store most of their blocks again. */
  #leftToSpool: readonly string[] = [];
  /** An earlier attempt has used a spool. */
  #hasSpooled = false;
  /** An earlier attempt's local copy was deleted for lack of space. */
  #wasCrowded = false;
  #flushedAt: Millis = 0;
  /** The time under `fsyncLock`, summed over all attempts. */
  #lockedMillis: Millis = 0;

  constructor(options: CopierOptions) {
    this.#options = options;
    this.#lastHold = readLastHold(options.member);
  }

  /** Makes mongod write its cache to the files. Call it before `copy`, so that the first pass finds those writes and the hold need not. */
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
    if (isShortLockPromised && (await source.isNeededForWrites()))
      throw new Error(
        `${obstacle}; two passes would stall writes for too long, which only spec.backup.snapshotMethod: Locked permits`,
      );
    return { ...(await this.#copyInTwoPasses()), method: 'twoPass', methodReason: obstacle };
  }

  /** Copies the files with this kind of clone, and tries again after a failure that may not recur. If it gives up, it returns the reason. */
  async #tryClone(clone: ReflinkClone | OnlineClone): Promise<Copy | string> {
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
      // The attempt may have failed because mongod restarted, so the next one waits until the member replicates again.
      await source.catchUp();
      // This checkpoint lets mongod delete the journal files that have piled up during the pause.
      await this.flush();
      if ((await clone.obstacle()) !== null) return failure.message;
    }
  }

  async #copyReflinks(clone: ReflinkClone): Promise<Copy> {
    const { passes, path, signal } = this.#options;
    const paths = await clone.create(path);
    const [[contents, pass], captured] = await this.#withClone(
      clone,
      signal,
      async ({ signal }) =>
        [
          await localContents(join(clone.root, path), clone.files),
          await passes.run('copying the clone', {
            ...this.#pass(['--force', ...paths]),
            signal,
            cwd: clone.root,
          }),
        ] as const,
    );
    await this.#verify(pass, () => clone.verify(pass));
    return { ...filesOf(pass), ...captured, contents, method: 'reflink', holdMillis: captured.lockedMillis };
  }

  /** Copies the files while checkpoints are paused. `failure` is the reason for which the previous attempt ended, if there was one. */
  async #copyOnline(clone: OnlineClone, failure: CloneFailure | null): Promise<Copy> {
    const { path } = this.#options;
    const size = await tableBytes(path);
    const pause: Hold = async (read, signal) => {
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
        online: true,
      };
    };
    if (this.#usesLocalCopy(size)) {
      await clone.create(path);
      return this.#copyLocally(join(clone.root, path), size, pause, (pass) => clone.verify(pass)).finally(
        () => clone.discard(),
      );
    }
    const round = (failure instanceof LongPause ? null : this.#parent) ?? (await this.#uploadInRounds(size));
    // The previous attempt ran out of space, which its spool may have used. An infinite growth leaves this attempt's spool no room.
    const hadSpool = failure instanceof CrowdedClone && this.#hasSpooled;
    const growth = hadSpool ? Number.POSITIVE_INFINITY : expectedGrowth(round, size);
    const paths = await clone.create(path);
    // The clone's hard links change each file's ctime, for which restic would otherwise read every file again.
    const options = this.#pass([...this.#changedFiles(), '--ignore-ctime', ...paths]);
    const [pass, held] = await this.#spool(
      { ...options, cwd: clone.root, priority: 'shared', growth },
      size,
      pause,
    ).finally(() => clone.discard());
    await this.#verify(pass, () => clone.verify(pass));
    return { ...filesOf(pass), ...held };
  }

  #usesLocalCopy(size: Bytes): boolean {
    const { member } = this.#options;
    // A local copy avoids uploading blocks twice. Once a round has uploaded the files, it is too late for that.
    const mayCopy = this.#parent === null && !this.#wasCrowded;
    return mayCopy && usesLocalCopy(size, readSpace(dirname(member.dataPath())), this.#lastHold);
  }

  /** Makes a local copy, updates it during `hold` from the files in `from`, and uploads it. `verify` checks that restic has read every file. */
  async #copyLocally(from: string, size: Bytes, hold: Hold, verify = (_: Pass): void => {}): Promise<Copy> {
    const { member, passes, path } = this.#options;
    const ended = new AbortController();
    const signal = AbortSignal.any([this.#options.signal, ended.signal]);
    const copy = new LocalCopy(member.dataPath(), path, signal, (failure) => ended.abort(failure));
    try {
      await passes.copy('copying the files on the volume', signal, STALL_LIMIT, (report) =>
        copy.begin(report),
      );
      const held = await hold(
        (...args) => passes.copy(...args, (report) => copy.update(from, report)),
        signal,
      );
      const files = await copy.complete();
      const sizes = new Map(files.map(({ name, size }) => [name, size]));
      const contents = await localContents(join(copy.root, path), sizes);
      const options = { ...this.#pass(['--force', `.${path}`]), signal, cwd: copy.root };
      const pass = await passes.run('uploading the copy', options);
      await this.#verify(pass, () => {
        if (!hasRead(pass, sizes)) throw new Error('the copy changed while restic read it');
        verify(pass);
      });
      await saveLastHold(member, measureHold(files, size));
      return { ...filesOf(pass), ...held, contents, copyBytes: pass.restoredBytes };
    } catch (error) {
      // An abort deletes the copy, which makes its reader fail with another error. The abort's reason is the real cause.
      const failure: unknown = signal.aborted ? signal.reason : error;
      this.#wasCrowded ||= failure instanceof CrowdedClone;
      throw failure;
    } finally {
      ended.abort();
      await copy.discard();
    }
  }

  /** Runs restic during the hold, with a spool. It then saves how much each file had changed, which guides the next snapshot's rounds. */
  async #spool(
    options: PassOptions & Pick<SpoolOptions, 'growth'>,
    size: Bytes,
    hold: Hold,
  ): Promise<[Pass, Held]> {
    const { member, passes, path } = this.#options;
    this.#hasSpooled = true;
    // The fastest compression takes 40 % less time for 6 % more bytes, which pays only during the hold. The caller's arguments can override it.
    const compression = hasFastestCompression(options.restic.build) ? ['--compression=fastest'] : [];
    const args = ['--verbose=2', ...compression, ...options.args];
    const [pass, held] = await passes.runHeld({ ...options, args, dataPath: member.dataPath() }, hold);
    const files: ChangedFile[] = [];
    for (const [file, changedBytes] of pass.newBytesByFile)
      files.push({ name: relative(path, file), size: await fileBytes(file), changedBytes });
    const last = this.#lastHold;
    const isMeasured = last === null || this.#leftToSpool.length === 0;
    await saveLastHold(member, isMeasured ? measureHold(files, size) : { ...last, uses: last.uses + 1 });
    return [pass, held];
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
      // The last write is confirmed before restic reads the clone, because its entry could leave the oplog during that time.
      await source.confirm(locked.lastWrite, signal);
      return [await use(attempt), { ...locked, settings }];
    } finally {
      ended.abort();
      source.reportUnlocked();
      await clone.discard().finally(guard?.stop);
    }
  }

  async #verify(pass: Pass, check: () => void): Promise<void> {
    try {
      check();
    } catch (error) {
      await this.#options.reject(pass.id).catch(() => {});
      throw error;
    }
  }

  async #copyInTwoPasses(): Promise<Copy> {
    const { member, source, path, job } = this.#options;
    const size = await tableBytes(path);
    const lock: Hold = async (read, signal) => {
      const settings = await source.recordSettings(path);
      await source.awaitPermission('twoPass');
      const locked = await this.#underLock({ signal, interrupts: job.interrupts }, (signal) =>
        read('copying the changes under fsyncLock', signal, LOCKED_STALL_LIMIT),
      );
      await source.confirm(locked.lastWrite, signal);
      return { ...locked, settings, holdMillis: locked.lockedMillis };
    };
    try {
      if (this.#usesLocalCopy(size)) return await this.#copyLocally(path, size, lock);
    } catch (error) {
      if (!(error instanceof CrowdedClone)) throw error;
      member.log.warn("a snapshot's copy failed", { error: error.message });
    }
    await this.#uploadInRounds(size);
    // If writes wait for the lock and the spool has room, restic does not compress, because that is two thirds of its work.
    const isUncompressed = (await source.isNeededForWrites()) && size < this.#roomForSpool(0);
    const args = [...(await liveArguments(path)), ...this.#changedFiles()];
    const options = this.#pass(isUncompressed ? [...args, '--compression=off'] : args);
    const [pass, held] = await this.#spool({ ...options, priority: 'normal', growth: 0 }, size, lock);
    return { ...filesOf(pass), ...held };
  }

  /** Uploads the running member's files until another round would gain too little. Returns the last round. */
  async #uploadInRounds(size: Bytes): Promise<Round> {
    const rounds: Round[] = [];
    this.#leftToSpool = await stillWritten(this.#options.path, filesLeftToSpool(this.#lastHold));
    for (;;) {
      const round = await this.#round();
      rounds.push(round);
      const room = this.#roomForSpool(expectedGrowth(round, size));
      if (this.#leftToSpool.length > 0 || !needsAnotherRound(rounds, size, room)) return round;
    }
  }

  async #round(): Promise<Round> {
    const { passes, source, path } = this.#options;
    // The files that the flush wrote must have an earlier time than the round's start, or they would count as changed during the round.
    await sleep(Math.max(0, this.#flushedAt + TIME_RESOLUTION - performance.now()));
    // A failure to read the counters is ignored, because mongod may be restarting, and they only decide whether another round follows.
    const written = (): Promise<Written | null> => source.server.written().catch(() => null);
    const [began, beganAt, before] = [performance.now(), Date.now(), await written()];
    // The journal is left out, because the next checkpoint deletes its present files.
    const args = [
      ...(await liveArguments(path, ['journal', ...this.#leftToSpool])),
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
