/** Lock files, which keep two processes from using one directory. */
import { closeSync, openSync, writeFileSync } from 'node:fs';
import { BelayError, permanent } from '../base/error.ts';
import { readJson, removeQuietly } from './files.ts';
import { identify, isAlive, type ProcessIdentity } from './procfs.ts';
import { withReserve } from './reserve.ts';

/** Takes the lock or throws BelayError `AlreadyRunning` (never). A lock of a dead process is taken over. Gives its release. */
export function takeLock(path: string): () => void {
  const own = identify(process.pid) ?? { pid: process.pid, startTicks: '', bootId: '' };
  for (let tries = 0; tries < 3; tries++) {
    try {
      withReserve(path, () => create(path, own));
      return () => removeQuietly(path);
    } catch (failure) {
      if ((failure as NodeJS.ErrnoException).code !== 'EEXIST') throw failure;
      const holder = readJson(path) as ProcessIdentity | null;
      if (holder && isAlive(holder)) {
        throw permanent(
          'AlreadyRunning',
          `another agent (process ${holder.pid}) is already using this data directory`,
          'Stop that agent, or choose another directory with --data.',
        );
      }
      removeQuietly(path);
    }
  }
  throw new BelayError('AlreadyRunning', 'another agent is starting on this data directory', {
    retry: 'later',
  });
}

function create(path: string, holder: ProcessIdentity): void {
  const file = openSync(path, 'wx', 0o600);
  try {
    writeFileSync(file, JSON.stringify(holder));
  } catch (failure) {
    removeQuietly(path);
    throw failure;
  } finally {
    closeSync(file);
  }
}
