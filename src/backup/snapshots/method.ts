/** Snapshots on a storage: a restic repository, and a metadata file for each snapshot. */

import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { HOUR, MINUTE, type Millis } from '../../base/units.ts';
import type { ResticBuild } from '../../install/restic.ts';
import { LINE_BREAK_HINT } from '../../model/kinds/storagePassword.ts';
import type { BackupInfo } from '../../protocol/backupInfo.ts';
import type { SnapshotRepository } from '../../protocol/snapshot.ts';
import { storageLocation } from '../../protocol/storage.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { childActivity, whileProgressing } from '../../system/progress.ts';
import type { Directory, StoredMethod, Verdict } from '../method.ts';
import { archivedText, sampleArchived } from '../storage/coldStorage.ts';
import { inBatches, type StorageFiles } from '../storage/files.ts';
import { archivedBackup } from '../storage/listingCache.ts';
import { REPOSITORY, type Restic, type ResticRun } from './cli.ts';
import { damagedSnapshotFiles } from './damagedFiles.ts';
import {
  readSnapshotMetadata,
  resticIdsOf,
  SNAPSHOT_FILE,
  snapshotBackup,
  snapshotFile,
} from './metadata.ts';
import { damagedSnapshots, forget, hasFailed, prune } from './repository.ts';
import { keepReserve, releaseReserve } from './reserve.ts';

/** The time without progress. */
const CHECK_LIMIT: Millis = HOUR;
/** A listing waits this long for a check, and then uses the result of the previous one. */
const CHECK_WAIT: Millis = MINUTE;

export const WRONG_PASSWORD = `the password of the BackupStorage does not open the restic repository; put the previous password back into its Secret (${LINE_BREAK_HINT})`;

export interface ResticTools {
  readonly restic: () => Promise<ResticBuild>;
  /** A directory for temporary files. */
  readonly scratch: string;
}

type Sizes = ReadonlyMap<string, number>;

export async function withRestic<T>(
  tools: ResticTools,
  repository: SnapshotRepository,
  work: (restic: Restic) => Promise<T>,
): Promise<T> {
  const build = await tools.restic();
  const workDirectory = await mkdtemp(join(tools.scratch, 'restic-'));
  return work({ ...repository, build, workDirectory }).finally(() =>
    rm(workDirectory, { recursive: true, force: true }),
  );
}

/** The snapshot whose metadata has this key; null if its files are gone. Needs no password. */
async function describeSnapshot(files: StorageFiles, key: string, sizes: Sizes): Promise<BackupInfo | null> {
  const [, prefix, name = ''] = SNAPSHOT_FILE.exec(key) ?? [];
  const directory = prefix === undefined ? '' : `${prefix}/`;
  const metadata = await readSnapshotMetadata(files, directory + name);
  const exists = (id: string): boolean => sizes.has(`${directory}${REPOSITORY}/snapshots/${id}`);
  if (metadata?.name !== name || !resticIdsOf(metadata).every(exists)) return null;
  const config = `${directory}${REPOSITORY}/config`;
  return { ...snapshotBackup(metadata), ...(!sizes.has(config) && { problem: `${config} is missing` }) };
}

interface Check {
  /** Of the files and the password; null after a check without a result. */
  fingerprint: string | null;
  running: Promise<void> | null;
  verdict: Verdict;
}

/** By location. */
const checks = new Map<string, Check>();

/** Checks the repository if its files have changed. Never rejects. */
export async function checkSnapshots(
  tools: ResticTools,
  repository: SnapshotRepository,
  sizes: Sizes,
): Promise<Verdict> {
  const location = storageLocation(repository.storage);
  const check = checks.get(location) ?? { fingerprint: null, running: null, verdict: () => undefined };
  checks.set(location, check);
  const hash = createHash('sha256').update(repository.password.reveal());
  for (const [key, size] of sizes)
    if (key.startsWith(`${REPOSITORY}/`) && !key.includes('/locks/')) hash.update(`${key} ${size}\n`);
  const fingerprint = hash.digest('hex');
  if (check.fingerprint !== fingerprint)
    check.running ??= verdictOf(tools, repository).then((verdict) => {
      Object.assign(check, { running: null, fingerprint: verdict && fingerprint }, verdict && { verdict });
    });
  await bounded(systemClock, Promise.resolve(check.running), CHECK_WAIT).catch(() => {});
  return check.verdict;
}

async function verdictOf(tools: ResticTools, repository: SnapshotRepository): Promise<Verdict | null> {
  const { measure, onSpawn } = childActivity();
  try {
    const damaged = await withRestic(tools, repository, (restic) =>
      whileProgressing({ what: 'the check', limit: CHECK_LIMIT, measure }, ({ signal }) =>
        damagedSnapshots(restic, { signal, onSpawn }),
      ),
    );
    return (id) =>
      damaged.some((short) => id.startsWith(short))
        ? 'some of its data is missing from the restic repository, or is damaged'
        : undefined;
  } catch (error) {
    return hasFailed(error, 'wrongPassword') ? () => WRONG_PASSWORD : null;
  }
}

/** restic prunes nothing while a snapshot's file is damaged. One that a backup needs stays, since a copy may be put back. */
async function removeUnusedDamagedFiles(files: StorageFiles): Promise<void> {
  const damaged = await damagedSnapshotFiles(files);
  if (damaged.length === 0) return;
  const needed: string[] = [];
  for await (const { key } of files.list('', { shallow: true })) {
    const name = SNAPSHOT_FILE.exec(key)?.[2];
    if (name === undefined) continue;
    const metadata = await readSnapshotMetadata(files, name);
    // Unreadable metadata could name any of them.
    if (metadata === null) return;
    needed.push(...resticIdsOf(metadata));
  }
  for (const { id, key } of damaged) if (!needed.includes(id)) await files.remove(key);
}

/** The metadata goes first, so a partly deleted snapshot is never listed. */
export async function deleteSnapshot(
  tools: ResticTools,
  files: StorageFiles,
  repository: SnapshotRepository | null,
  name: string,
  run: ResticRun,
): Promise<void> {
  await files.remove(snapshotFile(name));
  if ((await files.read(`${REPOSITORY}/config`)) === null) return;
  if (repository === null)
    throw new Error('its data cannot be freed without the password in spec.encryption of the BackupStorage');
  await removeUnusedDamagedFiles(files);
  await releaseReserve(files, repository.storage);
  try {
    await withRestic(tools, repository, async (restic) => {
      await forget(restic, [name], run.signal);
      await prune(restic, run);
    });
  } catch (error) {
    if (hasFailed(error, 'locked'))
      throw new Error(
        'the restic repository is in use; the lock of a killed process expires after 30 minutes',
      );
    throw hasFailed(error, 'wrongPassword') ? new Error(WRONG_PASSWORD) : error;
  }
  await keepReserve(files, repository.storage);
}

const OWN_FILES =
  /^(?:restic\/(?:config$|reserve\b|(?:data|index|keys|locks|snapshots)\/)|snapshot-[\w-]+\.snapshot\.json$)/;

async function listedVerdict({ files, path, cold, sizes, check }: Directory): Promise<Verdict | undefined> {
  // Snapshots share their files, and restic would take an archived one for damaged.
  const coldFiles = cold.filter(({ key }) => key.startsWith(`${path}${REPOSITORY}/`));
  const archived = await sampleArchived(files, coldFiles);
  return archived ? () => archivedText(archived) : check?.(sizes);
}

async function listSnapshots(directory: Directory): Promise<readonly BackupInfo[]> {
  const { files, cache, sizes, matching } = directory;
  const described = await inBatches(matching(SNAPSHOT_FILE), (file) => {
    const cached = { ...files, read: () => cache.read(files, file) };
    return describeSnapshot(cached, file.key, sizes).catch(archivedBackup(file.key));
  });
  if (described.length === 0) return [];
  const verdict = await listedVerdict(directory);
  return described
    .filter((backup) => backup !== null)
    .map((backup) => {
      const problem = backup.snapshot && verdict && resticIdsOf(backup.snapshot).map(verdict).find(Boolean);
      return problem ? { ...backup, problem } : backup;
    });
}

export const storedSnapshots: StoredMethod = {
  listed: [SNAPSHOT_FILE],
  listedWhole: /(?:^|\/)restic\/$/,
  metadata: SNAPSHOT_FILE,
  owns: (key) => OWN_FILES.test(key),
  backups: listSnapshots,
};
