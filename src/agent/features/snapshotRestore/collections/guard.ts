/** Keeps the copies from harming the running database. It refuses, pauses or stops them before a disk fills or a reader loses the oplog. */
import type { MongoClient } from 'mongodb';
import { type Clock, monotonicNow, pause } from '../../../../base/clock.ts';
import { type Bytes, formatDuration, MIB, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import {
  COPY_RESERVE,
  type CopySize,
  disksOf,
  ENLARGE_OPLOG,
  type MemberNeed,
  type MemberSpace,
  MORE_SPACE,
  needOn,
  oplogOverwrite,
  type ReplicaSetSpace,
  shortageOn,
  totalSize,
} from '../../../../protocol/copySpace.ts';
import type { RecoveryStage } from '../../../../protocol/recovery.ts';
import { systemClock } from '../../../../system/clock.ts';
import { type MemberAccess, type RecoveryContext, RecoveryFailure } from '../../../jobs/context.ts';
import { SPACE_RESERVE } from '../../../jobs/limits.ts';
import { isRouter } from './changes.ts';
import type { Definition } from './journal.ts';
import { permanentFailure } from './live.ts';
import type { OplogReader } from './pacing.ts';
import { crampedDisk, destinationsOf, type Measured, type Measuring, readSeeds } from './room.ts';
import { readOriginal } from './selection.ts';
import { describeReader, type SetObservation, WatchedSet } from './watchedSet.ts';

/** The members are checked again after this many bytes or writes. */
const CHECK_AFTER = { bytes: 8 * MIB, writes: 100 } as const;
const POLL_INTERVAL: Millis = SECOND / 2;
/** Three of mongod's checkpoints, each of which frees the journal and the overwritten part of the oplog. */
const SPACE_WAIT_LIMIT: Millis = 3 * MINUTE;
/** Twice the longest `archiveInterval`, and less than the time after which a job counts as stalled. */
const READER_WAIT_LIMIT: Millis = 20 * MINUTE;
const SKIP_CHECKS = 'skipChecks (--skip-checks)';

interface GuardOptions {
  readonly context: Pick<RecoveryContext, 'signal' | 'warn'>;
  readonly members: MemberAccess;
  /** The estimate refuses nothing, and a reader that does not catch up is left behind. */
  readonly skipChecks: boolean;
  /** The writes must be finished, so the guard only pauses them. */
  readonly isCommitted?: boolean;
  readonly clock?: Clock;
}

/** A reason to pause the copy. */
interface Obstacle {
  readonly id: string;
  /** Follows "waiting". */
  readonly reason: string;
  readonly limit: Millis;
  /** Why the restore fails at the limit. */
  readonly failure: string;
  /** The warning if the copy continues instead. */
  readonly warning: string;
  readonly isSkippable: boolean;
}

const membersIn = (sets: readonly SetObservation[]): readonly MemberSpace[] =>
  sets.flatMap(({ space }) => space.members);

const stoppedFor = (cramped: string): string => `the copy was stopped, because ${cramped}; ${MORE_SPACE}`;

const spaceObstacle = (cramped: string): Obstacle => ({
  id: 'space',
  reason: `for a checkpoint to free the journal, because ${cramped}`,
  limit: SPACE_WAIT_LIMIT,
  failure: stoppedFor(cramped),
  warning: `${cramped}; free or add disk space`,
  isSkippable: false,
});

function readerObstacle(reader: OplogReader, replicaSet: string): Obstacle {
  const name = describeReader(reader, replicaSet);
  const problem = `${name} did not catch up within ${formatDuration(READER_WAIT_LIMIT)}`;
  const repair = reader.kind === 'archive' ? 'repair the storage' : 'repair or stop that member';
  return {
    id: `${replicaSet} ${reader.id}`,
    reason: `for ${name} to catch up, so that the copy does not overwrite the oplog that it needs`,
    limit: READER_WAIT_LIMIT,
    failure: `the copy was stopped, because ${problem}; ${repair}, ${ENLARGE_OPLOG}, or leave it behind with ${SKIP_CHECKS}`,
    warning: `${problem}, so the copy may have overwritten the oplog that it needs`,
    isSkippable: true,
  };
}

export class CopyGuard {
  readonly #options: GuardOptions;
  /** The watched replica sets, by shard. `#sizes` has the same keys. */
  readonly #sets = new Map<string, WatchedSet>();
  /** The sizes so far, until they have caused a warning about the oplog. */
  readonly #sizes = new Map<string, CopySize | 'warned'>();
  /** The ids of the obstacles for which the copy no longer waits. */
  readonly #ignored = new Set<string>();
  #written: Bytes = 0;
  #unchecked = { bytes: 0, writes: 0 };

  constructor(options: GuardOptions) {
    this.#options = options;
  }

  #watch(shard: string, seeds: readonly string[]): WatchedSet {
    const { members, context } = this.#options;
    const set = this.#sets.get(shard) ?? new WatchedSet(members, seeds, context.warn);
    this.#sets.set(shard, set);
    return set;
  }

  /** For writes that `admit` has not seen. */
  async watchAll(live: MongoClient): Promise<void> {
    for (const [shard, seeds] of await readSeeds(live, await isRouter(live))) this.#watch(shard, seeds);
  }

  /** Fails if the copies of these parts would not fit, and warns if they overwrite an oplog. */
  async admit(measuring: Measuring, parts: readonly Measured[]): Promise<void> {
    const needs: MemberNeed[] = [];
    for (const [shard, { seeds, size }] of await destinationsOf(measuring, parts)) {
      const observation = await this.#watch(shard, seeds).observe();
      if (observation === null) continue;
      needs.push(...observation.space.members.map((member) => needOn(member, size)));
      this.#warnOfOverwrite(shard, observation.space, size);
    }
    if (this.#options.skipChecks) return;
    const short = disksOf(needs).filter((disk) => shortageOn(disk) !== null);
    if (short.length === 0) return;
    const message = `the copies do not fit: ${short.map((disk) => shortageOn(disk)).join('; ')}; ${MORE_SPACE}, or skip this estimate with ${SKIP_CHECKS}`;
    // If another member downloads the files, this member's disk may suffice.
    const ownHost = this.#sets.get('')?.ownHost;
    const isOnlyOwnDisk = short.every(({ hosts }) => hosts.every((host) => host === ownHost));
    throw isOnlyOwnDisk ? new RecoveryFailure('member', message) : permanentFailure(message);
  }

  /** Like `admit`, for the copy of a collection of the running database. */
  async admitLive(live: MongoClient, from: string, { sharding }: Definition): Promise<void> {
    const measuring = {
      scratch: live,
      live,
      isCluster: await isRouter(live),
      replaces: false,
      advance: () => {},
    };
    await this.admit(measuring, [
      { from, to: from, original: await readOriginal(live, from), chunks: sharding },
    ]);
  }

  #warnOfOverwrite(shard: string, space: ReplicaSetSpace, added: CopySize): void {
    const earlier = this.#sizes.get(shard) ?? totalSize([]);
    if (earlier === 'warned') return;
    const size = totalSize([earlier, added]);
    const overwrite = oplogOverwrite(space, size);
    this.#sizes.set(shard, overwrite === null ? size : 'warned');
    if (overwrite !== null)
      this.#options.context.warn(
        `${overwrite}; restart such a change stream without its resume token, and reload what its consumer has missed`,
      );
  }

  async #observe(): Promise<readonly SetObservation[]> {
    const observations = await Promise.all([...this.#sets.values()].map((set) => set.observe()));
    return observations.filter((observation) => observation !== null);
  }

  async #findObstacle(): Promise<Obstacle | undefined> {
    const observed = await this.#observe();
    const members = membersIn(observed);
    if (!this.#options.isCommitted) requireSpace(members, SPACE_RESERVE);
    const cramped = crampedDisk(members, this.#written);
    const obstacles = cramped === null ? [] : [spaceObstacle(cramped)];
    for (const { space, readersBehind } of observed)
      for (const reader of await readersBehind()) obstacles.push(readerObstacle(reader, space.name));
    return obstacles.find(({ id }) => !this.#ignored.has(id));
  }

  /** Call after each write. Returns when the next one may follow, and passes the reason of a wait to `show`. */
  async pace(bytes: Bytes, show: (waiting: string) => void): Promise<void> {
    const { context, clock = systemClock } = this.#options;
    this.#written += bytes;
    this.#unchecked = { bytes: this.#unchecked.bytes + bytes, writes: this.#unchecked.writes + 1 };
    if (this.#unchecked.bytes < CHECK_AFTER.bytes && this.#unchecked.writes < CHECK_AFTER.writes) return;
    this.#unchecked = { bytes: 0, writes: 0 };
    const waitingSince = new Map<string, Millis>();
    for (;;) {
      const obstacle = await this.#findObstacle();
      if (obstacle === undefined) return;
      const since = waitingSince.get(obstacle.id) ?? monotonicNow(clock);
      waitingSince.set(obstacle.id, since);
      if (monotonicNow(clock) - since >= obstacle.limit) this.#giveUp(obstacle);
      show(`waiting up to ${formatDuration(obstacle.limit)} ${obstacle.reason}`);
      await pause(clock, POLL_INTERVAL, context.signal);
      context.signal.throwIfAborted();
    }
  }

  /** Fails the copy, or lets it continue despite the obstacle. */
  #giveUp({ id, failure, warning, isSkippable }: Obstacle): void {
    const { context, skipChecks, isCommitted } = this.#options;
    if (!isCommitted && !(skipChecks && isSkippable)) throw permanentFailure(failure);
    context.warn(warning);
    this.#ignored.add(id);
  }

  /** An index build cannot be paused, so it fails when a disk runs short. Dropping the copy then ends the build. */
  async whileBuilding(build: Promise<void>): Promise<void> {
    const { context, clock = systemClock } = this.#options;
    const ended = build.then(() => true);
    while (!(await Promise.race([ended, pause(clock, POLL_INTERVAL)]))) {
      context.signal.throwIfAborted();
      requireSpace(membersIn(await this.#observe()), COPY_RESERVE);
    }
  }
}

function requireSpace(members: readonly MemberSpace[], reserve: Bytes): void {
  const cramped = crampedDisk(members, 0, reserve);
  if (cramped !== null) throw permanentFailure(stoppedFor(cramped));
}

/** Paces the buckets that a committed attempt moves. */
export async function committedPace(
  context: RecoveryContext,
  live: MongoClient,
  stage: RecoveryStage,
): Promise<(bytes: Bytes) => Promise<void>> {
  const { members } = context;
  const guard = members && new CopyGuard({ context, members, skipChecks: false, isCommitted: true });
  await guard?.watchAll(live);
  return async (bytes) => guard?.pace(bytes, (waiting) => context.progress(stage, 0, 0, waiting));
}
