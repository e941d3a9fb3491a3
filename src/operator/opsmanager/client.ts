/** Ops Manager public API requests with HTTP digest authentication. */
import { createHash, randomBytes } from 'node:crypto';
import { type Client, client } from '../../api/client.ts';
import type { OpsManager } from '../../api/opsManager.ts';
import { mapAt, textAt } from '../../model/schema/paths.ts';
import { ApiError, type JsonResponse, requestJson, unknownCaCode } from '../http.ts';
import type { StringMap } from '../plan/objects.ts';
import { failed, Halt } from '../plan/status.ts';

export interface Connection {
  readonly baseUrl: string;
  readonly publicKey: string;
  readonly privateKey: string;
  /** Where the key is stored, for messages. */
  readonly credentials: string;
  readonly ca: string | undefined;
  readonly verifyCertificate: boolean;
}

const md5 = (...parts: readonly string[]): string => createHash('md5').update(parts.join(':')).digest('hex');

export class OpsManagerClient {
  readonly #connection: Connection;
  #challenge: string | undefined;
  #count = 0;
  /** Known after the first successful request. */
  isBelay = false;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  get baseUrl(): string {
    return this.#connection.baseUrl;
  }

  /** Calls Belay's own routes. A relative path is below `base`. */
  routes(base = '/'): Client<OpsManager> {
    return client<OpsManager>(
      async (method, url, { body }) => mapAt((await this.send(method, url, body)).body),
      base,
    );
  }

  async send(method: string, path: string, body?: unknown, headers: StringMap = {}): Promise<JsonResponse> {
    const { baseUrl, ca, verifyCertificate, credentials } = this.#connection;
    const url = new URL(`${baseUrl}/api/public/v1.0${path}`);
    const attempt = (): Promise<JsonResponse> => {
      const all = { ...headers, 'content-type': 'application/json', ...this.#authorization(method, url) };
      return requestJson(
        url,
        { method, ca, rejectUnauthorized: verifyCertificate, headers: all },
        body,
      ).catch((error: Error) => {
        const code = unknownCaCode(error);
        if (code === undefined) throw error;
        throw new Error(
          `The certificate of ${baseUrl} is not trusted (${code}); set sslMMSCAConfigMap in the project ConfigMap to a ConfigMap with its CA in mms-ca.crt, such as the chart's belay-ca`,
        );
      });
    };
    let response = await attempt();
    if (response.status === 401) {
      this.#challenge = response.headers['www-authenticate'];
      response = await attempt();
    }
    const detail =
      textAt(response.body, 'detail')?.slice(0, 4_000) ??
      `${url.origin} answered with status ${response.status}`;
    if (response.status === 401 || response.status === 403)
      throw new Halt(
        failed(
          'Unauthorized',
          `${baseUrl} rejected the API key in ${credentials} (${response.status}): ${detail}`,
        ),
      );
    if (textAt(response.body, 'errorCode') === 'AUTOMATION_CONFIG_CONCURRENT_MODIFICATION')
      throw new ApiError(412, detail);
    if (response.status >= 300 && response.status !== 304) throw new ApiError(response.status, detail);
    this.isBelay ||= response.headers['x-belay-version'] !== undefined;
    const version = /versionString=([0-4]\.[\d.]+)/.exec(
      String(response.headers['x-mongodb-service-version']),
    )?.[1];
    if (version === undefined) return response;
    throw new Halt({
      phase: 'Unsupported',
      reason: 'Unsupported',
      message: `Ops Manager ${version} is too old; 5.0 or later is required`,
    });
  }

  #authorization(method: string, url: URL): StringMap {
    const [realm, nonce] = ['realm', 'nonce'].map(
      (name) => this.#challenge?.match(`\\b${name}="([^"]*)"`)?.[1],
    );
    if (realm === undefined || nonce === undefined) return {};
    const { publicKey, privateKey } = this.#connection;
    const uri = url.pathname + url.search;
    const nc = (++this.#count).toString(16).padStart(8, '0');
    const cnonce = randomBytes(8).toString('hex');
    const response = md5(md5(publicKey, realm, privateKey), nonce, nc, cnonce, 'auth', md5(method, uri));
    const quoted = Object.entries({ username: publicKey, realm, nonce, uri, cnonce, response }).map(
      ([name, value]) => `${name}=${JSON.stringify(value)}`,
    );
    return { authorization: `Digest ${quoted.join(', ')}, nc=${nc}, qop=auth, algorithm=MD5` };
  }
}
