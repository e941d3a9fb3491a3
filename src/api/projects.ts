/** The keys of the Ops Manager API. */

import { z } from 'zod';
import { labelText } from '../model/schema/fields.ts';
import type { ObjectOf } from '../protocol/schema.ts';
import { routes } from './route.ts';
import { flag, items, list, object, text, timestamp } from './schema.ts';

/** A name or description. */
export const shortText = z.string().refine((text) => /^[^\p{Cc}\p{Surrogate}]{1,200}$/u.test(text), {
  error: 'must be 1 to 200 characters without control characters',
});

const NEW_KEY = z.strictObject({
  description: shortText,
  organization: shortText
    .nullable()
    .default('default')
    .describe('Name or id of the organisation, which is created if needed; null for a global key.'),
  namespaces: z.array(labelText('default')).min(1).nullable().default(null),
  readOnly: z.boolean().default(false),
});

const key = {
  publicKey: text,
  description: text,
  orgId: text.nullable().describe('Null for a global key.'),
  namespaces: list(text).nullable().describe('Null for all namespaces.'),
  readOnly: flag,
  bootstrap: z.literal(true).exactOptional(),
  disabled: z
    .literal(true)
    .exactOptional()
    .describe('By a restore of the state, until an admin confirms it.'),
};
export type ApiKey = ObjectOf<typeof key>;

export const API_KEYS = routes('access', {
  createApiKey: {
    route: 'POST api-keys',
    summary: 'Create a key for the Ops Manager API; the private key is shown only once',
    loses: [],
    role: 'admin',
    body: NEW_KEY,
    responses: { 200: ['The key', object({ ...key, privateKey: text })] },
  },
  listApiKeys: {
    route: 'GET api-keys',
    summary: 'List the keys of the Ops Manager API without their private keys',
    role: 'admin',
    responses: { 200: ['Keys', items(object({ ...key, createdAt: timestamp }))] },
  },
  revokeApiKey: {
    route: 'DELETE api-keys/{id}',
    summary: 'Revoke a key of the Ops Manager API by its public key',
    loses: [],
    role: 'admin',
    responses: { 204: ['Revoked'] },
  },
});
