/** The part of `fetch` that the REST client needs. Loading `fetch` itself takes longer than all the rest of a short command. */

import type { IncomingMessage } from 'node:http';
import type { RequestOptions } from 'node:https';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';

export interface HttpRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal?: AbortSignal;
}

export interface HttpResponse {
  readonly status: number;
  readonly statusText: string;
  readonly body: AsyncIterable<Uint8Array> | null;
}

/** Follows no redirect. A failure of the connection is the `cause` of its error, and an abort throws the signal's reason. */
export type Fetcher = (url: URL, request: HttpRequest) => Promise<HttpResponse>;

/** The timeout of requests other than watches. */
export const REQUEST_TIMEOUT: Millis = 60 * SECOND;
const CONNECT_TIMEOUT: Millis = 10 * SECOND;
/** Ends a watch whose control plane has vanished. A signal alone would leave it open for ever. */
const SILENCE_LIMIT: Millis = 5 * MINUTE;

export const CONNECT_TIMED_OUT = 'CONNECT_TIMEOUT';

export function sendRequest(
  url: URL,
  { body, ...request }: HttpRequest,
  tls: Pick<RequestOptions, 'agent'> = {},
): Promise<HttpResponse> {
  // An import would evaluate the lazy exports of the module, which load `fetch`.
  const protocol = process.getBuiltinModule(url.protocol === 'https:' ? 'node:https' : 'node:http');
  const failure = (cause: unknown): unknown =>
    request.signal?.aborted ? request.signal.reason : new Error('the request failed', { cause });
  async function* chunksOf(response: IncomingMessage): AsyncGenerator<Uint8Array> {
    try {
      yield* response;
    } catch (cause) {
      throw failure(cause);
    }
  }
  return new Promise((resolve, reject) => {
    const sent = (protocol as typeof import('node:https')).request(url, {
      ...request,
      ...tls,
      // Node frames the body of a DELETE only if it is given the length.
      headers: { ...request.headers, ...(body && { 'content-length': Buffer.byteLength(body) }) },
      timeout: CONNECT_TIMEOUT,
    });
    // This limit applies once the socket is connected.
    sent.setTimeout(SILENCE_LIMIT, () => {
      const code = sent.socket?.connecting ? CONNECT_TIMED_OUT : 'ETIMEDOUT';
      sent.destroy(Object.assign(new Error('the connection timed out'), { code }));
    });
    sent.on('error', (cause) => reject(failure(cause)));
    sent.on('response', (response) => {
      const { statusCode: status = 0, statusMessage: statusText = '' } = response;
      resolve({ status, statusText, body: chunksOf(response) });
    });
    sent.end(body);
  });
}

export async function textOf({ body }: HttpResponse): Promise<string> {
  return Buffer.concat(await Array.fromAsync(body ?? [])).toString();
}

/** Whether a request has failed at the server's certificate, and so has not been sent. */
export const isUntrusted = (failure: unknown): boolean =>
  /CERT|SELF_SIGNED|UNABLE_TO_VERIFY|ALTNAME/.test(
    (failure as { cause?: { code?: string } }).cause?.code ?? '',
  );
