/** The control plane's side of the channel: caches agent reports and sends requests. */

import type { X509Certificate } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Server } from 'node:https';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { type WebSocket, WebSocketServer } from 'ws';
import { type Clock, repeat } from '../base/clock.ts';
import { asBelayError, permanent } from '../base/error.ts';
import type { Log } from '../base/log.ts';
import type { Millis } from '../base/units.ts';
import { tooOldAgent } from '../protocol/agentVersion.ts';
import { externalMemberFacts } from '../protocol/external.ts';
import type { HostWarning } from '../protocol/facts.ts';
import {
  type Claim,
  chooseMachine,
  describeMachine,
  duplicateFinding,
  machineId,
} from '../protocol/machines.ts';
import { list, secretText } from '../protocol/schema.ts';
import { TUNNEL_POLL, tunnelReply } from '../protocol/tunnel.ts';
import type { AgentChange, Agents, HostReport, MemberRef, MemberReport } from './agents.ts';
import { isDedicatedHost } from './dedicatedHosts.ts';
import { Duplicates } from './duplicates.ts';
import {
  readMemberFacts,
  readOperationFacts,
  readOutcome,
  readServices,
  readStorageResult,
} from './facts.ts';
import {
  CLOSE,
  EFFECT_TIMEOUT,
  HELLO_TIMEOUT,
  INSPECTION_TIMEOUT,
  LOOK_TIMEOUT,
  MAX_MESSAGE,
  PING_GROUPS,
  PING_INTERVAL,
  REFUSAL_LIFETIME,
  RESPONSE_GRACE,
} from './limits.ts';
import { classifyHeartbeats } from './mongodErrors.ts';
import { type AgentAsk, encodeAsk, type RenewedIdentity } from './protocol.ts';
import { type AskOptions, disconnected } from './requests.ts';
import { isOutsideDates } from './serverIdentity.ts';
import { AgentLink } from './serverLink.ts';
import { type FullState, HostEntry } from './serverState.ts';
import { decode } from './wire.ts';

/** A client whose certificate was issued by the control-plane CA. */
export interface PeerIdentity {
  readonly certificate: X509Certificate;
  readonly commonName: string;
  /** The certificate is expired or not yet valid. That can hide other errors, so only the possession of the key is proven. */
  readonly expired?: boolean;
}

export interface AgentServerOptions {
  /** The host that the certificate identifies, or null to reject it. */
  readonly verifyHost: (peer: PeerIdentity) => string | null | Promise<string | null>;
  /** Like `verifyHost`, for an expired certificate. If absent, all expired certificates are rejected. */
  readonly verifyExpired?: (peer: PeerIdentity) => Promise<string | null>;
  /** Signs a connected host's new key; absent: this control plane renews no certificates. */
  readonly renew?: (host: string, csrPem: string, peer: PeerIdentity) => Promise<RenewedIdentity>;
  readonly clock: Clock;
  readonly log: Log;
  /** Name of this control plane, for the agents' logs. */
  readonly name?: string;
  /** Issues the marks of fenced requests, and checks an agent's last one before its reports are announced. */
  readonly marks?: { issue(): string | null; check(host: string, mark: string): void };
}

type AgentCall<Method extends keyof Agents> = NonNullable<Agents[Method]>;

interface Authenticated {
  readonly host: string;
  readonly peer: PeerIdentity;
}

export class AgentServer implements Agents {
  readonly #options: AgentServerOptions;
  readonly #sockets = new WebSocketServer({
    noServer: true,
    perMessageDeflate: false,
    maxPayload: MAX_MESSAGE,
    clientTracking: false,
  });
  readonly #entries = new Map<string, HostEntry<AgentLink>>();
  readonly #links = new Map<AgentLink, Authenticated>();
  readonly #refusals = new Map<string, { readonly version: string; readonly cancelExpiry: () => void }>();
  readonly #duplicates: Duplicates;
  readonly #listeners = new Set<(change: AgentChange) => void>();
  readonly #detach: (() => void)[] = [];
  #hosts: readonly HostReport[] | null = null;
  readonly #stopPings: () => void;
  #closed = false;

  constructor(options: AgentServerOptions) {
    this.#options = options;
    this.#duplicates = new Duplicates(options.clock, (host) => this.#hostChanged(host));
    let group = 0;
    this.#stopPings = repeat(options.clock, PING_INTERVAL / PING_GROUPS, () => {
      group = (group + 1) % PING_GROUPS;
      for (const link of this.#links.keys()) if (link.pingGroup === group) link.ping();
    });
  }

  /** Answers the WebSocket upgrades of a server that asks for client certificates (`requestCert`). */
  attachTo(server: Server): void {
    const upgrade = (request: IncomingMessage, socket: Duplex, head: Buffer): void => {
      if (new URL(request.url ?? '/', 'https://host').pathname !== '/agent/v1') return;
      void this.#upgrade(request, socket, head);
    };
    server.on('upgrade', upgrade);
    this.#detach.push(() => server.off('upgrade', upgrade));
  }

  // ── reports ────────────────────────────────────────────────────────────────────────────────────────────────────

  hosts(): readonly HostReport[] {
    this.#hosts ??= [...this.#entries.values()]
      .map((entry) => entry.report)
      .sort((a, b) => (a.facts.name < b.facts.name ? -1 : 1));
    return this.#hosts;
  }

  host(name: string): HostReport | null {
    return this.#entries.get(name)?.report ?? null;
  }

  mark(): string | null {
    return this.#options.marks?.issue() ?? null;
  }

  refusedVersion(host: string): string | undefined {
    return this.host(host)?.connected ? undefined : this.#refusals.get(host)?.version;
  }

  findings(host: string): readonly HostWarning[] {
    const entry = this.#entries.get(host);
    const kept = entry?.link ? entry.claim : null;
    const duplicates = this.#duplicates.of(host).map((other) => duplicateFinding(host, kept, other));
    return entry?.clockFinding ? [...duplicates, entry.clockFinding] : duplicates;
  }

  member(ref: MemberRef): MemberReport | null {
    return this.#entries.get(ref.host)?.member(ref.serviceId) ?? null;
  }

  onChange(listener: (change: AgentChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  // ── requests ───────────────────────────────────────────────────────────────────────────────────────────────────

  readonly publish: AgentCall<'publish'> = async ({ host, serviceId }, snapshot, fence, proviso = {}) => {
    await this.#effect(host, { method: 'publish', serviceId, snapshot, fence, proviso });
  };

  readonly run: AgentCall<'run'> = async ({ host, serviceId }, command, options) => {
    const ask: AgentAsk = { method: 'run', serviceId, command, ...options };
    try {
      return readOutcome(await this.#effect(host, ask, options.timeoutMillis + RESPONSE_GRACE));
    } catch (failure) {
      const error = asBelayError(failure);
      if (error.retry === 'unknown-outcome') return { kind: 'unknown', message: error.message };
      throw error;
    }
  };

  readonly startOperation: AgentCall<'startOperation'> = async (host, operation, fence) => {
    await this.#effect(host, { method: 'startOperation', operation, fence });
  };

  readonly operation: AgentCall<'operation'> = async (host, id, fence) =>
    readOperationFacts(await this.#look(host, { method: 'operation', id, ...(fence && { fence }) }));

  readonly preflight: AgentCall<'preflight'> = async (host, inputs) =>
    readOperationFacts(await this.#look(host, { method: 'preflight', inputs }));

  readonly storage: AgentCall<'storage'> = async (host, command, options) => {
    const ask: AgentAsk = { method: 'storage', command, ...options };
    return readStorageResult(await this.#look(host, ask, options.timeoutMillis + RESPONSE_GRACE));
  };

  readonly inspectExternal: AgentCall<'inspectExternal'> = async (host, request) => {
    const reply = await this.#look(host, { method: 'inspectExternal', request }, INSPECTION_TIMEOUT);
    return decode(list(externalMemberFacts), reply, 'result').map(classifyHeartbeats);
  };

  readonly runExternal: AgentCall<'runExternal'> = async (host, request, options) => {
    const ask: AgentAsk = { method: 'runExternal', request, ...options };
    return readOutcome(await this.#effect(host, ask, options.timeoutMillis + RESPONSE_GRACE));
  };

  readonly observe: AgentCall<'observe'> = (ref) =>
    this.#look(ref.host, { method: 'observe', serviceId: ref.serviceId }).then(readMemberFacts);

  readonly services: AgentCall<'services'> = async (host) =>
    readServices(await this.#look(host, { method: 'services' }));

  readonly monitor: AgentCall<'monitor'> = (host, query) => this.#look(host, { method: 'monitor', query });

  readonly tunnel: AgentCall<'tunnel'> = async (host, request) =>
    decode(tunnelReply, await this.#effect(host, { method: 'tunnel', request }, 2 * TUNNEL_POLL), 'result');

  readonly certificateFile: AgentCall<'certificateFile'> = async (host, path) =>
    decode(secretText, await this.#look(host, { method: 'certificateFile', path }), 'file');

  /** Has the host look for these Percona releases in its installation sources. */
  async expectReleases(host: string, versions: readonly string[]): Promise<void> {
    await this.#look(host, { method: 'expectReleases', versions });
  }

  /** Resolves when the agent has renewed its certificate and trust bundle. */
  async renewIdentity(host: string): Promise<void> {
    await this.#look(host, { method: 'renewIdentity' }, EFFECT_TIMEOUT);
  }

  #effect(host: string, ask: AgentAsk, timeoutMillis: Millis = EFFECT_TIMEOUT): Promise<unknown> {
    return this.#ask(host, ask, { timeoutMillis, unanswered: 'unknown-outcome' });
  }

  #look(host: string, ask: AgentAsk, timeoutMillis: Millis = LOOK_TIMEOUT): Promise<unknown> {
    return this.#ask(host, ask, { timeoutMillis, unanswered: 'later' });
  }

  #ask(host: string, ask: AgentAsk, options: AskOptions): Promise<unknown> {
    const link = this.#entries.get(host)?.link;
    if (!link) return Promise.reject(disconnected(host));
    const fence = 'fence' in ask ? ask.fence : undefined;
    const mark = fence && this.#options.marks?.issue();
    const { method, params } = encodeAsk({ ...ask, ...(mark && { fence: { ...fence, mark } }) });
    return link.ask(method, params, options);
  }

  // ── connections ────────────────────────────────────────────────────────────────────────────────────────────────

  async #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> {
    // An unhandled socket error would end the process.
    const ignore = (): void => {};
    socket.on('error', ignore);
    const client = await this.#identify(request.socket as TLSSocket);
    if (client === null || this.#closed) {
      socket.end('HTTP/1.1 401 Unauthorized\r\nConnection: close\r\nContent-Length: 0\r\n\r\n');
      return;
    }
    this.#sockets.handleUpgrade(request, socket, head, (ws) => {
      socket.off('error', ignore);
      this.#welcome(client, ws);
    });
  }

  async #identify(socket: TLSSocket): Promise<Authenticated | null> {
    const expired = isOutsideDates(socket.authorizationError);
    if (!socket.authorized && !(expired && this.#options.verifyExpired)) return null;
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) return null;
    const commonName = /^CN=(.+)$/m.exec(certificate.subject)?.[1] ?? '';
    try {
      const peer = { certificate, commonName, expired };
      const host = await this.#hostOf(peer);
      return host === null ? null : { host, peer };
    } catch (failure) {
      this.#options.log.warn('agent refused', { commonName, error: asBelayError(failure).message });
      return null;
    }
  }

  async #hostOf(peer: PeerIdentity): Promise<string | null> {
    const { verifyHost, verifyExpired } = this.#options;
    return (peer.expired ? verifyExpired : verifyHost)?.(peer) ?? null;
  }

  /** Verifies a host's open connections again and closes those whose certificate was revoked. */
  reauthenticate(host: string): void {
    for (const [link, client] of this.#links) if (client.host === host) void this.#verify(link, client);
  }

  async #verify(link: AgentLink, { host, peer }: Authenticated): Promise<void> {
    try {
      if ((await this.#hostOf(peer)) !== host) link.end(CLOSE.refused, 'the certificate was revoked');
    } catch {
      link.end(CLOSE.shutdown, 'the certificate could not be verified');
    }
  }

  #welcome({ host, peer }: Authenticated, ws: WebSocket): void {
    const { clock, log, name = 'belay', renew } = this.#options;
    const link: AgentLink = new AgentLink({
      host,
      ws,
      clock,
      log,
      controlPlane: name,
      hello: (state) =>
        void this.#arrive(host, link, state).catch((failure: unknown) => {
          log.warn('agent refused', { host, error: asBelayError(failure).message });
          link.end(CLOSE.shutdown, 'the hello could not be handled');
        }),
      refused: (version) => this.#refuse(host, version),
      entry: () => this.#current(host, link),
      changed: (changes) => this.#emit(changes),
      renew: (csrPem) => {
        if (!renew) throw permanent('Unsupported', 'this control plane cannot renew certificates');
        return renew(host, csrPem, peer);
      },
      closed: () => this.#leave(host, link),
    });
    this.#links.set(link, { host, peer });
    // A revocation during the upgrade did not find this link.
    void this.#verify(link, { host, peer });
    link.expectHello(HELLO_TIMEOUT);
  }

  #refuse(host: string, version: string): void {
    const { clock, log } = this.#options;
    const isKnown = this.#refusals.get(host)?.version === version;
    this.#dropRefusal(host);
    const cancelExpiry = clock.at(clock.now() + REFUSAL_LIFETIME, () => {
      this.#dropRefusal(host);
      this.#emit([{ kind: 'host', host }]);
    });
    this.#refusals.set(host, { version, cancelExpiry });
    if (isKnown) return;
    const { message, fix } = tooOldAgent(host, version);
    log.warn(message, { fix });
    this.#emit([{ kind: 'host', host }]);
  }

  #dropRefusal(host: string): void {
    this.#refusals.get(host)?.cancelExpiry();
    this.#refusals.delete(host);
  }

  /** Asks the host's connected agent first, if there is one. No report of the new connection counts until then. */
  async #arrive(host: string, link: AgentLink, state: FullState): Promise<void> {
    const entry = this.#entries.get(host);
    const older = entry?.link ?? null;
    const client = older && this.#links.get(older);
    // A new join has revoked the key of the host's earlier machine.
    if (older && client) await this.#verify(older, client);
    // The platform runs one pod or runtime of a name, and each start of one revokes the earlier key.
    const connected = entry && older && !isDedicatedHost(host) ? await older.claimNow(entry.claim) : null;
    if (link.hasEnded) return;
    const current = this.#entries.get(host)?.link ?? null;
    if (current !== older) return this.#arrive(host, link, state);
    const { claim } = state;
    const choice = chooseMachine(claim, connected, this.#duplicates.of(host));
    if (choice.kind === 'admit') return this.#join(host, link, state);
    if (choice.kind === 'refuse' || older === null || connected === null)
      return this.#turnAway(host, link, claim);
    if (choice.kept === 'connected') return this.#turnAway(host, link, claim, connected);
    this.#turnAway(host, older, connected, claim);
    this.#join(host, link, state);
  }

  /** With `kept`, the machine stops its members. */
  #turnAway(host: string, link: AgentLink, claim: Claim, kept?: Claim): void {
    const isKnown = this.#duplicates.of(host).some((other) => machineId(other) === machineId(claim));
    const mark = kept && {
      lostTo: machineId(kept),
      message: `this machine is a duplicate of host ${host}; Belay uses ${describeMachine(kept)}`,
    };
    if (!isKnown)
      this.#options.log.warn('a second agent has the identity of a host', {
        host,
        ignored: describeMachine(claim),
      });
    if (!('hasSuccessor' in claim))
      this.#duplicates.note(host, { ...claim, ...(mark && { lostTo: mark.lostTo }) });
    link.turnAway(mark);
    this.#hostChanged(host);
  }

  #hostChanged(host: string): void {
    this.#emit([{ kind: 'host', host }, ...(this.#entries.get(host)?.memberChanges() ?? [])]);
  }

  #join(host: string, link: AgentLink, state: FullState): void {
    this.#duplicates.drop(host, state.claim);
    this.#dropRefusal(host);
    if (state.mark !== undefined) this.#options.marks?.check(host, state.mark);
    let entry = this.#entries.get(host);
    if (!entry) {
      entry = new HostEntry<AgentLink>(state.host);
      this.#entries.set(host, entry);
      this.#hosts = null;
    }
    const older = entry.link;
    const changes = entry.hello(state, link, this.#options.clock.now());
    older?.end(CLOSE.replaced, 'replaced by a newer connection');
    link.welcome(changes);
  }

  #current(host: string, link: AgentLink): HostEntry<AgentLink> | null {
    const entry = this.#entries.get(host);
    return entry?.link === link ? entry : null;
  }

  #leave(host: string, link: AgentLink): void {
    this.#links.delete(link);
    const entry = this.#current(host, link);
    if (!entry) return;
    entry.detach();
    this.#emit([{ kind: 'host', host }, ...entry.memberChanges()]);
  }

  /** Closes a host's connection and forgets it, after its Host object was deleted. */
  forget(host: string): void {
    this.#dropRefusal(host);
    const entry = this.#entries.get(host);
    if (!entry) return;
    this.#entries.delete(host);
    this.#hosts = null;
    entry.link?.end(CLOSE.refused, 'the host was removed');
    this.#emit([{ kind: 'host', host }]);
  }

  #emit(changes: readonly AgentChange[]): void {
    if (this.#closed) return;
    for (const change of changes) {
      for (const listener of this.#listeners) {
        try {
          listener(change);
        } catch (failure) {
          this.#options.log.error('a listener of agent changes failed', {
            error: asBelayError(failure).message,
          });
        }
      }
    }
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#stopPings();
    this.#duplicates.clear();
    for (const host of this.#refusals.keys()) this.#dropRefusal(host);
    for (const detach of this.#detach) detach();
    for (const link of this.#links.keys()) link.end(CLOSE.shutdown, 'control plane shutting down');
    this.#links.clear();
    this.#sockets.close();
  }
}
