/** Connections to this host's own members over loopback, and to their peers, with the official driver. */

import { connect } from 'node:net';
import { createSecureContext, type SecureContext } from 'node:tls';
import { type Document, MongoClient, type MongoClientOptions, MongoServerError } from 'mongodb';
import type { Clock } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import { Secret } from '../../../base/secret.ts';
import { HOUR, type Millis } from '../../../base/units.ts';
import { sendsCertificate } from '../../../model/mongodb/clusterAuth.ts';
import { parseKeyfile } from '../../../model/mongodb/keyfile.ts';
import type { Login, MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { NoResponse } from '../../../system/clock.ts';
import { CLIENT_IDLE, CONTEXTS_KEPT } from '../limits.ts';
import { forgoExemption, type Source, sourceFor } from './exemption.ts';
import { type Refusal, refused } from './refusals.ts';

/** Where a member listens; TLS exactly when the config it runs with says so. */
export interface Endpoint extends Tls {
  readonly port: number;
}

interface Tls {
  readonly caPem: string | null;
  /** The key and certificate to present. */
  readonly clientPem?: string;
  /** Accepts any server certificate. */
  readonly unverified?: true;
}

/** The key and certificate with which the member connects to others. */
export const outgoingCertificate = (config: MemberGoalConfig): Secret<string> =>
  config.clusterPem ?? config.certificatePem;

export const clientCertificate = (config: MemberGoalConfig): Pick<Tls, 'clientPem'> =>
  config.mutualTls ? { clientPem: outgoingCertificate(config).reveal() } : {};

export const endpointOf = (config: MemberGoalConfig): Endpoint => ({
  port: config.port,
  caPem: config.tlsMode === 'disabled' ? null : config.caPem,
  ...clientCertificate(config),
});

/** Another member of the replica set, as `host:port`. */
export interface PeerEndpoint extends Tls {
  readonly peer: string;
}

/** The member itself or, with an address, one of its peers, which may be one TLS mode behind. */
export function memberEndpoint(config: MemberGoalConfig, peer?: string): Endpoint | PeerEndpoint {
  const local = endpointOf(config);
  return peer ? { ...local, peer, caPem: config.tlsMode === 'allowTLS' ? null : local.caPem } : local;
}

export function keysOf({ keyFile }: MemberGoalConfig): readonly string[] {
  const keys = parseKeyfile(keyFile.reveal());
  return keys.ok ? keys.value : [keyFile.reveal().trim()];
}

/** A login with these names has a key and certificate in place of its password. */
const MEMBER_CERTIFICATE = { user: '__system', db: '$external' } as const;

const isCertificate = ({ user, db }: Login): boolean =>
  user === MEMBER_CERTIFICATE.user && db === MEMBER_CERTIFICATE.db;

/**
 * The credentials that the member sends to its peers: its certificate or its key. Its own process accepts every key of
 * its config. Late in a rotation, a peer accepts only the second, which the next `attempt` uses.
 */
export function internalLogin(config: MemberGoalConfig, attempt = 0): Login {
  if (sendsCertificate(config.clusterAuthMode))
    return { ...MEMBER_CERTIFICATE, password: outgoingCertificate(config) };
  const keys = keysOf(config);
  return { user: '__system', db: 'local', password: new Secret(keys[attempt % keys.length] ?? '') };
}

/** Nothing here waits long: the process is on this machine. */
const SELECTION: Millis = 3_000;
/** For practical purposes never: a streaming monitor needs no regular checks, and nobody else should pay for any. */
const NEVER: Millis = 24 * HOUR;

/** Called with every hello the server pushes, and once when the stream breaks. */
export interface HelloStream {
  readonly hello: (reply: Document) => void;
  readonly broken: (failure: Error) => void;
}

/**
 * A client for one member. It costs next to nothing while idle: no regular checks, and connections that close when
 * unused. With a stream the driver's monitor holds one connection on which the server pushes a hello whenever something
 * changes. The certificate must come from our authority; its names are not checked on loopback, since SCRAM proves both
 * sides.
 */
export function openClient(
  endpoint: Endpoint | PeerEndpoint,
  login: Login | null,
  stream: HelloStream | null = null,
): MongoClient {
  const clientPem = login && isCertificate(login) ? login.password.reveal() : endpoint.clientPem;
  const options: MongoClientOptions = {
    appName: 'belay-agent',
    directConnection: true,
    serverMonitoringMode: stream === null ? 'poll' : 'stream',
    heartbeatFrequencyMS: NEVER,
    serverSelectionTimeoutMS: SELECTION,
    connectTimeoutMS: SELECTION,
    minPoolSize: 0,
    maxPoolSize: 2,
    maxIdleTimeMS: CLIENT_IDLE,
    retryReads: false,
    retryWrites: false,
    ...(endpoint.caPem === null
      ? {}
      : {
          tls: true,
          secureContext: secureContextOf(endpoint.caPem, clientPem),
          ...(endpoint.unverified ? { tlsAllowInvalidCertificates: true } : {}),
          ...('peer' in endpoint ? {} : { checkServerIdentity: () => undefined }),
        }),
    ...(login && authOptions(login)),
    ...(!('peer' in endpoint) && sourceFor(endpoint.port)),
  };
  const address = 'peer' in endpoint ? endpoint.peer : `127.0.0.1:${endpoint.port}`;
  const client = new MongoClient(`mongodb://${address}/`, options);
  if (stream !== null) {
    client.on('serverHeartbeatSucceeded', (event) => stream.hello(event.reply));
    client.on('serverHeartbeatFailed', (event) => stream.broken(event.failure));
  }
  return client;
}

const authOptions = (login: Login): MongoClientOptions =>
  isCertificate(login)
    ? { authMechanism: 'MONGODB-X509' }
    : { auth: { username: login.user, password: login.password.reveal() }, authSource: login.db };

const contexts = new Map<string, SecureContext>();

/** One TLS context for all members under one CA. Otherwise each connection would keep a parsed copy of it. */
export function secureContextOf(caPem: string, clientPem: string | undefined): SecureContext {
  const id = caPem + (clientPem ?? '');
  let context = contexts.get(id);
  if (!context) {
    if (contexts.size >= CONTEXTS_KEPT) contexts.clear();
    context = createSecureContext({ ca: caPem, key: clientPem, cert: clientPem });
    contexts.set(id, context);
  }
  return context;
}

function accepts(port: number, source: Source): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port, timeout: SELECTION, ...source });
    const end = (answer: boolean): void => {
      socket.destroy();
      resolve(answer);
    };
    socket.once('connect', () => end(true));
    socket.once('timeout', () => end(false));
    socket.once('error', () => end(false));
  });
}

/** Whether anybody listens on this port of the machine; far cheaper than a driver's attempt. */
export async function listens(port: number): Promise<boolean> {
  const source = sourceFor(port);
  if (await accepts(port, source)) return true;
  if (source.localAddress === undefined || !(await accepts(port, {}))) return false;
  // The server has just begun to listen, or a firewall admits only 127.0.0.1.
  if (!(await accepts(port, source))) forgoExemption(port);
  return true;
}

/** Closes without waiting: sockets of a dead server must not hold anything up. */
export function dropClient(client: MongoClient | null): void {
  client?.close().catch(() => {});
}

// ── clients for commands ───────────────────────────────────────────────────────────────────────────────────────────

interface Kept {
  readonly client: MongoClient;
  cancel: () => void;
}

const keyOf = (endpoint: Endpoint | PeerEndpoint, login: Login | null): string =>
  JSON.stringify([endpoint, login && [login.user, login.db, login.password.reveal()]]);

/** One member's clients by login, reused and closed when idle. */
export class ClientPool {
  readonly #clock: Clock;
  readonly #kept = new Map<string, Kept>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get(endpoint: Endpoint | PeerEndpoint, login: Login | null): MongoClient {
    const key = keyOf(endpoint, login);
    const kept = this.#kept.get(key) ?? { client: this.#open(key, endpoint, login), cancel: () => {} };
    this.#keep(key, kept);
    return kept.client;
  }

  /** The next `get` opens a new client. This one closes when idle, because closing it now would fail the requests that share it. */
  retire(client: MongoClient): void {
    const [key, kept] = this.#kept.entries().find(([, each]) => each.client === client) ?? [];
    if (key === undefined || kept === undefined) return;
    this.#kept.delete(key);
    this.#keep(crypto.randomUUID(), kept);
  }

  discard(endpoint: Endpoint | PeerEndpoint, login: Login | null): void {
    this.#drop(keyOf(endpoint, login));
  }

  /** The process ended or changed its mode: nothing of the old connections is any use. */
  clear(): void {
    for (const key of [...this.#kept.keys()]) this.#drop(key);
  }

  /** The driver closes a client whose first connection fails, and then refuses every command on it. */
  #open(key: string, endpoint: Endpoint | PeerEndpoint, login: Login | null): MongoClient {
    const client = openClient(endpoint, login);
    client.once('topologyClosed', () => {
      if (this.#kept.get(key)?.client === client) this.#drop(key);
    });
    return client;
  }

  #keep(key: string, kept: Kept): void {
    this.#kept.set(key, kept);
    kept.cancel();
    kept.cancel = this.#clock.at(this.#clock.now() + CLIENT_IDLE, () => this.#drop(key));
  }

  #drop(key: string): void {
    const kept = this.#kept.get(key);
    this.#kept.delete(key);
    kept?.cancel();
    dropClient(kept?.client ?? null);
  }
}

// ── what went wrong ────────────────────────────────────────────────────────────────────────────────────────────────

/** The server's or driver's failure as an outcome. The driver's messages hold no credentials. */
export function refusal(failure: unknown): Refusal {
  if (failure instanceof MongoServerError) {
    const code = typeof failure.code === 'number' ? failure.code : 0;
    return refused(code, failure.codeName ?? `Location${code}`, failure.errmsg ?? failure.message);
  }
  const { name, message } = failure instanceof Error ? failure : { name: 'Error', message: String(failure) };
  return {
    kind: 'refused',
    code: null,
    codeName: name,
    message,
    class: isDriverError(name) || asBelayError(failure).code === 'AgentStopping' ? 'transient' : 'permanent',
  };
}

/** Everything the driver itself raises about connections, selection and time. */
const isDriverError = (name: string): boolean => /^Mongo|^AbortError$|^PoolCleared/.test(name);

/** What the driver raises before it has a connection to send on. */
const NEVER_SENT = new Set([
  'MongoServerSelectionError',
  'MongoTopologyClosedError',
  'MongoNotConnectedError',
  'MongoWaitQueueTimeoutError',
]);

/** The failure is the passing of time, and not an answer of the server or the kernel. */
export const isTimeout = (failure: unknown): boolean =>
  failure instanceof NoResponse || (failure instanceof Error && /Timeout|ServerSelection/.test(failure.name));

/** No answer came back for something that was sent: it may have happened. */
export const mayHaveHappened = (failure: unknown): boolean =>
  !(failure instanceof MongoServerError) &&
  failure instanceof Error &&
  !NEVER_SENT.has(failure.name) &&
  isDriverError(failure.name);
