/** The HTTP listener for probes and metrics, and the HTTPS listener for admission webhooks. */
import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import Fastify, { type RouteHandlerMethod } from 'fastify';
import { BelayError } from '../base/error.ts';
import { MIB, SECOND } from '../base/units.ts';
import { mapAt, textAt } from '../model/paths.ts';
import type { Context } from './controllers/reader.ts';
import { messageOf } from './http.ts';
import type { Metrics } from './metrics.ts';
import { reviewEviction, reviewResource } from './webhooks.ts';

export interface Address {
  readonly host: string;
  readonly port: number;
}

const REVIEWS = { validate: reviewResource, evict: reviewEviction };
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

export async function serveWebhooks(
  address: Address,
  certDir: string,
  context: Context,
  metrics: Metrics,
  isReady: () => boolean,
): Promise<Close> {
  const load = async () => ({
    cert: await readFile(join(certDir, 'tls.crt')),
    key: await readFile(join(certDir, 'tls.key')),
  });
  const tokenHash = async () => (await readFile(join(certDir, TOKEN_HASH_FILE), 'utf8')).slice(0, 64);
  const [https] = await Promise.all([load(), tokenHash()]).catch((error) => {
    throw new BelayError(
      'Usage',
      `--webhook-cert-dir must contain tls.crt, tls.key and ${TOKEN_HASH_FILE}: ${messageOf(error)}`,
      { retry: 'never' },
    );
  });
  const app = Fastify({ https, bodyLimit: 7 * MIB });
  const handler =
    (webhook: keyof typeof REVIEWS): RouteHandlerMethod =>
    async ({ body }, reply) => {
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
  // An eviction review can step a primary down, and API servers send no credentials by default.
  app.post('/evict/:token', {
    onRequest: async ({ params }, reply) =>
      hash('sha256', textAt(params, 'token') ?? '') === (await tokenHash())
        ? undefined
        : reply.code(403).send(`the token does not match ${TOKEN_HASH_FILE}\n`),
    handler: handler('evict'),
  });
  await app.listen({ ...address });
  const reload = setInterval(() => {
    load()
      .then((files) => app.server.setSecureContext(files))
      .catch((error) =>
        context.log.warn('cannot reload the webhook certificate', { error: messageOf(error) }),
      );
  }, 30 * SECOND);
  return () => {
    clearInterval(reload);
    return app.close();
  };
}
