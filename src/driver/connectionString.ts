/**
 * Reads a connection string that a user supplies. Only the hosts, the credentials and the TLS switches are taken from it:
 * its other options could make the driver read files or call cloud services.
 */
import { MongoClient, type MongoClientOptions } from 'mongodb';
import { hostPort } from '../base/address.ts';
import { err, ok, type Result } from '../base/result.ts';
import type { Secret } from '../base/secret.ts';
import { type Dns, resolveSeedList } from './seedList.ts';

/** The most members that a replica set can have. */
const MAX_SEEDS = 50;
export const MECHANISMS: readonly string[] = ['DEFAULT', 'SCRAM-SHA-1', 'SCRAM-SHA-256', 'MONGODB-X509'];
export const INVALID_STRING =
  'is not valid; use mongodb://USER:PASSWORD@HOST:PORT/, and percent-encode the password';

export type Credentials = Pick<MongoClientOptions, 'auth' | 'authSource' | 'authMechanism' | 'cert' | 'key'>;

export interface Access {
  readonly seeds: readonly string[];
  /** The name in a `mongodb+srv` string, whose records gave the seeds. */
  readonly srvHost?: string;
  /** The names of all options in the TXT record of `srvHost`. */
  readonly txtOptions?: readonly string[];
  readonly replicaSet: string | undefined;
  readonly credentials: Credentials | null;
  readonly tls: Pick<
    MongoClientOptions,
    'tls' | 'ca' | 'cert' | 'key' | 'tlsAllowInvalidCertificates' | 'tlsAllowInvalidHostnames'
  >;
}

export interface AccessSecrets {
  readonly uri: Secret<string>;
  readonly caPem: Secret<string> | null;
  readonly clientPem: Secret<string> | null;
}

/** The error completes "the connection string …", and never quotes it. */
export async function parseAccess(
  { uri, caPem, clientPem }: AccessSecrets,
  dns?: Dns,
): Promise<Result<Access, string>> {
  let options: MongoClient['options'];
  try {
    ({ options } = new MongoClient(uri.reveal().trim()));
  } catch {
    return err(INVALID_STRING);
  }
  const { hosts, credentials, srvHost, srvServiceName, tls, rejectUnauthorized, checkServerIdentity } =
    options;
  const records = srvHost === undefined ? undefined : await resolveSeedList(srvHost, srvServiceName, dns);
  if (records?.ok === false) return records;
  const listed = hosts.flatMap(({ host, port }) => (host && port ? hostPort(host, port) : []));
  const { seeds = listed, replicaSet, authSource, txtOptions } = records?.value ?? {};
  const keepsSource = /[?&]authSource=/i.test(uri.reveal()) || credentials?.source === '$external';
  if (seeds.length === 0 || seeds.length > MAX_SEEDS)
    return err(`must list 1 to ${MAX_SEEDS} members by host and port`);
  if (credentials !== undefined && !MECHANISMS.includes(credentials.mechanism))
    return err(`uses the mechanism ${credentials.mechanism}; use SCRAM or MONGODB-X509`);
  const usesTls = tls || caPem !== null || clientPem !== null;
  return ok({
    seeds,
    ...(srvHost && { srvHost }),
    ...(txtOptions && { txtOptions }),
    replicaSet: options.replicaSet ?? replicaSet,
    credentials:
      credentials === undefined
        ? null
        : {
            auth: { username: credentials.username, password: credentials.password },
            authSource: (keepsSource ? undefined : authSource) ?? credentials.source,
            authMechanism: credentials.mechanism,
          },
    tls: usesTls
      ? {
          tls: true,
          ...(caPem && { ca: caPem.reveal() }),
          ...(clientPem && { cert: clientPem.reveal(), key: clientPem.reveal() }),
          ...(rejectUnauthorized === false && { tlsAllowInvalidCertificates: true }),
          ...(checkServerIdentity !== undefined && { tlsAllowInvalidHostnames: true }),
        }
      : {},
  });
}
