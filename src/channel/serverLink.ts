/** The control plane's connection to one agent. */

import type { WebSocket } from 'ws';
import { type Clock, monotonicNow } from '../base/clock.ts';
import { asBelayError } from '../base/error.ts';
import type { Log } from '../base/log.ts';
import { hash } from '../base/rng.ts';
import type { Millis } from '../base/units.ts';
import { isAgentTooOld, OLDEST_AGENT } from '../protocol/agentVersion.ts';
import { offsetBetween } from '../protocol/clocks.ts';
import { type Claim, type DuplicateMark, machineFacts } from '../protocol/machines.ts';
import { object, text } from '../protocol/schema.ts';
import type { AgentChange } from './agents.ts';
import { readOperationFacts } from './facts.ts';
import {
  CLOSE,
  MAX_REQUESTS,
  PING_GROUPS,
  PINGS_MISSED,
  PREVIOUS_PROTOCOL_VERSION,
  PROTOCOL_VERSION,
  RIVAL_TIMEOUT,
} from './limits.ts';
import {
  type AgentMessage,
  decodeMessage,
  type Hello,
  type RenewedIdentity,
  type ServerMessage,
} from './protocol.ts';
import { type AskOptions, Requests } from './requests.ts';
import { type FullState, type HostEntry, readHello } from './serverState.ts';
import { decode, protocolError } from './wire.ts';

export interface LinkOptions {
  readonly host: string;
  readonly ws: WebSocket;
  readonly clock: Clock;
  readonly log: Log;
  readonly controlPlane: string;
  /** Called on the first message. It leads to `welcome`, `turnAway` or `end`. */
  readonly hello: (state: FullState) => void;
  /** Called in place of `hello` if the agent is too old. */
  readonly refused: (agentVersion: string) => void;
  /** Null once a newer connection has replaced this one. */
  readonly entry: () => HostEntry<AgentLink> | null;
  readonly changed: (changes: readonly AgentChange[]) => void;
  readonly renew: (csrPem: string) => Promise<RenewedIdentity>;
  readonly closed: () => void;
}

export class AgentLink {
  readonly pingGroup: number;
  readonly #options: LinkOptions;
  readonly #requests: Requests;
  /** The agent's uptime minus this process's, from its last message. A delay of that message only makes requests expire earlier. */
  #uptimeOffset: Millis | undefined;
  #missed = 0;
  /** When the first of the unanswered pings was sent, on the monotonic clock. */
  #pingedAt: Millis = 0;
  #greeted = false;
  /** The messages between the hello and the welcome. */
  #held: AgentMessage[] | null = null;
  #ended = false;
  #cancelHello: () => void = () => {};

  constructor(options: LinkOptions) {
    this.#options = options;
    this.pingGroup = hash(options.host) % PING_GROUPS;
    this.#requests = new Requests({
      send: (message) => this.#send(message),
      answer: (method, params) => this.#answer(method, params),
      clock: options.clock,
    });
    const { ws } = options;
    ws.on('message', (data) => this.#receive(String(data)));
    ws.on('pong', (data) => this.#readClock(String(data)));
    ws.on('ping', () => this.#alive());
    ws.on('error', (error) =>
      options.log.debug('agent connection', { host: options.host, error: error.message }),
    );
    ws.on('close', () => this.#closed());
  }

  expectHello(within: Millis): void {
    const { clock } = this.#options;
    this.#cancelHello = clock.at(clock.now() + within, () => this.end(CLOSE.protocol, 'hello timed out'));
  }

  ask(method: string, params: unknown, options: AskOptions): Promise<unknown> {
    if (this.#uptimeOffset === undefined) return this.#requests.ask(method, params, options);
    const expiresAt = monotonicNow(this.#options.clock) + this.#uptimeOffset + options.timeoutMillis;
    return this.#requests.ask(method, params, { ...options, expiresAt });
  }

  get hasEnded(): boolean {
    return this.#ended;
  }

  /** The agent's current claim, or null if it does not answer. An agent of 0.8.0 answers with an error. */
  async claimNow({ session }: Claim): Promise<Claim | null> {
    try {
      const reply = await this.ask('machine', {}, { timeoutMillis: RIVAL_TIMEOUT, unanswered: 'later' });
      return decode(machineFacts, reply, 'result');
    } catch (failure) {
      return this.#ended || asBelayError(failure).code === 'NoAnswer' ? null : { session };
    }
  }

  /** Called when this has become the host's active connection. */
  welcome(changes: readonly AgentChange[]): void {
    const { host, controlPlane, changed, log } = this.#options;
    this.#send({ t: 'welcome', v: PROTOCOL_VERSION, controlPlane });
    log.debug('agent connected', { host });
    const held = this.#held ?? [];
    this.#held = null;
    changed(changes);
    for (const message of held) this.#guarded(() => this.#handle(message));
    this.ping();
  }

  /** Ends the connection of a machine that is not the host. With a mark, its agent stops its members. */
  turnAway(mark?: DuplicateMark): void {
    if (mark !== undefined) this.#send({ t: 'duplicate', mark });
    this.end(CLOSE.replaced, 'another agent has the identity of this host');
  }

  /** Disconnects after `PINGS_MISSED` unanswered pings. */
  ping(): void {
    if (this.#missed >= PINGS_MISSED) {
      this.#options.ws.terminate();
      return;
    }
    if (this.#missed++ === 0) this.#pingedAt = monotonicNow(this.#options.clock);
    this.#options.ws.ping();
  }

  /** Closes with a reason; a peer that does not answer the close is cut off by the next pings. */
  end(code: number, reason: string): void {
    this.#options.ws.close(code, reason);
    // Fail pending requests now: the host may already have a new connection.
    this.#closed();
  }

  #alive(): void {
    this.#missed = 0;
    this.#options.entry()?.alive(this.#options.clock.now());
  }

  /** An agent answers each ping with an empty pong, and from 0.9.0 on with another that has its time. */
  #readClock(data: string): void {
    this.#alive();
    if (!/^\d{1,15}$/.test(data)) return;
    const { clock, entry, changed } = this.#options;
    const now = clock.now();
    const sent = now - (monotonicNow(clock) - this.#pingedAt);
    changed(entry()?.noteClock(offsetBetween(Number(data), sent, now), now) ?? []);
  }

  #receive(data: string): void {
    this.#alive();
    this.#guarded(() => {
      const message = decodeMessage(data) as AgentMessage;
      if (typeof message.uptime === 'number')
        this.#uptimeOffset = message.uptime - monotonicNow(this.#options.clock);
      if (this.#held === null) this.#handle(message);
      else if (this.#held.push(message) > MAX_REQUESTS * 8)
        throw protocolError('too many messages before the welcome');
    });
  }

  #guarded(handle: () => void): void {
    if (this.#ended) return;
    try {
      handle();
    } catch (failure) {
      const { message } = asBelayError(failure);
      this.#options.log.warn('agent message refused', { host: this.#options.host, error: message });
      this.end(CLOSE.protocol, message.slice(0, 120));
    }
  }

  #handle(message: AgentMessage): void {
    if (message.t === 'hello') this.#greet(message);
    else if (!this.#greeted) throw protocolError('the first message is not a hello');
    else if (message.t === 'report') this.#options.changed(this.#options.entry()?.change(message) ?? []);
    else if (message.t === 'operation') this.#operation(message);
    else this.#requests.take(message);
  }

  #operation(message: Extract<AgentMessage, { t: 'operation' }>): void {
    readOperationFacts(message.facts);
    const { id: operationId, clusterUid } = message;
    this.#options.changed([{ kind: 'operation', host: this.#options.host, operationId, clusterUid }]);
  }

  #greet(message: Hello): void {
    const { host, hello } = this.#options;
    if (message.host.name !== host) throw protocolError('host.name does not match the certificate');
    // The agent's version is checked first, because an old agent's protocol version and the rest of its hello may no longer be valid.
    const agentVersion = decode(text, message.host.agentVersion, 'host.agentVersion');
    if (isAgentTooOld(agentVersion)) {
      this.#options.refused(agentVersion);
      this.end(
        CLOSE.refused,
        `this agent is older than ${OLDEST_AGENT}; upgrade it, its members keep running`,
      );
      return;
    }
    if (message.v !== PROTOCOL_VERSION && message.v !== PREVIOUS_PROTOCOL_VERSION)
      throw protocolError(
        `protocol version ${message.v} is unknown; upgrade the control plane before its agents`,
      );
    const state = readHello(message);
    this.#cancelHello();
    this.#greeted = true;
    this.#held = [];
    hello(state);
  }

  async #answer(method: string, params: unknown): Promise<unknown> {
    if (method !== 'renew') throw protocolError('unknown method');
    const { csrPem } = decode(object({ csrPem: text }), params, 'renew');
    return this.#options.renew(csrPem);
  }

  #send(message: ServerMessage): void {
    this.#options.ws.send(JSON.stringify(message));
  }

  #closed(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#cancelHello();
    this.#requests.close();
    this.#options.closed();
  }
}
