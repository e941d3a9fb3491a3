/** Directories below the system's temporary directory. Their names identify the daemon, so that its next start finds them. */
import { hash } from 'node:crypto';
import { globSync, rmSync, statSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { attempt } from '../base/attempt.ts';

let owner = '';

/** Removes the directories of a daemon that was killed. The caller holds the lock of `dataDir`. Only a process's first call counts. */
export function takeOverTemporaryDirectories(dataDir: string): void {
  if (owner !== '') return;
  // Containers that share a temporary directory may have their volumes at the same path.
  owner = hash('sha256', `${hostname()} ${dataDir} ${statSync(dataDir).ino}`).slice(0, 8);
  for (const name of globSync(`belay-*-${owner}??????`, { cwd: tmpdir() }))
    attempt(() => rmSync(join(tmpdir(), name), { recursive: true }), undefined);
}

export const temporaryDirectory = (purpose: string): Promise<string> =>
  mkdtemp(join(tmpdir(), `belay-${purpose}-${owner}`));
