/**
 * Archives the oplog for one goal. The primary uploads. A secondary takes over while the archive does not advance, and stops
 * when it sees another member's segment. Readers skip duplicates, so the members need no lock and no control plane.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import type { Gap } from '../../../../backup/archive/chains.ts';
import { ArchiveKeys, MissingKey } from '../../../../backup/archive/keys.ts';
import type { Position, Segment } from '../../../../backup/archive/layout.ts';
import type { ArchiveWriter } from '../../../../backup/archive/writer.ts';
import { endLastSecond } from '../../../../backup/oplog/clusterTime.ts';
import type { StorageFiles } from '../../../../backup/storage/files.ts';
import { requireMarker } from '../../../../backup/storage/marker.ts';
import { openStorage, withStorage } from '../../../../backup/stored/run.ts';
import { equalValues } from '../../../../base/equal.ts';
import { asBelayError } from '../../../../base/error.ts';
import type { Log } from '../../../../base/log.ts';
import { Redactor } from '../../../../base/redact.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import type { ArchiveFacts, ArchiveGoal } from '../../../../protocol/archive.ts';
import { storageLocation } from '../../../../protocol/storage.ts';
import { abortable, bounded, systemClock } from '../../../../system/clock.ts';
import type { WorkGroup } from '../../../../system/work.ts';
import type { MemberStop } from '../method.ts';
import { Housekeeping } from './housekeeping.ts';
import { appendNote, ProgressNotes } from './notes.ts';
import { firstUnrestorable, nextAction, type RoundState } from './round.ts';
import type { SharedReads } from './sharedReads.ts';
import { Backlog, commitPoint, hasWritesFrom } from './source.ts';
import type { StoppedWrites } from './stopWrites.ts';
import { continueTimeline, fillGap, uploadOplog } from './upload.ts';
import {
  afterSeeing,
  afterStandBy,
  afterTakeOver,
  afterUpload,
  newUploader,
  patienceOf,
  rememberedState,
  roundPeriod,
  type Uploader,
} from './uploader.ts';
import { WriteRateMeter } from './writeRate.ts';

const LAST_UPLOAD_LIMIT: Millis = 30 * SECOND;
const LAST_UPLOAD_ATTEMPTS = 3;
/** How long the final report waits for a listing of the whole archive. */
const LAST_LISTING_LIMIT: Millis = 5 * SECOND;
/** How long an upload waits for a listing that it can do without. */
const OPTIONAL_LISTING_LIMIT: Millis = SECOND;
/** The backlog is measured when the archive has not reached the commit point for this long. */
const BEHIND_AFTER: Millis = MINUTE;
/** A suspension, deletion or restore removes the goal before it stops the members, which accept writes until then. */
const STOP_FOLLOWS_WITHIN: Millis = 10 * MINUTE;
/** On a storage other than a directory, each check of the key file is a billed request. */
const REMOTE_KEY_CHECK_INTERVAL: Millis = 25 * SECOND;

/** A primary or secondary. Addresses are `host:port`. */
export interface Role {
  readonly isPrimary: boolean;
  readonly primary: string | null;
  /** Under `fsyncLock`. */
  readonly isLocked?: boolean;
  readonly members: readonly string[];
}

export interface ArchiveMember {
  readonly work: WorkGroup;
  readonly replicaSet: string;
  readonly sharded: boolean;
  /** Null while the member cannot be read. */
  readonly role: () => Role | null;
  /** Without an address, a client of the member itself. */
  readonly client: (peer?: string) => MongoClient;
  /** Present while the member has several archives. */
  readonly shared: () => SharedReads | undefined;
  readonly mayBeOutdated?: () => boolean;
  readonly changed: () => void;
  readonly log: Log;
}

/** Its times are those of `performance.now`, so a jump of the host's clock does not affect it. */
export class Archiver {
  facts: ArchiveFacts;
  readonly #member: ArchiveMember;
  readonly #goal: ArchiveGoal;
  readonly #housekeeping: Housekeeping;
  readonly #writer: ArchiveWriter;
  readonly #notes: ProgressNotes;
  readonly #backlog = new Backlog();
  readonly #meter = new WriteRateMeter();
  readonly #work: WorkGroup;
  readonly #patience: Millis;
  readonly #loop: Promise<void>;
  #storage: { readonly files: StorageFiles; readonly close: () => void } | null = null;
  #uploader: Uploader = newUploader(performance.now());
  #caughtUpAt: Millis = performance.now();
  /** The backlog begins here while no tip is known. */
  #firstCommitted: bigint | undefined;
  #keyCheckedAt: Millis = performance.now();
  #isLookingForOthers = false;
  /** Ends the pause between two rounds. */
  #resume = (): void => {};
  #isRoundRequested = false;
  #failures = 0;
  #problem: Pick<ArchiveFacts, 'error' | 'backlogShare'> = {};
  #stoppedAt: Millis | null = null;

  constructor(member: ArchiveMember, goal: ArchiveGoal) {
    this.#member = member;
    this.#goal = goal;
    this.#work = member.work.subgroup();
    this.facts = { location: storageLocation(goal.storage), state: 'starting' };
    this.#housekeeping = new Housekeeping({
      work: this.#work,
      goal,
      keys: new ArchiveKeys(member.replicaSet, goal.password, (file) => {
        member.log.warn('wrote the missing key file of the oplog archive again', { file });
        this.#housekeeping.requestListing();
      }),
      listed: () => this.#report(),
      fillGap: (files, gap, advance) => this.#fillGap(files, gap, advance),
      log: member.log,
      describe: this.#describe,
    });
    this.#writer = this.#housekeeping.writer;
    this.#notes = new ProgressNotes(this.#writer, this.facts.location);
    this.#patience = patienceOf(goal.intervalMillis, Math.random());
    this.#loop = this.#work.run('oplog archive', () => this.#run());
  }

  /** The member's role may have changed. */
  wake(): void {
    this.#resume();
  }

  /** Begins the next round without waiting for the interval. */
  beginRound(): void {
    this.#isRoundRequested = true;
    this.#resume();
  }

  /** Uploads the writes until now, if this member is the one that uploads. */
  async finish(): Promise<void> {
    if (this.#stopping) return;
    this.#stoppedAt = performance.now();
    this.#resume();
    const last = async (): Promise<void> => {
      // A restore to a time needs an entry of a later second.
      await Promise.all([this.#loop, sleep(SECOND - (Date.now() % SECOND))]);
      const role = this.#member.role();
      if (role === null || !(role.isPrimary || this.#uploader.role !== null)) return;
      if (this.#member.sharded && role.isPrimary) await endLastSecond(this.#member.client());
      await this.#round(role, performance.now());
      if (this.#uploader.role === null || this.#writer.isComplete) return;
      await Promise.race([
        this.#writer.listAll(await this.#open()).catch(() => {}),
        sleep(LAST_LISTING_LIMIT),
      ]);
    };
    const error = await bounded(systemClock, last(), LAST_UPLOAD_LIMIT).then(() => '', this.#describe);
    this.close();
    this.facts = {
      location: this.facts.location,
      state: 'stopped',
      ...this.#ranges,
      ...(error && { error }),
    };
    this.#member.changed();
  }

  close(): void {
    this.#stoppedAt ??= performance.now();
    this.#resume();
    this.#work.abort();
    this.#housekeeping.stop();
    this.#closeStorage();
  }

  /**
   * Whether a stop of the member must be preceded by `uploadBeforeStop`. Before a switch of its data, only the member that has just
   * finished the archive adds to it. Another may have missed the restore, or would prolong its outage with a failing storage.
   */
  expectsLastWrites({ switchesData }: MemberStop): boolean {
    const { state, error } = this.facts;
    const hasFinishedArchive = state === 'stopped' && error === undefined && this.#uploader.role !== null;
    if (switchesData && !hasFinishedArchive) return false;
    return this.#stoppedAt === null || performance.now() - this.#stoppedAt < STOP_FOLLOWS_WITHIN;
  }

  /**
   * Uploads the rest of the oplog of a member that no longer accepts writes. It does not wait for a running round, and only
   * continues the archive, so it adds nothing to one that has been deleted. Returns false after a failure.
   */
  async uploadBeforeStop(member: MongoClient, { until, primary }: StoppedWrites): Promise<boolean> {
    if (primary === 'another member' && this.#uploader.role !== 'secondary') return true;
    const signal = AbortSignal.any([this.#member.work.signal, AbortSignal.timeout(LAST_UPLOAD_LIMIT)]);
    const upload = (files: StorageFiles): Promise<void> => this.#uploadRest(files, member, until);
    for (let attempt = 1; ; attempt++) {
      try {
        await abortable(withStorage(this.#goal.storage, signal, upload), signal);
        break;
      } catch (error) {
        if (signal.aborted || attempt === LAST_UPLOAD_ATTEMPTS) {
          this.#member.log.warn('cannot archive the last writes', { error: this.#describe(error) });
          return false;
        }
        await sleep(SECOND);
      }
    }
    if (this.facts.state === 'stopped') this.facts = { ...this.facts, ...this.#ranges };
    else this.#report();
    this.#member.changed();
    return true;
  }

  async #uploadRest(files: StorageFiles, member: MongoClient, until: Position): Promise<void> {
    const writer = this.#writer;
    await this.#notes.read(member, until);
    if (this.#stopping) {
      // The archive may have been deleted since, and a full listing would put its key back.
      if (!(await writer.followTip(files))) return;
    } else if (writer.tip === undefined || writer.tip.key !== this.#notes.ownKey) await this.#findTip(files);
    const { sharded } = this.#member;
    writer.recheckKey();
    await continueTimeline({
      writer,
      files,
      member,
      sharded,
      until,
      readConcern: 'local',
      peers: () => [],
      uploaded: async () => true,
    });
  }

  get #stopping(): boolean {
    return this.#stoppedAt !== null;
  }

  async #run(): Promise<void> {
    while (!this.#stopping) {
      const startedAt = performance.now();
      this.#isRoundRequested = false;
      const role = this.#member.role();
      if (role === null) this.#standBy(null, startedAt);
      else await this.#round(role, startedAt).catch((error: unknown) => this.#fail(error));
      this.#startHousekeeping();
      const period = roundPeriod(this.#uploader, this.#goal.intervalMillis, this.#failures > 0);
      const due = this.#member.shared()?.nextRound(startedAt, period) ?? startedAt + period;
      // A change of the member's role begins the next round at once.
      const isResting = (): boolean =>
        !this.#stopping && !this.#isRoundRequested && this.#member.role()?.isPrimary === role?.isPrimary;
      while (isResting() && performance.now() < due) await this.#pause(due - performance.now() + 1);
    }
  }

  async #pause(duration: Millis): Promise<void> {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, duration).unref();
    this.#resume = resolve;
    await ended;
    clearTimeout(timer);
  }

  /** Carries out the decisions of `nextAction`. */
  async #round(role: Role, now: Millis): Promise<void> {
    const member = await this.#source(role);
    const isSteadyPrimary = role.isPrimary && this.#uploader.role === 'primary' && this.#failures === 0;
    if (!isSteadyPrimary) await this.#notes.read(member, await commitPoint(member));
    let checkedStorage = false;
    let note: RoundState['note'] = 'none';
    for (;;) {
      const committed = await commitPoint(member);
      const state: RoundState = {
        ...(await this.#observe(member, role, committed)),
        checkedStorage,
        note,
        now,
      };
      const action = nextAction(state);
      switch (action.kind) {
        case 'findTip':
          await this.#findTip(await this.#open());
          checkedStorage = true;
          break;
        case 'lookForOtherUploader':
          await this.#lookForOtherUploader();
          checkedStorage = true;
          break;
        case 'takeOver':
          this.#uploader = afterTakeOver(this.#uploader, state.role);
          this.#startHousekeeping();
          break;
        case 'appendNote':
          note = (await appendNote(this.#primary(role))) ? 'committed' : 'failed';
          break;
        case 'upload':
          return this.#upload(member, role, committed, now);
        case 'rest':
          return this.#caughtUp(now);
        case 'standBy':
          return this.#standBy(action.dueSince, now);
      }
    }
  }

  /** The server whose oplog is read. No peer takes over from a sole uploader, so it reads the primary's while a snapshot holds its member back. */
  async #source(role: Role): Promise<MongoClient> {
    const own = this.#member.client();
    if (!this.#goal.soleUploader) return own;
    const isBehind = role.isLocked || (await commitPoint(own)).ts < (this.#writer.tip?.end.ts ?? 0n);
    return isBehind ? this.#primary(role) : own;
  }

  async #observe(
    member: MongoClient,
    role: Role,
    { ts: committed }: Position,
  ): Promise<Omit<RoundState, 'now' | 'checkedStorage' | 'note'>> {
    this.#firstCommitted ??= committed;
    const { tip } = this.#writer;
    const archived = tip?.end.ts;
    return {
      interval: this.#goal.intervalMillis,
      patience: this.#patience,
      sharded: this.#member.sharded,
      role: role.isPrimary ? 'primary' : 'secondary',
      isSoleUploader: this.#goal.soleUploader === true,
      ...rememberedState(this.#uploader, tip?.key, performance.now()),
      isFirstOrLastUpload: this.#uploader.isFirstUpload || this.#stopping,
      committed,
      archived,
      hasWrites:
        archived === undefined || (await hasWritesFrom(member, firstUnrestorable(archived, committed))),
    };
  }

  #standBy(dueSince: Millis | null, now: Millis): void {
    const tip = this.#writer.tip?.key;
    const hasAdvanced = tip !== this.#uploader.seenTip;
    this.#uploader = afterStandBy(afterSeeing(this.#uploader, tip, now), dueSince);
    this.#housekeeping.stop();
    this.#closeStorage();
    this.#writer.forgetHistory();
    this.#housekeeping.copyKey();
    if (hasAdvanced || dueSince === null) this.#caughtUp(now);
    else this.#report();
  }

  async #findTip(files: StorageFiles): Promise<void> {
    if (!(await this.#writer.followTip(files))) await this.#writer.listAll(files);
  }

  async #lookForOtherUploader(): Promise<void> {
    if (this.#isLookingForOthers) return;
    const listing = this.#writer.followTip(await this.#open()).catch(() => {});
    this.#isLookingForOthers = true;
    void listing.then(() => {
      this.#isLookingForOthers = false;
    });
    await Promise.race([listing, sleep(OPTIONAL_LISTING_LIMIT, undefined, { ref: false })]);
  }

  async #upload(member: MongoClient, role: Role, until: Position, now: Millis): Promise<void> {
    const { client, sharded } = this.#member;
    const uploaded = async (segment: Segment): Promise<boolean> => {
      this.#uploader = afterUpload(this.#uploader, segment.key, now);
      void this.#notes.announce(this.#primary(role), segment);
      if (segment.end.ts >= until.ts) {
        this.#caughtUp(now);
        return true;
      }
      this.#failures = 0;
      this.#problem = performance.now() - this.#caughtUpAt > BEHIND_AFTER ? await this.#measureBacklog() : {};
      this.#report();
      this.#startHousekeeping();
      if (role.isPrimary || this.#goal.soleUploader) return true;
      await this.#notes.read(client(), await commitPoint(client()));
      return this.#writer.tip?.key === segment.key;
    };
    this.#recheckKeyIfDue(now);
    await uploadOplog({
      writer: this.#writer,
      files: await this.#open(),
      member,
      peers: () => role.members.map(client),
      ...(!role.isPrimary && !this.#goal.soleUploader && { primary: this.#primary(role) }),
      readConcern: 'majority',
      shared: this.#member.shared(),
      mayBeOutdated: this.#member.mayBeOutdated,
      continuesRestore: this.#goal.continuesRestore === true,
      sharded,
      until,
      uploaded,
      meter: this.#meter,
    });
  }

  /** No segment can be read without the key. After a failure, the storage may have been replaced with an empty one. */
  #recheckKeyIfDue(now: Millis): void {
    const interval = this.#goal.storage.type === 'filesystem' ? 0 : REMOTE_KEY_CHECK_INTERVAL;
    if (now - this.#keyCheckedAt < interval && this.#failures === 0 && !this.#stopping) return;
    this.#keyCheckedAt = now;
    this.#writer.recheckKey();
  }

  #fillGap(files: StorageFiles, gap: Gap, advance: () => void): Promise<boolean> {
    const { client, sharded, role } = this.#member;
    return fillGap(gap, {
      writer: this.#writer,
      files,
      member: client(),
      peers: () => role()?.members.map(client) ?? [],
      readConcern: 'majority',
      sharded,
      uploaded: async () => {
        advance();
        return true;
      },
    });
  }

  #primary({ isPrimary, primary }: Role): MongoClient {
    return this.#member.client(isPrimary ? undefined : (primary ?? undefined));
  }

  #caughtUp(now: Millis): void {
    this.#uploader = afterSeeing(this.#uploader, this.#writer.tip?.key, now);
    this.#caughtUpAt = now;
    this.#failures = 0;
    this.#problem = {};
    this.#report();
  }

  #startHousekeeping(): void {
    if (this.#uploader.role !== null && !this.#stopping) this.#housekeeping.startIfDue();
  }

  async #open(): Promise<StorageFiles> {
    await requireMarker(this.#goal.storage);
    this.#work.signal.throwIfAborted();
    if (this.#storage === null) {
      const ended = new AbortController();
      const files = await openStorage(this.#goal.storage, AbortSignal.any([this.#work.signal, ended.signal]));
      const close = (): void => {
        ended.abort();
        files.close?.();
      };
      this.#storage = { files, close };
    }
    return this.#storage.files;
  }

  #closeStorage(): void {
    this.#storage?.close();
    this.#storage = null;
  }

  async #measureBacklog(): Promise<Pick<ArchiveFacts, 'backlogShare'>> {
    const saved = this.#writer.tip?.end.ts ?? this.#firstCommitted;
    if (saved === undefined) return {};
    return { backlogShare: await this.#backlog.shareAfter(this.#member.client(), saved).catch(() => 0) };
  }

  /** A primary tries again from the known tip. If the failed upload has arrived, readers skip its duplicate. */
  async #fail(failure: unknown): Promise<void> {
    this.#closeStorage();
    // Without a copy of the key, a listing finds no readable segment, and a new archive begins.
    if (failure instanceof MissingKey) this.#housekeeping.requestListing();
    // A secondary waits again, so that the primary is the first to try after an outage.
    if (this.#uploader.role !== 'primary') this.#standBy(performance.now(), performance.now());
    if (this.#stopping || ++this.#failures === 1) return;
    const error = this.#describe(failure);
    if (error !== this.#problem.error) this.#member.log.warn('cannot archive the oplog', { error });
    this.#problem = { error, ...(await this.#measureBacklog()) };
    this.#report();
  }

  readonly #describe = (error: unknown): string =>
    new Redactor().add(this.#goal).message(asBelayError(error).message || String(error));

  get #ranges(): Pick<ArchiveFacts, 'ranges'> {
    const { tip, isComplete, ranges } = this.#writer;
    return tip !== undefined || isComplete ? { ranges } : {};
  }

  /** The control plane takes the ranges of an active member for the whole archive. */
  get #state(): ArchiveFacts['state'] {
    if (this.#uploader.role === null || this.#problem.error !== undefined) return 'standby';
    return this.#writer.isComplete && !this.#uploader.isFirstUpload ? 'active' : 'starting';
  }

  #report(): void {
    const { error, mergeError } = this.#housekeeping;
    const facts: ArchiveFacts = {
      location: this.facts.location,
      state: this.#state,
      ...this.#ranges,
      ...(error !== undefined && { error }),
      ...(mergeError !== undefined && { mergeError }),
      ...this.#problem,
      ...(this.#meter.rate && { writeRate: this.#meter.rate }),
      ...(this.#meter.written && { written: this.#meter.written }),
    };
    if (this.#work.signal.aborted || equalValues(facts, this.facts)) return;
    this.facts = facts;
    this.#member.changed();
  }
}
