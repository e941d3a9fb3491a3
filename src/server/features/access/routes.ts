/** Routes for connection strings, secrets, API tokens and join tokens. */
import { z } from 'zod';
import { ROLES } from '../../../base/access.ts';
import { BelayError } from '../../../base/error.ts';
import { DAY, HOUR, SECOND } from '../../../base/units.ts';
import { isDnsLabel, isDnsName } from '../../../model/index.ts';
import { namespacesWith, parseGrants, strongestRole } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Call, flag, jsonBody, query, type Route } from '../../http/route.ts';
import { withNamespace } from '../../objects/admission.ts';
import { applyDocument, getObject } from '../../objects/objects.ts';
import { presentList } from '../../objects/present.ts';
import { listSecrets, readSecret, removeSecret } from '../../objects/secretDocuments.ts';
import { auditRoute } from '../audit/routes.ts';
import { caRoutes } from '../certificates/routes.ts';
import { connectionOf } from '../connections/service.ts';
import { DOCUMENT_TYPES } from '../resources/routes.ts';
import { sessionRoutes } from './sessionRoutes.ts';

/** Default and maximum lifetime of a join token. */
const JOIN_TOKEN_LIFE = HOUR;
const JOIN_TOKEN_LIMIT = 30 * DAY;
/** Maximum lifetime of an expiring API token. */
const API_TOKEN_LIMIT = 10 * 365 * DAY;

const seconds = (limit: number) =>
  z
    .number()
    .positive({ error: 'must be more than 0' })
    .max(limit / SECOND, { error: `must be at most ${limit / DAY} days` })
    .optional();

export const accessRoutes = (deps: ApiDeps, caPem: () => string): readonly Route[] => [
  ...connectionRoutes(deps),
  ...secretRoutes(deps),
  ...tokenRoutes(deps),
  ...sessionRoutes(deps),
  auditRoute(deps),
  joinRoute(deps),
  ...caRoutes(deps, caPem),
  {
    method: 'GET',
    path: '/api/v1/whoami',
    id: 'whoAmI',
    tag: 'access',
    summary: 'Get the caller’s name and its role per namespace',
    scope: 'handler',
    role: 'viewer',
    answers: { 200: { description: 'Identity' } },
    handle: (call) => call.identity,
  },
];

// ── connections ────────────────────────────────────────────────────────────────────────────────────────────────────

const CONNECTION = z.strictObject({
  user: z.string({ error: 'is required: name of a MongoDBUser, or of a system user' }),
});

function connectionRoutes(deps: ApiDeps): readonly Route[] {
  const path = '/api/v1/namespaces/{ns}/mongodb/{name}/connection';
  const answers = { 200: { description: 'Connection string, whether it needs TLS, and the CA to trust' } };
  const give = async (call: Call, user: string | undefined): Promise<unknown> => {
    const key = { kind: 'MongoDB', namespace: call.param('ns'), name: call.param('name') } as const;
    return connectionOf(deps, await getObject(deps, key), user);
  };
  const base = { path, tag: 'MongoDB', answers };
  return [
    {
      ...base,
      method: 'GET',
      id: 'readConnection',
      summary: 'Get a connection string without credentials',
      role: 'viewer',
      handle: (call) => give(call, undefined),
    },
    {
      ...base,
      method: 'POST',
      id: 'readConnectionWithPassword',
      summary: 'Get a connection string with a user’s password',
      role: 'admin',
      audit: 'secret-read',
      body: jsonBody(CONNECTION),
      handle: (call) => give(call, (call.body as z.infer<typeof CONNECTION>).user),
    },
  ];
}

// ── secrets ────────────────────────────────────────────────────────────────────────────────────────────────────────

function secretRoutes(deps: ApiDeps): readonly Route[] {
  const base = { tag: 'Secret', role: 'viewer' as const };
  const collection = '/api/v1/namespaces/{ns}/secrets';
  const list = (path: string, id: string): Route => ({
    ...base,
    method: 'GET',
    path,
    id,
    summary: 'List secrets and their keys, without values',
    answers: { 200: { description: 'Secrets' } },
    handle: async (call) => {
      const namespaces = call.param('ns') ? [call.param('ns')] : namespacesWith(call.identity, 'viewer');
      const lists = await Promise.all(
        (namespaces ?? [undefined]).map((namespace) => listSecrets(deps, namespace)),
      );
      return presentList('Secret', lists.flat(), '0', null);
    },
  });
  return [
    { ...list('/api/v1/secrets', 'listAllSecret'), scope: 'handler' },
    list(collection, 'listSecret'),
    {
      ...base,
      method: 'GET',
      path: `${collection}/{name}`,
      id: 'readSecret',
      summary: 'Get the keys of a secret, without values',
      answers: { 200: { description: 'Secret' } },
      handle: (call) => readSecret(deps, call.param('ns'), call.param('name')),
    },
    {
      ...base,
      method: 'PUT',
      path: `${collection}/{name}`,
      id: 'replaceSecret',
      role: 'operator',
      summary: 'Create or replace a v1 Secret',
      body: { schema: { type: 'object' }, types: DOCUMENT_TYPES, required: true },
      answers: { 200: { description: 'Updated or unchanged' }, 201: { description: 'Created' } },
      handle: (call) => putSecret(deps, call),
    },
    {
      ...base,
      method: 'DELETE',
      path: `${collection}/{name}`,
      id: 'deleteSecret',
      role: 'operator',
      summary: 'Delete a secret',
      answers: { 204: { description: 'Gone' } },
      handle: async (call) => {
        await removeSecret(deps, call.param('ns'), call.param('name'));
        return call.reply.status(204).send();
      },
    },
  ];
}

async function putSecret(deps: ApiDeps, call: Call): Promise<unknown> {
  const [namespace, name] = [call.param('ns'), call.param('name')];
  const document = withNamespace(call.body, namespace);
  const { kind, metadata } = (document ?? {}) as {
    readonly kind?: unknown;
    readonly metadata?: { readonly name?: unknown; readonly namespace?: unknown };
  };
  if (kind !== 'Secret' || metadata?.name !== name || metadata.namespace !== namespace)
    throw new BelayError('Malformed', `the document is not Secret ${namespace}/${name}`, { retry: 'never' });
  const { outcome } = await applyDocument(deps, document, namespace, { by: call.identity, dryRun: false });
  noteAudit(call.request, { detail: outcome, skip: outcome === 'unchanged' });
  const view = await readSecret(deps, namespace, name);
  return call.reply.status(outcome === 'created' ? 201 : 200).send(view);
}

// ── tokens ─────────────────────────────────────────────────────────────────────────────────────────────────────────

const NEW_TOKEN = z.strictObject({
  name: z
    .string({ error: 'is required: a name for the token' })
    .min(1, { error: 'must not be empty' })
    .max(253, { error: 'must have at most 253 characters' }),
  role: z.enum(ROLES as readonly ['admin', 'operator', 'viewer'], {
    error: `must be one of ${ROLES.join(', ')}`,
  }),
  namespaces: z
    .array(z.string().refine((text) => isDnsLabel(text), { error: 'must be the name of a namespace' }))
    .min(1, { error: 'must not be empty; omit it for the whole installation' })
    .max(100, { error: 'must have at most 100 entries' })
    .optional(),
  ttlSeconds: seconds(API_TOKEN_LIMIT),
});

function tokenRoutes(deps: ApiDeps): readonly Route[] {
  const base = { tag: 'access', role: 'admin' as const };
  return [
    {
      ...base,
      method: 'POST',
      path: '/api/v1/tokens',
      id: 'createToken',
      summary: 'Create an API token; it is shown only once',
      body: jsonBody(NEW_TOKEN),
      answers: { 200: { description: 'id, token, expiresAt' } },
      handle: async (call) => {
        const { name, role, namespaces, ttlSeconds } = call.body as z.infer<typeof NEW_TOKEN>;
        const validFor = ttlSeconds === undefined ? null : ttlSeconds * SECOND;
        const made = await deps.tokens.createApiToken({ name, role, namespaces, validFor });
        noteAudit(call.request, { target: `Token/${made.id}` });
        return { id: made.id, token: made.token.reveal(), expiresAt: iso(made.expiresAt) };
      },
    },
    {
      ...base,
      method: 'GET',
      path: '/api/v1/tokens',
      id: 'listTokens',
      summary: 'List API tokens without their secrets',
      answers: { 200: { description: 'Tokens' } },
      parameters: [query('sessions', 'List browser sessions instead', { type: 'boolean' })],
      handle: async (call) => ({
        items: (await deps.tokens.list(flag(call, 'sessions') ? 'session' : 'api')).map(
          ({ id, name, role, createdAt, expiresAt }) => ({
            id,
            name,
            role: strongestRole(Object.values(parseGrants(role))),
            grants: parseGrants(role),
            createdAt: iso(createdAt),
            expiresAt: iso(expiresAt),
          }),
        ),
      }),
    },
    {
      ...base,
      method: 'DELETE',
      path: '/api/v1/tokens/{id}',
      id: 'revokeToken',
      summary: 'Revoke a token with its sessions, or one session',
      answers: { 204: { description: 'Gone' } },
      handle: async (call) => {
        const id = call.param('id');
        const row = /^[0-9a-f]+$/.test(id) ? await deps.store.getToken(id) : null;
        if (row === null)
          throw new BelayError('NotFound', `token ${id} does not exist`, {
            retry: 'never',
            fix: 'see: belay token list',
          });
        noteAudit(call.request, { target: `Token/${id}`, detail: `name=${row.name}` });
        await deps.tokens.revoke(id);
        return call.reply.status(204).send();
      },
    },
  ];
}

const iso = (time: number | null): string | null => (time === null ? null : new Date(time).toISOString());

const JOIN = z.strictObject({
  host: z
    .string({ error: 'must be the name of a host' })
    .refine((text) => isDnsName(text), { error: 'must be a lower-case DNS name' })
    .optional(),
  ttlSeconds: seconds(JOIN_TOKEN_LIMIT),
});

const joinRoute = (deps: ApiDeps): Route => ({
  method: 'POST',
  path: '/api/v1/join-tokens',
  id: 'createJoinToken',
  tag: 'access',
  summary: 'Create a one-time join token',
  role: 'admin',
  body: jsonBody(JOIN, false),
  answers: {
    200: { description: 'token, expiresAt, urls and caFingerprint' },
  },
  handle: (call) => {
    const { host = '*', ttlSeconds } = call.body as z.infer<typeof JOIN>;
    return deps.createJoinToken(host, ttlSeconds === undefined ? JOIN_TOKEN_LIFE : ttlSeconds * SECOND);
  },
});
