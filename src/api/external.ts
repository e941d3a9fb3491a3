/** The request and the report of `belay adopt NAME`. */

import { z } from 'zod';
import { nameText } from '../model/schema/fields.ts';
import { routes } from './route.ts';
import { integer, json, list, named, number, object, text } from './schema.ts';

const MAX_TEXT = 262_144;
const file = (description: string): z.ZodOptional<z.ZodString> =>
  z.string().min(1).max(MAX_TEXT).optional().describe(description);

export const discoveryRequest = z.strictObject({
  name: nameText('orders').describe('Name of the MongoDB document.'),
  watch: z.boolean().default(false).describe('Only watch the replica set, instead of taking it over.'),
  kubernetes: z
    .boolean()
    .default(false)
    .describe('Return a custom resource for the operator. No Secrets are stored.'),
  connectionString: z.string().min(1).max(16_384).describe('Lists one or more members.'),
  keyfile: file('Content of the keyfile. Needed to take the set over, unless its members use X.509.'),
  caPem: file("The CA of the members' certificates."),
  clientPem: file('A client key and certificate, if the members require one.'),
  certificatePem: file('Key and certificate for the new members, if the set uses TLS.'),
  saveSecrets: z
    .boolean()
    .default(true)
    .describe('Store the Secrets that the document refers to, unless something blocks it.'),
});
export type DiscoveryRequest = z.output<typeof discoveryRequest>;

const finding = object({
  level: z.enum(['blocker', 'warning']).describe('A blocker must be fixed first.'),
  code: text,
  message: text,
  fix: text,
});
export type Finding = z.output<typeof finding>;

const replicaSet = object({
  name: text,
  featureCompatibilityVersion: text,
  tlsMode: text,
  dataBytes: number,
  members: list(object({ host: text, state: text, votes: integer, version: text.exactOptional() })),
});

export const discoveryReport = named('DiscoveryReport', {
  replicaSet: replicaSet.nullable().describe('Null if no member could be read.'),
  document: json.nullable(),
  findings: list(finding).describe('Blockers come first.'),
  secrets: list(text).describe('The names of the Secrets that were stored.'),
});
export type DiscoveryReport = z.output<typeof discoveryReport>;

export const EXTERNAL = routes('MongoDB', {
  discoverReplicaSet: {
    route: 'POST namespaces/{ns}/discoveries',
    summary: 'Inspect an external replica set',
    role: 'operator',
    // The control plane connects to addresses that the caller names, so a role in one namespace is not enough.
    scope: 'cluster',
    body: discoveryRequest,
    responses: { 200: ['The report', discoveryReport] },
  },
});
