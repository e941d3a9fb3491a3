/** Checks the connection string of a migration's source. An option that is not known to be harmless is refused. */
import { MongoClient } from 'mongodb';
import { attempt } from '../../base/attempt.ts';
import { err, ok, type Result } from '../../base/result.ts';
import { Secret } from '../../base/secret.ts';
import { INVALID_STRING, MECHANISMS } from '../../driver/connectionString.ts';

const lowerCase = (names: string): ReadonlySet<string> => new Set(names.toLowerCase().split(/\s+/));

/** The options that `parseAccess` reads. */
const ACCESS_OPTIONS = lowerCase(`replicaSet authSource authMechanism srvServiceName
  tls ssl tlsInsecure tlsAllowInvalidCertificates tlsAllowInvalidHostnames`);

/** An application's tuning. A migration chooses its own pools, timeouts, read preference and read concern. */
const TUNING_OPTIONS = lowerCase(`appName compressors zlibCompressionLevel directConnection srvMaxHosts
  w wtimeoutMS journal retryWrites retryReads uuidRepresentation
  readPreference readPreferenceTags readConcernLevel maxStalenessSeconds localThresholdMS
  maxPoolSize minPoolSize maxConnecting maxIdleTimeMS waitQueueTimeoutMS
  timeoutMS connectTimeoutMS socketTimeoutMS serverSelectionTimeoutMS serverSelectionTryOnce
  heartbeatFrequencyMS serverMonitoringMode`);

const TXT_OPTIONS: readonly string[] = ['authSource', 'replicaSet'];

const REFUSALS: readonly (readonly [option: RegExp, reason: string])[] = [
  [/^(tls|ssl)ca/i, 'names a local file; pass the CA with --source-ca, or as ca.crt in the Secret'],
  [
    /^(tlsCertificate|sslCert|sslKey|sslPEM)/i,
    'is for a local file; pass the key and the certificate with --source-certificate, or as client.pem in the Secret',
  ],
  [/(file|path)$/i, 'names a local file; remove it'],
  [/^proxy/i, 'names a proxy; remove it, and let the hosts reach the source directly'],
  [/^(authMechanismProperties|gssapi)/i, "uses the machine's own credentials; log in with SCRAM or X.509"],
  [/^loadBalanced$/i, "is not supported; use the routers' own addresses"],
];

const refusal = (option: string): string =>
  REFUSALS.find(([pattern]) => pattern.test(option))?.[1] ?? 'Belay does not accept; remove it';

/** A malformed string may have a part of its password where an option's name belongs, so only plain words are quoted. */
const describeOption = (name: string): string =>
  /^(3t\.)?[a-z]{1,40}$/i.test(name) ? `the option ${name}` : 'an option';

export interface SourceString {
  /** The string with only the options that `parseAccess` reads. */
  readonly uri: Secret<string>;
  readonly directConnection: boolean;
  /** The string lists zlib, the only compressor that needs no native module. */
  readonly compresses: boolean;
}

/** Uses neither DNS nor the network. The error completes "the connection string …", and never quotes a value. */
export function checkSourceString(uri: Secret<string>): Result<SourceString, string> {
  // Cosmos DB's strings end in `appName=@account@`. Belay does not use that option.
  const text = uri
    .reveal()
    .trim()
    .replace(/([?&]appName=)@[\w-]+@(?=&|$)/i, '$1');
  if (/^["'`]/.test(text)) return err('begins with a quotation mark; remove the quotes around it');
  // Any other "@" in the path or the query means that a password with "/" or "?" was not encoded.
  const parts = /^(mongodb(?:\+srv)?:\/\/[^/?#\s]+)(\/[^?#@\s]*)?(?:\?([^#@\s]*))?$/.exec(text);
  if (parts === null) return err(INVALID_STRING);
  const [, authority, path = '/', query = ''] = parts;
  const options = [...new URLSearchParams(query)];
  const optionValue = (name: string): string | undefined =>
    options.find(([key]) => key.toLowerCase() === name.toLowerCase())?.[1];

  for (const [name, value] of options) {
    const key = name.toLowerCase();
    const isKnown = ACCESS_OPTIONS.has(key) || TUNING_OPTIONS.has(key);
    if (!isKnown && !(key === 'loadbalanced' && value === 'false'))
      return err(`has ${describeOption(value === '' ? '' : name)}, which ${refusal(name)}`);
    if (key === 'authmechanism' && !MECHANISMS.includes(value.toUpperCase()))
      return err(
        'has an authMechanism other than SCRAM-SHA-256, SCRAM-SHA-1 and MONGODB-X509; use one of them',
      );
  }

  const kept = new URLSearchParams(options.filter(([name]) => ACCESS_OPTIONS.has(name.toLowerCase())));
  const reduced = `${authority}${path}?${kept}`;
  const hosts = attempt(() => new MongoClient(reduced).options.hosts, null);
  if (hosts === null) return err(INVALID_STRING);
  if (hosts.some(({ socketPath }) => socketPath !== undefined))
    return err('names a local socket; use a host and a port');
  return ok({
    uri: new Secret(reduced),
    directConnection: optionValue('directConnection') === 'true',
    compresses: optionValue('compressors')?.split(',').includes('zlib') === true,
  });
}

/** Null if a `mongodb+srv` name's TXT record has only the options that belong there. */
export function txtRecordProblem(options: readonly string[]): string | null {
  const other = options.find((name) => !TXT_OPTIONS.includes(name));
  return other === undefined
    ? null
    : `has a TXT record with ${describeOption(other)}, but Belay accepts only authSource and replicaSet there; correct the record, or list the hosts in a mongodb:// string`;
}
