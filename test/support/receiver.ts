/** A webhook receiver on loopback, or on the address at which the pods of the test cluster reach their node. */
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Notification } from '../../src/protocol/notifications.ts';

export const URL_SECRET = 'canary-4711';

export interface Receiver {
  readonly url: string;
  readonly requests: {
    readonly status: number;
    readonly method: string | undefined;
    readonly headers: IncomingHttpHeaders;
    readonly body: Notification & { readonly text?: string };
  }[];
  /** The status and headers of the next responses. Their body repeats the path. */
  answer: { readonly status: number; readonly headers?: Readonly<Record<string, string>> };
  close(): Promise<void>;
}

export async function startReceiver(address = '127.0.0.1'): Promise<Receiver> {
  const server = createServer(async (request, response) => {
    const { status, headers } = receiver.answer;
    const body = JSON.parse((await text(request)) || '{}') as Notification;
    receiver.requests.push({ status, method: request.method, headers: request.headers, body });
    response.writeHead(status, headers).end(request.url);
  });
  await once(server.listen(0, address), 'listening');
  const receiver: Receiver = {
    url: `http://${address}:${(server.address() as AddressInfo).port}/hooks/${URL_SECRET}`,
    requests: [],
    answer: { status: 200 },
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
  return receiver;
}
