/** The requests and the reports of `belay adopt NAME` and `belay migrate NAME`. */

import { z } from 'zod';
import { migrationSchema } from '../model/kinds/migration.ts';
import { MAX_SHARDS } from '../model/kinds/shards.ts';
import { nameText, wholeNumber } from '../model/schema/fields.ts';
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
  backupsOnly: z
    .strictObject({
      storage: nameText('s3')
        .optional()
        .describe('Name of the BackupStorage. Defaults to that of the existing database.'),
      isNew: z.boolean().default(false).describe('The storage will be applied with the document.'),
    })
    .optional()
    .describe('Only back the replica set up, from one hidden member without a vote.'),
  backup: z
    .strictObject({
      storage: nameText('s3').describe('Name of the BackupStorage.'),
      isNew: z.boolean().default(false).describe('The storage will be applied with the document.'),
    })
    .optional()
    .describe('Give the adopted database backups.'),
  connectionString: z
    .string()
    .min(1)
    .max(16_384)
    .describe('Lists one or more members, or a standalone server and a user with the role root.'),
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

const standalone = object({
  address: text,
  version: text,
  featureCompatibilityVersion: text,
  dataBytes: number,
  host: text.describe('The Host on its machine.'),
  takeover: text.describe('What happens to its process.'),
});

export const discoveryReport = named('DiscoveryReport', {
  replicaSet: replicaSet.nullable().describe('Null if no member could be read.'),
  standalone: standalone.exactOptional().describe('Replaces replicaSet for a standalone server.'),
  document: json.nullable(),
  findings: list(finding).describe('Blockers come first.'),
  secrets: list(text).describe('The names of the Secrets that were stored.'),
});
export type DiscoveryReport = z.output<typeof discoveryReport>;

const inspectionRequest = z.strictObject({
  name: nameText('orders').describe('Name of the MongoDB document.'),
  connectionString: z.string().min(1).max(16_384).describe('The source, with a user that can read it.'),
  caPem: file("The CA of the source's certificates."),
  clientPem: file('A client key and certificate, if the source requires one.'),
  includeDatabases: migrationSchema.shape.includeDatabases.describe('Databases to copy. Defaults to all.'),
  excludeDatabases: migrationSchema.shape.excludeDatabases.describe('Databases to leave out.'),
  version: z
    .string()
    .max(64)
    .optional()
    .describe("The target's version. Defaults to the series closest to the source's."),
  shards: wholeNumber(0, MAX_SHARDS)
    .optional()
    .describe("The target's shards, or 0 for a replica set. Defaults to the source's."),
  members: wholeNumber(1, 7).default(3).describe('Members of each replica set of the target.'),
  kubernetes: z
    .boolean()
    .default(false)
    .describe('Return custom resources for the operator. No Secret is stored.'),
  saveSecrets: z
    .boolean()
    .default(true)
    .describe('Store the Secret that the document refers to, unless something blocks it.'),
});
export type InspectionRequest = z.output<typeof inspectionRequest>;

const source = object({
  topology: z.enum(['ReplicaSet', 'ShardedCluster', 'Standalone']),
  version: text,
  feed: z.enum(['oplog', 'changeStream', 'none']).describe('How Belay learns of writes during the copy.'),
  oplogWindowMillis: number
    .nullable()
    .describe('How long the source keeps a change. Null if that is unknown.'),
  databaseCount: integer.describe('The databases that are copied.'),
  collections: integer,
  dataBytes: number.describe('The uncompressed size of the documents.'),
  indexBytes: number,
  databases: list(
    object({ name: text, collections: integer, documents: number, dataBytes: number }),
  ).describe('The largest 20.'),
});

const estimate = object({
  durationMillis: number.describe('Until the copy is verified.'),
  durationBasis: text,
  downtimeMillis: number.describe("How long writes must stop, without the applications' own restart."),
  downtimeBasis: text,
});

const inspectionReport = named('InspectionReport', {
  source: source.nullable().describe('Null if the source could not be read.'),
  estimate: estimate.nullable(),
  notCopied: list(object({ code: text, message: text, fix: text })),
  findings: list(finding).describe('Blockers come first.'),
  documents: list(json).describe(
    'The MongoDB, and a MongoDBUser for each visible user. Empty if there is a blocker.',
  ),
  secrets: list(text).describe('The names of the Secrets that were stored.'),
});
export type InspectionReport = z.output<typeof inspectionReport>;

export const EXTERNAL = routes('MongoDB', {
  discoverReplicaSet: {
    route: 'POST namespaces/{ns}/discoveries',
    summary: 'Inspect an external replica set',
    loses: [],
    role: 'operator',
    // The control plane connects to addresses that the caller names, so a role in one namespace is not enough.
    scope: 'cluster',
    body: discoveryRequest,
    responses: { 200: ['The report', discoveryReport] },
  },
  inspectSource: {
    route: 'POST namespaces/{ns}/inspections',
    summary: 'Inspect the source of a migration',
    loses: [],
    role: 'operator',
    scope: 'cluster',
    body: inspectionRequest,
    responses: { 200: ['The report', inspectionReport] },
  },
});
