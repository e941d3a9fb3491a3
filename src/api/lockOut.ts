/** Who has access, and ending it. */

import { z } from 'zod';
import { isDnsLabel } from '../model/schema/network.ts';
import { choiceParameter, routes, textParameter } from './route.ts';
import { flag, list, named, object, text, timestamp } from './schema.ts';

const ACCESS_KINDS = [
  'user',
  'certificate',
  'token',
  'session',
  'sign-in-link',
  'join-token',
  'metrics-token',
  'api-key',
  'agent-key',
  'host',
] as const;

const access = named('Access', {
  kind: z.enum(ACCESS_KINDS),
  id: text.describe('For a user, the name of its MongoDBUser, or DATABASE/DB.USERNAME.'),
  name: text,
  namespace: text.nullable(),
  rights: text,
  origin: z.enum(['declared', 'system', 'undeclared']).exactOptional().describe('Present for a user.'),
  administrative: flag.exactOptional(),
  disabled: flag.exactOptional(),
  shard: text.exactOptional().describe('The user exists on this shard, and not on the routers.'),
  createdBy: text.exactOptional().describe('The id of a token or session.'),
  expiresAt: timestamp.exactOptional(),
  command: text.exactOptional().describe('The command that ends this access.'),
});
export type Access = z.output<typeof access>;

const accessList = object({
  items: list(access),
  unknown: list(object({ namespace: text, database: text, reason: text })).describe(
    'Databases that may have more users than are listed.',
  ),
});
export type AccessList = z.output<typeof accessList>;

export const unconfirmed = list(object({ member: text, reason: text })).describe(
  'Members, routers or replica sets on which the old connections may still work.',
);

const lockedUser = named('LockedUser', {
  namespace: text,
  id: text,
  database: text,
  method: z
    .enum(['NewPassword', 'Disable', 'Rotate'])
    .describe(
      'Disable: Belay cannot replace the credentials. Rotate: an operation replaces a system password.',
    ),
  advice: text.exactOptional().describe('How a disabled user gets access again.'),
  absent: z
    .literal(true)
    .exactOptional()
    .describe('Belay has not created the user in MongoDB, and ended no connection.'),
  operation: text.exactOptional(),
  failure: text.exactOptional().describe('Why the user is not locked out.'),
  unconfirmed,
});
export type LockedUser = z.output<typeof lockedUser>;

const knownSecret = named('KnownSecret', {
  namespace: text,
  user: text.exactOptional().describe('The user that has this password.'),
  secret: text
    .exactOptional()
    .describe('A Secret without a password of a user, which a lock-out cannot replace.'),
  use: z.enum(['read', 'set']),
  at: timestamp,
});
export type KnownSecret = z.output<typeof knownSecret>;

const lockedToken = named('LockedToken', {
  id: text,
  name: text,
  wasRevoked: flag.describe('The token no longer existed before this request.'),
  ended: list(access).describe('Its join tokens, sessions and sign-in links, which end with it.'),
  created: list(access).describe('The other credentials that it created, which stay valid.'),
  secrets: list(knownSecret),
  recordedSince: timestamp
    .exactOptional()
    .describe('The audit log may have dropped records from before this time.'),
});
export type LockedToken = z.output<typeof lockedToken>;

const lockOut = object({ tokens: list(lockedToken), users: list(lockedUser) });
export type LockOut = z.output<typeof lockOut>;

const names = z
  .array(
    z.string().refine((name) => name !== '' && !name.includes('\0'), {
      error: 'must be text without a NUL character',
    }),
  )
  .max(100, { error: 'must have at most 100 entries' })
  .default([]);

const REQUEST = z
  .strictObject({
    namespace: z
      .string()
      .refine((name) => isDnsLabel(name), { error: 'must be the name of a namespace' })
      .default('default')
      .describe('The namespace of the users.'),
    users: names.describe('Names of MongoDBUsers, usernames, or DATABASE/DB.USERNAME.'),
    tokens: names.describe('Ids of tokens and sessions, or the public keys of API keys.'),
    replaceSecrets: z
      .boolean()
      .default(false)
      .describe('Also lock out the users whose passwords the tokens know.'),
  })
  .refine(({ users, tokens }) => users.length + tokens.length > 0, { error: 'must name a user or a token' })
  .refine(({ tokens, replaceSecrets }) => !replaceSecrets || tokens.length > 0, {
    path: ['replaceSecrets'],
    error: 'needs a token',
  });
export type LockOutRequest = z.output<typeof REQUEST>;

export const LOCK_OUT = routes('access', {
  listAccess: {
    route: 'GET access',
    summary: 'List the users in MongoDB, and the tokens, keys, client certificates and hosts',
    role: 'admin',
    scope: 'handler',
    query: { namespace: textParameter('Only the users and certificates of this namespace') },
    responses: { 200: ['An admin of some namespaces sees only their users and certificates', accessList] },
  },
  lockOut: {
    route: 'POST lock-outs',
    summary: 'Revoke tokens, and end the passwords and connections of users',
    loses: [],
    role: 'operator',
    scope: 'handler',
    query: { dryRun: choiceParameter(['true']) },
    body: REQUEST,
    responses: {
      200: ['What has ended, or would end. Tokens need the role admin for the whole installation', lockOut],
    },
  },
});
