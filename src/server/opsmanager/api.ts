/** The Ops-Manager-compatible API: authentication, authorization, auditing and errors. */

import { randomBytes } from 'node:crypto';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import type { ApiKey } from '../../api/projects.ts';
import type { Secret } from '../../base/secret.ts';
import { INPUT_LIMITS } from '../../model/input/limits.ts';
import type { AuditEntry } from '../auth/auditLog.ts';
import type { ServerDeps } from '../features/pods/pods.ts';
import { challenge, isFreshNonce, parseDigest, verifyDigest } from '../features/projects/digest.ts';
import { ApiError, errorBody, fromProblem, invalidRequest, notFound } from '../features/projects/errors.ts';
import { readKey } from '../features/projects/keys.ts';
import { projectNotFound, readProject } from '../features/projects/projects.ts';
import { fromFastify, problemDocument } from '../http/problem.ts';
import { AGENT_ROUTES, VERSIONS_ROUTE } from './agentRoutes.ts';
import { AUTOMATION_ROUTES } from './automationRoutes.ts';
import { BACKUP_ADMIN_ROUTES, BACKUP_CONFIG_ROUTES } from './backupConfigRoutes.ts';
import { BACKUP_ROUTES } from './backupRoutes.ts';
import { BELAY_ROUTES, IMPORT_RECORD_ROUTE } from './belayRoutes.ts';
import { GROUP_ROUTES, ORGANIZATION_ROUTES } from './groupRoutes.ts';
import { INVENTORY_ROUTES } from './inventoryRoutes.ts';
import { OPERATION_ROUTES } from './operationRoutes.ts';
import { authorizeProject, type ProjectRoute, type PublicCall, type PublicRoute } from './route.ts';
import { SNAPSHOT_ROUTES } from './snapshotRoutes.ts';

const PREFIX = '/api/public/v1.0';
const VERSION_PATH = '/api/private/unauth/version';
/** The Ops Manager release whose API this follows. Clients choose their requests by it. */
const SERVICE_VERSION = 'gitHash=belay; versionString=8.0.0';

const PROJECT_ROUTES: readonly ProjectRoute[] = [
  ...GROUP_ROUTES,
  ...AUTOMATION_ROUTES,
  ...AGENT_ROUTES,
  ...INVENTORY_ROUTES,
  ...SNAPSHOT_ROUTES,
  ...BACKUP_CONFIG_ROUTES,
  ...BACKUP_ROUTES,
  ...OPERATION_ROUTES,
  ...BELAY_ROUTES,
];

export const PUBLIC_ROUTES: readonly PublicRoute[] = [
  ...ORGANIZATION_ROUTES,
  VERSIONS_ROUTE,
  IMPORT_RECORD_ROUTE,
  ...PROJECT_ROUTES.map((route) => inProject('/groups', route)),
  ...BACKUP_ADMIN_ROUTES.map((route) => inProject('/admin/backup/groups', route)),
];

/** Clients double the leading slash when their base URL ends in one, and end some paths with one. */
export function normalizeUrl(url: string): string {
  const single = url.replace(/^\/+/, '/');
  if (single === VERSION_PATH) return single;
  return single.startsWith(`${PREFIX}/`) ? single.replace(/^([^?]*)\/(?=\?|$)/, '$1') : url;
}

/** Keys whose digest was verified. */
const keys = new WeakMap<FastifyRequest, ApiKey>();
const audits = new WeakMap<FastifyRequest, PublicCall['audit']>();

export function addOpsManagerApi(parent: FastifyInstance, deps: ServerDeps): void {
  let nonceKey: Secret<string> | undefined;
  const plugin = async (app: FastifyInstance): Promise<void> => {
    app.addHook('onRequest', async (request, reply) => {
      reply.headers({ 'x-mongodb-service-version': SERVICE_VERSION, 'x-belay-version': deps.version });
      nonceKey ??= await deps.secrets.ensure('opsmanager/nonce-key', () => randomBytes(32).toString('hex'));
      keys.set(request, await authenticate(deps, nonceKey, request, reply));
      // The Go client declares JSON even without a body.
      const { headers } = request;
      if (!Number(headers['content-length']) && !headers['transfer-encoding']) delete headers['content-type'];
    });
    app.setErrorHandler((failure, request, reply) => sendError(deps, failure, request, reply));
    app.setNotFoundHandler((request, reply) =>
      sendError(deps, notFound(requestLine(request)), request, reply),
    );
    for (const route of PUBLIC_ROUTES)
      app.route({
        method: route.method,
        url: route.path,
        bodyLimit: INPUT_LIMITS.fileBytes,
        handler: (request, reply) => handle(deps, route, request, reply),
      });
  };
  void parent.register(plugin, { prefix: PREFIX });
  // Clients ask this before they authenticate. It does not reveal Belay's own version.
  parent.get(VERSION_PATH, (_, reply) =>
    reply.header('x-mongodb-service-version', SERVICE_VERSION).type('text/plain').send(SERVICE_VERSION),
  );
}

const requestLine = ({ method, url }: FastifyRequest): string => `${method} ${url.split('?')[0]}`;

/** A challenge is part of every exchange, and so is not a denial. */
const CHALLENGE = 'AUTHENTICATION_REQUIRED';

async function authenticate(
  deps: ServerDeps,
  nonceKey: Secret<string>,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<ApiKey> {
  const now = deps.clock.now();
  const refusal = (code: string, detail: string, stale = false): ApiError => {
    reply.header('www-authenticate', challenge(nonceKey, now, stale));
    return new ApiError(401, code, detail);
  };
  const { authorization = '' } = request.headers;
  const fields = parseDigest(authorization);
  if (fields === null)
    throw refusal(
      authorization ? 'INVALID_API_KEY' : CHALLENGE,
      'use HTTP digest authentication with an API key',
    );
  const { username = '', uri = '', nonce = '' } = fields;
  if (normalizeUrl(uri) !== request.url)
    throw refusal(
      'INVALID_DIGEST_URI',
      'the uri of the digest differs from the request; a proxy must not rewrite it',
    );
  const found = await readKey(deps, username);
  if (found === null || !verifyDigest(fields, found.digest, request.method))
    throw refusal('INVALID_API_KEY', 'the API key is wrong or revoked; check its public and private key');
  if (found.key.disabled)
    throw refusal(
      'INVALID_API_KEY',
      `a restore of the control plane's state has disabled the API key; if it is still valid, run: belay token confirm ${username}`,
    );
  if (!isFreshNonce(nonceKey, nonce, now)) throw refusal(CHALLENGE, 'the nonce has expired', true);
  return found.key;
}

function inProject(base: string, route: ProjectRoute): PublicRoute {
  return {
    ...route,
    path: `${base}/:groupId${route.path}`,
    handle: async (call) => {
      const id = call.param('groupId');
      const project = await readProject(call.deps.store, id);
      if (project === null) throw projectNotFound(id);
      authorizeProject(call, project);
      return route.handle({ ...call, project });
    },
  };
}

async function handle(
  deps: ServerDeps,
  route: PublicRoute,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<unknown> {
  const key = keys.get(request) as ApiKey;
  const writes = route.method !== 'GET';
  if (key.readOnly && (writes || route.secret))
    throw new ApiError(
      403,
      'USER_UNAUTHORIZED',
      `API key ${key.publicKey} is read-only and cannot write or read secrets`,
    );
  const query = request.query as PublicCall['query'];
  for (const [path, value] of Object.entries(query))
    if (typeof value !== 'string') throw invalidRequest([{ path, message: 'is given twice' }]);
  const param = (name: string): string => (request.params as PublicCall['query'])[name] ?? '';
  const audit: PublicCall['audit'] = { changed: writes };
  const call: PublicCall = { deps, request, reply, key, query, param, body: request.body, audit };
  audits.set(request, audit);
  const actor = actorOf(request);
  const entry = (type: AuditEntry['type']): AuditEntry => {
    const { changed: _, ...subject } = call.audit;
    return { ...actor, ...subject, type, action: route.action };
  };
  const pending = deps.audit.begin(() => entry('change'), route.polled);
  const body = await (writes ? pending.during(() => route.handle(call)) : route.handle(call));
  if (call.audit.changed) await deps.audit.record(entry('change'), pending);
  else if (route.secret && body !== undefined) await deps.audit.record(entry('secret-read'));
  if (body === undefined) return reply.status(reply.statusCode === 200 ? 204 : reply.statusCode).send();
  return reply.type('application/json').send(JSON.stringify(body, null, query['pretty'] === 'true' ? 2 : 0));
}

function actorOf(request: FastifyRequest) {
  const key = keys.get(request);
  const identity =
    key === undefined ? { actor: null } : { actor: key.description, credential: key.publicKey };
  return { api: 'ops-manager', address: request.ip, ...identity } as const;
}

async function sendError(
  deps: ServerDeps,
  failure: unknown,
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<unknown> {
  const error =
    failure instanceof ApiError
      ? failure
      : fromProblem(problemDocument(fromFastify(failure, INPUT_LIMITS.fileBytes), deps.log, request.id));
  const { changed, ...subject } = audits.get(request) ?? { changed: false };
  const denied = [401, 403].includes(error.status) && error.errorCode !== CHALLENGE;
  if (denied || (changed && error.status >= 500))
    await deps.audit.record({
      ...actorOf(request),
      ...subject,
      type: denied ? 'denial' : 'change',
      action: requestLine(request),
      detail: denied ? error.errorCode : `failed with status ${error.status}; it may have taken effect`,
    });
  return reply.status(error.status).send(errorBody(error));
}
