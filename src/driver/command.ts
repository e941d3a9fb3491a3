import {
  type BSONSerializeOptions,
  type Document,
  MongoError,
  MongoOperationTimeoutError,
  MongoServerError,
} from 'mongodb';
import { formatDuration, MINUTE, type Millis } from '../base/units.ts';
import { NoResponse } from '../system/clock.ts';
import { isTemporaryCode } from './errorCodes.ts';

/** Runs one command in a database, with a time limit. */
export type Ask = (database: string, command: Document) => Promise<Document>;

export const LOCAL = { readConcern: { level: 'local' } } as const;
/** Without a time limit of its own. */
export const MAJORITY = { writeConcern: { w: 'majority' } } as const;

/**
 * The option that limits one operation from now on, including its wait for a connection. It closes the connection of an
 * unanswered request, except that of a cursor's `getMore`. The driver ignores its own option `timeoutMS`.
 */
export function timeLimit(limit: Millis = MINUTE): BSONSerializeOptions & { readonly signal: AbortSignal } {
  const abort = new AbortController();
  const expire = (): void =>
    abort.abort(new MongoOperationTimeoutError(`no response within ${formatDuration(limit)}`));
  setTimeout(expire, limit).unref();
  return { signal: abort.signal };
}

export const USER_NOT_FOUND = 11;
export const NAMESPACE_NOT_FOUND = 26;
export const DUPLICATE_KEY = 11_000;
export const ROLE_EXISTS = 51_002;

/** Whether a router has sent this reply to `hello`. */
export const isRouterReply = (hello: Document): boolean => hello['msg'] === 'isdbgrid';

/** The server's error code; null if no server answered. */
export const codeOf = (failure: unknown): number | null =>
  failure instanceof MongoServerError && typeof failure.code === 'number' ? failure.code : null;

/** Whether the server or the connection has failed for a reason that passes by itself. */
export const isTemporary = (failure: unknown): boolean =>
  failure instanceof MongoServerError
    ? isTemporaryCode(failure.code)
    : failure instanceof MongoError || failure instanceof NoResponse;

/** The answer, or null if the server refuses with one of these codes. */
export const unless = <T>(codes: readonly number[], answer: Promise<T>): Promise<T | null> =>
  answer.catch((failure: unknown) =>
    codes.includes(codeOf(failure) ?? -1) ? null : Promise.reject(failure),
  );

/** A rejection handler that ignores the server's refusal, but not a lost connection. */
export function ignoreRefusal(failure: unknown): undefined {
  if (codeOf(failure) === null) throw failure;
}

/** The options of `listCollections` for whole definitions. A validator can have a regular expression that JavaScript refuses. */
export const WHOLE_DEFINITIONS = { nameOnly: false, bsonRegExp: true } as const;
