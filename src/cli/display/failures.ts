/** Failures of the operating system that people meet on a command line, in words and with a way out. */
import { asBelayError, BelayError } from '../../base/error.ts';

const FULL: ReadonlySet<unknown> = new Set(['ENOSPC', 'EDQUOT']);
/** What stands in the way of using a path, by the name of the failure. */
const WAYS_OUT: Readonly<Record<string, string>> = {
  EACCES: 'permission denied: give the current user access, or choose another path',
  EPERM: 'permission denied: give the current user access, or choose another path',
  EROFS: 'the file system is read-only: choose another path',
  ENOTDIR: 'part of the path is not a directory: choose another path',
  EEXIST: 'expected a directory but found a file: choose another path',
  EISDIR: 'expected a file but found a directory: choose another path',
  ELOOP: 'the path has a symbolic link loop: choose another path',
  ENAMETOOLONG: 'the path is too long: choose a shorter one',
};

/** As `asBelayError`; a path that cannot be used becomes `FileNotWritable`, a full disk `DiskFull`, both with a fix. */
export function asFailure(failure: unknown): BelayError {
  if (failure instanceof BelayError) return failure;
  const { code, path, message } = (failure ?? {}) as {
    readonly code?: unknown;
    readonly path?: unknown;
    readonly message?: string;
  };
  if (typeof path !== 'string' || typeof code !== 'string') return asBelayError(failure);
  if (FULL.has(code))
    return new BelayError('DiskFull', `no space left to write ${path}`, {
      retry: 'never',
      fix: 'free disk space, or choose another directory',
      cause: failure,
    });
  const fix = WAYS_OUT[code];
  if (fix === undefined) return asBelayError(failure);
  return new BelayError('FileNotWritable', `${path} cannot be used: ${message ?? code}`, {
    retry: 'never',
    fix,
    cause: failure,
  });
}
