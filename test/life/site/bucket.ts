/** A real S3 service behind a proxy that can delay requests, drop them or answer them wrongly. */
import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Millis } from '../../../src/base/units.ts';
import { startLyingGateway } from '../../support/lyingGateway.ts';
import { startS3, type TestS3 } from '../../support/s3.ts';

/** Returns how long to hold a request, or that its connection is reset. */
type Treatment = (url: URL) => Millis | 'reset';

export class Bucket {
  readonly gateway: Awaited<ReturnType<typeof startLyingGateway>>;
  readonly #service: TestS3;
  readonly #proxy = createServer((incoming, response) => void this.#forward(incoming, response));
  #treatment: Treatment = () => 0;

  private constructor(service: TestS3, gateway: Bucket['gateway']) {
    this.gateway = gateway;
    this.#service = service;
  }

  static async start(): Promise<Bucket> {
    const service = await startS3();
    const bucket = new Bucket(service, await startLyingGateway(service.endpointUrl));
    await once(bucket.#proxy.listen(0, '127.0.0.1'), 'listening');
    return bucket;
  }

  get s3(): TestS3 {
    return {
      ...this.#service,
      endpointUrl: `http://127.0.0.1:${(this.#proxy.address() as AddressInfo).port}`,
    };
  }

  /** Requests that are held at the end stay held for their whole delay. */
  async treat(duration: Millis, treatment: Treatment): Promise<void> {
    this.#treatment = treatment;
    await sleep(duration);
    this.#treatment = () => 0;
  }

  async close(): Promise<void> {
    this.#proxy.close().closeAllConnections();
    this.gateway.close();
    await this.#service.close();
  }

  async #forward(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, headers, url: path = '/' } = incoming;
    const delay = this.#treatment(new URL(path, this.#service.endpointUrl));
    if (delay === 'reset') return void incoming.socket.resetAndDestroy();
    await sleep(delay, undefined, { ref: false });
    if (response.destroyed) return;
    const outgoing = request(this.gateway.endpointUrl, { method, headers, path }, (answer) => {
      answer.on('error', () => response.destroy());
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    outgoing.on('error', () => response.destroy());
    response.on('close', () => response.writableFinished || outgoing.destroy());
    incoming.pipe(outgoing);
  }
}
