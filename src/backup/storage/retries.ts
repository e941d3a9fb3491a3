/** Repeats a request to a storage while its error is temporary. */
import { type Millis, SECOND } from '../../base/units.ts';
import { retry } from '../../system/retry.ts';
import type { StorageError } from './failure.ts';

const FIRST_PAUSE: Millis = 250;
const LONGEST_PAUSE: Millis = 15 * SECOND;

/** HTTP statuses and network errors that say nothing about the request itself. */
const TEMPORARY: readonly unknown[] = [
  ...[408, 429, 500, 502, 503, 504],
  ...['ECONNRESET', 'ECONNREFUSED', 'EPIPE', 'ETIMEDOUT', 'EHOSTUNREACH', 'ENETUNREACH', 'EAI_AGAIN'],
];

export function isTemporaryFailure(error: unknown): boolean {
  const { $metadata, code } = error as StorageError;
  return TEMPORARY.includes($metadata?.httpStatusCode ?? code);
}

/** The pauses double, and the last error is thrown once `limit` has passed since the first. */
export function retryRequest<T>(limit: Millis, signal: AbortSignal, request: () => Promise<T>): Promise<T> {
  const pause = (failures: number): Millis => Math.min(FIRST_PAUSE * 2 ** (failures - 1), LONGEST_PAUSE);
  return retry({ limit, pause, isTemporary: isTemporaryFailure, signal }, request);
}
