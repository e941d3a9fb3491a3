/**
 * Monitors one member over loopback. The driver's streaming hello reports state changes. The status and configuration
 * are read after each change and every ten seconds; only changed facts are reported.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Document, MongoClient } from 'mongodb';
import { isWaiting } from '../../../base/clock.ts';
import type { Millis } from '../../../base/units.ts';
import { codeOf } from '../../../driver/command.ts';
import { LAG_CONFIRM, PeerLags } from '../../../driver/lag.ts';
import { readHello } from '../../../driver/replies.ts';
import type { DatabaseFacts } from '../../../protocol/facts.ts';
import type { Login, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { bounded } from '../../../system/clock.ts';
import {
  LOGIN_RETRY_CAP,
  LOGIN_RETRY_FIRST,
  PROBE_CAP,
  PROBE_FIRST,
  RECONNECT_CAP,
  RECONNECT_FIRST,
  STATUS_CAP,
  STATUS_FIRST,
} from '../limits.ts';
import { dropClient, endpointOf, isTimeout, listens, openClient, refusal } from './mongo.ts';
import { factsOf, firstObservation, isQuiet, type Observation } from './observation.ts';
import { AUTHENTICATION_FAILED, type ReaderOptions, StatusReader } from './statusReader.ts';

export interface ObserverOptions extends ReaderOptions {
  /** The facts have changed. */
  readonly changed: () => void;
  /** The server responded. */
  readonly answered: () => void;
  /** The server stopped responding; its process may have exited. */
  readonly lost: () => void;
  /** A signal has stopped the process. */
  readonly suspended?: () => boolean;
  /** The agent itself has lately not been running in time. */
  readonly starved?: () => boolean;
  /** Describes another process that listens on the port; null if there is none. */
  readonly stranger: (port: number) => string | null;
}

/** A client and its latest hello reply. */
interface Watched {
  readonly client: MongoClient;
  hello: Document | null;
}

const SUSPENDED: DatabaseFacts = { kind: 'unreachable', message: 'it was stopped by a signal', stuck: true };

const STARVED: DatabaseFacts = {
  kind: 'unreachable',
  message: 'its agent was too slow to observe it',
  starved: true,
};

const notListening = (port: number): DatabaseFacts => ({
  kind: 'unreachable',
  message: `port ${port} is not accepting connections yet`,
});

const notAccepting = (port: number): DatabaseFacts => ({
  kind: 'unreachable',
  message: `port ${port} no longer accepts connections`,
  stuck: true,
});

export class Observer {
  readonly #options: ObserverOptions;
  readonly #lags = new PeerLags();
  readonly #reader: StatusReader;
  #facts: DatabaseFacts | null = null;
  #config: MemberGoalConfig | null = null;
  #watched: Watched | null = null;
  #loggedIn = false;
  /** The current credentials were rejected, so the next ones are in use. */
  #triedNext = false;
  /** The last observation over the current connection. */
  #seen: Observation | null = null;
  /**
   * Partial observations may be reported. False during the first observation of an adopted process, which would
   * otherwise appear to have lost its votes or config servers.
   */
  #whole = true;
  /** Resolves `looked` after the first observation, successful or not. */
  #looked: () => void = () => {};
  readonly looked: Promise<void>;
  /** Incremented on every start and disconnect, which cancels the work of earlier rounds. */
  #round = 0;
  #refreshing = false;
  #refreshAgain = false;
  /** Callers of `observe` that wait for the next status. */
  readonly #waiting: (() => void)[] = [];
  #pace: Millis = STATUS_FIRST;
  #loginWait: Millis = LOGIN_RETRY_FIRST;
  /** Pause before the next reconnect; 0 after a complete observation. */
  #reconnectWait: Millis = 0;
  #loginAt: Millis = 0;
  #cancelPoll: () => void = () => {};
  #cancelProbe: () => void = () => {};

  constructor(options: ObserverOptions) {
    this.#options = options;
    this.#reader = new StatusReader(options);
    this.looked = new Promise((resolve) => {
      this.#looked = resolve;
    });
  }

  /** The clusterMonitor connection; null until it is authenticated. */
  get client(): MongoClient | null {
    return this.#loggedIn ? (this.#watched?.client ?? null) : null;
  }

  get facts(): DatabaseFacts | null {
    return this.#facts;
  }

  /** The least time for which the primary's oldest unacknowledged write had waited at the last status. */
  get commitWaitMillis(): Millis {
    return this.#reader.commits.waitMillis;
  }

  get syncSource(): string | null {
    return this.#seen?.syncSource || null;
  }

  /** Starts monitoring. `adopted`: the process was running before this agent started. */
  start(config: MemberGoalConfig, adopted = false): void {
    this.#reset();
    this.#reconnectWait = 0;
    this.#whole = !adopted;
    this.#reader.processChanged();
    this.#config = config;
    this.#show(notListening(config.port));
    void this.#probe(this.#round, PROBE_FIRST);
  }

  /** Applies a config that needed no restart; only the credentials may differ. */
  update(config: MemberGoalConfig): void {
    const before = this.#config;
    if (!before) return;
    this.#config = config;
    // A change to `nextMonitor` alone does not affect the connection.
    const same = sameLogin(before.monitor, config.monitor);
    if (same || !this.#seen) return;
    this.#triedNext = false;
    this.#logOut();
    this.poke();
  }

  stop(): void {
    this.#reset();
    this.#config = null;
    this.#show(null);
    this.#looked();
  }

  /** Observes at once, after a command has changed the database. */
  poke(): void {
    if (!this.#seen) return;
    this.#pace = STATUS_FIRST;
    this.#reader.invalidateFcv();
    this.#loginAt = 0;
    this.#loginWait = LOGIN_RETRY_FIRST;
    this.#reader.invalidateReplication();
    void this.#refresh(this.#round);
  }

  /** Resolves when `facts` holds a status read after this call, or says that the database does not answer. */
  observe(): Promise<void> {
    if (!this.#seen) return Promise.resolve();
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#reader.invalidateReplication();
      void this.#refresh(this.#round);
    });
  }

  /** Tries to log in after the users have changed. An attempt that began before the change must end first. */
  async retryLogin(): Promise<void> {
    if (this.#loggedIn) return;
    if (this.#refreshing) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    this.#loginAt = 0;
    await this.observe();
  }

  #releaseWaiting(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  #reset(): void {
    this.#releaseWaiting();
    this.#round++;
    this.#cancelPoll();
    this.#cancelProbe();
    dropClient(this.#watched?.client ?? null);
    this.#watched = null;
    this.#loggedIn = false;
    this.#triedNext = false;
    this.#seen = null;
    this.#whole = true;
    this.#refreshing = false;
    this.#refreshAgain = false;
    this.#lags.clear();
    this.#pace = STATUS_FIRST;
    this.#loginWait = LOGIN_RETRY_FIRST;
    this.#loginAt = 0;
  }

  #lose(round: number, failure: unknown): void {
    if (round !== this.#round) return;
    const { message } = refusal(failure);
    this.#reset();
    this.#show(this.#isOwnDelay(failure) ? STARVED : { kind: 'unreachable', message, stuck: true });
    this.#looked();
    this.#options.lost();
    // `lost` may have found that the process is gone and stopped us.
    if (this.#config) this.#reconnect(this.#round);
  }

  /** A time-out of a starved agent says nothing about a server that was not known to be stuck. */
  #isOwnDelay(failure: unknown): boolean {
    const { starved, suspended } = this.#options;
    const wasStuck = this.#facts?.kind === 'unreachable' && this.#facts.stuck === true;
    return isTimeout(failure) && !wasStuck && starved?.() === true && !suspended?.();
  }

  /** Backs off, because a quiescing server accepts connections and fails every hello with ShutdownInProgress. */
  #reconnect(round: number): void {
    const { clock } = this.#options;
    const wait = this.#reconnectWait;
    this.#reconnectWait = Math.min(RECONNECT_CAP, Math.max(RECONNECT_FIRST, wait * 2));
    if (wait === 0) void this.#probe(round, PROBE_FIRST);
    else this.#cancelProbe = clock.at(clock.now() + wait, () => void this.#probe(round, PROBE_FIRST));
  }

  // ── connect ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Waits for the port with plain TCP connections, which are much cheaper than the driver's. */
  async #probe(round: number, wait: Millis): Promise<void> {
    const port = this.#config?.port ?? 0;
    const listening = await listens(port);
    if (round !== this.#round) return;
    const { clock } = this.#options;
    const message = listening ? this.#portConflict() : null;
    if (message !== null) this.#show({ kind: 'unreachable', message });
    if (listening && message === null) return this.#open(round);
    if (this.#options.suspended?.()) this.#show(SUSPENDED);
    else if (this.#facts === SUSPENDED) this.#show(notListening(port));
    // A hung server with a full listen queue accepts no connection, so no later time-out would replace STARVED.
    else if (this.#facts === STARVED && !this.#options.starved?.()) this.#show(notAccepting(port));
    this.#looked();
    this.#cancelProbe = clock.at(
      clock.now() + wait,
      () => void this.#probe(round, Math.min(PROBE_CAP, wait * 1.15)),
    );
  }

  async #open(round: number): Promise<void> {
    const config = this.#config;
    if (!config) return;
    const watched = this.#connect(config, null);
    this.#watched = watched;
    try {
      // The driver sends no command before its first hello, so a hello is available after this reply.
      const binaryVersion = await this.#reader.readVersion(watched.client);
      if (round !== this.#round) return;
      this.#seen = firstObservation(config, binaryVersion, readHello(watched.hello ?? {}));
      this.#options.answered();
      this.#combine();
      void this.#refresh(round);
    } catch (failure) {
      this.#lose(round, failure);
    }
  }

  /** Hello replies are applied only while this client is the current one; the latest is kept until then. */
  #connect(config: MemberGoalConfig, login: Login | null): Watched {
    const round = this.#round;
    const client = openClient(endpointOf(config), login, {
      hello: (reply) => {
        // Checked for every connection, because another process may have taken the port.
        const conflict = watched.hello === null ? this.#portConflict() : null;
        if (conflict !== null) {
          if (watched === this.#watched) this.#lose(round, new Error(conflict));
          return;
        }
        watched.hello = reply;
        if (watched === this.#watched) this.#take(round, reply);
      },
      broken: (failure) => {
        watched.hello = null;
        if (watched === this.#watched) this.#lose(round, failure);
      },
    });
    const watched: Watched = { client, hello: null };
    return watched;
  }

  /** An error message if another process listens on the member's port. */
  #portConflict(): string | null {
    const { port } = this.#config ?? { port: 0 };
    const by = this.#options.stranger(port);
    return by === null ? null : `port ${port} is in use by ${by}`;
  }

  // ── hello ──────────────────────────────────────────────────────────────────────────────────────────────────────

  #take(round: number, reply: Document): void {
    const seen = this.#seen;
    if (!seen || round !== this.#round) return;
    const hello = readHello(reply);
    if (isDeepStrictEqual(hello, seen.hello)) return;
    seen.hello = hello;
    this.#pace = STATUS_FIRST;
    this.#combine();
    void this.#refresh(round);
  }

  // ── status ─────────────────────────────────────────────────────────────────────────────────────────────────────

  async #refresh(round: number, isRetry = false): Promise<void> {
    if (round !== this.#round) return;
    if (this.#refreshing) {
      this.#refreshAgain = true;
      return;
    }
    this.#refreshing = true;
    this.#cancelPoll();
    const watched = this.#watched;
    try {
      await this.#read();
    } catch (failure) {
      // Neither a replaced client nor one pause of the agent says anything about the server.
      if (round === this.#round && (watched !== this.#watched || (!isRetry && this.#isOwnDelay(failure)))) {
        this.#refreshing = false;
        void this.#refresh(round, true);
      } else this.#lose(round, failure);
      return;
    }
    if (round !== this.#round) return;
    this.#refreshing = false;
    this.#reconnectWait = 0;
    this.#whole = true;
    this.#combine();
    this.#looked();
    if (this.#refreshAgain) {
      this.#refreshAgain = false;
      void this.#refresh(round);
    } else {
      this.#releaseWaiting();
      this.#schedule(round);
    }
  }

  #schedule(round: number): void {
    const { clock } = this.#options;
    const wait = Math.min(this.#pollInterval(), this.#loginDue(clock.now()));
    this.#cancelPoll();
    this.#cancelPoll = clock.at(clock.now() + wait, () => void this.#refresh(round));
    this.#pace = Math.min(STATUS_CAP, this.#pace * 1.5);
  }

  #pollInterval(): Millis {
    if (this.#lags.unconfirmed || this.#reader.commits.isUnsettled) return LAG_CONFIRM;
    return !this.#seen || isQuiet(this.#seen) ? STATUS_CAP : this.#pace;
  }

  #loginDue(now: Millis): Millis {
    const due = this.#seen?.authenticated === false || (this.#seen?.router != null && !this.#loggedIn);
    return due ? Math.max(0, this.#loginAt - now) : Number.POSITIVE_INFINITY;
  }

  async #read(isAfterLogOut = false): Promise<void> {
    const [seen, config] = [this.#seen, this.#config];
    if (!seen || !config || !this.#watched) return;
    const isRouter = config.product === 'mongos';
    if (!this.#loggedIn && !isRouter) await this.#reader.readUnauthenticated(seen, this.#watched.client);
    if (!this.#loggedIn && (isRouter || seen.usersExist === true)) await this.#logIn(seen);
    if (!this.#loggedIn) return;
    const { client } = this.#watched;
    const login = await (isRouter
      ? this.#reader.readRouter(seen, client)
      : this.#reader.readMember(seen, client, config.role));
    if (login === 'valid') return this.#reader.readClusterAuthMode(seen, client);
    this.#logOut();
    // A rotation can end the connection, and then the next password works.
    if (config.nextMonitor !== null && !isAfterLogOut) return this.#read(true);
    seen.authenticated = false;
  }

  async #logIn(seen: Observation): Promise<void> {
    const { clock } = this.#options;
    const config = this.#config;
    if (!config || isWaiting(this.#loginAt, clock.now(), LOGIN_RETRY_CAP)) return;
    const round = this.#round;
    const watched = this.#connect(config, this.#usable(config));
    const { client } = watched;
    try {
      await bounded(clock, client.db('admin').command({ connectionStatus: 1 }));
      seen.binaryVersion ||= await this.#reader.readVersion(client);
    } catch (failure) {
      dropClient(client);
      const code = codeOf(failure);
      if (code === AUTHENTICATION_FAILED && config.nextMonitor !== null && !this.#triedNext) {
        // During a rotation either password may be the valid one.
        this.#triedNext = true;
        await this.#logIn(seen);
        return;
      }
      this.#triedNext = false;
      if (code === null) throw failure;
      // A router without its config servers cannot check any password.
      seen.authenticated = config.product === 'mongos' && code !== AUTHENTICATION_FAILED ? null : false;
      this.#loginAt = clock.now() + this.#loginWait;
      this.#loginWait = Math.min(LOGIN_RETRY_CAP, this.#loginWait * 2);
      return;
    }
    // The credentials may have changed in the meantime.
    if (round !== this.#round || config !== this.#config) {
      dropClient(client);
      return;
    }
    // Members share their passwords, so authentication does not prove that this is the right process.
    if (watched.hello === null) {
      dropClient(client);
      throw new Error(this.#portConflict() ?? 'another process responded');
    }
    this.#use(watched);
    this.#loggedIn = true;
    seen.authenticated = true;
  }

  #usable({ monitor, nextMonitor }: MemberGoalConfig): Login {
    return this.#triedNext && nextMonitor !== null ? nextMonitor : monitor;
  }

  /** Falls back to an unauthenticated connection. */
  #logOut(): void {
    const config = this.#config;
    if (!this.#loggedIn || !config) return;
    this.#use(this.#connect(config, null));
    this.#loggedIn = false;
  }

  #use(watched: Watched): void {
    const before = this.#watched;
    this.#watched = watched;
    dropClient(before?.client ?? null);
    if (watched.hello) this.#take(this.#round, watched.hello);
  }

  // ── facts ──────────────────────────────────────────────────────────────────────────────────────────────────────

  #combine(): void {
    if (this.#seen && this.#whole)
      this.#show(this.#lags.settle(factsOf(this.#seen), this.#options.clock.now()));
  }

  #show(facts: DatabaseFacts | null): void {
    if (isDeepStrictEqual(facts, this.#facts)) return;
    this.#facts = facts;
    this.#pace = STATUS_FIRST;
    this.#options.changed();
  }
}

const sameLogin = (a: Login, b: Login): boolean =>
  a.user === b.user && a.password.reveal() === b.password.reveal();
