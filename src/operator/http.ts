/** One bounded HTTP request with a JSON response. Redirects are not followed. */
import http from 'node:http';
import https from 'node:https';
import { MIB, SECOND } from '../base/units.ts';

const TIMEOUT = 20 * SECOND;
const MAX_RESPONSE = 128 * MIB;

export interface JsonResponse {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  /** Undefined if the body is not JSON. */
  readonly body: unknown;
}

/** An error response of the Kubernetes or Ops Manager API. */
export class ApiError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const hasStatus = (error: unknown, ...statuses: readonly number[]): error is ApiError =>
  error instanceof ApiError && statuses.includes(error.status);

/** For `catch`: turns 404 into undefined. */
export function ignoreNotFound(error: unknown): undefined {
  if (!hasStatus(error, 404)) throw error;
  return undefined;
}

export const messageOf = (error: unknown): string =>
  error instanceof Error
    ? error.message || ((error as NodeJS.ErrnoException).code ?? error.name)
    : String(error);

export async function requestJson(
  url: URL,
  options: https.RequestOptions,
  body?: unknown,
): Promise<JsonResponse> {
  const payload = body === undefined ? '' : JSON.stringify(body);
  const headers = { ...options.headers, 'content-length': Buffer.byteLength(payload) };
  const signal = options.signal ?? AbortSignal.timeout(TIMEOUT);
  try {
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      (url.protocol === 'https:' ? https : http)
        .request(url, { ...options, headers, signal }, resolve)
        .on('error', reject)
        .end(payload);
    });
    return { status: response.statusCode ?? 0, headers: response.headers, body: await readJson(response) };
  } catch (error) {
    throw new Error(`Request to ${url.origin} failed: ${signal.aborted ? 'timed out' : messageOf(error)}`, {
      cause: error,
    });
  }
}

async function readJson(response: AsyncIterable<Buffer>): Promise<unknown> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of response) {
    size += chunk.length;
    if (size > MAX_RESPONSE) throw new Error('the response is too large');
    chunks.push(chunk);
  }
  try {
    return JSON.parse(Buffer.concat(chunks).toString());
  } catch {
    return undefined;
  }
}
