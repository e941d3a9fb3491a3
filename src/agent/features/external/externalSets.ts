/** Inspects and changes a replica set over the network, for an adoption. */

import type { Db, Document } from 'mongodb';
import { readEffectiveSettings } from '../../../backup/effectiveSettings.ts';
import { readCollations } from '../../../backup/settings/collations.ts';
import type { Clock } from '../../../base/clock.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { readClients, readConnected, type SeenClients } from '../../../driver/clients.ts';
import { codeOf, isRouterReply, USER_NOT_FOUND, unless } from '../../../driver/command.ts';
import { readDataSize } from '../../../driver/dataSize.ts';
import { readExternalMember, servesClients } from '../../../driver/member.ts';
import { ReplicationMonitor } from '../../../driver/replication.ts';
import { readHello } from '../../../driver/replies.ts';
import { readOplogRange } from '../../../driver/statistics.ts';
import { type Client, type DirectClient, directClients } from '../../../protocol/clients.ts';
import type {
  ExternalCommand,
  ExternalMemberFacts,
  InspectRequest,
  SetDetails,
} from '../../../protocol/external.ts';
import type { CommandOutcome } from '../../../protocol/goalConfig.ts';
import { bounded } from '../../../system/clock.ts';
import { backgroundReading } from '../../core/database/backgroundReading.ts';
import type { Connection } from '../../core/database/commandContext.ts';
import { ClientPool, mayHaveHappened, type PeerEndpoint, refusal } from '../../core/database/mongo.ts';
import { connectionError } from '../../core/database/peers.ts';
import { runExternalBackupCommand } from '../backup/methods.ts';
import { reconfig, stepDown } from '../commands/members.ts';
import { setDefaultConcerns } from '../commands/restore.ts';
import { reconcileUsers } from '../commands/users.ts';
import { readStandalone } from './standalone.ts';

const MEMBER_TIMEOUT: Millis = 6 * SECOND;
/** Listing the connections of a busy member is expensive. */
const CLIENTS_KEPT: Millis = 10 * SECOND;
/** For a certificate that does not pass as a member's. */
const UNAUTHORIZED = 13;
const AUTHENTICATION_FAILED = 18;

type Report = Omit<ExternalMemberFacts, 'host'>;

const unreachable = (message: string, problem?: Report['problem']): Report => ({
  database: { kind: 'unreachable', message },
  ...(problem && { problem }),
});

const endpointOf = (peer: string, tls: InspectRequest['tls']): PeerEndpoint =>
  tls === undefined ? { peer, caPem: null } : { peer, caPem: tls.caPem, clientPem: tls.clientPem.reveal() };

export class ExternalSets {
  readonly #clock: Clock;
  readonly #clients: ClientPool;
  /** By the members that were compared. */
  readonly #direct = new Map<string, { readonly at: Millis; readonly found: readonly DirectClient[] }>();
  /** By member. */
  readonly #seen = new Map<string, SeenClients>();

  /** The directories that belong to the agent and its members. */
  readonly #ownPaths: () => readonly string[];

  constructor(clock: Clock, ownPaths: () => readonly string[] = () => []) {
    this.#ownPaths = ownPaths;
    this.#clock = clock;
    this.#clients = new ClientPool(clock);
  }

  close(): void {
    this.#clients.clear();
  }

  async inspect(request: InspectRequest): Promise<readonly ExternalMemberFacts[]> {
    const given = await this.#inspectAll(request, request.hosts);
    if (request.depth === 'connection' || request.depth === 'clients') return given;
    const listed = given.flatMap(({ database }) =>
      database.kind === 'reachable' ? (database.config?.members ?? []) : [],
    );
    const others = new Set(listed.map(({ host }) => host).filter((host) => !request.hosts.includes(host)));
    const all = [...given, ...(await this.#inspectAll(request, [...others]))];
    return request.directClients ? this.#withDirectClients(request, all) : all;
  }

  /** Adds nothing if a member cannot be read: the clients of the others would look direct. */
  async #withDirectClients(
    { login, tls }: InspectRequest,
    members: readonly ExternalMemberFacts[],
  ): Promise<readonly ExternalMemberFacts[]> {
    const now = this.#clock.now();
    for (const [key, { at }] of this.#direct)
      if (Math.abs(now - at) >= CLIENTS_KEPT) this.#direct.delete(key);
    // A seed may be another name for a member, so only the name in the configuration counts.
    const hosts = members.flatMap(({ host, database }) =>
      database.kind === 'reachable' &&
      servesClients(database) &&
      database.config?.members.some((row) => row.host === host)
        ? host
        : [],
    );
    const read = async (host: string): Promise<readonly [string, readonly Client[]]> => [
      host,
      await readConnected(this.#clients.get(endpointOf(host, tls), login).db('admin')),
    ];
    const key = hosts.toSorted().join();
    if (!this.#direct.has(key)) {
      const lists = await bounded(this.#clock, Promise.all(hosts.map(read)), MEMBER_TIMEOUT).catch(
        () => null,
      );
      if (lists !== null) this.#direct.set(key, { at: now, found: directClients(new Map(lists)) });
    }
    const found = this.#direct.get(key)?.found;
    return members.map((facts) =>
      found && hosts.includes(facts.host)
        ? { ...facts, directClients: found.filter(({ member }) => member === facts.host) }
        : facts,
    );
  }

  async run(
    { host, tls, command }: ExternalCommand,
    timeoutMillis: Millis,
    signal: AbortSignal,
  ): Promise<CommandOutcome> {
    const [clients, expired] = [new ClientPool(this.#clock), new AbortController()];
    const connection = {
      peer: endpointOf(host, tls),
      clients,
      signal: AbortSignal.any([signal, expired.signal]),
    };
    const attempt = dispatch(connection, command).catch(
      (failure: unknown): CommandOutcome =>
        mayHaveHappened(failure) || signal.aborted
          ? { kind: 'unknown', message: refusal(failure).message }
          : refusal(failure),
    );
    try {
      return await bounded(this.#clock, attempt, timeoutMillis);
    } catch {
      return { kind: 'unknown', message: `${command.kind} timed out after ${timeoutMillis} ms` };
    } finally {
      expired.abort();
      clients.clear();
    }
  }

  async #inspectAll(
    request: InspectRequest,
    hosts: readonly string[],
  ): Promise<readonly ExternalMemberFacts[]> {
    const inspectOne = async (host: string): Promise<readonly ExternalMemberFacts[]> => {
      const failure = await connectionError(host);
      if (failure === null && request.depth === 'connection' && !request.settings) return [];
      if (failure === null)
        return [await this.#withSettings(request, { host, ...(await this.#inspectMember(request, host)) })];
      const cause = failure.syscall === 'getaddrinfo' ? 'unresolved' : undefined;
      return [{ host, ...unreachable(failure.message, cause) }];
    };
    return (await Promise.all(hosts.map(inspectOne))).flat();
  }

  /** A failure leaves them out, and does not make the member count as unreachable. */
  async #withSettings(request: InspectRequest, facts: ExternalMemberFacts): Promise<ExternalMemberFacts> {
    const { host, database, details } = facts;
    const wanted = details !== undefined || request.settings === true;
    if (!wanted || database.kind !== 'reachable') return facts;
    const read = readEffectiveSettings(this.#clients.get(endpointOf(host, request.tls), request.login));
    const settings = await bounded(this.#clock, read, MEMBER_TIMEOUT).catch(() => null);
    if (settings === null) return facts;
    return details === undefined ? { ...facts, settings } : { ...facts, details: { ...details, settings } };
  }

  async #inspectMember(request: InspectRequest, host: string): Promise<Report> {
    const { login, tls } = request;
    const endpoint = endpointOf(host, tls);
    const seen: SeenClients = this.#seen.get(host) ?? new Map();
    if (request.depth === 'clients') this.#seen.set(host, seen);
    const attempt = (): Promise<Report> => {
      const admin = this.#clients.get(endpoint, login).db('admin');
      return request.standalone
        ? readServer(admin, host, this.#ownPaths(), this.#clock)
        : readMember(admin, request, this.#clock, seen);
    };
    const read = attempt().catch((failure: unknown) => {
      if (codeOf(failure) === AUTHENTICATION_FAILED || codeOf(failure) === USER_NOT_FOUND) {
        if (!request.standalone) return explainRejection(this.#clients.get(endpoint, null).db('admin'));
        this.#clients.discard(endpoint, login);
        return unreachable('it rejects the login', 'keyRejected');
      }
      // The connection may be from before a restart, or from when the member was an arbiter.
      if (codeOf(failure) !== UNAUTHORIZED && !mayHaveHappened(failure)) throw failure;
      this.#clients.discard(endpoint, login);
      return attempt();
    });
    try {
      return await bounded(this.#clock, read, MEMBER_TIMEOUT);
    } catch (failure) {
      // A client whose first connection failed never recovers.
      for (const as of [login, null]) this.#clients.discard(endpoint, as);
      return unreachable(refusal(failure).message);
    }
  }
}

function dispatch(connection: Connection, command: ExternalCommand['command']): Promise<CommandOutcome> {
  switch (command.kind) {
    case 'reconfig':
      return reconfig(connection, command);
    case 'stepDown':
      return stepDown(connection, command);
    case 'reconcileUsers':
      return reconcileUsers(connection, command);
    case 'setDefaultConcerns':
      return setDefaultConcerns(connection, command);
    default:
      return runExternalBackupCommand(connection, command);
  }
}

function wrongTopology(hello: Document): Report | null {
  if (isRouterReply(hello) || hello['configsvr'] !== undefined)
    return unreachable('it belongs to a sharded cluster', 'sharded');
  return readHello(hello).initiated === null ? unreachable('it is a standalone server', 'standalone') : null;
}

async function explainRejection(anonymous: Db): Promise<Report> {
  const topology = wrongTopology(await anonymous.command({ hello: 1 }));
  if (topology !== null) return topology;
  return (await unless([UNAUTHORIZED], anonymous.command({ getCmdLineOpts: 1 }))) === null
    ? unreachable('it rejects the key', 'keyRejected')
    : unreachable('it runs without authentication', 'noAuthentication');
}

const measureData = backgroundReading(
  async (client): Promise<Pick<SetDetails, 'dataBytes' | 'collation'>> => {
    // A server before 6.0 refuses, and must still be reported with its version.
    const collation = await readCollations(client).catch(() => null);
    return { dataBytes: await readDataSize(client.db('admin')), ...(collation && { collation }) };
  },
);

async function readMember(
  admin: Db,
  { depth, oplog }: InspectRequest,
  clock: Clock,
  seen: SeenClients,
): Promise<Report> {
  const hello = await admin.command({ hello: 1 });
  const topology = wrongTopology(hello);
  if (topology !== null) return topology;
  const ask = (name: string, command: Document): Promise<Document> => admin.client.db(name).command(command);
  const { database } = await readExternalMember(ask, hello, new ReplicationMonitor());
  if (hello['arbiterOnly'] === true) return { database };
  if (depth === 'clients') return { database, clients: await readClients(admin, hello['localTime'], seen) };
  const report = { database, ...(oplog && servesClients(database) && (await oplogOf(admin, hello))) };
  if (depth !== 'details' || !database.writablePrimary) return report;
  const { parsed } = await admin.command({ getCmdLineOpts: 1 });
  if (parsed?.sharding?.clusterRole !== undefined)
    return unreachable('it belongs to a sharded cluster', 'sharded');
  const data = await measureData(admin.client, clock);
  if (data === null) return { ...report, measuring: true };
  return { ...report, details: { ...(await readDetails(admin)), ...data } };
}

async function readServer(
  admin: Db,
  host: string,
  ownPaths: readonly string[],
  clock: Clock,
): Promise<Report> {
  const report = wrongTopology(await admin.command({ hello: 1 }));
  if (report?.problem !== 'standalone') return unreachable('it is not a standalone server');
  const standalone = await readStandalone(admin, host, ownPaths);
  if (standalone === null) return unreachable('the user lacks the role root', 'keyRejected');
  const data = await measureData(admin.client, clock);
  return { ...report, standalone, ...(data && { details: { ...(await readDetails(admin)), ...data } }) };
}

async function oplogOf(admin: Db, hello: Document): Promise<Pick<Report, 'oplog'>> {
  const { first, usedRatio } = await readOplogRange(admin.client);
  const readAt = hello['localTime'].getTime();
  // An entry has whole seconds, so only the next second is known to be complete.
  return Number.isNaN(first)
    ? {}
    : { oplog: { startsAt: (first + 1) * SECOND, readAt, usedRatio: usedRatio || 0 } };
}

const USERS_BY_MODE = [
  ['SCRAM-SHA-1', { db: { $ne: '$external' }, 'credentials.SCRAM-SHA-256': { $exists: false } }],
  ['X509', { db: '$external' }],
] as const;

async function readDetails(admin: Db): Promise<Omit<SetDetails, 'dataBytes'>> {
  const { tlsMode = 'disabled' } = await admin.command({ getParameter: 1, tlsMode: 1 });
  const requiredModes = await Promise.all(
    USERS_BY_MODE.map(async ([mode, filter]) => {
      const found = await admin.collection('system.users').findOne(filter, { projection: { _id: 1 } });
      return found === null ? [] : [{ mode, user: String(found._id) }];
    }),
  );
  return { tlsMode, requiredModes: requiredModes.flat() };
}
