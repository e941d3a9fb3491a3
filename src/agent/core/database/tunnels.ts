/** Connects tunnels to this host's members. The agent adds TLS; the client still has to log in. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { asBelayError, BelayError } from '../../../base/error.ts';
import { SECOND } from '../../../base/units.ts';
import type { MemberGoalConfig } from '../../../protocol/goalConfig.ts';
import { TUNNEL_POLL, type TunnelReply, type TunnelRequest } from '../../../protocol/tunnel.ts';
import { clientCertificate } from './mongo.ts';

const MAX_TUNNELS = 128;
const CONNECT_TIMEOUT = 10 * SECOND;
/** A control plane that is alive keeps polling. */
const ABANDONED_AFTER = 3 * TUNNEL_POLL;

export class Tunnels {
  readonly #configOf: (serviceId: string) => MemberGoalConfig | null;
  readonly #open = new Map<string, { readonly socket: Socket; readonly timer: NodeJS.Timeout }>();

  constructor(runningConfigOf: (serviceId: string) => MemberGoalConfig | null) {
    this.#configOf = runningConfigOf;
  }

  async answer(request: TunnelRequest): Promise<TunnelReply> {
    if (request.kind === 'open') await this.#connect(request.id, request.serviceId);
    const tunnel = this.#open.get(request.id);
    if (tunnel === undefined) return { data: '', closed: true };
    const { socket, timer } = tunnel;
    timer.refresh();
    if (request.kind === 'close') socket.destroy();
    if (request.kind === 'write')
      await new Promise((resolve) => socket.write(request.data, 'base64', resolve));
    const chunk = request.kind === 'read' ? await nextChunk(socket) : null;
    return { data: chunk?.toString('base64') ?? '', closed: socket.destroyed };
  }

  async #connect(id: string, serviceId: string): Promise<void> {
    const config = this.#configOf(serviceId);
    if (config === null) throw new BelayError('NotReady', 'the member is not running');
    if (this.#open.size >= MAX_TUNNELS)
      throw new BelayError('TooManyRequests', `the host of ${config.member} has ${MAX_TUNNELS} tunnels open`);
    const address = { host: '127.0.0.1', port: config.port };
    const tls = config.tlsMode === 'preferTLS' || config.tlsMode === 'requireTLS';
    const { clientPem } = clientCertificate(config);
    if (clientPem !== undefined && config.clusterAuthMode !== undefined)
      throw new BelayError(
        'NotReady',
        `${config.member} requires a client certificate, and would take the agent's for that of a member`,
      );
    // The chain is verified. A supplied certificate need not name the loopback address.
    const socket = tls
      ? connectTls({
          ...address,
          ca: config.caPem,
          key: clientPem,
          cert: clientPem,
          checkServerIdentity: () => undefined,
        })
      : connect(address);
    const timer = setTimeout(() => socket.destroy(), ABANDONED_AFTER).unref();
    this.#open.set(id, { socket, timer });
    socket.setNoDelay().on('error', () => {});
    socket.once('close', () => {
      clearTimeout(timer);
      this.#open.delete(id);
    });
    try {
      await once(socket, tls ? 'secureConnect' : 'connect', { signal: AbortSignal.timeout(CONNECT_TIMEOUT) });
    } catch (failure) {
      socket.destroy();
      throw new BelayError(
        'NotReady',
        `cannot connect to ${config.member}: ${asBelayError(failure).message}`,
      );
    }
  }

  close(): void {
    for (const { socket } of this.#open.values()) socket.destroy();
  }
}

function nextChunk(socket: Socket): Promise<Buffer | null> {
  return new Promise((resolve) => {
    const finish = (chunk: Buffer | null): void => {
      clearTimeout(timer);
      socket.pause().off('data', finish).off('close', empty);
      resolve(chunk);
    };
    const empty = (): void => finish(null);
    const timer = setTimeout(empty, TUNNEL_POLL);
    socket.on('data', finish).on('close', empty).resume();
  });
}
