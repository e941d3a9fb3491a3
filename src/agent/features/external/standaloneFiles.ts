/** Gives a member the files of a standalone server, and gives them back. They stay where they are, behind a link. */

import { constants, lstatSync, readlinkSync, rmdirSync, rmSync, symlinkSync } from 'node:fs';
import { access, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { SERVER_COLLECTIONS } from '../../../backup/effectiveSettings.ts';
import { attempt, succeeds } from '../../../base/attempt.ts';
import { BelayError } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import type { CommandOf } from '../../../protocol/goalConfig.ts';
import type { StandaloneGoal } from '../../../protocol/standalone.ts';
import { readText, syncFolder } from '../../../system/files.ts';
import { identify, isAlive, type ProcessIdentity } from '../../../system/procfs.ts';
import { editOffline } from '../../jobs/offlineEdit.ts';
import { managerOf, startsAtBoot } from './serviceManager.ts';
import { isMongod } from './standalone.ts';

/** Applications wait from the server's end until the next look. */
const POLL: Millis = 100;

export const isLinked = (volumeData: string): boolean =>
  lstatSync(volumeData, { throwIfNoEntry: false })?.isSymbolicLink() === true;

function lockHolder(dataPath: string): ProcessIdentity | null {
  const pid = Number(attempt(() => readText(join(dataPath, 'mongod.lock')), null));
  return pid > 0 && isMongod(pid) ? identify(pid) : null;
}

/** Checks every file, because the user's `chown -R` may be under way. */
async function mayUse(dataPath: string): Promise<boolean> {
  const check = (name: string): Promise<void> =>
    access(join(dataPath, name), constants.R_OK | constants.W_OK);
  const checkAll = async (): Promise<void> => {
    await Promise.all(['.', 'WiredTiger.turtle'].map(check));
    const entries = await readdir(dataPath, { recursive: true });
    await Promise.all(entries.filter((name) => /\.wt$|WiredTiger|mongod\.lock$/.test(name)).map(check));
  };
  return succeeds(checkAll());
}

/** Resolves when the server has ended, and the volume leads to its files. The server is never killed. */
export async function takeFiles(
  { dataPath, stopsServer, systemd }: StandaloneGoal,
  volumeData: string,
  isWanted: () => boolean,
): Promise<void> {
  // The server empties its lock file shortly before it exits.
  let server: ProcessIdentity | null = null;
  let mayStop = stopsServer;
  for (; isWanted(); await sleep(POLL)) {
    if (server === null || !isAlive(server)) server = lockHolder(dataPath);
    if (server !== null && mayStop && (await managerOf(server.pid)) === null && (await mayUse(dataPath))) {
      if (!isWanted()) break;
      if (isAlive(server)) process.kill(server.pid, 'SIGTERM');
      mayStop = false;
    }
    if (server !== null || !(await mayUse(dataPath)) || (systemd && (await startsAtBoot(systemd)))) continue;
    if (lockHolder(dataPath) !== null) continue;
    // Fails unless the member's own directory is empty.
    if (lstatSync(volumeData, { throwIfNoEntry: false })) rmdirSync(volumeData);
    symlinkSync(dataPath, volumeData);
    return syncFolder(dirname(volumeData));
  }
  throw new BelayError('VolumeInUse', `the standalone server still uses ${dataPath}`);
}

type Files = Omit<Parameters<typeof editOffline>[0], 'altersTables' | 'parameters'>;

/**
 * Undoes what a member has added. A standalone server would ignore the writes that are only in the oplog, and would
 * expire no documents beside a replica set configuration.
 */
export async function makeStandalone(
  files: Files,
  { users, roles }: CommandOf<'returnFiles'>,
): Promise<void> {
  const holder = lockHolder(files.dataPath);
  if (holder !== null)
    throw new BelayError('VolumeInUse', `process ${holder.pid} uses ${readlinkSync(files.dataPath)}`);
  await editOffline({ ...files, parameters: { takeUnstableCheckpointOnShutdown: true } }, async () => {});
  const { replicaSet: _, ...standalone } = files;
  await editOffline({ ...standalone, altersTables: true }, (client) => dropAdditions(client, users, roles));
}

async function dropAdditions(
  client: MongoClient,
  users: readonly string[],
  roles: readonly string[],
): Promise<void> {
  const [admin, local] = [client.db('admin'), client.db('local')];
  await admin.collection('system.users').deleteMany({ db: 'admin', user: { $in: users } });
  await admin.collection('system.roles').deleteMany({ db: 'admin', role: { $in: roles } });
  await local.collection('system.replset').deleteMany({});
  // The oplog goes only with its database, which must stay if the user has collections in it.
  const collections = await local.listCollections({}, { nameOnly: true }).toArray();
  if (collections.every(({ name }) => SERVER_COLLECTIONS.test(name))) await local.dropDatabase();
}

export function unlinkFiles(volumeData: string): void {
  rmSync(volumeData);
  syncFolder(dirname(volumeData));
}
