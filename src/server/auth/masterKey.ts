/** Offline rotation of the master key. */

import { existsSync, readFileSync, renameSync } from 'node:fs';
import path from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { usage } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import { atomicWriteFile } from '../../security/files.ts';
import { createKeyFile, readKeyFile } from '../../security/master-key.ts';
import { rotateMasterKey } from '../../security/secrets.ts';
import { openStore } from '../../store/open.ts';
import { renameDurably } from '../../system/durable.ts';
import { type ClaimedFolder, claimFolder } from '../core/instance.ts';

export const masterKeyFile = (dataDir: string): string => path.join(dataDir, 'master.key');
export const storeUrlOf = (dataDir: string): string => `sqlite:${path.join(dataDir, 'belay.db')}`;

const silent: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

export interface RotationResult {
  readonly rows: number;
  readonly keyFile: string;
  readonly oldKeyFile: string;
}

/** Keeps the key of an earlier rotation as `FILE.1`, `FILE.2` and so on, because state backups still need it. */
function setAside(file: string): void {
  let number = 1;
  while (existsSync(`${file}.${number}`)) number++;
  if (existsSync(file)) renameSync(file, `${file}.${number}`);
}

/**
 * Writes `master.key.next`, re-encrypts all secrets in one transaction, then swaps the files. A second call completes
 * an interrupted rotation. Throws `DataFolderInUse` while a control plane runs, since it would keep using the old key.
 */
export async function rotateMasterKeyOf(options: {
  readonly dataDir: string;
  readonly storeUrl?: string;
  /** By default `master.key` in the data folder. */
  readonly keyFile?: string;
  readonly clock: Clock;
}): Promise<RotationResult> {
  const keyFile = options.keyFile ?? masterKeyFile(options.dataDir);
  const next = `${keyFile}.next`;
  const oldKeyFile = `${keyFile}.old`;
  const oldKey = await readKeyFile(keyFile);
  if (!existsSync(next)) await createKeyFile(next);
  const newKey = await readKeyFile(next);
  const store = await openStore(options.storeUrl ?? storeUrlOf(options.dataDir), {
    clock: options.clock,
    migrate: false,
  });
  let folder: ClaimedFolder | null = null;
  try {
    // Only a control plane can check the agents before a migration.
    if (store.isOutdated)
      throw usage('an earlier release wrote this store', 'start and stop the upgraded control plane first');
    folder = await claimFolder(options.dataDir, store, silent);
    const rows = await rotateMasterKey(store, oldKey, newKey);
    setAside(oldKeyFile);
    // A copy, so that an interruption leaves the key file that the next attempt needs.
    await atomicWriteFile(oldKeyFile, readFileSync(keyFile), 0o600);
    await renameDurably(next, keyFile);
    return { rows, keyFile, oldKeyFile };
  } finally {
    folder?.release();
    await store.close();
  }
}
