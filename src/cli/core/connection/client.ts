import { createParser, type EventSourceMessage } from 'eventsource-parser';
import { type Client, client, type Rest, urlOf } from '../../../api/client.ts';
import type { Readiness } from '../../../api/health.ts';
import type { ApiList, ApiObject } from '../../../api/objects.ts';
import type { ProblemDocument } from '../../../api/problem.ts';
import type { Plurals } from '../../../api/resources.ts';
import { backoff } from '../../../base/backoff.ts';
import { BelayError, hasCode, usage } from '../../../base/error.ts';
import type { Secret } from '../../../base/secret.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import type { BelayObject } from '../../../model/index.ts';
import { sleep } from '../io.ts';
import { type Fetcher, type HttpResponse, REQUEST_TIMEOUT, sendRequest, textOf } from './http.ts';

export const hasKind = <Kind extends BelayObject['kind']>(
  object: ApiObject,
  kind: Kind,
): object is ApiObject<Kind> => object.kind === kind;

export type ObjectOf<Plural extends string> = ApiObject<
  Plural extends keyof Plurals ? Plurals[Plural] : Plural extends 'events' ? 'Event' : string
>;

/** `LISTED` follows the `ADDED` events of the initial list. */
export type WatchEvent =
  | { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED'; readonly object: ApiObject }
  | { readonly type: 'LISTED' };

interface RequestOptions {
  readonly body?: unknown;
  readonly signal?: AbortSignal;
  /** A status whose response is not a problem document. */
  readonly accepts?: number;
}
type Query = Readonly<Record<string, string | undefined>>;

/** An established watch fails after this many consecutive failed connections. Two minutes outlast a restart. */
const MAX_RECONNECTS = 64;
/** After this many, a timeout is reported as the connection's error, which has another exit code. */
const UNREACHABLE_AFTER = 8;
/** The first and the longest delay before reconnecting. */
const RECONNECT_AFTER: Millis = 100;
const RECONNECT_LIMIT: Millis = 2 * SECOND;

export interface ClientOptions {
  readonly fetcher?: Fetcher | undefined;
  readonly sleep?: typeof sleep;
  /** A CA to trust in addition to the system's. */
  readonly caFile?: string | undefined;
}

/** The REST client. It throws BelayErrors with the server's code, detail, problems and fix. */
export class ApiClient {
  readonly url: string;
  readonly #token: () => Secret<string> | null;
  readonly #fetch: () => Promise<Fetcher>;
  readonly #sleep: typeof sleep;

  constructor(
    url: string,
    token: Secret<string> | null | (() => Secret<string> | null),
    options: ClientOptions = {},
  ) {
    this.url = serverUrl(url);
    this.#token = typeof token === 'function' ? token : () => token;
    const { caFile, fetcher = sendRequest } = options;
    let trusting: Fetcher | undefined;
    this.#fetch = async () => {
      if (caFile !== undefined) trusting ??= (await import('./trust.ts')).fetchTrusting(caFile);
      return trusting ?? fetcher;
    };
    this.#sleep = options.sleep ?? sleep;
  }

  /** Calls a route of `src/api`, such as `GET tokens`. A signal replaces the default timeout. */
  readonly call: Client<Rest, { readonly signal?: AbortSignal }> = client((method, url, input) =>
    this.json(method, url, input),
  );

  /** The code of the error with which the control plane's store fails. Null if it works, or if that is unknown. */
  async storeFailure(): Promise<string | null> {
    const answer = await this.json('GET', '/readyz', { accepts: 503 }).catch(() => undefined);
    const { store = 'ok' } = (answer ?? {}) as Partial<Readiness>;
    return store === 'ok' ? null : store;
  }

  /** Returns the JSON response, or undefined if it has no body. */
  protected async json(method: string, path: string, options: RequestOptions): Promise<unknown> {
    const signal = options.signal ?? AbortSignal.timeout(REQUEST_TIMEOUT);
    const response = await this.#send(method, path, { ...options, signal });
    const text = await textOf(response).catch((cause: unknown) => failWith(this.url, cause));
    if (text === '') return undefined;
    try {
      return JSON.parse(text);
    } catch (cause) {
      throw new BelayError('NotBelay', `${this.url} is not a Belay control plane`, {
        retry: 'never',
        fix: 'check the address: --server URL or BELAY_SERVER',
        cause,
      });
    }
  }

  /**
   * Yields the existing objects, then every change, until the signal aborts. It resumes after a lost connection.
   * After `Gone` it lists again, and yields `DELETED` for the objects that have disappeared.
   */
  async *watch(path: string, query: Query, signal: AbortSignal): AsyncGenerator<WatchEvent> {
    const known = new Map<string, ApiObject>();
    let since: string | undefined;
    let established = false;
    let failures = 0;
    let lastError: unknown;
    while (!signal.aborted) {
      const listed = new Set<string>();
      try {
        const url = urlOf(`GET ${path}`, { query: { ...query, watch: true, resourceVersion: since } });
        const response = await this.#send('GET', url, { signal });
        established = true;
        failures = 0;
        for await (const { event: type, id, data: json } of eventsOf(response)) {
          if (type === undefined) continue;
          const data: unknown = JSON.parse(json);
          if (type === 'ERROR') throw errorOf(data, 200);
          // An empty id means that the watch cannot resume from here.
          if (id !== undefined) since = id || undefined;
          if (type === 'BOOKMARK') {
            for (const [key, object] of known)
              if (!listed.has(key) && known.delete(key)) yield { type: 'DELETED', object };
            yield { type: 'LISTED' };
            continue;
          }
          const event = { type, object: data as ApiObject } as Exclude<WatchEvent, { type: 'LISTED' }>;
          const key = `${event.object.metadata.namespace}/${event.object.metadata.name}`;
          listed.add(key);
          if (event.type === 'DELETED') known.delete(key);
          else known.set(key, event.object);
          yield event;
        }
      } catch (error) {
        if (signal.aborted) break;
        lastError = error;
        if (hasCode(error, 'Gone')) since = undefined;
        else if (!established || (error instanceof BelayError && error.retry === 'never')) throw error;
        if (++failures > MAX_RECONNECTS) throw error;
      }
      await this.#sleep(backoff(failures + 1, RECONNECT_AFTER, RECONNECT_LIMIT), signal);
    }
    if (failures > UNREACHABLE_AFTER && signal.reason?.name === 'TimeoutError') throw lastError;
  }

  async #send(method: string, path: string, options: RequestOptions): Promise<HttpResponse> {
    const send = await this.#fetch();
    const url = new URL(this.url + path);
    const token = this.#token();
    const headers: Record<string, string> = { accept: 'application/json' };
    if (token !== null) headers['authorization'] = `Bearer ${token.reveal()}`;
    if (options.body !== undefined)
      headers['content-type'] = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const response = await send(url, {
      method,
      headers,
      ...(options.body === undefined ? {} : { body: JSON.stringify(options.body) }),
      ...(options.signal ? { signal: options.signal } : {}),
    }).catch((cause: unknown) => failWith(this.url, cause));
    if (response.status >= 300 && response.status !== options.accepts)
      throw await problemOf(response, this.url);
    return response;
  }
}

async function failWith(url: string, cause: unknown): Promise<never> {
  throw await (await import('./unreachable.ts')).noResponse(url, cause);
}

/** The server-sent events of a watch. */
async function* eventsOf({ body }: HttpResponse): AsyncGenerator<EventSourceMessage> {
  const events: EventSourceMessage[] = [];
  const parser = createParser({
    onEvent: (event) => events.push(event),
  });
  const decoder = new TextDecoder();
  for await (const chunk of body ?? []) {
    parser.feed(decoder.decode(chunk, { stream: true }));
    yield* events.splice(0);
  }
}

/** Adds the scheme and removes trailing slashes. Throws `Usage` for an invalid URL. */
export function serverUrl(text: string): string {
  const withScheme = /^[a-z]+:\/\//i.test(text) ? text : `http://${text}`;
  const url = URL.parse(withScheme);
  if (url !== null && /^https?:$/.test(url.protocol) && url.username === '')
    return url.origin + url.pathname.replace(/\/+$/, '');
  throw usage(
    `${text} is not a valid control plane URL`,
    'use a URL such as http://127.0.0.1:7717 or https://control:7717',
  );
}

async function problemOf(response: HttpResponse, url: string): Promise<BelayError> {
  const text = await textOf(response).catch(() => '');
  try {
    return errorOf(JSON.parse(text), response.status);
  } catch {
    return new BelayError(
      'NotBelay',
      `${url} returned ${response.status} ${response.statusText}, which is not a Belay API response`,
      {
        retry: response.status >= 500 ? 'later' : 'never',
        fix: 'check the address: --server URL or BELAY_SERVER',
      },
    );
  }
}

/** Converts a problem document. Throws for any other value. */
function errorOf(data: unknown, status: number): BelayError {
  const body = data as Partial<ProblemDocument>;
  if (typeof body.code !== 'string') throw new TypeError('not a problem document');
  return new BelayError(body.code, body.detail ?? body.code, {
    retry: (body.status ?? status) >= 500 ? 'later' : 'never',
    fix: body.fix,
    problems: body.errors ?? [],
    losses: body.losses,
  });
}

/** A null namespace selects all namespaces, or a kind that is not namespaced. */
export const objectPath = (plural: string, namespace: string | null, name?: string): string => {
  const base =
    namespace === null
      ? `/api/v1/${plural}`
      : `/api/v1/namespaces/${encodeURIComponent(namespace)}/${plural}`;
  return name === undefined ? base : `${base}/${encodeURIComponent(name)}`;
};

/** The paths and parameters of the routes of a kind that is known only at run time. */
export const locate = (plural: string, namespace: string | null, name = '') => {
  const list = namespace === null ? '{plural}' : 'namespaces/{ns}/{plural}';
  return { list, object: `${list}/{name}`, params: { plural, ns: namespace ?? '', name } } as const;
};

/** Reads all pages of a list. */
export async function listAll<Plural extends string>(
  { call }: ApiClient,
  plural: Plural,
  namespace: string | null,
  labelSelector?: string,
): Promise<readonly ObjectOf<Plural>[]> {
  const { list, params } = locate(plural, namespace);
  const items: ApiObject[] = [];
  let next: string | undefined;
  do {
    const page: ApiList = await call(`GET ${list}`, {
      params,
      query: { limit: 500, continue: next, labelSelector },
    });
    items.push(...page.items);
    next = page.metadata.continue;
  } while (next !== undefined);
  return items as ObjectOf<Plural>[];
}

export async function getObject<Plural extends string>(
  { call }: ApiClient,
  plural: Plural,
  namespace: string | null,
  name: string,
): Promise<ObjectOf<Plural>> {
  const { object, params } = locate(plural, namespace, name);
  return (await call(`GET ${object}`, { params })) as ObjectOf<Plural>;
}
