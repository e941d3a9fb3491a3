/**
 * One mongod process: the simulator's replication state machine with an oplog, a data directory and a network. It uses
 * callbacks and timeline events, and no promises.
 */

import { NO_TERM } from '../../simulator/src/member/config.ts';
import {
  type Command,
  type Input,
  isWritable,
  member,
  newMember,
  type Output,
  type State,
  type StateName,
  stateOf,
  type Waiter,
} from '../../simulator/src/member/index.ts';
import type { FailedReply, PeerReply, PeerRequest } from '../../simulator/src/member/messages.ts';
import { type OpTime, sameOpTime } from '../../simulator/src/member/optime.ts';
import type { Refusal } from '../../simulator/src/member/types.ts';
import type { Rng } from '../../src/base/rng.ts';
import type { Millis } from '../../src/base/units.ts';
import type { TlsMode } from '../../src/model/index.ts';
import { seriesOf } from '../../src/model/index.ts';
import { type Change, type DataDirectory, type Entry, logView } from './data.ts';
import { shareKey } from './keyfile.ts';
import { majorOf } from './majorOf.ts';
import type { Network } from './network.ts';
import type { Router } from './router.ts';
import type { Timeline } from './timeline.ts';

/** An idle primary writes a no-op at this interval. */
const NOOP_INTERVAL: Millis = 10_000;
/** The server's limit for stepping down and quiescing after SIGTERM. */
const SHUTDOWN: Millis = 15_000;
/** How long a step-down waits for its lock on a hanging disk. */
const STEP_DOWN_LIMIT: Millis = 8_000;
/** Entries of one batch. */
const BATCH = 500;

/** What the processes share. Maps are keyed by `address:port`. */
export interface Environment {
  readonly timeline: Timeline;
  readonly network: Network;
  readonly listening: Map<string, Mongod>;
  readonly routers: Map<string, Router>;
  /** Partitions between processes, in addition to those between hosts. */
  readonly partitions: Set<(a: string, b: string) => boolean>;
  readonly rng: Rng;
  /** The agents raise election terms, and report their member's stored config and the term of its last write. */
  readonly followsHistories?: boolean | undefined;
  /** Called with the outputs of every step of any member. */
  readonly watch: (mongod: Mongod, outputs: readonly Output[]) => void;
  /** How long an initial sync copies, and whether it fails. */
  readonly initialSync: () => { readonly millis: Millis; readonly fails: boolean };
}

export interface MongodOptions {
  /** The name of the host. */
  readonly place: string;
  readonly address: string;
  readonly port: number;
  readonly setName: string;
  readonly configServer: boolean;
  readonly version: string;
  readonly data: DataDirectory;
  readonly keyFile: string;
  readonly tlsMode: TlsMode;
  /** The trusted CAs, which can be reloaded. */
  caPem: string;
  /** Why the server rejects this configuration; null if it accepts it. */
  readonly refuses: string | null;
  readonly certificateExpired: () => boolean;
  readonly startMillis: Millis;
  /** How long its disk takes for a batch. */
  readonly flushMillis?: () => Millis;
  readonly exited: (exit: Exit) => void;
  /** The `hello` response has changed. */
  readonly changed: () => void;
}
export interface Exit {
  readonly code: number | null;
  readonly signal: string | null;
  readonly message: string;
}

/** The result of a command; `lost` if the process ended before it replied. */
export type Answer =
  | { readonly kind: 'done'; readonly fields: Readonly<Record<string, unknown>> }
  | { readonly kind: 'refused'; readonly refusal: Refusal }
  | { readonly kind: 'lost' };

export class Mongod {
  readonly kind = 'mongod';
  readonly options: MongodOptions;
  readonly data: DataDirectory;
  readonly host: string;
  readonly pid: number;
  phase: 'starting' | 'listening' | 'gone' = 'starting';
  machine: State;
  /** When it began to listen. */
  since: Millis = 0;
  stopping = false;
  /** It handles nothing but SIGKILL. */
  frozen = false;
  hangsSince: Millis | null = null;
  /** On the primary of the config servers: the running migration, with the callbacks that wait for its end. */
  moving: { readonly waiting: (() => void)[] } | null = null;
  readonly #env: Environment;
  readonly #inputs: Input[] = [];
  readonly #answers = new Map<number, (answer: Answer) => void>();
  readonly #requests = new Map<number, (reply: PeerReply, entries: readonly Entry[]) => void>();
  readonly #batches = new Map<number, readonly Entry[]>();
  readonly #log;
  /** Under `fsyncLock`, the writes that wait for the unlock; otherwise null. */
  #blocked: (() => void)[] | null = null;
  /** While its disk hangs, the writes that wait for it, and then its exit; otherwise null. */
  #stalled: (() => void)[] | null = null;
  #busy = false;
  #tickAt: Millis | null = null;
  #cancelTick: () => void = () => {};
  #nextId = 1;

  constructor(env: Environment, options: MongodOptions, pid: number) {
    this.#env = env;
    this.options = options;
    this.data = options.data;
    this.pid = pid;
    this.host = `${options.address}:${options.port}`;
    this.#log = logView(options.data);
    this.machine = newMember({
      setName: options.setName,
      address: this.host,
      seed: env.rng.below(2 ** 31),
      series: majorOf(options.version) ?? 8,
      startedAt: env.timeline.now,
      configServer: options.configServer,
    });
    env.timeline.after(options.startMillis, () => this.#listen());
  }

  // ── lifecycle ──────────────────────────────────────────────────────────────────────────────────────────────────

  #listen(): void {
    if (this.phase !== 'starting') return;
    const problem = this.#startProblem();
    if (problem !== null) {
      this.exit(problem);
      return;
    }
    const { data } = this;
    data.open(seriesOf(this.options.version) ?? '8.0');
    this.phase = 'listening';
    this.since = this.#env.timeline.now;
    this.#env.listening.set(this.host, this);
    this.#feed({
      kind: 'start',
      config: data.config,
      vote: data.vote,
      initialSyncPending: data.cloning,
      hasData: data.hasUserData,
      rbid: data.rbid,
    });
    this.#idleNoop();
    this.options.changed();
  }

  #startProblem(): Exit | null {
    const { refuses, version, port } = this.options;
    if (refuses !== null) return { code: 2, signal: null, message: refuses };
    if (this.options.certificateExpired())
      return { code: 14, signal: null, message: 'the certificate has expired' };
    if (this.data.corrupt)
      return { code: 14, signal: null, message: 'WiredTiger metadata corruption detected' };
    if (this.#env.listening.has(this.host) || this.#env.routers.has(this.host)) {
      return { code: 48, signal: null, message: `port ${port} is in use` };
    }
    const fcv = majorOf(this.data.fcv ?? seriesOf(version) ?? '') ?? 0;
    const own = majorOf(version) ?? 0;
    if (own === fcv || own === fcv + 1) return null;
    const message = `the data has feature compatibility version ${this.data.fcv}`;
    return { code: 62, signal: null, message };
  }

  /** SIGTERM: steps down, quiesces and exits. */
  terminate(): void {
    if (this.phase === 'gone' || this.stopping) return;
    this.stopping = true;
    if (this.phase === 'starting') {
      this.exit({ code: 0, signal: null, message: 'it was shut down' });
      return;
    }
    this.command({ kind: 'shutdown', force: true, timeoutMillis: SHUTDOWN }, (answer) => {
      const until = answer.kind === 'done' ? Number(answer.fields['quiesceUntil'] ?? 0) : 0;
      const end = (): void => this.exit({ code: 0, signal: null, message: 'it was shut down' });
      this.#env.timeline.at(until, end);
    });
  }

  /** Exits at once, as after SIGKILL or a power loss. */
  kill(signal = 'SIGKILL'): void {
    this.exit({ code: null, signal, message: `it was ended by ${signal}` });
  }

  /** Its disk stops completing writes. It still answers, but acknowledges no write, casts no vote and cannot exit. */
  hang(): void {
    this.#stalled ??= [];
    this.hangsSince = this.#env.timeline.now;
  }

  thaw(): void {
    const stalled = this.#stalled ?? [];
    this.#stalled = null;
    this.hangsSince = null;
    for (const resume of stalled) resume();
  }

  get diskHangs(): boolean {
    return this.#stalled !== null;
  }

  exit(exit: Exit): void {
    if (this.phase === 'gone') return;
    if (this.#stalled !== null) {
      if (!this.frozen) this.#stalled = [() => this.exit(exit)];
      this.frozen = true;
      return;
    }
    if (this.#env.listening.get(this.host) === this) this.#env.listening.delete(this.host);
    this.phase = 'gone';
    this.#cancelTick();
    this.#inputs.length = 0;
    this.#requests.clear();
    const answers = [...this.#answers.values()];
    this.#answers.clear();
    for (const answer of answers) answer({ kind: 'lost' });
    this.#env.watch(this, []);
    this.options.exited(exit);
  }

  // ── clients ────────────────────────────────────────────────────────────────────────────────────────────────────

  get state(): StateName {
    return stateOf(this.machine);
  }

  /** Whether a new connection gets answers. */
  get responds(): boolean {
    return this.phase === 'listening' && !this.frozen && !this.options.certificateExpired();
  }

  get writable(): boolean {
    return this.responds && isWritable(this.machine);
  }

  get syncSource(): string | null {
    return this.machine.sync.source;
  }

  get fsyncLocked(): boolean {
    return this.#blocked !== null && this.phase === 'listening';
  }

  /** Blocks writes, replication and voting. */
  fsyncLock(): void {
    this.#blocked ??= [];
    this.options.changed();
  }

  fsyncUnlock(): void {
    const blocked = this.#blocked;
    if (blocked === null) return;
    this.#blocked = null;
    for (const write of blocked) write();
    this.options.changed();
  }

  #whenUnlocked(write: () => void): void {
    if (this.#stalled !== null) this.#stalled.push(() => this.#whenUnlocked(write));
    else if (this.#blocked === null) write();
    else this.#blocked.push(write);
  }

  /** Another member, if this one can use it. */
  peer(host: string): Mongod | null {
    const peer = this.#env.listening.get(host);
    return peer !== undefined && this.canUse(peer) ? peer : null;
  }

  command(command: Command, answer: (answer: Answer) => void): void {
    if (this.diskHangs && command.kind === 'stepDown') {
      this.#env.timeline.after(STEP_DOWN_LIMIT, () => answer({ kind: 'refused', refusal: LOCK_TIMEOUT }));
      return;
    }
    this.#ask(answer, (id) => ({ kind: 'command', id, command }));
  }

  /** Adopts a higher term as from a peer's request, and stands for election in it. */
  raiseTerm(term: number): void {
    const { setName } = this.options;
    const ballot = {
      setName,
      term,
      candidateIndex: -1,
      configVersion: -1,
      configTerm: -1,
      lastApplied: null,
    };
    this.#receive({ kind: 'vote', dryRun: true, ...ballot }, () => {});
    this.#env.timeline.after(100, () => this.#receive({ kind: 'stepUp', skipDryRun: false }, () => {}));
  }

  /** A majority write. A member that is not primary refuses it. */
  write(change: Change, deadline: Millis | null, answer: (answer: Answer) => void): void {
    if (!this.writable) {
      answer({ kind: this.phase === 'listening' ? 'refused' : 'lost', refusal: NOT_PRIMARY } as Answer);
      return;
    }
    if (this.#blocked !== null || this.diskHangs) {
      this.#whenUnlocked(() => this.write(change, deadline, answer));
      return;
    }
    const op = this.#append(change, this.machine.term);
    const { term } = this.machine;
    this.#ask(answer, (id) => {
      const waiter: Waiter = { kind: 'write', id, op, need: { kind: 'majority' }, deadline, term };
      return { kind: 'wait', waiter };
    });
  }

  #ask(answer: (answer: Answer) => void, make: (id: number) => Input): void {
    if (this.phase !== 'listening') {
      answer({ kind: 'lost' });
      return;
    }
    const id = this.#nextId++;
    this.#answers.set(id, answer);
    this.#feed(make(id));
  }

  // ── the state machine ──────────────────────────────────────────────────────────────────────────────────────────

  #feed(input: Input): void {
    if (this.phase !== 'listening' || this.frozen) return;
    this.#inputs.push(input);
    if (this.#busy) return;
    this.#busy = true;
    for (let next = this.#inputs.shift(); next !== undefined; next = this.#inputs.shift()) {
      const [state, outputs] = member(this.machine, next, this.#env.timeline.now, this.#log);
      this.machine = state;
      let shown = false;
      for (const output of outputs) {
        if (output.kind === 'topology' || output.kind === 'saveConfig') shown = true;
        this.#carryOut(output);
        if ((this.phase as string) === 'gone') break;
      }
      this.#env.watch(this, outputs);
      if (shown && this.phase === 'listening') this.options.changed();
    }
    this.#busy = false;
    this.#schedule();
  }

  #later(delay: Millis, input: () => Input): void {
    this.#env.timeline.after(delay, () => {
      if (this.phase !== 'gone') this.#feed(input());
    });
  }

  #schedule(): void {
    const at = this.machine.dueAt;
    if (this.phase !== 'listening' || at === null || this.#tickAt === at) return;
    this.#cancelTick();
    this.#tickAt = at;
    this.#cancelTick = this.#env.timeline.at(Math.max(at, this.#env.timeline.now + 1), () => {
      this.#tickAt = null;
      this.#feed({ kind: 'tick' });
    });
  }

  #idleNoop(): void {
    this.#env.timeline.after(NOOP_INTERVAL, () => {
      if (this.phase === 'gone') return;
      const idle = this.#env.timeline.now - this.data.last.wall >= NOOP_INTERVAL;
      if (idle && this.writable && !this.fsyncLocked) this.#append({ kind: 'noop' }, this.machine.term);
      this.#idleNoop();
    });
  }

  #append(change: Change, term: number): OpTime {
    const { now } = this.#env.timeline;
    const last = this.data.last.op ?? { s: 0, i: 0 };
    const s = Math.max(Math.floor(now / 1000), last.s);
    const op = { t: term, s, i: s === last.s ? last.i + 1 : 1 };
    this.data.append({ op, wall: now, change });
    this.#feed(this.#applied());
    return op;
  }

  #applied(): Input {
    return { kind: 'applied', position: this.data.last, hasData: this.data.hasUserData };
  }

  #carryOut(output: Output): void {
    const { data } = this;
    switch (output.kind) {
      case 'saveConfig':
        // Unlike the state machine, MongoDB gives a forced configuration no term when a member steps up.
        if (data.config?.term === NO_TERM && data.config.version === output.config.version)
          this.machine = { ...this.machine, config: data.config };
        else data.config = output.config;
        return;
      case 'saveVote':
        data.vote = output.vote;
        return;
      case 'findSelf': {
        const { token, config } = output;
        const indexes = config.members.flatMap((m, index) => (m.host === this.host ? [index] : []));
        this.#later(0, () => ({ kind: 'selfFound', token, indexes }));
        return;
      }
      case 'send':
        this.#send(output.to, output.token, output.request);
        return;
      case 'answer':
        this.#answered(output.id, output.refusal, output.fields ?? {});
        return;
      case 'answerPeer':
        this.#requests.get(output.id)?.(output.reply, []);
        return;
      case 'appendNoop':
        this.#append({ kind: 'noop' }, output.term);
        return;
      case 'fatal':
        this.exit({ code: 14, signal: null, message: output.message });
        return;
      default:
        this.#store(output);
    }
  }

  #answered(id: number, refusal: Refusal | null, fields: Readonly<Record<string, unknown>>): void {
    const answer = this.#answers.get(id);
    this.#answers.delete(id);
    answer?.(refusal === null ? { kind: 'done', fields } : { kind: 'refused', refusal });
  }

  #store(output: Output): void {
    const { data } = this;
    switch (output.kind) {
      case 'serveLog':
        this.#serve(output);
        return;
      case 'apply': {
        const batch = this.#batches.get(output.token) ?? [];
        this.#batches.delete(output.token);
        const apply = (): void => {
          if (this.phase === 'gone') return;
          for (const entry of batch) data.append(entry);
          this.#feed(this.#applied());
        };
        this.#env.timeline.after(this.options.flushMillis?.() ?? 1, () => this.#whenUnlocked(apply));
        return;
      }
      case 'rollback':
        data.rollBack(output.to);
        data.rbid++;
        this.#later(1, () => ({ kind: 'rolledBack', position: data.last, rbid: data.rbid }));
        return;
      case 'clone':
        this.#clone(output.token, output.from);
        return;
      case 'initialSyncDone':
        data.cloning = false;
        return;
      default:
        return;
    }
  }

  #serve({ id, after, metadata }: Extract<Output, { kind: 'serveLog' }>): void {
    const { log } = this.data;
    const has = log.findLastIndex((entry) => sameOpTime(entry.op, after));
    const entries = has < 0 ? [] : log.slice(has + 1, has + 1 + BATCH);
    const result =
      has >= 0
        ? ({ kind: 'entries', upTo: entries.at(-1)?.op ?? null, count: entries.length } as const)
        : log.length === 0
          ? ({ kind: 'tooStale' } as const)
          : ({ kind: 'diverged', ancestor: this.#log.atOrBefore(after) } as const);
    this.#requests.get(id)?.({ kind: 'fetch', metadata, result }, entries);
  }

  #clone(token: number, from: string): void {
    const { data } = this;
    const { millis, fails } = this.#env.initialSync();
    data.cloning = true;
    data.replace([]);
    const source = this.#env.listening.get(from);
    const copy = [...(source?.data.log ?? [])];
    const begin = copy.at(-1);
    this.#later(millis, () => {
      // An attempt that the member has given up must not replace the data of a later one.
      if (this.machine.initialSync?.token !== token)
        return { kind: 'cloneFailed', token, message: 'aborted' };
      const there = source?.phase === 'listening' && this.#connects(source);
      if (source === undefined || !there || begin === undefined || fails) {
        return { kind: 'cloneFailed', token, message: `${from} is not reachable` };
      }
      data.firstFcv = source.data.fcv;
      data.replace(copy);
      const stopAt = source.data.last.op ?? begin.op;
      return { kind: 'cloned', token, begin, stopAt, sourceRbid: source.data.rbid };
    });
  }

  // ── the network ────────────────────────────────────────────────────────────────────────────────────────────────

  #connects(to: Mongod): boolean {
    const { network, partitions } = this.#env;
    if (to.frozen || this.options.certificateExpired() || to.options.certificateExpired()) return false;
    if (!network.reaches(this.options.place, to.options.place)) return false;
    for (const wall of partitions) if (wall(this.host, to.host)) return false;
    return true;
  }

  /** Whether it can connect and authenticate to another member. */
  canUse(to: Mongod): boolean {
    return (
      to.phase === 'listening' &&
      tlsCompatible(this.options.tlsMode, to.options.tlsMode) &&
      shareKey(this.options.keyFile, to.options.keyFile) &&
      this.#connects(to)
    );
  }

  #send(to: string, token: number, request: PeerRequest): void {
    const { timeline, network, listening } = this.#env;
    const target = listening.get(to);
    const { place } = this.options;
    if (target === undefined || !tlsCompatible(this.options.tlsMode, target.options.tlsMode)) {
      this.#later(1, () => ({ kind: 'reply', token, reply: unreachable(to) }));
      return;
    }
    if (!this.#connects(target)) return;
    if (!shareKey(this.options.keyFile, target.options.keyFile)) {
      this.#later(1, () => ({ kind: 'reply', token, reply: AUTHENTICATION_FAILED }));
      return;
    }
    const there = target.options.place;
    timeline.after(network.delay(place, there), () => {
      target.#receive(request, (reply, entries) => {
        if (!network.reaches(there, place)) return;
        timeline.after(network.delay(there, place), () => {
          if (this.phase === 'gone') return;
          if (entries.length > 0) this.#batches.set(token, entries);
          this.#feed({ kind: 'reply', token, reply });
        });
      });
    });
  }

  #receive(request: PeerRequest, answer: (reply: PeerReply, entries: readonly Entry[]) => void): void {
    if (this.phase !== 'listening' || ((this.fsyncLocked || this.diskHangs) && request.kind === 'vote'))
      return;
    const id = this.#nextId++;
    this.#requests.set(id, (reply, entries) => {
      this.#requests.delete(id);
      answer(reply, entries);
    });
    this.#feed({ kind: 'request', id, request });
  }
}

/** Whether two TLS modes are compatible. Outgoing connections use TLS from preferTLS on. */
export function tlsCompatible(from: TlsMode, to: TlsMode): boolean {
  const secure = from === 'preferTLS' || from === 'requireTLS';
  return secure ? to !== 'disabled' : to !== 'requireTLS';
}

const LOCK_TIMEOUT: Refusal = { code: 24, codeName: 'LockTimeout', message: 'Unable to acquire X lock' };
const NOT_PRIMARY: Refusal = { code: 10107, codeName: 'NotWritablePrimary', message: 'not primary' };

const unreachable = (to: string): FailedReply => ({
  kind: 'failed',
  code: 6,
  codeName: 'HostUnreachable',
  message: `Error connecting to ${to} :: caused by :: Connection refused`,
  network: true,
});

const AUTHENTICATION_FAILED: FailedReply = {
  kind: 'failed',
  code: 18,
  codeName: 'AuthenticationFailed',
  message: 'Authentication failed.',
  network: false,
};
