/** The REST API as a Fastify app. */

import { randomUUID } from 'node:crypto';
import type { RequestListener, Server } from 'node:http';
import cookie from '@fastify/cookie';
import rateLimit from '@fastify/rate-limit';
import fastify, { type FastifyInstance, type FastifyRequest } from 'fastify';
import { BelayError } from '../base/error.ts';
import { MIB } from '../base/units.ts';
import { findKind, KINDS } from '../model/index.ts';
import { serveConsole } from './console.ts';
import type { ApiDeps } from './deps.ts';
import { accessRoutes } from './features/access/routes.ts';
import { SIGN_IN_RATE } from './features/access/sessionRoutes.ts';
import { passwordRoute } from './features/connections/password.ts';
import { discoveryRoute } from './features/external/routes.ts';
import { fleetRoutes } from './features/fleet/routes.ts';
import { maintenanceRoutes } from './features/maintenance/routes.ts';
import { mcpRoutes } from './features/mcp/routes.ts';
import { McpSessions } from './features/mcp/sessions.ts';
import { notificationRoutes } from './features/notifications/routes.ts';
import { registerRoute } from './features/pods/routes.ts';
import { apiKeyRoutes } from './features/projects/routes.ts';
import { monitorRoutes } from './features/queries/monitorRoutes.ts';
import { objectRoutes } from './features/resources/routes.ts';
import { identityOf } from './http/authorize.ts';
import { addBodyParsers } from './http/bodies.ts';
import { openApiDocument } from './http/openapi.ts';
import { sendProblem } from './http/problem.ts';
import { addRoute, query, type Route } from './http/route.ts';
import { securityHeaders } from './http/securityHeaders.ts';
import { addOpsManagerApi, normalizeUrl } from './opsmanager/api.ts';

/** Default request body limit. */
const BODY_LIMIT = MIB;

/** Creates the underlying server; the default is plain HTTP. */
export type ServerFactory = (handler: RequestListener) => Server;

export function apiRoutes(
  deps: ApiDeps,
  caPem: () => string,
  mcp: McpSessions = new McpSessions(deps),
): readonly Route[] {
  const routes: Route[] = [
    ...accessRoutes(deps, caPem),
    registerRoute(deps),
    ...apiKeyRoutes(deps),
    ...maintenanceRoutes(deps),
    ...monitorRoutes(deps),
    ...mcpRoutes(deps, mcp),
    ...fleetRoutes(deps),
    discoveryRoute(deps),
    ...notificationRoutes(deps),
    passwordRoute(deps),
    ...objectRoutes(deps),
  ];
  routes.unshift(...openRoutes(deps, () => openApiDocument(routes, deps.version)));
  return routes;
}

/** The app, not yet listening. `caPem` is handed to clients that connect. */
export function buildApi(
  deps: ApiDeps,
  caPem: () => string,
  serverFactory: ServerFactory | null = null,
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
  void app.register(rateLimit, { global: false, ...SIGN_IN_RATE });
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
  const mcp = new McpSessions(deps);
  app.addHook('onClose', () => mcp.close());
  for (const route of apiRoutes(deps, caPem, mcp)) addRoute(app, deps, route);
  addOpsManagerApi(app, deps);
  serveConsole(app);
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
  return new BelayError('NotFound', `no route for ${request.method} ${path}`, { retry: 'never', fix });
}

function openRoutes(deps: ApiDeps, description: () => unknown): readonly Route[] {
  const base = { method: 'GET' as const, tag: 'process', role: 'anyone' as const };
  let document: unknown;
  return [
    {
      ...base,
      path: '/healthz',
      id: 'health',
      summary: 'Liveness check',
      answers: { 200: { description: 'Alive' } },
      handle: () => ({ status: 'ok' }),
    },
    {
      ...base,
      path: '/readyz',
      id: 'ready',
      summary: 'Readiness check',
      parameters: [query('exclude', '`agents`: be ready even while isolated from the agents')],
      answers: { 200: { description: 'Ready' }, 503: { description: 'Not ready' } },
      handle: async ({ reply, query: { exclude } }) => {
        const readiness = await deps.readiness();
        const ready = readiness.store === 'ok' && (readiness.agents === 'ok' || exclude === 'agents');
        return reply.status(ready ? 200 : 503).send({ status: ready ? 'ok' : 'not ready', ...readiness });
      },
    },
    {
      ...base,
      path: '/metrics',
      id: 'metrics',
      summary: 'Prometheus metrics',
      answers: { 200: { description: 'Metrics' } },
      handle: async ({ reply }) => reply.type('text/plain; version=0.0.4').send(await deps.metrics()),
    },
    {
      ...base,
      path: '/openapi.json',
      id: 'openApi',
      summary: 'OpenAPI document',
      answers: { 200: { description: 'OpenAPI 3.1' } },
      handle: () => {
        document ??= description();
        return document;
      },
    },
  ];
}
