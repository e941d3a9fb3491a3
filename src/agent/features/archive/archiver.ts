/**
 * Archives the oplog for one goal. The primary uploads. A secondary takes over while the archive does not advance, and stops
 * when it sees another member's segment. Readers skip duplicates, so the members need no lock and no control plane.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { ArchiveKeys } from '../../../backup/archive/keys.ts';
import type { Position } from '../../../backup/archive/layout.ts';
import { MERGE_PERIOD, Merger } from '../../../backup/archive/merge.ts';
import { ArchiveWriter } from '../../../backup/archive/writer.ts';
import { timestampAt } from '../../../backup/oplog/space.ts';
import { Redactor } from '../../../backup/redact.ts';
import { withReadProgress } from '../../../backup/storage/files.ts';
import { timeOf } from '../../../backup/storage/layout.ts';
import { requireMarker } from '../../../backup/storage/marker.ts';
import { openStorage, withStorage } from '../../../backup/stored/run.ts';
import { equalValues } from '../../../base/equal.ts';
import { asBelayError } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { type ArchiveFacts, type ArchiveGoal, IDLE_INTERVALS } from '../../../protocol/archive.ts';
import { storageLocation } from '../../../protocol/pbm.ts';
import { bounded, systemClock } from '../../../system/clock.ts';
import { whileProgressing } from '../../../system/progress.ts';
import { Backlog } from './backlog.ts';
import { appendNote, commitPoint, hasWritesSince } from './source.ts';
import { uploadOplog } from './upload.ts';

const TICK: Millis = 250;
const RETRY: Millis = 5 * SECOND;
const LEAST_PATIENCE: Millis = 8 * SECOND;
const LAST_UPLOAD_LIMIT: Millis = 30 * SECOND;
const MERGE_STALL_LIMIT: Millis = 10 * MINUTE;
/** A merge joins at most this many intervals, and there are three passes in that time. */
const MERGED_INTERVALS = 90;

/** A primary or secondary. Addresses are `host:port`. */
export interface Role {
  readonly isPrimary: boolean;
  readonly primary: string | null;
  readonly members: readonly string[];
}

export interface ArchiveMember {
  readonly replicaSet: string;
  readonly sharded: boolean;
  /** Null while the member cannot be read. */
  readonly role: () => Role | null;
  /** Without an address, a client of the member itself. */
  readonly client: (peer?: string) => MongoClient;
  readonly changed: () => void;
  readonly log: Log;
}

export class Archiver {
  facts: ArchiveFacts;
  readonly #member: ArchiveMember;
  readonly #goal: ArchiveGoal;
  readonly #keys: ArchiveKeys;
  readonly #merger: Merger;
  readonly #passInterval: Millis;
  readonly #closed = new AbortController();
  readonly #backlog = new Backlog();
  readonly #startedAt: Millis = Date.now();
  readonly #loop: Promise<void>;
  #storage: { readonly writer: ArchiveWriter; readonly close: () => void } | null = null;
  #uploadsAs: 'primary' | 'secondary' | null = null;
  /** The tip after which a secondary has seen writes, and when it takes over. */
  #stalled: { readonly key: string | undefined; readonly deadline: Millis } | null = null;
  #failures = 0;
  #stopping = false;
  #nextListing: Millis = 0;
  #nextPass: Millis;

  constructor(member: ArchiveMember, goal: ArchiveGoal) {
    this.#member = member;
    this.#goal = goal;
    this.facts = { location: storageLocation(goal.storage), state: 'starting' };
    const period = Math.min(MERGE_PERIOD, MERGED_INTERVALS * goal.intervalMillis);
    this.#keys = new ArchiveKeys(member.replicaSet, goal.password);
    this.#merger = new Merger(this.#keys, period);
    this.#passInterval = period / 3;
    this.#nextPass = performance.now() + this.#passInterval;
    this.#loop = this.#run();
  }

  /** Uploads the writes until now, if this member is the one that uploads. */
  async finish(): Promise<void> {
    if (this.#stopping) return;
    this.#stopping = true;
    const last = async (): Promise<void> => {
      // A restore leaves out the second of the last entry.
      await Promise.all([this.#loop, sleep(SECOND - (Date.now() % SECOND))]);
      const role = this.#member.role();
      if (role !== null && (role.isPrimary || this.#uploadsAs !== null)) await this.#round(role);
    };
    const error = await bounded(systemClock, last(), LAST_UPLOAD_LIMIT).then(() => '', this.#describe);
    this.close();
    const { error: _, backlogShare: __, ...facts } = this.facts;
    this.facts = { ...facts, state: 'stopped', ...(error && { error }) };
    this.#member.changed();
  }

  close(): void {
    this.#stopping = true;
    this.#closed.abort();
    this.#storage?.close();
  }

  async #run(): Promise<void> {
    while (!this.#stopping) {
      const [began, role] = [performance.now(), this.#member.role()];
      if (role !== null) await this.#round(role).catch((error: unknown) => this.#fail(error));
      else if (this.facts.state === 'active') this.#report({ ...this.facts, state: 'standby' });
      const settled = this.#failures === 0 && this.facts.state !== 'starting';
      const due = began + Math.min(this.#goal.intervalMillis, settled ? Number.POSITIVE_INFINITY : RETRY);
      while (!this.#stopping && performance.now() < due && this.#member.role()?.isPrimary === role?.isPrimary)
        await sleep(Math.min(TICK, due - performance.now() + 1), undefined, { ref: false });
    }
  }

  async #round(role: Role): Promise<void> {
    const { client, sharded } = this.#member;
    const writer = await this.#open();
    const as = role.isPrimary ? 'primary' : 'secondary';
    const begins = this.#uploadsAs !== as || this.facts.state !== 'active';
    if (this.#uploadsAs !== as) {
      this.#uploadsAs = null;
      if (!role.isPrimary && !(await this.#isAbandoned(writer))) return this.#show(writer);
      await writer.listAll();
      if (!role.isPrimary && writer.tip?.key !== this.#stalled?.key) return this.#show(writer);
      this.#uploadsAs = as;
    } else if (!role.isPrimary && (await writer.refresh()).length > 0) {
      this.#uploadsAs = null;
      return this.#show(writer);
    }
    const noted = await appendNote(client(role.isPrimary ? undefined : (role.primary ?? undefined)));
    const until = await commitPoint(client());
    // A primary's new entry precedes the archive's end only if the archive has another history, with a wrong clock.
    const ahead = until.ts > (writer.tip?.end.ts ?? 0n) || (role.isPrimary && noted);
    if (!ahead || !(begins || this.#stopping || (await this.#isDue(writer, until)))) return;
    const uploaded = async (alsoByAnother: boolean): Promise<boolean> => {
      if (alsoByAnother && !role.isPrimary) this.#uploadsAs = null;
      const behind = timeOf(until.ts) - timeOf(writer.tip?.end.ts ?? 0n) > MINUTE;
      this.#show(writer, behind ? await this.#measureBacklog() : {});
      if (performance.now() >= this.#nextPass) void this.#merge();
      return !alsoByAnother;
    };
    await uploadOplog({
      writer,
      sharded,
      until,
      uploaded,
      member: client(),
      peers: () => role.members.map(client),
    });
  }

  async #open(): Promise<ArchiveWriter> {
    await requireMarker(this.#goal.storage);
    this.#closed.signal.throwIfAborted();
    if (this.#storage === null) {
      const ended = new AbortController();
      const files = await openStorage(
        this.#goal.storage,
        AbortSignal.any([this.#closed.signal, ended.signal]),
      );
      const close = (): void => {
        ended.abort();
        files.close?.();
      };
      this.#storage = { writer: new ArchiveWriter(files, this.#keys, this.#merger), close };
      this.#nextListing = 0;
    }
    const { writer } = this.#storage;
    if (performance.now() >= this.#nextListing) {
      this.#nextListing = performance.now() + 2 * this.#passInterval;
      await writer.listAll();
    }
    return writer;
  }

  /** A sharded cluster can be restored only as far as its idlest replica set is archived. */
  async #isDue({ tip }: ArchiveWriter, committed: Position): Promise<boolean> {
    if (tip === undefined) return true;
    const [end, idle] = [timeOf(tip.end.ts), IDLE_INTERVALS * this.#goal.intervalMillis];
    if (committed.ts <= tip.end.ts) return false;
    if (this.#member.sharded || timeOf(committed.ts) - end >= idle) return true;
    return hasWritesSince(this.#member.client(), end);
  }

  /** The random part of the wait keeps two secondaries from taking over together. */
  async #isAbandoned(writer: ArchiveWriter): Promise<boolean> {
    if (!(await this.#isDue(writer, await commitPoint(this.#member.client())))) return false;
    await writer.refresh();
    const key = writer.tip?.key;
    if (this.#stalled !== null && this.#stalled.key === key)
      return performance.now() >= this.#stalled.deadline;
    const patience = Math.max(LEAST_PATIENCE, this.#goal.intervalMillis) * (1.2 + Math.random());
    const due = await this.#isDue(writer, await commitPoint(this.#member.client()));
    this.#stalled = due ? { key, deadline: performance.now() + patience } : null;
    return false;
  }

  /** Runs beside the uploads. */
  async #merge(): Promise<void> {
    this.#nextPass = Number.POSITIVE_INFINITY;
    const limit = { what: 'merging', limit: MERGE_STALL_LIMIT, signal: this.#closed.signal };
    await whileProgressing(limit, ({ signal, advance }) =>
      withStorage(this.#goal.storage, signal, (files) => this.#merger.pass(withReadProgress(files, advance))),
    ).catch((error: unknown) => {
      if (!this.#stopping)
        this.#member.log.warn('cannot merge the oplog archive', { error: this.#describe(error) });
    });
    this.#nextPass = performance.now() + this.#passInterval;
    this.#nextListing = 0;
  }

  /** An agent that has never listed the archive counts from its own start. */
  async #measureBacklog(): Promise<Pick<ArchiveFacts, 'backlogShare'>> {
    const saved = timestampAt(this.facts.ranges?.at(-1)?.end ?? this.#startedAt);
    return { backlogShare: await this.#backlog.shareAfter(this.#member.client(), saved).catch(() => 0) };
  }

  /** The next round lists the storage, because a failed upload may have arrived. */
  async #fail(failure: unknown): Promise<void> {
    this.#storage?.close();
    [this.#storage, this.#stalled, this.#uploadsAs] = [null, null, null];
    if (this.#stopping || ++this.#failures === 1) return;
    const error = this.#describe(failure);
    if (error !== this.facts.error) this.#member.log.warn('cannot archive the oplog', { error });
    const state = this.facts.state === 'starting' ? 'starting' : 'standby';
    this.#report({ ...this.facts, state, error, ...(await this.#measureBacklog()) });
  }

  readonly #describe = (error: unknown): string =>
    new Redactor().add(this.#goal).message(asBelayError(error).message || String(error));

  #show({ ranges }: ArchiveWriter, more: Partial<ArchiveFacts> = {}): void {
    this.#failures = 0;
    const state = this.#uploadsAs === null ? 'standby' : 'active';
    this.#report({ location: this.facts.location, state, ranges, ...more });
  }

  #report(facts: ArchiveFacts): void {
    if (this.#closed.signal.aborted || equalValues(facts, this.facts)) return;
    this.facts = facts;
    this.#member.changed();
  }
}
