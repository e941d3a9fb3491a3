/** A gateway on loopback in front of an S3 service, which answers some requests with an error, by default 403. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';

export async function startGateway(
  target: string,
  refuses: (request: IncomingMessage) => boolean,
  [status, code] = [403, 'AccessDenied'],
) {
  const server = createServer((incoming, response) => {
    if (refuses(incoming)) {
      response.writeHead(status, { 'content-type': 'application/xml' });
      response.end(
        `<Error><Code>${code}</Code><Message>${code.replace(/\B(?=[A-Z])/g, ' ')}</Message></Error>`,
      );
      return;
    }
    const { method, headers, url: path } = incoming;
    const forwarded = request(target, { method, headers, path, agent: false }, (answer) =>
      pipeline(answer, response.writeHead(answer.statusCode ?? 502, answer.headers), () => {}),
    );
    incoming.pipe(forwarded.on('error', () => response.destroy()));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    endpointUrl: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    close: () => server.close().closeAllConnections(),
  };
}
