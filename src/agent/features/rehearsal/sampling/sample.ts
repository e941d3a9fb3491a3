/** Samples the commands that applications send to a replica set. */

import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { BSON, type Document, MongoError, MongoServerError } from 'mongodb';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { type Ask, timeLimit } from '../../../../driver/command.ts';
import type { SamplingSummary } from '../../../../model/kinds/rehearsalReport.ts';
import { type Lease, leaseOf, loggedAnyway, ownSettings, samplingFilter } from '../../profiler/lease.ts';
import type { LiveMember } from '../../profiler/members.ts';
import {
  askOf,
  hasOwnProfile,
  hasSamples,
  LEASE_TIME,
  leaseFor,
  PROFILE,
  releaseLease,
  type ServerState,
  serverState,
  userDatabases,
} from '../../profiler/profiler.ts';
import { InsertSampler } from './inserts.ts';
import { PARTLY_SAMPLED, sampleRunningCommands, WITHOUT_PROFILER } from './runningCommands.ts';
import { EXACT_TYPES, type Sample, SampleWriter, sampleOf } from './samples.ts';

const DEFAULT_SAMPLES_PER_SECOND = 20;
const DEFAULT_MAX_SAMPLES = 5_000;
const MAX_DATABASES = 200;
const MAX_WARNINGS = 20;
const POLL: Millis = SECOND;
const FIRST_MEASUREMENT: Millis = 250;
const RENEW_EVERY: Millis = LEASE_TIME / 4;
const READ_LIMIT: Millis = 10 * SECOND;
/** More than a `system.profile` of the default size holds. */
const NEWEST_ENTRIES = 3_000;
const ENTRY_FIELDS = 'op ns command ts appName nreturned nMatched ndeleted cursorid'.split(' ');
const COMMANDS = ['find', 'aggregate', 'count', 'distinct', 'findAndModify'];

export interface SamplingOptions {
  readonly members: readonly LiveMember[];
  readonly directory: string;
  readonly durationMillis: Millis;
  /** The cost limit: about this many fast commands are profiled each second, on each member. */
  readonly perSecond?: number;
  readonly maxSamples?: number;
  /** Only the primary can drop `system.profile`. On a secondary, samples stay in its file's free space. */
  readonly primaryOnly?: boolean;
  /** The members are only read. */
  readonly withoutProfiler?: boolean;
  /** By default, all databases of applications. */
  readonly databases?: readonly string[];
  readonly signal: AbortSignal;
}

/** Restores the profiler's settings before it returns or throws. */
export async function sampleWorkload(options: SamplingOptions): Promise<SamplingSummary> {
  const { members, directory, maxSamples = DEFAULT_MAX_SAMPLES, signal } = options;
  const started = performance.now();
  const writer = new SampleWriter(directory, maxSamples);
  const warnings = new Set<string>();
  const failed = new AbortController();
  const shared = { ...options, signal: AbortSignal.any([signal, failed.signal]) };
  const Sampler = options.withoutProfiler ? ReadingSampler : MemberSampler;
  const samplers = members.map((member) => new Sampler(member, shared, writer, warnings));
  await Promise.all(samplers.map((sampler) => sampler.run().catch((failure) => failed.abort(failure))));
  writer.close();
  shared.signal.throwIfAborted();
  if (!samplers.some(({ hasStarted }) => hasStarted))
    throw new Error(`no member could be sampled: ${[...warnings].join('; ') || 'there was no primary'}`);
  const full = writer.isFull ? [`sampling ended early, at its limit of ${writer.count} commands`] : [];
  return {
    seconds: Math.round((performance.now() - started) / SECOND),
    samples: writer.count,
    warnings: [...full, ...warnings].slice(0, MAX_WARNINGS),
  };
}

/** The share of commands to sample. It changes only when the load has changed by a third. */
export function nextRate(current: number | null, perSecond: number, load: number): number {
  const wanted = Math.min(1, perSecond / Math.max(load, 1));
  return current !== null && Math.max(wanted / current, current / wanted) < 4 / 3 ? current : wanted;
}

/** A server's message can quote a command. */
const causeOf = (failure: unknown): string =>
  failure instanceof MongoServerError
    ? (failure.codeName ?? `error ${failure.code}`)
    : (failure as Error).message;

class ReadingSampler {
  hasStarted = false;
  readonly run: () => Promise<void>;

  constructor(member: LiveMember, options: SamplingOptions, writer: SampleWriter, warnings: Set<string>) {
    const limits = { ...options, perSecond: options.perSecond ?? DEFAULT_SAMPLES_PER_SECOND };
    warnings.add(WITHOUT_PROFILER);
    this.run = async () => {
      try {
        this.hasStarted = await sampleRunningCommands(member, limits, writer);
      } catch (failure) {
        if (!(failure instanceof MongoError)) throw failure;
        warnings.add(`${member.name}: not sampled for some or all of the time: ${causeOf(failure)}`);
      }
    };
  }
}

interface Followed {
  /** Null if the database's own profiler records everything, or if it is not sampled. */
  lease: Lease | null;
  /** The time of the newest entry read. Null once the database is no longer read. */
  readUntil: Date | null;
}

class MemberSampler {
  hasStarted = false;
  readonly #member: LiveMember;
  readonly #options: SamplingOptions;
  readonly #writer: SampleWriter;
  readonly #warnings: Set<string>;
  readonly #ask: Ask;
  readonly #inserts: InsertSampler;
  readonly #perSecond: number;
  readonly #owner = randomUUID();
  readonly #databases = new Map<string, Followed>();
  /** The databases with a `system.profile` of their own, which are sampled without the profiler. */
  readonly #unprofiled: string[] = [];
  #counted: { readonly commands: number; readonly at: Millis } | null = null;
  #rate: number | null = null;
  #renewedAt: Millis = Number.NEGATIVE_INFINITY;
  /** A snapshot may be running, so no further database is sampled. */
  #wasEnded = false;

  constructor(member: LiveMember, options: SamplingOptions, writer: SampleWriter, warnings: Set<string>) {
    this.#member = member;
    this.#options = options;
    this.#writer = writer;
    this.#warnings = warnings;
    this.#ask = askOf(member.client);
    this.#inserts = new InsertSampler(member.client);
    this.#perSecond = options.perSecond ?? DEFAULT_SAMPLES_PER_SECOND;
  }

  /** Throws only if the samples cannot be stored. */
  async run(): Promise<void> {
    const { durationMillis, signal } = this.#options;
    const pause = (millis: Millis): Promise<void> =>
      sleep(Math.max(0, millis), undefined, { signal }).catch(() => {});
    const end = performance.now() + FIRST_MEASUREMENT + durationMillis;
    const ended = new AbortController();
    let watching: Promise<unknown> | undefined;
    try {
      await this.#attempt(() => this.#load().then(() => this.#inserts.next([], 0)));
      await pause(FIRST_MEASUREMENT);
      while (!signal.aborted && !this.#writer.isFull) {
        await this.#attempt(() => this.#renew());
        if (this.#unprofiled.length > 0) watching ??= this.#watchUnprofiled(ended.signal);
        await pause(Math.min(POLL, end - performance.now()));
        await this.#collect();
        if (performance.now() >= end - 1) break;
      }
    } finally {
      ended.abort();
      await this.#release();
      await watching;
    }
  }

  #watchUnprofiled(signal: AbortSignal): Promise<unknown> {
    const options = { ...this.#options, perSecond: this.#perSecond, databases: this.#unprofiled, signal };
    return this.#attempt(() => sampleRunningCommands(this.#member, options, this.#writer));
  }

  #warn(message: string): void {
    if (this.#warnings.size < MAX_WARNINGS) this.#warnings.add(`${this.#member.name}: ${message}`);
  }

  async #attempt<T>(work: () => Promise<T>): Promise<T | null> {
    try {
      return await work();
    } catch (failure) {
      this.#warn(`not sampled for some or all of the time: ${causeOf(failure)}`);
      return null;
    }
  }

  /** Commands per second since the last call. Null at first, and after a restart. */
  async #load(): Promise<number | null> {
    // After a failed first connection, the driver does not try again by itself.
    await this.#member.client.connect();
    const omitted = { wiredTiger: 0, tcmalloc: 0, locks: 0, repl: 0, transactions: 0 };
    const { opcounters, metrics } = await this.#ask('admin', { serverStatus: 1, ...omitted });
    const counts = [
      opcounters.update,
      opcounters.delete,
      ...COMMANDS.map((name) => metrics.commands[name]?.total),
    ];
    const last = this.#counted;
    const now = {
      commands: counts.reduce((sum, count) => sum + Number(count ?? 0), 0),
      at: performance.now(),
    };
    this.#counted = now;
    if (last === null || now.commands < last.commands) return null;
    return (SECOND * (now.commands - last.commands)) / (now.at - last.at);
  }

  async #renew(): Promise<void> {
    const load = await this.#load();
    if (load === null) return;
    const rate = nextRate(this.#rate, this.#perSecond, load);
    if (rate === this.#rate && performance.now() - this.#renewedAt < RENEW_EVERY) return;
    const { databases, primaryOnly, signal } = this.#options;
    const server = await serverState(this.#ask);
    if (primaryOnly && !server.isPrimary) return this.#stopAfterStepDown();
    const names = (await userDatabases(this.#ask)).filter((name) => databases?.includes(name) ?? true);
    // The known databases come first, because they show whether the sampling was ended.
    names.sort((a, b) => Number(this.#databases.has(b)) - Number(this.#databases.has(a)));
    for (const name of names) if (!signal.aborted) await this.#hold(name, server, rate);
    this.#rate = rate;
    this.#renewedAt = performance.now();
    this.hasStarted = true;
  }

  async #stopAfterStepDown(): Promise<void> {
    if (this.#databases.size === 0) return;
    this.#warn('stepped down while it was sampled, so parts of its samples can reach a physical backup');
    await this.#release();
    this.#databases.clear();
  }

  async #hold(name: string, server: ServerState, rate: number): Promise<void> {
    const known = this.#databases.get(name);
    if (known === undefined ? this.#wasEnded : known.lease === null || known.readUntil === null) return;
    if (known === undefined && this.#databases.size >= MAX_DATABASES)
      return this.#warn(`only the first ${MAX_DATABASES} databases were sampled`);
    const status = await this.#ask(name, { profile: -1 });
    if (known !== undefined && (leaseOf(status)?.owner !== this.#owner || status['was'] !== 1)) {
      known.readUntil = null;
      this.#wasEnded = true;
      return this.#warn('sampling ended early, by a restart, a snapshot or a change of the profiler');
    }
    const followed = known ?? { lease: null, readUntil: new Date(server.now) };
    if (known === undefined && ownSettings(status).level === 2)
      return void this.#databases.set(name, followed);
    const since = leaseOf(status)?.since ?? server.now;
    if (known === undefined && (await hasOwnProfile(this.#ask, name, status, since))) {
      this.#databases.set(name, { lease: null, readUntil: null });
      this.#unprofiled.push(name);
      return this.#warn(`${name} keeps its own ${PROFILE}, so Belay ${PARTLY_SAMPLED}`);
    }
    // Recorded first, because the command can take effect without a reply.
    followed.lease = leaseFor(status, server, this.#owner);
    this.#databases.set(name, followed);
    const logged = loggedAnyway(status, server.hasWorkingMillis);
    const filter = samplingFilter(followed.lease, logged, rate, server.isPrimary);
    await this.#ask(name, { profile: followed.lease.level, filter });
  }

  async #collect(): Promise<void> {
    for (const [name, followed] of this.#databases) {
      const { readUntil } = followed;
      if (readUntil === null || this.#options.signal.aborted) continue;
      const entries = await this.#attempt(() => this.#entries(name, readUntil));
      if (entries === null) return;
      followed.readUntil = new Date(Math.max(+readUntil, ...entries.map(({ ts }) => +ts)));
      for (const entry of entries.reverse()) this.#keep(name, () => sampleOf(name, entry));
    }
    const names = [...this.#databases].flatMap(([name, { readUntil }]) => (readUntil === null ? [] : name));
    if (names.length === 0 || this.#options.signal.aborted) return;
    // Leaves most of the sample limit to queries.
    const inserts = await this.#attempt(() => this.#inserts.next(names, Math.ceil(this.#perSecond / 4)));
    for (const insert of inserts ?? []) this.#keep(insert.namespace, () => insert);
  }

  #keep(target: string, read: () => Sample | null): void {
    try {
      const sample = read();
      if (sample !== null) this.#writer.add(sample);
    } catch (failure) {
      if (!BSON.BSONError.isBSONError(failure)) throw failure;
      this.#warn(`skipped a command on ${target} that the driver cannot encode`);
    }
  }

  /** Newest first. A tailable cursor would fail whenever the capped collection overtakes it. */
  #entries(database: string, after: Date): Promise<Document[]> {
    const pipeline = [
      { $limit: NEWEST_ENTRIES },
      { $match: { ts: { $gte: after }, appName: { $ne: 'belay-agent' } } },
      { $limit: Math.ceil(5 * this.#perSecond) },
      { $project: Object.fromEntries(ENTRY_FIELDS.map((field) => [field, 1])) },
    ];
    const options = {
      hint: { $natural: -1 },
      batchSize: NEWEST_ENTRIES,
      ...timeLimit(READ_LIMIT),
      ...EXACT_TYPES,
    };
    const profile = this.#member.client.db(database).collection(PROFILE);
    return profile.aggregate(pipeline, { ...options, enableUtf8Validation: false }).toArray();
  }

  async #release(): Promise<void> {
    for (const [name, { lease }] of this.#databases) {
      if (lease === null) continue;
      try {
        const status = await this.#ask(name, { profile: -1 });
        const current = leaseOf(status);
        if (current === null ? await hasSamples(this.#ask, name, lease) : current.owner === this.#owner)
          await releaseLease(this.#ask, name, status, lease.since);
      } catch (failure) {
        this.#warn(`the profiler is left for the member's own agent to restore: ${causeOf(failure)}`);
        // An unreachable member would take as long for each database.
        if (!(failure instanceof MongoServerError)) return;
      }
    }
  }
}
