/**
 * The clone of an online snapshot: hard links to the member's own files, while its checkpoints are paused. WiredTiger
 * overwrites no block of a file's newest checkpoint, so the links keep that checkpoint until the next one. See decision 53.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Bytes, formatBytes, GIB, type Millis, SECOND } from '../../../../base/units.ts';
import { onlineSnapshotProblem } from '../../../../model/kinds/snapshotRules.ts';
import { spaceObstacle } from '../../../../protocol/snapshot.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { readSpace } from '../../../core/host/space.ts';
import type { BackupMember } from '../method.ts';
import {
  Clone,
  type CloneAttempt,
  type CloneContents,
  CloneFailure,
  isCountOf,
  SpoiledClone,
} from './clone.ts';
import { CheckpointLinks } from './links.ts';
import { PendingUndo } from './pendingUndo.ts';
import { type EngineCounters, SnapshotServer } from './server.ts';

const WATCH_INTERVAL: Millis = SECOND;
/** The guard resumes the checkpoints if the agent has not checked the limits for this long. */
const WATCH_LIMIT: Millis = 30 * SECOND;
/** The work under the lock does not grow with the data, so only an agent that hangs takes this long. */
const CAPTURE_LIMIT: Millis = 10 * SECOND;
const RESUME_PATIENCE: Millis = 5 * SECOND;
/** After a crash, mongod replays every write since the last checkpoint. */
const REPLAY_LIMIT: Bytes = 4 * GIB;
const DEFAULT_SYNCDELAY = 60;

/** Every checkpoint and every start of mongod replaces this file, before any block is freed. */
const readTurtle = (path: string): Promise<string> => readFile(join(path, 'WiredTiger.turtle'), 'utf8');

export interface EngineState extends EngineCounters {
  readonly turtle: string;
}

/** The files are still good, but the pause must not go on. A later one may see fewer writes. */
export class LongPause extends CloneFailure {}

/** Why the pause must end; null if it can continue. */
export function pauseFailure(locked: EngineState, now: EngineState): CloneFailure | null {
  if (now.processId !== locked.processId) return new SpoiledClone('mongod restarted during the online copy');
  if (now.generation !== locked.generation || now.turtle !== locked.turtle)
    return new SpoiledClone('mongod took a checkpoint during the online copy, as fsync and compact do');
  return now.journalBytes - locked.journalBytes > REPLAY_LIMIT
    ? new LongPause(
        `over ${formatBytes(REPLAY_LIMIT)} were written during the online copy, which a crash would have to replay`,
      )
    : null;
}

export class OnlineClone extends Clone {
  readonly method = 'online';
  /** It differs from that of reflinks, because agents of every release truncate the files in that directory. */
  protected readonly directoryName = 'snapshot-links';
  /** Its record is the member's own `syncdelay`. */
  readonly pause: PendingUndo;
  /** When the last pause began, by `performance.now()`. */
  pausedAt: Millis = 0;
  readonly #member: BackupMember;
  readonly #server: SnapshotServer;
  #links!: CheckpointLinks;
  #turtle = '';
  /** Null until the unlock. */
  #locked: EngineState | null = null;

  constructor(member: BackupMember) {
    super(member.dataPath);
    this.#member = member;
    this.#server = new SnapshotServer(member.config);
    this.pause = new PendingUndo({
      path: join(member.directory, 'checkpoint-pause'),
      action: "resume the member's checkpoints",
      undo: (record) => this.#server.resumeCheckpoints(Number(record || DEFAULT_SYNCDELAY)),
      undone: () => this.#server.close(),
      log: member.log,
    });
  }

  async obstacle(): Promise<string | null> {
    const path = this.dataPath();
    const [config, space] = [this.#member.config(), readSpace(path)];
    if (space === null) return 'the free space of its volume is unknown';
    return (
      onlineSnapshotProblem(this.#member.mongodVersion() ?? '', config?.userConfig) ?? spaceObstacle(space)
    );
  }

  override async prepare(attempt: CloneAttempt): Promise<void> {
    const { path, guard, signal } = attempt;
    await super.prepare(attempt);
    await this.step(signal, async () => {
      this.#links = new CheckpointLinks(path, join(this.root, path), signal);
      await this.#links.beforeLock();
      this.#locked = null;
      const syncdelay = await this.#server.syncdelay();
      this.pause.record(String(syncdelay));
      guard.order({ kind: 'resume', syncdelay, within: WATCH_LIMIT });
      this.pausedAt = performance.now();
      await this.#server.setSyncdelay(0);
      void this.#watch(attempt, syncdelay);
    });
  }

  capture({ path, guard, signal }: CloneAttempt): Promise<void> {
    guard.order({ kind: 'unlock', within: CAPTURE_LIMIT });
    return this.step(signal, async () => {
      [this.#turtle] = await Promise.all([readTurtle(path), this.#links.underLock()]);
    });
  }

  override complete(attempt: CloneAttempt): Promise<void> {
    return this.step(attempt.signal, async () => {
      this.#locked = { ...(await this.#server.engineCounters()), turtle: this.#turtle };
      await this.#links.afterLock();
    });
  }

  /** Throws if the files may have lost their checkpoint before they had been read. */
  async confirmPause({ path }: CloneAttempt): Promise<void> {
    const failure = await this.#failure(path).catch(
      () => new SpoiledClone('mongod did not answer after the online copy'),
    );
    if (failure instanceof SpoiledClone) throw failure;
  }

  verify(read: CloneContents): void {
    if (!isCountOf(read, this.#links.count, this.anchors))
      throw new SpoiledClone('the clone changed while it was read');
  }

  /** The attempts continue in the background if mongod does not answer. */
  protected release(): Promise<void> {
    return bounded(systemClock, this.pause.release(), RESUME_PATIENCE).catch(() => {});
  }

  async #failure(path: string): Promise<CloneFailure | null> {
    const locked = this.#locked;
    return (
      locked &&
      pauseFailure(locked, { ...(await this.#server.engineCounters()), turtle: await readTurtle(path) })
    );
  }

  async #watch({ path, guard, signal, fail }: CloneAttempt, syncdelay: number): Promise<void> {
    for (; !signal.aborted; await sleep(WATCH_INTERVAL)) {
      const failure = await this.#failure(path).catch(() => undefined);
      if (failure) fail(failure);
      if (failure === null) guard.order({ kind: 'resume', syncdelay, within: WATCH_LIMIT });
    }
  }
}
