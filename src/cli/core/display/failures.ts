/** Converts common file system errors to messages with a fix. */
import { asBelayError, BelayError, isDiskFull } from '../../../base/error.ts';

/** Fixes by error code. */
const FIXES: Readonly<Record<string, string>> = {
  EACCES: 'permission denied: give the current user access, or choose another path',
  EPERM: 'permission denied: give the current user access, or choose another path',
  EROFS: 'the file system is read-only: choose another path',
  ENOTDIR: 'part of the path is not a directory: choose another path',
  EEXIST: 'expected a directory but found a file: choose another path',
  EISDIR: 'expected a file but found a directory: choose another path',
  ELOOP: 'the path has a symbolic link loop: choose another path',
  ENAMETOOLONG: 'the path is too long: choose a shorter one',
};

/** Like `asBelayError`, but an unusable path becomes `FileNotWritable` and a full disk `DiskFull`. */
export function asFailure(failure: unknown): BelayError {
  if (failure instanceof BelayError) return failure;
  const { code, path, message } = (failure ?? {}) as Partial<NodeJS.ErrnoException>;
  if (typeof path !== 'string' || typeof code !== 'string') return asBelayError(failure);
  if (isDiskFull(failure))
    return new BelayError('DiskFull', `no space left to write ${path}`, {
      retry: 'never',
      fix: 'free disk space, or choose another directory',
      cause: failure,
    });
  const fix = FIXES[code];
  if (fix === undefined) return asBelayError(failure);
  return new BelayError('FileNotWritable', `${path} cannot be used: ${message ?? code}`, {
    retry: 'never',
    fix,
    cause: failure,
  });
}
