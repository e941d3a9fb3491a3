/** A Unix socket whose connections lead to one member, through its agent. */

import { randomUUID } from 'node:crypto';
import { createServer, type Server, type Socket } from 'node:net';
import { permanent } from '../../../base/error.ts';
import type { Agents, MemberRef } from '../../../channel/agents.ts';
import type { TunnelReply, TunnelRequest } from '../../../protocol/tunnel.ts';

const MAX_CONNECTIONS = 12;

export class Bridge {
  readonly #agents: Pick<Agents, 'host' | 'tunnel'>;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #member: MemberRef | null = null;

  constructor(agents: Pick<Agents, 'host' | 'tunnel'>, path: string, failed: (error: Error) => void) {
    this.#agents = agents;
    this.#server = createServer((socket) => void this.#carry(socket)).on('error', failed);
    this.#server.maxConnections = MAX_CONNECTIONS;
    this.#server.listen(path);
  }

  /** Drops the connections to any other member. Tests the route, because a driver would report only a timeout. */
  async use(member: MemberRef): Promise<void> {
    const { host, serviceId } = member;
    if (this.#member?.host === host && this.#member.serviceId === serviceId && this.#sockets.size > 0) return;
    this.#member = member;
    for (const socket of this.#sockets) socket.destroy();
    const id = randomUUID();
    await this.#ask(host, { kind: 'open', id, serviceId });
    await this.#ask(host, { kind: 'close', id });
  }

  async #carry(socket: Socket): Promise<void> {
    socket.on('error', () => {});
    if (this.#member === null) return void socket.destroy();
    const { host, serviceId } = this.#member;
    const id = randomUUID();
    const upload = async (): Promise<void> => {
      for await (const chunk of socket)
        await this.#ask(host, { kind: 'write', id, data: chunk.toString('base64') });
    };
    const download = async (): Promise<void> => {
      while (!socket.destroyed) {
        const { data, closed } = await this.#ask(host, { kind: 'read', id });
        await new Promise((resolve) => socket.write(data, 'base64', resolve));
        if (closed) return;
      }
    };
    this.#sockets.add(socket);
    try {
      await this.#ask(host, { kind: 'open', id, serviceId });
      await Promise.race([upload(), download()]);
    } catch {
      // The driver handles it as any other broken connection.
    }
    this.#sockets.delete(socket);
    socket.destroy();
    await this.#ask(host, { kind: 'close', id }).catch(() => {});
  }

  async #ask(host: string, request: TunnelRequest): Promise<TunnelReply> {
    const reply = await this.#agents.tunnel?.(host, request);
    if (reply) return reply;
    throw permanent('Unsupported', `the agent on ${host} does not relay connections`);
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
