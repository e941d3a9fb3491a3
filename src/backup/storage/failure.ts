/** Turns an error of a storage into a result that names the field, region or permission to correct. */

import { Redactor } from '../../base/redact.ts';
import type { Millis } from '../../base/units.ts';
import { proxyFailure } from '../../net/failures.ts';
import { proxyFor } from '../../net/proxy.ts';
import { type S3Storage, type StorageTarget, storageLocation } from '../../protocol/storage.ts';
import type { StorageResult } from '../../protocol/storageCommands.ts';
import { NoResponse } from '../../system/clock.ts';
import { MarkerMissing } from './marker.ts';
import { mountOf } from './mount.ts';
import { s3Url } from './s3Url.ts';

/** The fields of Node's errors, and those of the S3 client's. */
export interface StorageError extends NodeJS.ErrnoException {
  readonly $metadata?: { readonly httpStatusCode?: number; readonly clockSkewCorrected?: boolean };
  /** The status of a proxy's answer to CONNECT. */
  readonly statusCode?: number;
  readonly $response?: { readonly headers?: Readonly<Record<string, string>> };
}

const S3_ACTIONS = {
  list: 's3:ListBucket',
  write: 's3:PutObject',
  read: 's3:GetObject',
  delete: 's3:DeleteObject',
  lock: 's3:GetObjectRetention and s3:PutObjectRetention',
} as const;
const VERSION_ACTIONS = 's3:ListBucketVersions and s3:GetObjectVersion';

export type Operation = keyof typeof S3_ACTIONS;

/** Adds the operation to an error of a storage. */
export class OperationFailed extends Error {
  readonly operation: Operation;

  constructor(operation: Operation, cause: unknown, files = 'files') {
    super(`cannot ${operation} ${files}`, { cause });
    this.operation = operation;
  }
}

export const during = <T>(operation: Operation, work: Promise<T>, files?: string): Promise<T> =>
  work.catch((error: unknown) => Promise.reject(new OperationFailed(operation, error, files)));

/** All locks were extended, but some are weaker than the bucket's default. */
export class WeakerLocks extends Error {
  readonly lockedUntil: Millis;

  constructor(files: number, lockedUntil: Millis) {
    super(`${files} files stay locked in governance mode, because the service refuses to change their mode`);
    this.lockedUntil = lockedUntil;
  }
}

const DENIED: readonly unknown[] = [401, 403, 'EACCES', 'EPERM', 'EROFS'];
const REDIRECTED: readonly unknown[] = [301, 307, 400];
const UNREACHABLE: readonly unknown[] = ['ENOTFOUND', 'ECONNREFUSED', 'EHOSTUNREACH', 'EPROTO'];
const UNTRUSTED = /CERT|UNABLE_TO_VERIFY/;
const CA_ADVICE = "check the service's certificate, and put its CA into spec.caBundle";
const PROXY_ADVICE =
  "check the proxy in the agent's HTTPS_PROXY or HTTP_PROXY, or add the storage to NO_PROXY";
const TOO_LARGE_ADVICE =
  'raise the limit for the size of a request to 64 MiB, in the service and in any proxy before it';
/** The advice that Node appends to a certificate error. It is removed, because users do not start Node themselves. */
const NODE_ADVICE = /; if the root CA is installed locally.*/;

function s3Advice(
  storage: S3Storage,
  { name, code = '', $metadata, $response }: StorageError,
  operation: Operation | undefined,
): string | undefined {
  const { region, endpointUrl, forcePathStyle, credentials, asOf } = storage;
  const actual = $response?.headers?.['x-amz-bucket-region'];
  if (actual && actual !== region && REDIRECTED.includes($metadata?.httpStatusCode))
    return `the bucket is in the region ${actual}, so set spec.region (--region of belay init) to ${actual}`;
  if (
    ['PermanentRedirect', 'AuthorizationHeaderMalformed', 'IllegalLocationConstraintException'].includes(name)
  )
    return `check spec.region, which is ${region}`;
  if (name === 'NoSuchBucket') return 'create the bucket, or correct spec.bucket';
  if (name === 'InvalidAccessKeyId' || code === 'ERR_INVALID_CHAR')
    return 'check the access key ID in the Secret of spec.credentialsSecretRef';
  if (name === 'SignatureDoesNotMatch')
    return 'check the secret access key in the Secret of spec.credentialsSecretRef';
  if (name === 'CredentialsProviderError')
    return 'the host has no identity, so set spec.credentialsSecretRef';
  if (name === 'ExpiredToken')
    return "the host's identity could not be renewed, so check the cloud's metadata service or identity agent";
  if (name === 'RequestTimeTooSkewed') return "correct the host's clock";
  const actions = asOf ? VERSION_ACTIONS : operation && S3_ACTIONS[operation];
  if (name === 'AccessDenied' && actions)
    return `allow ${actions} for ${credentials ? 'the keys in spec.credentialsSecretRef' : "the host's identity"}`;
  if (name === 'EntityTooLarge' || $metadata?.httpStatusCode === 413) return TOO_LARGE_ADVICE;
  if (UNREACHABLE.includes(code) && proxyFor(s3Url(storage)) !== null) return PROXY_ADVICE;
  if (endpointUrl?.startsWith('http:') && code === 'ECONNRESET')
    return 'if the service requires TLS, use https in spec.endpointUrl';
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID' || UNREACHABLE.includes(code))
    return `check ${endpointUrl ? 'spec.endpointUrl' : 'spec.region'}${forcePathStyle ? '' : ' and spec.forcePathStyle'}`;
  return UNTRUSTED.test(code) ? CA_ADVICE : undefined;
}

/** rclone reports its errors only as text. */
function sftpAdvice(user: string, { code, message }: StorageError): string | undefined {
  if (/HTTP CONNECT/.test(message))
    return "check the proxy in the agent's ALL_PROXY, or add the server to NO_PROXY";
  if (/key mismatch|no common algorithm for host key/.test(message)) return 'check spec.hostKeys';
  if (/unable to authenticate|private key/.test(message))
    return 'check spec.user and the key in the Secret of spec.credentialsSecretRef';
  if (/connection refused|no such host|i\/o timeout/.test(message)) return 'check spec.host and spec.port';
  if (/handshake failed|too many/i.test(message))
    return 'if the server limits connections, set or lower spec.maxConnections';
  return code === 'EACCES' ? `check the permissions of user ${user} in spec.path` : undefined;
}

/** Advice for an error text of rclone or restic. */
export function goClientAdvice(message: string): string | undefined {
  if (/x509: /.test(message)) return CA_ADVICE;
  // Go reports a tunnel that a proxy has refused with nothing but the text of its status.
  if (/proxyconnect|Proxy Authentication Required|(^|: )(Unauthorized|Forbidden)$/.test(message))
    return PROXY_ADVICE;
  return /\b413\b|Too Large|exceeds the maximum/i.test(message) ? TOO_LARGE_ADVICE : undefined;
}

const bucketAdvice = ({ code, message }: StorageError): string | undefined =>
  code === 'EACCES'
    ? 'check the key in the Secret of spec.credentialsSecretRef, and its permissions'
    : goClientAdvice(message);

function adviceFor(storage: StorageTarget, error: StorageError, operation?: Operation): string | undefined {
  if (storage.type === 's3' && storage.asOf && error instanceof NoResponse)
    return 'if the bucket has many versions, try again; the listing continues where it stopped';
  if (storage.type === 's3') return s3Advice(storage, error, operation);
  if (storage.type === 'sftp') return sftpAdvice(storage.user, error);
  if (storage.type !== 'filesystem') return bucketAdvice(error);
  if (error.code === 'EROFS') return 'spec.path is read-only for the agent';
  if (error.code === 'ENOSPC' || error.code === 'EDQUOT') return 'free some space, or delete a backup';
  return DENIED.includes(error.code)
    ? `check the permissions of the agent's user (uid ${process.getuid?.()}) in spec.path`
    : undefined;
}

export function storageFailure(
  storage: StorageTarget,
  thrown: unknown,
): Extract<StorageResult, { ok: false }> {
  const failed = thrown instanceof OperationFailed ? thrown : undefined;
  const error = (failed?.cause ?? thrown) as StorageError;
  if (error instanceof MarkerMissing) return { ok: false, code: 'StorageNotMounted', message: error.message };
  if (error instanceof WeakerLocks)
    return { ok: false, code: 'StorageAccessDenied', message: error.message, lockedUntil: error.lockedUntil };
  const hanging = storage.type === 'filesystem' ? mountOf(storage).problem : null;
  if (hanging !== null)
    return { ok: false, code: 'StorageUnavailable', hanging: true, message: hanging.message };
  const { name, message, code, $metadata } = error;
  const status = $metadata?.httpStatusCode;
  const reason =
    proxyFailure(error) ??
    (status === undefined
      ? message?.replace(NODE_ADVICE, '') || code
      : `${name} (HTTP ${status}): ${message}`);
  const text = [storageLocation(storage), failed?.message, reason].filter(Boolean).join(': ');
  const advice = adviceFor(storage, error, failed?.operation);
  return {
    ok: false,
    code: DENIED.includes(status ?? code) ? 'StorageAccessDenied' : 'StorageUnavailable',
    message: [new Redactor().add(storage).message(text), advice].filter(Boolean).join('; '),
  };
}
