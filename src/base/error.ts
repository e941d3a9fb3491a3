import type { Loss } from './lossKinds.ts';
import { formatCount } from './units.ts';

/**
 * What a caller may do after a failure:
 * `later` the same call may work later · `never` it will not, something must change first ·
 * `unknown-outcome` the effect may or may not have happened: observe, never repeat blindly.
 */
export type RetryClass = 'later' | 'never' | 'unknown-outcome';

/** One thing wrong with an input, with the field path (`spec.members`), one sentence each. */
export interface Problem {
  readonly path: string;
  readonly message: string;
}

export interface BelayErrorOptions {
  readonly retry?: RetryClass;
  /** What the reader can do about it: one imperative sentence. */
  readonly fix?: string | undefined;
  readonly problems?: readonly Problem[];
  /** What the refused request would lose. */
  readonly losses?: readonly Loss[] | undefined;
  readonly cause?: unknown;
}

/** A failure with a stable PascalCase `code`, which logs, events, the API and the command line show. The message never holds a secret. */
export class BelayError extends Error {
  readonly code: string;
  readonly retry: RetryClass;
  readonly fix: string | undefined;
  readonly problems: readonly Problem[];
  readonly losses: readonly Loss[] | undefined;

  constructor(code: string, message: string, options: BelayErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'BelayError';
    this.code = code;
    this.retry = options.retry ?? 'later';
    this.fix = options.fix;
    this.problems = options.problems ?? [];
    this.losses = options.losses;
  }
}

/** A failure that repeating the same call cannot cure. */
export const permanent = (code: string, message: string, fix?: string): BelayError =>
  new BelayError(code, message, { retry: 'never', fix });

export const refused = (message: string, fix?: string): BelayError => permanent('Refused', message, fix);
export const usage = (message: string, fix?: string): BelayError => permanent('Usage', message, fix);
export const notFound = (message: string, fix?: string): BelayError => permanent('NotFound', message, fix);
export const malformed = (message: string, fix?: string): BelayError => permanent('Malformed', message, fix);

export const invalidInput = (subject: string, problems: readonly Problem[]): BelayError =>
  new BelayError('Invalid', `${subject} has ${formatCount(problems.length, 'problem')}`, {
    retry: 'never',
    problems,
  });

export const hasCode = (error: unknown, code: string): error is BelayError =>
  error instanceof BelayError && error.code === code;

/** A rejection handler that ignores errors with this code. */
export const ignoring =
  (code: string) =>
  (error: unknown): undefined => {
    if (!hasCode(error, code)) throw error;
  };

/** Repeats `work` while it fails with this code, as after a write conflict. */
export async function retryingOn<T>(code: string, attempts: number, work: () => Promise<T>): Promise<T> {
  for (let left = attempts; ; left--) {
    try {
      return await work();
    } catch (error) {
      if (!hasCode(error, code) || left <= 1) throw error;
    }
  }
}

/** The given failure as a BelayError; anything unknown becomes `Internal` and may be tried later. */
export function asBelayError(failure: unknown): BelayError {
  if (failure instanceof BelayError) return failure;
  const message = failure instanceof Error ? failure.message : String(failure);
  return new BelayError('Internal', message, { cause: failure });
}

/** Holds an invariant (house rules, S1 to S16, or a plain fact) at run time; a breach is a bug and throws. */
export function check(condition: unknown, invariant: string, detail: string): asserts condition {
  if (!condition) throw new BelayError('InvariantBroken', `${invariant}: ${detail}`, { retry: 'never' });
}

/** For the end of an exhaustive switch: a value that cannot exist. */
export function unreachable(value: never): never {
  throw new BelayError('InvariantBroken', `unexpected value ${JSON.stringify(value)}`, { retry: 'never' });
}

const DISK_FULL: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT', 'DiskFull', 'StoreFull']);

export const isDiskFull = (failure: unknown): boolean =>
  DISK_FULL.has((failure as { code?: unknown } | null)?.code);
