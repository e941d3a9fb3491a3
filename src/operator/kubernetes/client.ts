/** Kubernetes API calls on plain JSON. The generated clients drop fields that they do not know, which pod templates may have. */
import https from 'node:https';
import { KubeConfig, Watch } from '@kubernetes/client-node';
import { usage } from '../../base/error.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { type Loose, textAt } from '../../model/schema/paths.ts';
import { ApiError, ignoreNotFound, messageOf, requestJson } from '../http.ts';
import {
  type Kind,
  type KubeObject,
  type Manifest,
  OPERATOR,
  RESOURCES,
  type StringMap,
} from '../plan/objects.ts';
import type { ObjectOf } from '../plan/shapes.ts';

interface Page {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
  readonly items: readonly KubeObject[] | null;
}

/**
 * The time limit of a request. The API server gives a write 34 s with its admission webhooks, and a
 * read 60 s. A late renewal of the Lease is of no use.
 */
const limitOf = (method: string, path: string): Millis =>
  (path.startsWith('/apis/coordination.k8s.io/') ? 10 : method === 'GET' ? 65 : 40) * SECOND;

function pathOf(kind: Kind, namespace: string, name?: string): string {
  const [version, plural] = RESOURCES[kind];
  const scope = namespace === '' ? '' : `/namespaces/${encodeURIComponent(namespace)}`;
  const item = name === undefined ? '' : `/${encodeURIComponent(name)}`;
  return `/${version === 'v1' ? 'api' : 'apis'}/${version}${scope}/${plural}${item}`;
}

const objectPath = ({ kind, metadata }: Manifest): string =>
  pathOf(kind, metadata.namespace ?? '', metadata.name);

/** Uses the given file or the pod's service account, and never the kubeconfig of the current user. */
function loadConfig(file: string | undefined): KubeConfig {
  const config = new KubeConfig();
  try {
    if (file !== undefined) config.loadFromFile(file);
    else if (process.env['KUBERNETES_SERVICE_HOST'] !== undefined) config.loadFromCluster();
    else throw new Error('Belay is not running in a pod');
    if (config.getCurrentCluster() === null) throw new Error('the kubeconfig has no current context');
    return config;
  } catch (error) {
    // Further lines of a YAML error quote the file, which contains credentials.
    throw usage(
      `no Kubernetes cluster to connect to: ${messageOf(error).split('\n')[0]}`,
      'pass a kubeconfig file with --kubeconfig',
    );
  }
}

export class KubeClient {
  readonly #config: KubeConfig;
  readonly #agent = new https.Agent({ keepAlive: true });

  constructor(kubeconfig: string | undefined) {
    this.#config = loadConfig(kubeconfig);
  }

  get namespace(): string {
    return this.#config.getContextObject(this.#config.getCurrentContext())?.namespace ?? 'default';
  }

  get<K extends Kind>(kind: K, namespace: string, name: string): Promise<ObjectOf<K> | undefined> {
    return this.#send<ObjectOf<K>>('GET', pathOf(kind, namespace, name)).catch(ignoreNotFound);
  }

  /** Visits the objects page by page and returns the resource version of the list. */
  async list(
    kind: Kind,
    namespace: string,
    selector: StringMap,
    visit: (object: KubeObject) => void,
  ): Promise<string> {
    const query = new URLSearchParams({ ...selector, limit: '50' });
    for (;;) {
      const page = await this.#send<Page>('GET', `${pathOf(kind, namespace)}?${query}`);
      for (const item of page.items ?? []) visit({ ...item, kind, apiVersion: RESOURCES[kind][0] });
      const next = page.metadata.continue;
      if (!next) return page.metadata.resourceVersion;
      query.set('continue', next);
    }
  }

  /** Resolves when the watch ends and can be resumed. Rejects if the objects must be listed again. */
  async watch(
    kind: Kind,
    namespace: string,
    query: StringMap,
    signal: AbortSignal,
    onEvent: (type: string, object: KubeObject) => void,
  ): Promise<void> {
    const ended = Promise.withResolvers<unknown>();
    const request = await new Watch(this.#config).watch(
      pathOf(kind, namespace),
      // Shorter than the client's inactivity timeout, so that the server ends the watch with a bookmark.
      { ...query, allowWatchBookmarks: true, timeoutSeconds: 25 },
      (type, object: KubeObject) =>
        type === 'ERROR' ? ended.resolve(new Error(textAt(object, 'message'))) : onEvent(type, object),
      ended.resolve,
    );
    const stop = (): void => ended.resolve(null);
    signal.addEventListener('abort', stop);
    const error = signal.aborted ? null : await ended.promise;
    signal.removeEventListener('abort', stop);
    request.abort();
    if (error) throw error;
  }

  create(object: Manifest, dryRun = false): Promise<KubeObject> {
    const path = pathOf(object.kind, object.metadata.namespace) + (dryRun ? '?dryRun=All' : '');
    return this.#send('POST', path, object);
  }

  replace(object: KubeObject, subresource: '' | '/status' = ''): Promise<KubeObject> {
    return this.#send('PUT', objectPath(object) + subresource, object);
  }

  /** Server-side apply: fields of an earlier apply that the object no longer has are removed. */
  apply(object: Manifest, dryRun = false): Promise<KubeObject> {
    const path = `${objectPath(object)}?fieldManager=${OPERATOR}&force=true${dryRun ? '&dryRun=All' : ''}`;
    return this.#send('PATCH', path, object, 'application/apply-patch+yaml');
  }

  patch(object: Manifest, patch: Loose): Promise<KubeObject> {
    return this.#send('PATCH', objectPath(object), patch, 'application/merge-patch+json');
  }

  /** Fails with 409 if the object has changed, so that a stale cache deletes nothing. */
  async delete(
    object: KubeObject,
    propagationPolicy: 'Background' | 'Orphan' = 'Background',
    gracePeriodSeconds?: number,
  ): Promise<void> {
    const { uid, resourceVersion } = object.metadata;
    const options = { preconditions: { uid, resourceVersion }, propagationPolicy, gracePeriodSeconds };
    await this.#send('DELETE', objectPath(object), options).catch(ignoreNotFound);
  }

  async #send<T = KubeObject>(
    method: string,
    path: string,
    body?: unknown,
    type = 'application/json',
  ): Promise<T> {
    const cluster = this.#config.getCurrentCluster();
    const url = new URL(cluster?.server.replace(/\/$/, '') + path);
    const options: https.RequestOptions = {
      method,
      headers: { accept: 'application/json', 'content-type': type, 'user-agent': OPERATOR },
      signal: AbortSignal.timeout(limitOf(method, path)),
    };
    await this.#config.applyToHTTPSOptions(options);
    // The library's agent opens a connection per request.
    if (url.protocol === 'https:' && !cluster?.proxyUrl) options.agent = this.#agent;
    const response = await requestJson(url, options, body);
    if (response.status < 300) return response.body as T;
    const message = textAt(response.body, 'message') ?? `status ${response.status}`;
    throw new KubeError(response.status, `Kubernetes API: ${message}`);
  }
}

export class KubeError extends ApiError {}

/** Server-side apply answers 500 for a field that the schema does not have. */
export const isUnknownField = (error: unknown): boolean =>
  error instanceof KubeError && error.message.includes('typed patch object');
