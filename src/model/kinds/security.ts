import { z } from 'zod';
import { checkedText, nameText } from '../schema/fields.ts';
import { isDnsName, isIpLiteral } from '../schema/network.ts';
import { booleanAt, type Loose, textAt, valueAt } from '../schema/paths.ts';
import { roleSchema } from './role.ts';

/** Modes of TLS, from none to only. The safe way from one to another goes through every mode between. */
export const TLS_MODES = ['disabled', 'allowTLS', 'preferTLS', 'requireTLS'] as const;
export type TlsMode = (typeof TLS_MODES)[number];

/** Ways in which clients prove who they are. */
export const AUTH_MODES = ['SCRAM-SHA-256', 'SCRAM-SHA-1', 'X509'] as const;
export type AuthMode = (typeof AUTH_MODES)[number];

const certificateDomain = checkedText('db.example.com', (text) => {
  if (isIpLiteral(text))
    return 'must be a DNS name; public addresses are added to certificates automatically';
  const name = text.startsWith('*.') ? text.slice(2) : text;
  return isDnsName(name.toLowerCase()) ? undefined : 'must be a DNS name such as "db.example.com"';
});

const tlsSchema = z.strictObject({
  mode: z
    .enum(TLS_MODES)
    .default('requireTLS')
    .describe(
      'disabled, allowTLS, preferTLS or requireTLS. A change is rolled out through each intermediate mode.',
    ),
  ca: nameText('orders-ca')
    .optional()
    .describe(
      'Secret with the CA (key ca-pem) of supplied certificates. Defaults to ca.crt in the certificate’s Secret.',
    ),
  certsSecretPrefix: nameText('prod')
    .optional()
    .describe(
      'Use supplied certificates from the Secrets <prefix>-<name>-cert (keys tls.crt and tls.key), where name is a member, a replica set or the database. By default Belay issues the certificates.',
    ),
  additionalCertificateDomains: z
    .array(certificateDomain)
    .default([])
    .describe(
      'Additional DNS names for the certificates that Belay issues: each name and MEMBER.NAME, or a wildcard such as *.example.com.',
    ),
});

const authenticationSchema = z.strictObject({
  enabled: z.boolean().default(true).describe('Must be true. Authentication cannot be disabled.'),
  modes: z
    .array(z.enum(AUTH_MODES))
    .min(1, { error: `must contain at least one of ${AUTH_MODES.join(', ')}` })
    .default(['SCRAM-SHA-256'])
    .describe('Client authentication mechanisms: SCRAM-SHA-256, SCRAM-SHA-1, X509.'),
  requireClientTLSAuthentication: z
    .boolean()
    .optional()
    .describe(
      'Reject clients that present no certificate from the database’s CA. Needs requireTLS. Defaults to false.',
    ),
  internalCluster: z
    .enum(['keyFile', 'X509'])
    .optional()
    .describe(
      'How members and routers authenticate to each other: keyFile (the default) or X509, which needs preferTLS or requireTLS. A change restarts each of them three times.',
    ),
});

/** TLS, authentication and roles of a cluster. */
export const securitySchema = z.strictObject({
  tls: tlsSchema.prefault({}).describe('TLS settings for all connections.'),
  authentication: authenticationSchema.prefault({}).describe('Authentication of clients and members.'),
  roles: z.array(roleSchema).default([]).describe('User-defined roles that Belay manages in the database.'),
});

/** Why the members of this unvalidated spec cannot authenticate with X.509; null if they can. */
export function memberX509Obstacle(spec: Loose): string | null {
  const mode = textAt(spec, 'security', 'tls', 'mode');
  if (mode === 'disabled' || mode === 'allowTLS')
    return `X509 needs spec.security.tls.mode preferTLS or requireTLS, not ${mode}`;
  const mutual = booleanAt(spec, 'security', 'authentication', 'requireClientTLSAuthentication');
  return mutual && booleanAt(spec, 'dataAccess', 'enabled')
    ? "X509 cannot be combined with both spec.dataAccess and requireClientTLSAuthentication, because the MCP server would connect with a member's certificate"
    : null;
}

/**
 * The TLS mode of a database whose `mongodb.com/v1` document or automation config has no TLS setting. Members then encrypt, and
 * clients may. They must if the database is created with public access. A database that runs without TLS stays so, and the
 * members of an adopted replica set have none.
 */
export function defaultTlsMode(spec: unknown, stored: unknown, isExposed: boolean): TlsMode {
  const before = textAt(stored, 'spec', 'security', 'tls', 'mode');
  if (valueAt(spec, ['adoption']) !== undefined || before === 'disabled') return 'disabled';
  return isExposed && before !== 'preferTLS' && before !== 'allowTLS' ? 'requireTLS' : 'preferTLS';
}
