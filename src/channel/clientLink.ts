/** An agent's connection to one control plane. */

import { WebSocket } from 'ws';
import { backoff } from '../base/backoff.ts';
import { monotonicNow, repeat } from '../base/clock.ts';
import { asBelayError, BelayError } from '../base/error.ts';
import type { Millis } from '../base/units.ts';
import type { Fence } from '../engine/store.ts';
import { lookupFailure, sharedLookup } from '../net/lookup.ts';
import { CORRECT_CLOCK } from '../protocol/clocks.ts';
import type { MachineFacts } from '../protocol/machines.ts';
import { object, text } from '../protocol/schema.ts';
import type { AgentIdentity, ConnectOptions } from './clientOptions.ts';
import {
  BACKPRESSURE,
  BACKPRESSURE_RETRY,
  CLOSE,
  LOOK_TIMEOUT,
  MAX_MESSAGE,
  PING_INTERVAL,
  PINGS_MISSED,
  PROTOCOL_VERSION,
  RECONNECT_CAP,
  RECONNECT_FIRST,
  REPLACED_WAIT,
  REPORT_DELAY,
} from './limits.ts';
import {
  type AgentAsk,
  type AgentMessage,
  decodeAsk,
  decodeMessage,
  type RenewedIdentity,
  type ServerMessage,
} from './protocol.ts';
import { disconnected, Requests } from './requests.ts';
import { checkControlPlaneIdentity, isOutsideDates } from './serverIdentity.ts';
import { timelineOfMark } from './storeMark.ts';
import { decode } from './wire.ts';

export class ControlPlaneLink {
  readonly url: string;
  ready = false;
  readonly #session: string;
  readonly #options: ConnectOptions;
  readonly #dirty = new Set<string>();
  #hostDirty = false;
  #ws: WebSocket | null = null;
  #requests: Requests | null = null;
  #attempts = 0;
  #received = false;
  #closed = false;
  /** The causes of failed connections that were logged since the last successful one. */
  readonly #loggedFailures = new Set<string>();
  #welcomed = false;
  /** The machine's facts in the last hello. */
  #presented: MachineFacts | undefined;
  #flushing = false;
  /** The timeline of the last mark that this control plane has sent. */
  #timeline = 0;
  #cancelReconnect: () => void = () => {};
  #cancelWatch: () => void = () => {};
  #cancelFlush: () => void = () => {};

  constructor(url: string, session: string, options: ConnectOptions) {
    this.url = url;
    this.#session = session;
    this.#options = options;
    options.fences.onSuccessor(() => this.#presentMark());
  }

  open(): void {
    if (this.#closed) return;
    const ws = new WebSocket(channelUrl(this.url), tlsOptions(this.#options.identity()));
    this.#ws = ws;
    this.#requests = new Requests({
      send: (message) => this.#write(message),
      answer: (method, params, expiresAt) => this.#answer(decodeAsk(method, params), expiresAt),
      clock: this.#options.clock,
    });
    ws.on('open', () => this.#greet());
    ws.on('message', (data) => this.#receive(String(data)));
    ws.on('ping', () => {
      this.#alive();
      // This follows the automatic pong, and tells the control plane the host's time.
      ws.pong(String(this.#options.clock.now()));
    });
    ws.on('pong', () => this.#alive());
    ws.on('error', (error) => this.#logFailure(error));
    ws.on('close', (code, reason) => this.#lost(ws, code, String(reason)));
  }

  memberChanged(serviceId: string): void {
    if (!this.ready) return;
    this.#dirty.add(serviceId);
    this.#flushSoon(REPORT_DELAY);
  }

  hostChanged(): void {
    if (!this.ready) return;
    this.#hostDirty = true;
    this.#flushSoon(REPORT_DELAY);
  }

  /** Dropped while disconnected: the next hello or reply carries the full state. */
  send(message: AgentMessage): void {
    if (this.ready) this.#write(message);
  }

  async renew(csrPem: string): Promise<RenewedIdentity> {
    if (!this.ready || !this.#requests) throw disconnected();
    const answer = await this.#requests.ask(
      'renew',
      { csrPem },
      { timeoutMillis: LOOK_TIMEOUT, unanswered: 'later' },
    );
    return decode(object({ certificatePem: text, caPem: text }), answer, 'renew');
  }

  reconnect(): void {
    if (this.ready) this.#ws?.terminate();
    else if (this.#ws?.readyState === WebSocket.CLOSED) {
      this.#cancelReconnect();
      this.open();
    }
  }

  close(): void {
    this.#closed = true;
    this.#reset();
    this.#ws?.close(1000, 'agent shutting down');
    // Do not wait for a dead peer's close handshake.
    this.#ws?.terminate();
  }

  // ── connection ─────────────────────────────────────────────────────────────────────────────────────────────────

  #greet(): void {
    const { state, fences, machine } = this.#options;
    this.#presented = machine?.facts();
    this.#dirty.clear();
    this.#hostDirty = false;
    this.ready = true;
    this.#write({
      t: 'hello',
      v: PROTOCOL_VERSION,
      session: this.#session,
      ...(this.#presented && { machine: this.#presented }),
      host: state.host(),
      members: state.members(),
      ...(fences.mark !== null && { mark: fences.mark }),
    });
    this.#watch();
  }

  /**
   * Reconnects to this control plane if the host has a newer mark, because a control plane learns of its
   * successor from the mark in a hello.
   */
  #presentMark(): void {
    if (this.ready && this.#timeline < timelineOfMark(this.#options.fences.mark)) this.#ws?.terminate();
  }

  #logFailure(failure: NodeJS.ErrnoException): void {
    const { log } = this.#options;
    const { url } = this;
    // A name with several addresses fails without a message.
    const error = lookupFailure(new URL(url).hostname, failure) ?? (failure.message || String(failure.code));
    if (this.ready || this.#closed || this.#loggedFailures.has(error)) {
      log.debug('control plane', { url, error });
      return;
    }
    this.#loggedFailures.add(error);
    const fix = 'if the host was deleted, start the agent with a new join token';
    if (isUnauthorized(failure))
      log.warn('the control plane rejects the certificate of this host', { url, fix });
    else if (isOutsideDates(failure.code))
      log.warn("by this host's clock, the control plane's certificate is not valid", {
        url,
        error,
        fix: CORRECT_CLOCK,
      });
    else log.warn('cannot connect to the control plane', { url, error });
  }

  #lost(ws: WebSocket, code: number, reason: string): void {
    if (ws !== this.#ws || this.#closed) return;
    const { log } = this.#options;
    if (code === CLOSE.protocol && !this.#welcomed) {
      const { host } = this.#options.identity();
      const fix =
        this.#options.state.host().name === host
          ? 'if it is of an earlier release than this agent, upgrade it; the members keep running'
          : `start the agent with --name ${host}, under which this host has joined`;
      log.warn('the control plane refuses the report of this agent', { url: this.url, reason, fix });
    } else if (this.ready) log.warn('control plane lost', { url: this.url, code, reason });
    this.#reset();
    const wait = this.#backoff(code);
    const { clock } = this.#options;
    this.#cancelReconnect = clock.at(clock.now() + wait, () => this.open());
  }

  #backoff(code: number): Millis {
    const random = this.#options.random ?? Math.random;
    if (code === CLOSE.replaced || code === CLOSE.refused) return REPLACED_WAIT;
    const wait = backoff(++this.#attempts, RECONNECT_FIRST, RECONNECT_CAP);
    return wait * (0.5 + random() / 2);
  }

  #reset(): void {
    this.ready = false;
    this.#welcomed = false;
    this.#flushing = false;
    this.#cancelReconnect();
    this.#cancelWatch();
    this.#cancelFlush();
    this.#requests?.close();
    this.#requests = null;
  }

  /** Pings only after a silent interval, and disconnects after `PINGS_MISSED` of them. */
  #watch(): void {
    let silent = 0;
    this.#received = true;
    this.#cancelWatch = repeat(this.#options.clock, PING_INTERVAL, () => {
      silent = this.#received ? 0 : silent + 1;
      this.#received = false;
      if (silent > PINGS_MISSED) this.#ws?.terminate();
      else if (silent > 0) this.#ws?.ping();
    });
  }

  #alive(): void {
    this.#received = true;
  }

  // ── messages ───────────────────────────────────────────────────────────────────────────────────────────────────

  #receive(data: string): void {
    this.#alive();
    try {
      const message = decodeMessage(data) as ServerMessage;
      if (message.t === 'welcome') {
        this.#attempts = 0;
        this.#welcomed = true;
        this.#loggedFailures.clear();
        this.#options.log.info('connected', { url: this.url, controlPlane: message.controlPlane });
        if (this.#presented) this.#options.machine?.admitted(this.#presented);
        this.#options.onConnected?.(this.url);
      } else if (message.t === 'duplicate') this.#options.machine?.markDuplicate(message.mark);
      else this.#requests?.take(message);
    } catch (failure) {
      this.#options.log.warn('control plane message refused', { error: asBelayError(failure).message });
      this.#ws?.close(CLOSE.protocol, 'invalid message');
    }
  }

  async #answer(ask: AgentAsk, expiresAt: Millis | undefined): Promise<unknown> {
    const { handlers, fences, clock } = this.#options;
    if ('fence' in ask && ask.fence?.mark !== undefined) this.#timeline = timelineOfMark(ask.fence.mark);
    const refuseIfExpired = (): void => {
      // The outcome of the step stays unknown, because an earlier request for it may have been carried out.
      if (expiresAt !== undefined && monotonicNow(clock) > expiresAt)
        throw new BelayError('RequestExpired', 'the request expired before the agent could carry it out', {
          retry: 'unknown-outcome',
        });
    };
    const pass = <T>(fence: Fence, effect: (signal: AbortSignal) => Promise<T>): Promise<T> =>
      fences.pass(fence, (signal) => {
        refuseIfExpired();
        return effect(signal);
      });
    switch (ask.method) {
      case 'publish':
        return pass(ask.fence, () =>
          handlers.publish(ask.serviceId, ask.snapshot, ask.proviso ?? {}, refuseIfExpired),
        );
      case 'run': {
        const { method: _, serviceId, command, fence, ...options } = ask;
        const outcome = await pass(fence, (signal) =>
          handlers.run(serviceId, command, { ...options, signal, refuseIfExpired }),
        );
        // Until its new config version is reported, the member would count as about to restart. A job is reported before it counts as accepted.
        if (['applySettings', 'reconcileUsers'].includes(command.kind) || ask.incarnation)
          this.#flushMember(serviceId);
        return outcome;
      }
      case 'startOperation':
        return pass(ask.fence, () => handlers.startOperation(ask.operation));
      case 'operation':
        return ask.fence === undefined
          ? handlers.operation(ask.id)
          : fences.pass(ask.fence, async () => handlers.operation(ask.id));
      case 'preflight':
        return handlers.preflight?.(ask.inputs);
      case 'storage': {
        const run = async (signal?: AbortSignal): Promise<unknown> =>
          handlers.storage?.(ask.command, ask.timeoutMillis, signal);
        return ask.fence === undefined ? run() : pass(ask.fence, run);
      }
      case 'observe': {
        const facts = await handlers.observe(ask.serviceId);
        // The report goes first, so that a guard that runs after the reply sees what was observed.
        this.#flushMember(ask.serviceId);
        return facts;
      }
      case 'inspectExternal':
        return handlers.inspectExternal?.(ask.request);
      case 'runExternal':
        return pass(ask.fence, async (signal) =>
          handlers.runExternal?.(ask.request, ask.timeoutMillis, signal),
        );
      case 'monitor':
        return handlers.monitor?.(ask.query);
      case 'tunnel':
        return handlers.tunnel?.(ask.request);
      case 'certificateFile':
        return handlers.certificateFile?.(ask.path);
      case 'expectReleases':
        return handlers.expectReleases?.(ask.versions);
      case 'machine':
        return this.#options.machine?.read();
      case 'services':
        return handlers.services();
      case 'renewIdentity':
        return handlers.renewIdentity();
    }
  }

  #flushMember(serviceId: string): void {
    if (!this.#dirty.has(serviceId)) return;
    this.#cancelFlush();
    this.#flush();
  }

  #flushSoon(delay: Millis): void {
    if (this.#flushing) return;
    this.#flushing = true;
    const { clock } = this.#options;
    this.#cancelFlush = clock.at(clock.now() + delay, () => this.#flush());
  }

  #flush(): void {
    this.#flushing = false;
    if (!this.ready || !this.#ws) return;
    if (this.#ws.bufferedAmount > BACKPRESSURE) {
      this.#flushSoon(BACKPRESSURE_RETRY);
      return;
    }
    const { state } = this.#options;
    const items = [...this.#dirty].map((id) => [id, state.member(id)] as const);
    const members = items.flatMap(([, item]) => (item ? [item] : []));
    const gone = items.flatMap(([id, item]) => (item ? [] : [id]));
    const host = this.#hostDirty ? { host: state.host() } : {};
    this.#dirty.clear();
    this.#hostDirty = false;
    this.#write({ t: 'report', ...host, members, gone });
  }

  #write(message: AgentMessage): void {
    if (this.#ws?.readyState === WebSocket.OPEN)
      this.#ws.send(JSON.stringify({ ...message, uptime: Math.floor(monotonicNow(this.#options.clock)) }));
  }
}

/** Whether a control plane answers and rejects this identity. */
export function isRejected(url: string, identity: AgentIdentity): Promise<boolean> {
  return new Promise((resolve) => {
    const ws = new WebSocket(channelUrl(url), tlsOptions(identity));
    ws.on('error', (error) => resolve(isUnauthorized(error)));
    ws.on('open', () => {
      resolve(false);
      ws.terminate();
    });
  });
}

const isUnauthorized = (error: Error): boolean => error.message === 'Unexpected server response: 401';

function channelUrl(url: string): string {
  const target = new URL('/agent/v1', url);
  target.protocol = 'wss:';
  return target.href;
}

function tlsOptions(identity: AgentIdentity): Record<string, unknown> {
  return {
    ca: identity.caPem,
    cert: identity.certificatePem,
    key: identity.keyPem,
    checkServerIdentity: checkControlPlaneIdentity,
    minVersion: 'TLSv1.2',
    perMessageDeflate: false,
    maxPayload: MAX_MESSAGE,
    handshakeTimeout: 10_000,
    lookup: sharedLookup,
  };
}
