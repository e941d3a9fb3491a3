/** Runs the archiver's decisions for all members of a replica set, with failovers, restarts and failed uploads. */
import { expect, test } from 'vitest';
import { chainsOf } from '../../../../backup/archive/chains.ts';
import type { Segment } from '../../../../backup/archive/layout.ts';
import { makeRng, type Rng } from '../../../../base/rng.ts';
import { MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { timestampAt } from '../../../../collections/oplog/timestamp.ts';
import { IDLE_INTERVALS } from '../../../../protocol/archive.ts';
import { firstUnrestorable, nextAction, type RoundState, type UploaderRole } from './round.ts';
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

const SEEDS = 150;
const STEP: Millis = 500;
const INTERVAL: Millis = 10 * SECOND;
/** An idle primary writes a no-op entry this often. */
const NOOP_INTERVAL: Millis = 10 * SECOND;
const FAULTS_FROM: Millis = 30 * SECOND;
const FAULTS_UNTIL: Millis = 4 * MINUTE;
/**
 * A standby needs a round to notice a due upload, and up to three for its patience. It waits once more if it then finds a
 * segment that was not announced, and uploads.
 */
const TAKEOVER_LIMIT: Millis = 8 * INTERVAL;
/** The wait for the next round, and its upload. */
const STEADY_LIMIT: Millis = 1.5 * INTERVAL;
const SETTLED_AT: Millis = FAULTS_UNTIL + 3 * MINUTE;
const END: Millis = SETTLED_AT + 3 * MINUTE;

interface Entry {
  readonly ts: bigint;
  readonly at: Millis;
  readonly isWrite: boolean;
  readonly announces?: Upload;
}

interface Upload extends Segment {
  readonly member: number;
  readonly startedAt: Millis;
}

interface Member {
  readonly id: number;
  readonly patience: Millis;
  readonly uploadMillis: Millis;
  uploader: Uploader;
  tip: Upload | undefined;
  hasFailed: boolean;
  round: { readonly role: UploaderRole; readonly startedAt: Millis } | null;
  uploading: Upload | null;
  reachesStorage: boolean;
  lag: Millis;
}

const later = (known: Upload | undefined, other: Upload | undefined): Upload | undefined =>
  other !== undefined && other.end.ts > (known?.end.ts ?? 0n) ? other : known;

/** The majority-committed oplog, the storage and the members. Only their effects are modelled; every decision is the product's. */
class ReplicaSet {
  readonly oplog: Entry[] = [];
  readonly stored: Upload[] = [];
  readonly members: Member[];
  readonly sharded: boolean;
  readonly #rng: Rng;
  readonly #writeChance: number;
  now: Millis = 0;
  primary: Member | null;

  constructor(rng: Rng) {
    this.#rng = rng;
    this.sharded = rng.chance(0.3);
    this.#writeChance = rng.pick([0, 0.02, 0.5]);
    this.members = Array.from({ length: rng.pick([2, 3, 5]) }, (_, id) => this.#newMember(id));
    this.primary = this.members[0]!;
    this.#append({ isWrite: true });
  }

  get #isFaulty(): boolean {
    return this.now >= FAULTS_FROM && this.now < FAULTS_UNTIL;
  }

  get archivedUntil(): bigint {
    return this.stored.reduce<Upload | undefined>(later, undefined)?.end.ts ?? 0n;
  }

  runUntil(end: Millis): void {
    for (; this.now < end; this.now += STEP) {
      if (this.#isFaulty && this.#rng.chance(0.05)) this.#injectFault();
      if (this.#rng.chance(this.#writeChance)) this.#append({ isWrite: true });
      if (this.now - this.oplog.at(-1)!.at >= NOOP_INTERVAL) this.#append({ isWrite: false });
      for (const member of this.members) this.#step(member);
    }
  }

  #newMember(id: number): Member {
    return {
      id,
      patience: patienceOf(INTERVAL, this.#rng.next()),
      uploadMillis: this.#rng.pick([STEP, 2 * SECOND, 4 * SECOND]),
      uploader: newUploader(this.now),
      tip: undefined,
      hasFailed: false,
      round: null,
      uploading: null,
      reachesStorage: true,
      lag: 0,
    };
  }

  #injectFault(): void {
    const member = this.#rng.pick(this.members);
    const fault = this.#rng.pick(['failover', 'noPrimary', 'storage', 'storage', 'lag', 'restart']);
    if (fault === 'failover') this.primary = member;
    else if (fault === 'noPrimary') this.primary = null;
    else if (fault === 'storage') member.reachesStorage = !member.reachesStorage;
    else if (fault === 'lag') member.lag = this.#rng.pick([0, 3 * SECOND, 25 * SECOND]);
    else Object.assign(member, this.#newMember(member.id));
  }

  /** Returns whether a primary has committed the entry. */
  #append(entry: Omit<Entry, 'ts' | 'at'>): boolean {
    if (this.primary === null) return false;
    this.oplog.push({ ...entry, ts: timestampAt(this.now, this.oplog.length + 1), at: this.now });
    return true;
  }

  #step(member: Member): void {
    const { round, uploading } = member;
    if (uploading !== null) {
      if (this.now >= uploading.startedAt + member.uploadMillis) this.#finishUpload(member, uploading);
      return;
    }
    const role = member === this.primary ? 'primary' : 'secondary';
    const period = roundPeriod(member.uploader, INTERVAL, member.hasFailed);
    if (round?.role === role && this.now < round.startedAt + period) return;
    member.round = { role, startedAt: this.now };
    this.#runRound(member, role);
  }

  #runRound(member: Member, role: UploaderRole): void {
    const isSteadyPrimary = role === 'primary' && member.uploader.role === 'primary' && !member.hasFailed;
    if (!isSteadyPrimary) member.tip = later(member.tip, this.#lastEntry(member, 'announces')?.announces);
    const progress: { checkedStorage: boolean; note: RoundState['note'] } = {
      checkedStorage: false,
      note: 'none',
    };
    for (;;) {
      const state = { ...this.#observe(member, role), ...progress };
      const action = nextAction(state);
      switch (action.kind) {
        case 'findTip':
        case 'lookForOtherUploader':
          if (member.reachesStorage) member.tip = this.stored.reduce(later, member.tip);
          else if (action.kind === 'findTip') {
            this.#fail(member);
            return;
          }
          progress.checkedStorage = true;
          break;
        case 'takeOver':
          member.uploader = afterTakeOver(member.uploader, role);
          break;
        case 'appendNote':
          progress.note = this.#append({ isWrite: false }) ? 'committed' : 'failed';
          break;
        case 'upload':
          this.#startUpload(member, state.committed);
          return;
        case 'rest':
          member.uploader = afterSeeing(member.uploader, member.tip?.key, this.now);
          member.hasFailed = false;
          return;
        case 'standBy':
          this.#standBy(member, action.dueSince);
          if (action.dueSince === null || state.advancedByOther) member.hasFailed = false;
          return;
      }
    }
  }

  #standBy(member: Member, dueSince: Millis | null): void {
    member.uploader = afterStandBy(afterSeeing(member.uploader, member.tip?.key, this.now), dueSince);
  }

  /** The last entry that the member has replicated, optionally among those with this field. */
  #lastEntry(member: Member, field?: 'announces' | 'isWrite'): Entry | undefined {
    const replicatedUntil = this.now - (member === this.primary ? 0 : member.lag);
    return this.oplog.findLast(
      (entry) => entry.at <= replicatedUntil && (field === undefined || entry[field]),
    );
  }

  #observe(member: Member, role: UploaderRole): Omit<RoundState, 'checkedStorage' | 'note'> {
    const committed = this.#lastEntry(member)!.ts;
    const archived = member.tip?.end.ts;
    const lastWrite = this.#lastEntry(member, 'isWrite')!.ts;
    return {
      ...rememberedState(member.uploader, member.tip?.key, this.now),
      now: this.now,
      interval: INTERVAL,
      patience: member.patience,
      sharded: this.sharded,
      role,
      isFirstOrLastUpload: member.uploader.isFirstUpload,
      committed,
      archived,
      hasWrites: archived === undefined || lastWrite >= firstUnrestorable(archived, committed),
    };
  }

  #startUpload(member: Member, until: bigint): void {
    const start = member.tip?.end ?? { ts: 0n, term: 1n };
    const file = { key: `${start.ts}_${until}`, keyId: 'key', size: 1, plainBytes: 1, version: '' };
    const end = { ts: until, term: 1n };
    member.uploading = { ...file, timeline: 1, start, end, member: member.id, startedAt: this.now };
  }

  /** A failed upload may have arrived nevertheless, and the note that announces a successful one may be lost. */
  #finishUpload(member: Member, upload: Upload): void {
    member.uploading = null;
    const fails = !member.reachesStorage || (this.#isFaulty && this.#rng.chance(0.2));
    if (!fails || (this.#isFaulty && this.#rng.chance(0.5))) this.stored.push(upload);
    if (fails) {
      this.#fail(member);
      return;
    }
    member.tip = later(member.tip, upload);
    member.uploader = afterUpload(member.uploader, upload.key, upload.startedAt);
    member.hasFailed = false;
    if (!(this.#isFaulty && this.#rng.chance(0.2))) this.#append({ isWrite: false, announces: upload });
  }

  #fail(member: Member): void {
    member.hasFailed = true;
    if (member.uploader.role !== 'primary') this.#standBy(member, this.now);
  }
}

test.for([
  ['the primary', true],
  ['one secondary, if the primary cannot reach the storage', false],
] as const)('once the faults stop, the whole oplog is archived by %s', ([, primaryReachesStorage]) => {
  let seedsWithSeveralUploaders = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const set = new ReplicaSet(makeRng(seed));
    set.runUntil(FAULTS_UNTIL);
    if (new Set(set.stored.map(({ member }) => member)).size > 1) seedsWithSeveralUploaders++;
    const primary = set.primary ?? set.members[0]!;
    set.primary = primary;
    for (const member of set.members)
      Object.assign(member, { lag: 0, reachesStorage: member !== primary || primaryReachesStorage });

    // Each entry is archived within a bound. Only the no-ops of an unsharded replica set wait longer than a write.
    const overdue: Entry[] = [];
    const limitOf = ({ isWrite, at }: Entry): Millis =>
      (at < SETTLED_AT ? TAKEOVER_LIMIT : STEADY_LIMIT) +
      (isWrite || set.sharded ? 0 : IDLE_INTERVALS * INTERVAL);
    while (set.now < END) {
      set.runUntil(set.now + INTERVAL / 2);
      const { archivedUntil, now } = set;
      const waiting = set.oplog.slice(set.oplog.findLastIndex(({ ts }) => ts <= archivedUntil) + 1);
      overdue.push(...waiting.filter((entry) => now > Math.max(entry.at, FAULTS_UNTIL) + limitOf(entry)));
    }
    expect(overdue[0], `seed ${seed}`).toBeUndefined();

    // Overlapping and duplicate segments form one chain from the first entry.
    const ordered = set.stored.toSorted((a, b) => Number(a.start.ts - b.start.ts || b.end.ts - a.end.ts));
    const chains = chainsOf(ordered).map((chain) => [chain[0]!.start.ts, chain.at(-1)!.end.ts]);
    expect(chains, `seed ${seed}`).toEqual([[0n, set.archivedUntil]]);

    // Only one member continues to upload.
    const lateUploads = set.stored.filter(({ startedAt }) => startedAt >= SETTLED_AT);
    const uploaders = [...new Set(lateUploads.map(({ member }) => member))];
    expect(
      uploaders.map((id) => id === primary.id),
      `seed ${seed}`,
    ).toEqual([primaryReachesStorage]);
  }
  expect(seedsWithSeveralUploaders).toBeGreaterThan(SEEDS / 2);
});
