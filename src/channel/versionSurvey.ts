/** Reads the version from each agent's hello and disconnects it, which works with the agents of every release. */
import type { X509Certificate } from 'node:crypto';
import type { Server } from 'node:https';
import type { TLSSocket } from 'node:tls';
import { WebSocketServer } from 'ws';
import { attempt } from '../base/attempt.ts';
import { textAt } from '../model/schema/paths.ts';
import { CLOSE, MAX_MESSAGE } from './limits.ts';

export interface Survey {
  /** The host that a certificate identifies, or null. `trusted`: its chain is valid, and it has not expired. */
  identify(certificate: X509Certificate, trusted: boolean): Promise<string | null>;
  answered(host: string, version: string): void;
}

/** Answers the WebSocket upgrades of a server that asks for client certificates. Returns a function that ends the connections. */
export function surveyVersions(server: Server, { identify, answered }: Survey): () => void {
  const sockets = new WebSocketServer({ server, path: '/agent/v1', maxPayload: MAX_MESSAGE });
  sockets.on('connection', (ws, request) => {
    const socket = request.socket as TLSSocket;
    const certificate = socket.getPeerX509Certificate();
    ws.on('error', () => ws.terminate());
    ws.once('message', async (hello) => {
      const version = attempt(() => textAt(JSON.parse(String(hello)), 'host', 'agentVersion'), undefined);
      // After a failure, the agent connects again.
      const host = certificate && (await identify(certificate, socket.authorized).catch(() => null));
      if (host && version !== undefined) answered(host, version);
      ws.close(CLOSE.shutdown, 'the control plane is being upgraded');
    });
  });
  return () => {
    sockets.close();
    for (const ws of sockets.clients) ws.terminate();
  };
}
