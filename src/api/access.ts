/** API tokens, join tokens and browser sessions. */

import { z } from 'zod';
import { ROLES } from '../base/access.ts';
import { DAY, SECOND } from '../base/units.ts';
import { isDnsLabel, isDnsName } from '../model/schema/network.ts';
import { flagParameter, routes } from './route.ts';
import { items, list, named, object, record, text, timestamp } from './schema.ts';

const seconds = (most: number): z.ZodOptional<z.ZodNumber> =>
  z
    .number()
    .positive({ error: 'must be more than 0' })
    .max(most / SECOND, { error: `must be at most ${most / DAY} days` })
    .optional();

export const namespaceNames = z
  .array(z.string().refine((name) => isDnsLabel(name), { error: 'must be the name of a namespace' }))
  .min(1, { error: 'must not be empty; omit it for the whole installation' })
  .max(100, { error: 'must have at most 100 entries' })
  .optional();

const role = z.enum(ROLES, `must be one of ${ROLES.join(', ')}`);

const NEW_TOKEN = z.strictObject({
  name: z
    .string({ error: 'is required: a name for the token' })
    .min(1, { error: 'must not be empty' })
    .max(253, { error: 'must have at most 253 characters' })
    .refine((name) => name === name.trim(), { error: 'must not begin or end with a space' }),
  role,
  namespaces: namespaceNames,
  ttlSeconds: seconds(10 * 365 * DAY),
});

const JOIN = z.strictObject({
  host: z
    .string({ error: 'must be the name of a host' })
    .refine((text) => isDnsName(text), { error: 'must be a lower-case DNS name' })
    .optional(),
  ttlSeconds: seconds(30 * DAY),
});

const SIGN_IN = z.strictObject({
  token: z.string({ error: 'is required: an API token, or the token of a sign-in link' }).trim(),
});

const grants = record(role).describe('The role per namespace; * is the whole installation.');
const caller = { id: text.exactOptional(), name: text, role };
const expiresAt = timestamp.nullable();
const token = named('Token', {
  id: text,
  name: text,
  role: role.optional(),
  grants,
  createdAt: timestamp,
  expiresAt,
  disabled: z
    .literal(true)
    .exactOptional()
    .describe('By a restore of the state, until an admin confirms it.'),
});

const session = named('Session', {
  identity: object({ ...caller, grants }).nullable(),
  csrfToken: text.nullable(),
  expiresAt,
  oidcUrl: text.nullable(),
});
export type Session = z.output<typeof session>;

const invitation = object({
  id: text,
  token: text,
  expiresAt: timestamp,
  urls: list(text),
  caFingerprint: text,
});
export type JoinInvitation = z.output<typeof invitation>;

export const TOKENS = routes('access', {
  createToken: {
    route: 'POST tokens',
    summary: 'Create an API token; it is shown only once',
    loses: [],
    role: 'admin',
    body: NEW_TOKEN,
    responses: { 200: ['The token', object({ id: text, token: text, expiresAt })] },
  },
  listTokens: {
    route: 'GET tokens',
    summary: 'List API tokens without their secrets',
    role: 'admin',
    query: { sessions: flagParameter('List browser sessions instead') },
    responses: { 200: ['Tokens', items(token)] },
  },
  revokeToken: {
    route: 'DELETE tokens/{id}',
    summary: 'Revoke a token of any kind, with the sessions, sign-in links and join tokens that it created',
    loses: [],
    role: 'admin',
    responses: { 204: ['Gone'] },
  },
  confirmToken: {
    route: 'POST tokens/{id}/confirm',
    summary: 'Enable an API token or an API key that a restore of the state has disabled',
    loses: [],
    role: 'admin',
    responses: { 204: ['Enabled'] },
  },
  createJoinToken: {
    route: 'POST join-tokens',
    summary: 'Create a one-time join token',
    loses: [],
    role: 'admin',
    body: JOIN,
    optionalBody: true,
    responses: { 200: ['The token and the connection settings of the agent', invitation] },
  },
  whoAmI: {
    route: 'GET whoami',
    summary: 'Get the caller’s name and its role per namespace',
    role: 'viewer',
    scope: 'handler',
    responses: { 200: ['Identity', object({ ...caller, grants: grants.exactOptional() })] },
  },
});

export const SESSIONS = routes('access', {
  readSession: {
    route: 'GET session',
    summary: 'Get the identity and roles of the browser session; identity is null when signed out',
    role: 'anyone',
    responses: { 200: ['The session', session] },
  },
  signIn: {
    route: 'POST session',
    summary: 'Start a browser session',
    loses: [],
    role: 'anyone',
    audit: 'sign-in',
    body: SIGN_IN,
    responses: { 200: ['The session', session] },
  },
  signOut: {
    route: 'DELETE session',
    summary: 'End the browser session',
    loses: [],
    role: 'viewer',
    scope: 'handler',
    audit: 'sign-in',
    responses: { 204: ['Signed out'] },
  },
  createSignInLink: {
    route: 'POST sign-in-links',
    summary: 'Create a single-use console link with the rights of the bearer token',
    loses: [],
    role: 'viewer',
    scope: 'handler',
    audit: 'sign-in',
    responses: {
      200: [
        'url is null unless the console URL is configured',
        object({ path: text, expiresAt: timestamp, url: text.nullable() }),
      ],
    },
  },
  beginOidcSignIn: {
    route: 'GET session/oidc',
    summary: 'Redirect the browser to the OIDC provider',
    role: 'anyone',
    responses: { 303: ['Redirect; to /#sign-in-error=CODE on failure'] },
  },
  finishOidcSignIn: {
    route: 'GET session/oidc/callback',
    summary: 'The redirect URI to register with the OIDC provider',
    role: 'anyone',
    audit: 'sign-in',
    anyQuery: true,
    responses: { 303: ['Redirect; to /#sign-in-error=CODE on failure'] },
  },
});
