/** The HTTP listener for probes and metrics, and the HTTPS listener for admission webhooks. */
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import Fastify, { type RouteHandlerMethod } from 'fastify';
import { usage } from '../base/error.ts';
import { MIB, SECOND } from '../base/units.ts';
import { mapAt, textAt } from '../model/schema/paths.ts';
import type { Context } from './controllers/reader.ts';
import { messageOf } from './http.ts';
import type { Metrics } from './metrics.ts';
import { reviewNewPod } from './placeWebhook.ts';
import { reviewEviction, reviewReadOnly, type Verdict } from './webhooks.ts';

export interface Address {
  readonly host: string;
  readonly port: number;
}

const REVIEWS = {
  validate: reviewReadOnly,
  evict: reviewEviction,
  place: reviewNewPod,
  check: async (): Promise<Verdict> => ({ allowed: true }),
};
const TOKEN_HASH_FILE = 'eviction-token.sha256';

type Close = () => Promise<void>;

export async function serveProbes(
  address: Address,
  { registry }: Metrics,
  isReady: () => boolean,
): Promise<Close> {
  const app = Fastify();
  app.get('/healthz', async () => 'ok\n');
  app.get('/readyz', async (_, reply) =>
    isReady() ? 'ok\n' : reply.code(503).send('caches are not synced\n'),
  );
  app.get('/metrics', async (_, reply) => reply.type(registry.contentType).send(await registry.metrics()));
  await app.listen({ ...address });
  return () => app.close();
}

export interface WebhookCredentials {
  readonly cert: string;
  readonly key: string;
  /** The SHA-256 hash of the eviction token. */
  readonly tokenHash: string;
}

export async function readWebhookCredentials(directory: string): Promise<WebhookCredentials> {
  const read = (name: string): Promise<string> =>
    readFile(join(directory, name), 'utf8').catch((error) => {
      throw usage(
        `--webhook-cert-dir must contain tls.crt, tls.key and ${TOKEN_HASH_FILE}: ${messageOf(error)}`,
      );
    });
  const tokenHash = (await read(TOKEN_HASH_FILE)).slice(0, 64);
  return { cert: await read('tls.crt'), key: await read('tls.key'), tokenHash };
}

/** `load` is called repeatedly, so that changed credentials take effect. */
export async function serveWebhooks(
  address: Address,
  load: () => Promise<WebhookCredentials>,
  context: Context,
  metrics: Metrics,
  isReady: () => boolean,
): Promise<Close> {
  let served = await load();
  const app = Fastify({
    https: { cert: served.cert, key: served.key },
    bodyLimit: 7 * MIB,
    return503OnClosing: false,
  });
  const handler =
    (webhook: keyof typeof REVIEWS): RouteHandlerMethod =>
    async ({ body }, reply) => {
      // The API server would reuse the connection after this pod has left the Service, and a failed call aborts a drain.
      reply.header('connection', 'close');
      // With an empty cache, a database pod would pass for an unrelated one.
      if (!isReady()) return reply.code(503).send('caches are not synced\n');
      const request = mapAt(body, 'request');
      const verdict = await REVIEWS[webhook](context, request);
      metrics.admissions.inc({ webhook, allowed: String(verdict.allowed) });
      return {
        apiVersion: 'admission.k8s.io/v1',
        kind: 'AdmissionReview',
        response: { uid: request['uid'], ...verdict },
      };
    };
  app.post('/validate', handler('validate'));
  app.post('/place', handler('place'));
  app.post('/check', handler('check'));
  // An eviction review can step a primary down, and API servers send no credentials by default.
  app.post('/evict/:token', {
    onRequest: async ({ params }, reply) =>
      hash('sha256', textAt(params, 'token') ?? '') === (await load()).tokenHash
        ? undefined
        : reply.code(403).send('the eviction token is wrong\n'),
    handler: handler('evict'),
  });
  await app.listen({ ...address });
  const reload = setInterval(() => {
    load()
      .then((loaded) => {
        const { cert, key } = loaded;
        if (cert !== served.cert || key !== served.key) app.server.setSecureContext({ cert, key });
        served = loaded;
      })
      .catch((error) =>
        context.log.warn('cannot reload the webhook certificate', { error: messageOf(error) }),
      );
  }, 5 * SECOND);
  return () => {
    clearInterval(reload);
    return app.close();
  };
}
