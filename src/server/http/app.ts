/** The Fastify app, with the parsers, headers, errors and logging that all routes share. */
import { randomUUID } from 'node:crypto';
import type { RequestListener, Server } from 'node:http';
import cookie from '@fastify/cookie';
import rateLimit from '@fastify/rate-limit';
import fastify, { type FastifyInstance, type FastifyRequest } from 'fastify';
import { type BelayError, notFound } from '../../base/error.ts';
import { MIB, MINUTE } from '../../base/units.ts';
import { findKind, KINDS } from '../../model/kinds/registry.ts';
import type { ApiDeps } from '../deps.ts';
import { identityOf } from './authorize.ts';
import { addBodyParsers } from './bodies.ts';
import { sendProblem } from './problem.ts';
import { securityHeaders } from './securityHeaders.ts';

/** Default request body limit. */
const BODY_LIMIT = MIB;

/** Creates the underlying server; the default is plain HTTP. */
export type ServerFactory = (handler: RequestListener) => Server;

/** Applies per client address and control plane, where a handler asks for it. */
const RATE_LIMIT = { max: 20, timeWindow: MINUTE };

export function createApp(
  deps: ApiDeps,
  normalizeUrl: (url: string) => string,
  serverFactory: ServerFactory | null,
): FastifyInstance {
  const app = fastify({
    logger: false,
    bodyLimit: BODY_LIMIT,
    genReqId: () => randomUUID(),
    trustProxy: deps.signIn?.trustedProxies?.join(',') ?? false,
    rewriteUrl: ({ url = '/' }) => normalizeUrl(url),
    forceCloseConnections: true,
    ...(serverFactory === null
      ? {}
      : { serverFactory: (handler: RequestListener) => serverFactory(handler) }),
  });
  void app.register(cookie);
  void app.register(rateLimit, { global: false, ...RATE_LIMIT });
  const headers = securityHeaders(deps.signIn?.consoleUrl);
  addBodyParsers(app);
  app.setErrorHandler((error, request, reply) => sendProblem(reply, request, error, deps.log));
  app.setNotFoundHandler((request, reply) => sendProblem(reply, request, routeNotFound(request), deps.log));
  app.addHook('onRequest', async (request, reply) => {
    // Set on the raw response, so that streams have them too.
    reply.raw.setHeaders(headers);
    reply.headers({ 'x-request-id': request.id, 'cache-control': 'no-store' });
  });
  app.addHook('onResponse', async (request, reply) => {
    const route = request.routeOptions.url ?? 'none';
    deps.counted?.(request.method, route, reply.statusCode, reply.elapsedTime);
    if (request.method !== 'GET' && request.method !== 'HEAD') logRequest(deps, request, reply.statusCode);
  });
  return app;
}

/** Logs only the path: bodies and queries may contain secrets. */
function logRequest(deps: ApiDeps, request: FastifyRequest, status: number): void {
  const { method, id } = request;
  const who = identityOf(request)?.name ?? null;
  deps.log.info('request', { id, who, method, path: request.url.split('?')[0], status });
}

function routeNotFound(request: FastifyRequest): BelayError {
  const path = request.url.split('?')[0] ?? '';
  const plural = /^\/api\/v1\/(?:namespaces\/[^/]+\/)?([^/]+)/.exec(path)?.[1];
  const known = plural === undefined ? undefined : findKind(plural);
  const kinds = KINDS.map((k) => k.plural).join(', ');
  const fix =
    known === undefined
      ? `kinds: ${kinds}; see /openapi.json`
      : `kind ${known.kind}: /api/v1/namespaces/NAMESPACE/${known.plural}/NAME; see /openapi.json`;
  return notFound(`no route for ${request.method} ${path}`, fix);
}
