/** Trust bundles, client certificates and CA rotation. */

import { z } from 'zod';
import { user } from './connections.ts';
import { DATABASE, routes } from './route.ts';
import { flag, integer, list, named, object, text, timestamp } from './schema.ts';

const STEP = z.strictObject({
  step: z
    .enum(['introduce', 'switch'])
    .describe(
      'introduce: add a new CA to the trust bundle. switch: make it the issuer, once clients have the bundle.',
    ),
});

const REQUEST = z.strictObject({
  user,
  csrPem: z.string({ error: 'is required: a PKCS#10 request as PEM; only its key is used' }).max(16_384),
  days: z.int().min(1).max(1000).optional(),
});
export type CertificateRequest = z.output<typeof REQUEST>;

const certificate = object({ certificatePem: text, username: text, notAfter: timestamp });
export type ClientCertificate = z.output<typeof certificate>;

const skipped = object({ namespace: text, name: text, reason: z.enum(['OwnCA', 'SuppliedCA']) });
export type SkippedDatabase = z.output<typeof skipped>;

const caStatus = named('CaStatus', {
  phase: z.enum(['stable', 'introduced', 'switched']),
  waitsFor: list(text).describe('Members and hosts that have not reached this phase.'),
  waiting: integer,
  ready: flag.describe('The next step may be taken: by a user in introduced, automatically in switched.'),
  notAfter: timestamp,
  fingerprint: text.describe('SHA-256 fingerprint of the issuing CA.'),
  sharedWith: list(text).describe('Databases that use the control-plane CA. A database lists only itself.'),
  skipped: list(skipped).exactOptional().describe('Databases that the control-plane CA does not cover.'),
});
export type CaStatus = z.output<typeof caStatus>;

const bundle = object({ caPem: text, controlPlaneCaPem: text.exactOptional() });

export const CERTIFICATES = routes('access', {
  readCertificateAuthority: {
    route: 'GET ca',
    summary: 'Get the CAs of the control plane and of the caller’s databases',
    role: 'viewer',
    scope: 'handler',
    responses: { 200: ['caPem has all of them; API clients should trust only controlPlaneCaPem', bundle] },
  },
  issueClientCertificate: {
    route: `POST ${DATABASE}/client-certificates`,
    summary: 'Issue a client certificate for a user',
    loses: [],
    role: 'admin',
    tag: 'MongoDB',
    body: REQUEST,
    responses: { 200: ['The certificate', certificate] },
  },
  readCertificateAuthorityRotation: {
    route: 'GET ca/rotation',
    summary: 'Progress of the rotation of the control-plane CA',
    role: 'viewer',
    responses: { 200: ['The state of the rotation', caStatus] },
  },
  rotateCertificateAuthority: {
    route: 'POST ca/rotation',
    summary: 'Start a rotation of the control-plane CA, or make the new CA the issuer',
    loses: [],
    role: 'admin',
    body: STEP,
    responses: { 200: ['The state of the rotation', caStatus] },
  },
  readDatabaseCertificateAuthorityRotation: {
    route: `GET ${DATABASE}/ca/rotation`,
    summary: 'Progress of the rotation of a database’s CA',
    role: 'viewer',
    tag: 'MongoDB',
    responses: { 200: ['The state of the rotation', caStatus] },
  },
  rotateDatabaseCertificateAuthority: {
    route: `POST ${DATABASE}/ca/rotation`,
    summary: 'Start a rotation of a database’s CA, or make the new CA the issuer',
    loses: [],
    role: 'admin',
    tag: 'MongoDB',
    body: STEP,
    responses: { 200: ['The state of the rotation', caStatus] },
  },
});
