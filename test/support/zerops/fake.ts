/** A strict fake of the Zerops HTTP API on loopback, with injectable faults. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { scratch } from '../agent/scratch.ts';
import { endpoints } from './endpoints.ts';
import { type Containers, FakeProject, newId, take } from './model.ts';
import { Rejection, reject } from './requests.ts';

/** A number is the status of an HTML page. `dropped` carries the request out and loses the response. A function runs first. */
export type HttpFault = number | 'dropped' | (() => void);

const PREFIX = '/api/rest/public';
const nothing = async (): Promise<void> => {};

export class FakeZerops extends FakeProject {
  readonly #directory = scratch();
  readonly #server = createServer(
    (request, response) => void this.#serve(request, response).catch(() => response.destroy()),
  );
  readonly #endpoints = Object.entries(endpoints(this)).map(
    ([pattern, handle]) => [new RegExp(`^${pattern.replace('*', '([^/]+)')}$`), handle] as const,
  );
  readonly tokenFile = join(this.#directory.path, 'token');
  /** Each as `METHOD /path`. */
  readonly requests: string[] = [];
  /** Each applies once, to the next request that matches. */
  readonly httpFaults: [RegExp, HttpFault][] = [];
  token = `token${newId()}`;
  retryAfter = '1';
  url = '';

  static async start(containers: Partial<Containers> = {}): Promise<FakeZerops> {
    const fake = new FakeZerops({ start: nothing, remove: nothing, publish: nothing, ...containers });
    writeFileSync(fake.tokenFile, `${fake.token}\n`, { mode: 0o600 });
    await once(fake.#server.listen(0, '127.0.0.1'), 'listening');
    fake.url = `http://127.0.0.1:${(fake.#server.address() as AddressInfo).port}`;
    return fake;
  }

  get flags(): readonly string[] {
    return ['--zerops-url', this.url, '--zerops-project', this.id, '--zerops-token-file', this.tokenFile];
  }

  /** The requests that can change something. */
  get writes(): readonly string[] {
    return this.requests.filter((line) => !/^GET |\/search$/.test(line));
  }

  async close(): Promise<void> {
    this.#server.close().closeAllConnections();
    await this.containers.publish([]);
    for (const service of [...this.services.values()].reverse()) await this.remove(service);
    this.#directory.remove();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? '', this.url);
    const line = `${request.method} ${url.pathname.replace(PREFIX, '')}`;
    const body = await buffer(request);
    this.requests.push(line);
    const fault = take(this.httpFaults, line);
    const send = (status: number, json: unknown): unknown =>
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(json));
    if (typeof fault === 'number') {
      response
        .writeHead(fault, { 'content-type': 'text/html', 'retry-after': this.retryAfter })
        .end('<html><h1>Gateway</h1></html>');
      return;
    }
    try {
      if (typeof fault === 'function') fault();
      const result = line.startsWith('PUT /upload/')
        ? this.#upload(request, line, body)
        : this.#call(request, url, line, body);
      if (fault === 'dropped') response.destroy();
      else send(200, result);
    } catch (error) {
      const { status, code, message } =
        error instanceof Rejection ? error : new Rejection('internal', String(error), 500);
      send(status, { error: { code, message, meta: null } });
    }
  }

  #upload({ headers }: IncomingMessage, line: string, archive: Buffer): unknown {
    if (headers.authorization !== undefined || headers['content-length'] === undefined)
      reject('invalidPresignedRequest');
    Object.assign(this.versions.get(line.split('/')[2] ?? '') ?? reject('objectNotFound'), { archive });
    return {};
  }

  #call({ headers, method }: IncomingMessage, url: URL, line: string, body: Buffer): unknown {
    if (headers.authorization !== `Bearer ${this.token}`)
      reject('notAuthorized', `invalid header ${headers.authorization}`, 401);
    if (!url.pathname.startsWith(PREFIX) || headers['content-type'] !== 'application/json')
      reject('invalidUserInput');
    const [pattern, handle] =
      this.#endpoints.find(([known]) => known.test(line)) ?? reject('endpointNotFound');
    return handle({
      id: pattern.exec(line)?.[1] ?? '',
      url,
      body: method === 'GET' ? null : JSON.parse(String(body)),
    });
  }
}
