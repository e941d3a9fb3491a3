/** The API stores the values of secrets, and never returns them. */

import { z } from 'zod';
import { anyDocument, documentTypes } from './objects.ts';
import { routes } from './route.ts';
import { list, named, object, text } from './schema.ts';

const secret = named('Secret', {
  apiVersion: text,
  kind: z.literal('Secret'),
  metadata: object({ namespace: text, name: text }),
  spec: object({ keys: list(text) }),
});
export type SecretKeys = z.output<typeof secret>;

const secrets = named('SecretList', {
  apiVersion: text,
  kind: text,
  metadata: object({ resourceVersion: text }),
  items: list(secret),
});
const listing = {
  summary: 'List secrets and their keys, without values',
  role: 'viewer',
  responses: { 200: ['Secrets', secrets] },
} as const;

export const SECRETS = routes('Secret', {
  listAllSecret: { ...listing, route: 'GET secrets', scope: 'handler' },
  listSecret: { ...listing, route: 'GET namespaces/{ns}/secrets' },
  readSecret: {
    route: 'GET namespaces/{ns}/secrets/{name}',
    summary: 'Get the keys of a secret, without values',
    role: 'viewer',
    responses: { 200: ['Secret', secret] },
  },
  replaceSecret: {
    route: 'PUT namespaces/{ns}/secrets/{name}',
    summary: 'Create or replace a v1 Secret',
    loses: [],
    role: 'operator',
    body: anyDocument,
    documentTypes,
    responses: { 200: ['Updated or unchanged', secret], 201: ['Created', secret] },
  },
  deleteSecret: {
    route: 'DELETE namespaces/{ns}/secrets/{name}',
    summary: 'Delete a secret',
    loses: [],
    role: 'operator',
    responses: { 204: ['Gone'] },
  },
});
