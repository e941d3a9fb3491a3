/**
 * Monitors one member over loopback. The driver's streaming hello reports state changes. The status and configuration
 * are read after each change and every ten seconds; only changed facts are reported.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Document, MongoClient } from 'mongodb';
import type { Clock } from '../../base/clock.ts';
import type { Millis } from '../../base/units.ts';
import { codeOf } from '../../driver/command.ts';
import { LAG_CONFIRM, type LagMemory, settleLag } from '../../driver/lag.ts';
import { ReplicationMonitor } from '../../driver/replication.ts';
import {
  type HelloReading,
  knownPrimary,
  readHello,
  readStatus,
  replicaSetIdOf,
  type StatusReading,
} from '../../driver/replies.ts';
import { seriesOf } from '../../model/index.ts';
import {
  type DatabaseFacts,
  type IndexBuild,
  type PeerFacts,
  type ReplicationFacts,
  type ReplSetConfig,
  ROUTER_UNREACHED,
  type RouterFacts,
} from '../../protocol/facts.ts';
import type { Login, MemberGoalConfig } from '../../protocol/goalConfig.ts';
import { bounded } from '../../system/clock.ts';
import { plain } from '../commands/members.ts';
import {
  FCV_EVERY,
  LOGIN_RETRY_CAP,
  LOGIN_RETRY_FIRST,
  PROBE_CAP,
  PROBE_FIRST,
  RECONNECT_CAP,
  RECONNECT_FIRST,
  STATUS_CAP,
  STATUS_FIRST,
} from '../limits.ts';
import { readIndexBuilds } from './indexBuilds.ts';
import { dropClient, endpointOf, listens, openClient, refusal } from './mongo.ts';
import { readRouter } from './router.ts';

export interface ObserverOptions {
  readonly clock: Clock;
  /** The version of the executable that the process runs. */
  readonly executableVersion: () => string | null;
  /** The facts have changed. */
  readonly changed: () => void;
  /** The server responded. */
  readonly answered: () => void;
  /** The server stopped responding; its process may have exited. */
  readonly lost: () => void;
  /** A signal has stopped the process. */
  readonly suspended?: () => boolean;
  /** Describes another process that listens on the port; null if there is none. */
  readonly stranger: (port: number) => string | null;
  /** Called with the replica set id once it is known. */
  readonly identified: (replicaSetId: string) => void;
}

/** The observations of the current connection. */
interface Seen {
  binaryVersion: string;
  hello: HelloReading;
  status: StatusReading | null;
  config: ReplSetConfig | null;
  replication?: ReplicationFacts;
  fcv: string | null;
  authenticated: boolean | null;
  usersExist: boolean | null;
  router: RouterFacts | null;
  indexBuilds?: readonly IndexBuild[];
}

/** A client and its latest hello reply. */
interface Watched {
  readonly client: MongoClient;
  hello: Document | null;
}

const SUSPENDED: DatabaseFacts = { kind: 'unreachable', message: 'it was stopped by a signal', stuck: true };

const notListening = (port: number): DatabaseFacts => ({
  kind: 'unreachable',
  message: `port ${port} is not accepting connections yet`,
});

export class Observer {
  readonly #options: ObserverOptions;
  readonly #lags = new Map<number, LagMemory>();
  #replication = new ReplicationMonitor();
  #facts: DatabaseFacts | null = null;
  #snapshot: MemberGoalConfig | null = null;
  #watched: Watched | null = null;
  #loggedIn = false;
  /** The current credentials were rejected, so the next ones are in use. */
  #triedNext = false;
  #seen: Seen | null = null;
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
  #fcvAt: Millis = 0;
  #cancelPoll: () => void = () => {};
  #cancelProbe: () => void = () => {};

  constructor(options: ObserverOptions) {
    this.#options = options;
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

  /** Starts monitoring. `adopted`: the process was running before this agent started. */
  start(snapshot: MemberGoalConfig, adopted = false): void {
    this.#reset();
    this.#reconnectWait = 0;
    this.#whole = !adopted;
    this.#replication = new ReplicationMonitor();
    this.#snapshot = snapshot;
    this.#show(notListening(snapshot.port));
    void this.#probe(this.#round, PROBE_FIRST);
  }

  /** Applies a config that needed no restart; only the credentials may differ. */
  update(snapshot: MemberGoalConfig): void {
    const before = this.#snapshot;
    if (!before) return;
    this.#snapshot = snapshot;
    // A change to `nextMonitor` alone does not affect the connection.
    const same = sameLogin(before.monitor, snapshot.monitor);
    if (same || !this.#seen) return;
    this.#triedNext = false;
    this.#logOut();
    this.poke();
  }

  stop(): void {
    this.#reset();
    this.#snapshot = null;
    this.#show(null);
    this.#looked();
  }

  /** Observes at once, after a command has changed the database. */
  poke(): void {
    if (!this.#seen) return;
    this.#pace = STATUS_FIRST;
    this.#fcvAt = 0;
    this.#loginAt = 0;
    this.#loginWait = LOGIN_RETRY_FIRST;
    this.#replication.invalidate();
    void this.#refresh(this.#round);
  }

  /** Resolves when `facts` holds a status read after this call, or says that the database does not answer. */
  observe(): Promise<void> {
    if (!this.#seen) return Promise.resolve();
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.#replication.invalidate();
      void this.#refresh(this.#round);
    });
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
    this.#show({ kind: 'unreachable', message, stuck: true });
    this.#looked();
    this.#options.lost();
    // `lost` may have found that the process is gone and stopped us.
    if (this.#snapshot) this.#reconnect(this.#round);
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
    const port = this.#snapshot?.port ?? 0;
    const listening = await listens(port);
    if (round !== this.#round) return;
    const { clock } = this.#options;
    const message = listening ? this.#strange() : null;
    if (message !== null) this.#show({ kind: 'unreachable', message });
    if (listening && message === null) return this.#open(round);
    if (this.#options.suspended?.()) this.#show(SUSPENDED);
    else if (this.#facts === SUSPENDED) this.#show(notListening(port));
    this.#looked();
    this.#cancelProbe = clock.at(
      clock.now() + wait,
      () => void this.#probe(round, Math.min(PROBE_CAP, wait * 1.15)),
    );
  }

  async #open(round: number): Promise<void> {
    const snapshot = this.#snapshot;
    if (!snapshot) return;
    const watched = this.#connect(snapshot, null);
    this.#watched = watched;
    try {
      // The driver sends no command before its first hello, so a hello is available after this reply.
      const binaryVersion = await this.#readVersion(watched.client);
      if (round !== this.#round) return;
      this.#seen = {
        binaryVersion,
        hello: readHello(watched.hello ?? {}),
        status: null,
        config: null,
        fcv: null,
        authenticated: null,
        usersExist: null,
        router: snapshot.product === 'mongos' ? ROUTER_UNREACHED : null,
      };
      this.#options.answered();
      this.#combine();
      void this.#refresh(round);
    } catch (failure) {
      this.#lose(round, failure);
    }
  }

  /** After 8.0, buildInfo needs authentication. */
  async #readVersion(client: MongoClient): Promise<string> {
    try {
      const build = await this.#bounded(client.db('admin').command({ buildInfo: 1 }));
      return String(build['psmdbVersion'] ?? build['version'] ?? '');
    } catch (failure) {
      if (codeOf(failure) !== 13) throw failure;
      return this.#options.executableVersion() ?? '';
    }
  }

  /** Hello replies are applied only while this client is the current one; the latest is kept until then. */
  #connect(snapshot: MemberGoalConfig, login: Login | null): Watched {
    const round = this.#round;
    const client = openClient(endpointOf(snapshot), login, {
      hello: (reply) => {
        // Checked for every connection, because another process may have taken the port.
        const strange = watched.hello === null ? this.#strange() : null;
        if (strange !== null) {
          if (watched === this.#watched) this.#lose(round, new Error(strange));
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
  #strange(): string | null {
    const { port } = this.#snapshot ?? { port: 0 };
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

  async #refresh(round: number): Promise<void> {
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
      // The client was replaced during the read, so the failure says nothing about the server.
      if (round === this.#round && watched !== this.#watched) {
        this.#refreshing = false;
        void this.#refresh(round);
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
    const wait = Math.min(this.#nextLook(), this.#loginDue(clock.now()));
    this.#cancelPoll();
    this.#cancelPoll = clock.at(clock.now() + wait, () => void this.#refresh(round));
    this.#pace = Math.min(STATUS_CAP, this.#pace * 1.5);
  }

  #nextLook(): Millis {
    if ([...this.#lags.values()].some((lag) => lag.doubtSince !== null)) return LAG_CONFIRM;
    return this.#quiet() ? STATUS_CAP : this.#pace;
  }

  #loginDue(now: Millis): Millis {
    const due = this.#seen?.authenticated === false || (this.#seen?.router != null && !this.#loggedIn);
    return due ? Math.max(0, this.#loginAt - now) : Number.POSITIVE_INFINITY;
  }

  /** The replica set is uninitiated or fully healthy, so slow polling is enough. */
  #quiet(): boolean {
    const seen = this.#seen;
    if (!seen || seen.hello.initiated === false) return true;
    if (seen.router !== null) return seen.router.configReachable && !seen.router.balancing;
    if (!seen.authenticated || knownPrimary(seen.hello, seen.status) === null) return false;
    return (seen.status?.peers ?? []).every(
      (peer) => peer.healthy && /^(PRIMARY|SECONDARY|ARBITER)$/.test(peer.state),
    );
  }

  async #read(): Promise<void> {
    const seen = this.#seen;
    if (!seen || !this.#watched) return;
    if (this.#snapshot?.product === 'mongos') {
      if (!this.#loggedIn) await this.#logIn(seen);
      if (this.#loggedIn) await this.#readAsRouterMonitor(seen, this.#watched.client);
      return;
    }
    if (!this.#loggedIn) await this.#readAsStranger(seen, this.#watched.client);
    if (!this.#loggedIn && seen.usersExist === true) await this.#logIn(seen);
    if (this.#loggedIn) await this.#readAsMonitor(seen, this.#watched.client);
  }

  /**
   * Detects users without authenticating. Under the localhost exception replSetGetStatus succeeds, or fails with code
   * 94 before initiation. Once a user or role exists it fails with code 13.
   */
  async #readAsStranger(seen: Seen, client: MongoClient): Promise<void> {
    try {
      const reply = await this.#bounded(client.db('admin').command({ replSetGetStatus: 1 }));
      seen.usersExist = false;
      seen.status = readStatus(reply);
    } catch (failure) {
      const code = codeOf(failure);
      if (code === null) throw failure;
      if (code === 94 || code === 93 || code === 76) seen.usersExist = false;
      else if (code === 13) seen.usersExist = true;
    }
  }

  async #logIn(seen: Seen): Promise<void> {
    const { clock } = this.#options;
    const snapshot = this.#snapshot;
    if (!snapshot || clock.now() < this.#loginAt) return;
    const round = this.#round;
    const watched = this.#connect(snapshot, this.#usable(snapshot));
    const { client } = watched;
    try {
      await this.#bounded(client.db('admin').command({ connectionStatus: 1 }));
      seen.binaryVersion ||= await this.#readVersion(client);
    } catch (failure) {
      dropClient(client);
      const code = codeOf(failure);
      if (code === AUTHENTICATION_FAILED && snapshot.nextMonitor !== null && !this.#triedNext) {
        // During a rotation either password may be the valid one.
        this.#triedNext = true;
        await this.#logIn(seen);
        return;
      }
      this.#triedNext = false;
      if (code === null) throw failure;
      // A router without its config servers cannot check any password.
      seen.authenticated = snapshot.product === 'mongos' && code !== 18 ? null : false;
      this.#loginAt = clock.now() + this.#loginWait;
      this.#loginWait = Math.min(LOGIN_RETRY_CAP, this.#loginWait * 2);
      return;
    }
    // The credentials may have changed in the meantime.
    if (round !== this.#round || snapshot !== this.#snapshot) {
      dropClient(client);
      return;
    }
    // Members share their passwords, so authentication does not prove that this is the right process.
    if (watched.hello === null) {
      dropClient(client);
      throw new Error(this.#strange() ?? 'another process responded');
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
    const snapshot = this.#snapshot;
    if (!this.#loggedIn || !snapshot) return;
    this.#use(this.#connect(snapshot, null));
    this.#loggedIn = false;
  }

  #use(watched: Watched): void {
    const before = this.#watched;
    this.#watched = watched;
    dropClient(before?.client ?? null);
    if (watched.hello) this.#take(this.#round, watched.hello);
  }

  async #readAsMonitor(seen: Seen, client: MongoClient): Promise<void> {
    const db = client.db('admin');
    try {
      const statusReply = await this.#bounded(db.command({ replSetGetStatus: 1 }));
      const status = readStatus(statusReply);
      const moved = seen.config === null || status.configVersion !== seen.config.version;
      if (moved || status.term !== seen.status?.term) {
        const reply = await this.#bounded(db.command({ replSetGetConfig: 1 }));
        seen.config = plain<ReplSetConfig>(reply['config'] as Document);
        const parameters = await this.#bounded(
          db.command({ getParameter: 1, featureCompatibilityVersion: 1 }),
        );
        seen.fcv = fcvOf(parameters);
        const id = replicaSetIdOf(seen.config);
        if (id !== null) this.#options.identified(id);
      }
      seen.status = status;
      seen.replication = await this.#replication.read(
        (name, command) => this.#bounded(client.db(name).command(command)),
        {
          status: statusReply,
          config: seen.config,
          isShard: this.#snapshot?.role === 'shardServer',
          now: this.#options.clock.now(),
        },
      );
      await this.#readFcv(seen, client);
      seen.indexBuilds = await this.#bounded(readIndexBuilds(client)).catch(() => seen.indexBuilds ?? []);
    } catch (failure) {
      const code = codeOf(failure);
      if (code === null) throw failure;
      // The user was dropped or its password changed. Other codes mean that there is no status to report.
      if (code === 13 || code === 18) {
        seen.authenticated = false;
        this.#logOut();
      }
      if (code === 94 || code === 93) seen.status = null;
    }
  }

  async #readAsRouterMonitor(seen: Seen, client: MongoClient): Promise<void> {
    try {
      seen.router = await readRouter((name, command) => this.#bounded(client.db(name).command(command)));
    } catch (failure) {
      if (codeOf(failure) === null) throw failure;
      seen.authenticated = false;
      seen.router = ROUTER_UNREACHED;
      this.#logOut();
    }
  }

  /** Polled rarely once the FCV equals the binary's release series. */
  async #readFcv(seen: Seen, client: MongoClient): Promise<void> {
    const now = this.#options.clock.now();
    const every = seen.fcv === seriesOf(seen.binaryVersion) ? FCV_EVERY : STATUS_CAP;
    if (seen.fcv !== null && now - this.#fcvAt < every) return;
    const parameters = await this.#bounded(
      client.db('admin').command({ getParameter: 1, featureCompatibilityVersion: 1 }),
    );
    seen.fcv = fcvOf(parameters);
    this.#fcvAt = now;
  }

  // ── facts ──────────────────────────────────────────────────────────────────────────────────────────────────────

  #combine(): void {
    const seen = this.#seen;
    if (!seen || !this.#whole) return;
    const { hello, status } = seen;
    this.#show({
      kind: 'reachable',
      binaryVersion: seen.binaryVersion,
      featureCompatibilityVersion: seen.fcv,
      initiated: hello.initiated,
      setName: hello.setName,
      replicaSetId: seen.config ? replicaSetIdOf(seen.config) : null,
      state: hello.state ?? status?.state ?? null,
      term: status?.term ?? null,
      // A router reports isWritablePrimary too.
      writablePrimary: seen.router === null && hello.writablePrimary,
      primary: knownPrimary(hello, status),
      peers: hello.initiated ? this.#settlePeers(status?.peers ?? []) : [],
      config: seen.config,
      ...(status?.tooStale && { tooStale: true }),
      ...(seen.replication === undefined ? {} : { replication: seen.replication }),
      initialSyncPercent: status?.initialSyncPercent ?? null,
      ...(status?.lastAppliedAt == null ? {} : { lastAppliedAt: status.lastAppliedAt }),
      authenticated: seen.authenticated,
      usersExist: seen.usersExist,
      ...(seen.indexBuilds?.length ? { indexBuilds: seen.indexBuilds } : {}),
      ...(seen.router === null ? {} : { router: seen.router }),
    });
  }

  #settlePeers(peers: readonly PeerFacts[]): readonly PeerFacts[] {
    const now = this.#options.clock.now();
    return peers.map((peer) => {
      const memory = this.#lags.get(peer.id) ?? { shown: null, doubtSince: null };
      const settled = settleLag(memory, peer.lagMillis, now);
      this.#lags.set(peer.id, settled);
      return { ...peer, lagMillis: settled.shown };
    });
  }

  #show(facts: DatabaseFacts | null): void {
    if (isDeepStrictEqual(facts, this.#facts)) return;
    this.#facts = facts;
    this.#pace = STATUS_FIRST;
    this.#options.changed();
  }

  // ── time ───────────────────────────────────────────────────────────────────────────────────────────────────────

  #bounded<T>(answer: Promise<T>, limit?: Millis): Promise<T> {
    return bounded(this.#options.clock, answer, limit);
  }
}

/** The FCV in effect, ignoring the `targetVersion` of a change in progress. */
function fcvOf(parameters: Document): string | null {
  const version = (parameters['featureCompatibilityVersion'] as { version?: unknown } | undefined)?.version;
  return typeof version === 'string' ? version : null;
}

const AUTHENTICATION_FAILED = 18;

const sameLogin = (a: Login, b: Login): boolean =>
  a.user === b.user && a.password.reveal() === b.password.reveal();
