/** The HTTP listener for probes and metrics, and the HTTPS listener for admission webhooks. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import Fastify from 'fastify';
import { BelayError } from '../base/error.ts';
import { MIB, SECOND } from '../base/units.ts';
import { mapAt } from '../model/paths.ts';
import type { Context } from './controllers/reader.ts';
import { messageOf } from './http.ts';
import type { Metrics } from './metrics.ts';
import { reviewEviction, reviewResource } from './webhooks.ts';

export interface Address {
  readonly host: string;
  readonly port: number;
}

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
  const https = await load().catch((error) => {
    throw new BelayError(
      'Usage',
      `--webhook-cert-dir must contain tls.crt and tls.key: ${messageOf(error)}`,
      { retry: 'never' },
    );
  });
  const app = Fastify({ https, bodyLimit: 7 * MIB });
  for (const [webhook, review] of Object.entries({ validate: reviewResource, evict: reviewEviction }))
    app.post(`/${webhook}`, async ({ body }, reply) => {
      // With an empty cache, a database pod would pass for an unrelated one.
      if (!isReady()) return reply.code(503).send('caches are not synced\n');
      const request = mapAt(body, 'request');
      const verdict = await review(context, request);
      metrics.admissions.inc({ webhook, allowed: String(verdict.allowed) });
      return {
        apiVersion: 'admission.k8s.io/v1',
        kind: 'AdmissionReview',
        response: { uid: request['uid'], ...verdict },
      };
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
