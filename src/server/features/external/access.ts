/**
 * Connections from the control plane to members that no agent runs. Only the hosts, the credentials and the TLS switches
 * are taken from a connection string: its other options could make the driver read files or call cloud services.
 */
import { type Document, MongoClient, type MongoClientOptions, MongoServerError } from 'mongodb';
import { hostPort } from '../../../base/address.ts';
import { err, ok, type Result } from '../../../base/result.ts';
import type { Secret } from '../../../base/secret.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { MAX_MEMBERS } from '../../../model/kinds/mongodb.ts';
import type { ConnectionFailure } from '../../../mongodb/plan/external/discovery/types.ts';

import { type Dns, resolveSeedList } from './seedList.ts';

const TIMEOUT: Millis = 5 * SECOND;
const MECHANISMS: readonly string[] = ['DEFAULT', 'SCRAM-SHA-1', 'SCRAM-SHA-256', 'MONGODB-X509'];

export type Credentials = Pick<MongoClientOptions, 'auth' | 'authSource' | 'authMechanism' | 'cert' | 'key'>;

export interface Access {
  readonly seeds: readonly string[];
  /** The name in a `mongodb+srv` string, whose records gave the seeds. */
  readonly srvHost?: string;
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
    return err('is not valid; use mongodb://USER:PASSWORD@HOST:PORT/, and percent-encode the password');
  }
  const { hosts, credentials, srvHost, srvServiceName, tls, rejectUnauthorized, checkServerIdentity } =
    options;
  const records = srvHost === undefined ? undefined : await resolveSeedList(srvHost, srvServiceName, dns);
  if (records?.ok === false) return records;
  const listed = hosts.flatMap(({ host, port }) => (host && port ? hostPort(host, port) : []));
  const { seeds = listed, replicaSet, authSource } = records?.value ?? {};
  const keepsSource = /[?&]authSource=/i.test(uri.reveal()) || credentials?.source === '$external';
  if (seeds.length === 0 || seeds.length > MAX_MEMBERS)
    return err(`must list 1 to ${MAX_MEMBERS} members by host and port`);
  if (credentials !== undefined && !MECHANISMS.includes(credentials.mechanism))
    return err(`uses the mechanism ${credentials.mechanism}; use SCRAM or MONGODB-X509`);
  const usesTls = tls || caPem !== null || clientPem !== null;
  return ok({
    seeds,
    ...(srvHost && { srvHost }),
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

/** `appName` identifies these connections in the member's log. */
export const openMember = (
  { tls }: Access,
  host: string,
  credentials: Credentials | null,
  socketTimeoutMS = TIMEOUT,
): MongoClient =>
  new MongoClient(`mongodb://${host}/`, {
    appName: 'belay-watch',
    directConnection: true,
    serverMonitoringMode: 'poll',
    heartbeatFrequencyMS: MINUTE,
    serverSelectionTimeoutMS: TIMEOUT,
    connectTimeoutMS: TIMEOUT,
    socketTimeoutMS,
    maxPoolSize: 2,
    retryReads: false,
    ...tls,
    ...credentials,
  });

export const closeMember = (client: MongoClient): void => void client.close().catch(() => undefined);

/** Rejects at the first failed connection, where the driver would keep trying until its timeout. */
export function connectMember(client: MongoClient): Promise<MongoClient> {
  return new Promise((resolve, reject) => {
    client.once('serverHeartbeatFailed', ({ failure }) => reject(failure));
    client.connect().then(resolve, reject);
  });
}

export const adminCommand = (client: MongoClient, command: Document): Promise<Document> =>
  client.db('admin').command(command);

export function describeFailure(error: unknown): ConnectionFailure {
  const text = error instanceof Error ? error.message : String(error);
  if (error instanceof MongoServerError) {
    if (error.code === 18) return { cause: 'credentials', message: 'the user or password is wrong' };
    if (error.code === 11)
      return { cause: 'credentials', message: 'no user has the name of the certificate' };
    if (error.code === 13)
      return { cause: 'credentials', message: 'a login with the role clusterMonitor is required' };
    return { cause: 'other', message: text };
  }
  if (/ENOTFOUND|EAI_AGAIN/.test(text))
    return { cause: 'name', message: 'the control plane cannot resolve its name' };
  if (text.includes('ECONNREFUSED')) return { cause: 'refused', message: 'connection refused' };
  if (/wire version/.test(text)) return { cause: 'version', message: 'its MongoDB version is too old' };
  if (/certificate|SSL|TLS/.test(text)) return { cause: 'tls', message: `TLS failed: ${text}` };
  if (/closed|ECONNRESET/.test(text))
    return { cause: 'tls', message: 'it closed the connection; it may require TLS or a client certificate' };
  return { cause: 'other', message: /timed out/.test(text) ? 'no answer in time' : text };
}
