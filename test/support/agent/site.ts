/** A download site on loopback, and small release archives for it. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { create } from 'tar';
import { scratch } from './scratch.ts';

export interface Site {
  readonly url: string;
  /** Content by path. A pending promise holds the response back. */
  readonly files: Map<string, Buffer | string | Promise<Buffer>>;
  readonly requests: IncomingMessage[];
  close(): void;
}

export async function startSite(): Promise<Site> {
  const files: Site['files'] = new Map();
  const requests: IncomingMessage[] = [];
  const server = createServer(async (request, response) => {
    requests.push(request);
    const body = await files.get(request.url ?? '');
    response.statusCode = body === undefined ? 404 : 200;
    response.end(body);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, files, requests, close: () => server.close().closeAllConnections() };
}

/** An archive in the vendors' layout whose programs are shell scripts. */
export async function releaseArchive(script: (product: string) => string): Promise<Buffer> {
  const folder = scratch();
  for (const product of ['mongod', 'mongos']) folder.script(`release/bin/${product}`, script(product));
  return buffer(create({ cwd: folder.path, gzip: true }, ['release'])).finally(folder.remove);
}

export const checksumLine = (name: string, content: Buffer): string =>
  `${createHash('sha256').update(content).digest('hex')}  ${name}\n`;

/** MongoDB's `current.json`, with one release for each of these archives. */
export const releaseList = (...archives: readonly string[]): string =>
  JSON.stringify({
    versions: archives.map((name) => ({
      version: /-(\d+\.\d+\.\d+.*)\.tgz$/.exec(name)?.[1],
      downloads: [{ archive: { url: `https://fastdl.mongodb.org/linux/${name}` } }],
    })),
  });
