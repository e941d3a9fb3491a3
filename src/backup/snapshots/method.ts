/** Snapshots on a storage: a restic repository, and a metadata file for each snapshot. */

import { createHash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { HOUR, MINUTE, type Millis } from '../../base/units.ts';
import type { ResticBuild } from '../../install/restic.ts';
import { LINE_BREAK_HINT } from '../../model/kinds/storagePassword.ts';
import type { BackupInfo } from '../../protocol/backupInfo.ts';
import { snapshotBackup } from '../../protocol/backupInfo.ts';
import { isContinuationName } from '../../protocol/continuation.ts';
import type { SnapshotRepository } from '../../protocol/snapshot.ts';
import { storageLocation } from '../../protocol/storage.ts';
import type { StorageCommand } from '../../protocol/storageCommands.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import { childActivity, whileProgressing } from '../../system/progress.ts';
import type { WorkGroup } from '../../system/work.ts';
import type { Directory, StoredMethod, Verdict } from '../method.ts';
import { archivedText, sampleArchived } from '../storage/coldStorage.ts';
import { storageFailure } from '../storage/failure.ts';
import { inBatches, type StorageFiles } from '../storage/files.ts';
import { archivedBackup } from '../storage/listingCache.ts';
import { REPOSITORY, type Restic, type ResticRun } from './cli.ts';
import { findIncomplete, type Incomplete } from './earlierSnapshots.ts';
import { CONFIG, KEYS } from './keyFiles.ts';
import { readSnapshotMetadata, resticIdsOf, SNAPSHOT_FILE, snapshotFile } from './metadata.ts';
import { damagedSnapshots, forget, hasFailed, prune } from './repository.ts';
import { keepReserve, releaseReserve } from './reserve.ts';
import { repositoryKey } from './suspects.ts';

/** The time without progress. */
const CHECK_LIMIT: Millis = HOUR;
/** A listing waits this long for a check, and then uses the result of the previous one. */
const CHECK_WAIT: Millis = MINUTE;
const DAMAGE_RECHECK: Millis = 6 * HOUR;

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
  const altered =
    metadata.isAltered &&
    `${key} does not match its checksum; put back a copy, or correct it and remove the field checksum`;
  const problem = sizes.has(config) || metadata.continues ? altered : `${config} is missing`;
  return { ...snapshotBackup(metadata), ...(problem && { problem }) };
}

interface Check {
  /** A fingerprint of the files and the password; null after a check without a result. */
  fingerprint: string | null;
  running: Promise<void> | null;
  verdict: Verdict;
  readonly incomplete: Incomplete;
  hasFailed?: boolean;
  /** When the first and the last of the checks in a row began that have found damage. */
  damage?: { readonly since: Millis; readonly at: Millis } | undefined;
}

function fingerprintOf({ password }: SnapshotRepository, sizes: Sizes): string {
  const hash = createHash('sha256').update(password.reveal());
  for (const [key, size] of sizes)
    if (key.startsWith(`${REPOSITORY}/`) && !key.includes('/locks/')) hash.update(`${key} ${size}\n`);
  return hash.digest('hex');
}

const idsIn = (sizes: Sizes): readonly string[] =>
  [...sizes.keys()]
    .filter((key) => key.startsWith(`${REPOSITORY}/snapshots/`))
    .map((key) => posix.basename(key));

export class RepositoryChecks {
  readonly #tools: ResticTools;
  readonly #work: WorkGroup;
  /** The latest check of each repository, by location. */
  readonly #checks = new Map<string, Check>();

  constructor(tools: ResticTools, work: WorkGroup) {
    this.#tools = tools;
    this.#work = work;
  }

  /** Checks the repository if its files have changed. Damage may have been a wrong read, so it is checked again at growing intervals. Never rejects. */
  async verdictOn(repository: SnapshotRepository, sizes: Sizes): Promise<Verdict> {
    // restic would blame the password.
    if (![...sizes.keys()].some((key) => key.startsWith(KEYS)))
      return { problemOf: () => `${KEYS} has no key file` };
    const location = storageLocation(repository.storage);
    const check: Check = this.#checks.get(location) ?? {
      fingerprint: null,
      running: null,
      verdict: { problemOf: () => undefined },
      incomplete: new Map(),
    };
    this.#checks.set(location, check);
    const fingerprint = fingerprintOf(repository, sizes);
    const [{ damage }, at] = [check, performance.now()];
    const isExpired = damage && at - damage.at > Math.min((damage.at - damage.since) / 4, DAMAGE_RECHECK);
    if (check.fingerprint !== fingerprint || isExpired)
      check.running ??= this.#work
        .run('repository check', (signal) =>
          findDamage(this.#tools, repository, idsIn(sizes), check.incomplete, signal),
        )
        .then(
          (problemOf) => ({
            fingerprint,
            hasFailed: false,
            verdict: { problemOf: problemOf ?? (() => undefined) },
            damage: problemOf && { since: damage?.since ?? at, at },
          }),
          (error: unknown) => {
            // A single failure is often only the lock of a snapshot or a prune.
            const result = storageFailure(repository.storage, explained(error));
            const failure = check.hasFailed && !result.ok && { failure: result.message };
            return { fingerprint: null, hasFailed: true, verdict: { ...check.verdict, ...failure } };
          },
        )
        .then((result) => void Object.assign(check, result, { running: null }));
    await bounded(systemClock, Promise.resolve(check.running), CHECK_WAIT).catch(() => {});
    const { verdict, incomplete } = check;
    return { ...verdict, problemOf: (id) => verdict.problemOf(id) ?? incomplete.get(id) ?? undefined };
  }
}

/** Finds the damaged snapshots of a repository. Undefined if all are intact. The intact ones are added to `incomplete`. */
async function findDamage(
  tools: ResticTools,
  repository: SnapshotRepository,
  ids: readonly string[],
  incomplete: Incomplete,
  stopped: AbortSignal,
): Promise<Verdict['problemOf'] | undefined> {
  const { measure, onSpawn } = childActivity();
  try {
    const damaged = await withRestic(tools, repository, (restic) =>
      whileProgressing({ what: 'the check', limit: CHECK_LIMIT, measure }, async ({ signal }) => {
        const run = { signal: AbortSignal.any([signal, stopped]), onSpawn };
        const found = await damagedSnapshots(restic, run);
        const intact = ids.filter((id) => !found.some((short) => id.startsWith(short)));
        await findIncomplete(restic, intact, incomplete, run);
        return found;
      }),
    );
    if (damaged.length === 0) return undefined;
    return (id) =>
      damaged.some((short) => id.startsWith(short))
        ? 'some of its data is missing from the restic repository, or is damaged'
        : undefined;
  } catch (error) {
    if (hasFailed(error, 'wrongPassword')) return () => WRONG_PASSWORD;
    throw error;
  }
}

/**
 * Adds advice about a lock or the password to an error. The advice leaves out the age of a lock, which
 * would change a status at each attempt.
 */
function explained(error: unknown): unknown {
  if (hasFailed(error, 'wrongPassword')) return new Error(WRONG_PASSWORD);
  if (!hasFailed(error, 'locked')) return error;
  const holder = / by PID \d+ on \S+/.exec((error as Error).message)?.[0] ?? '';
  return new Error(
    `the restic repository is in use${holder}; end that process unless it is Belay's. The lock of a killed process expires after 30 minutes`,
  );
}

/** The restic snapshots of the listed metadata files. They include those of backups that the control plane does not know. */
async function describedIds(files: StorageFiles): Promise<readonly string[]> {
  const listed = await Array.fromAsync(files.list('', { shallow: true }));
  const names = listed.flatMap(({ key }) => SNAPSHOT_FILE.exec(key)?.[2] ?? []);
  const ids = (await inBatches(names, (name) => readSnapshotMetadata(files, name))).flatMap((each) =>
    each ? resticIdsOf(each) : [],
  );
  // Metadata without a Backup and without its snapshot is shown nowhere, so it must not stop the pruning.
  const exist = await inBatches(
    ids,
    async (id) => (await files.read(repositoryKey('snapshots', id))) !== null,
  );
  return ids.filter((_, index) => exist[index]);
}

/** Deletes a snapshot. The metadata goes first, so a partly deleted snapshot is never listed. Returns the result of `prune`. */
export async function deleteSnapshot(
  tools: ResticTools,
  files: StorageFiles,
  repository: SnapshotRepository | null,
  { backup: name, resticIds }: Extract<StorageCommand, { readonly kind: 'deleteBackup' }>,
  run: ResticRun,
): Promise<string | null> {
  await files.remove(snapshotFile(name));
  if (isContinuationName(name)) return null;
  // restic forgets only the snapshots that it can list and read.
  for (const id of resticIds?.own ?? []) await files.remove(repositoryKey('snapshots', id));
  if ((await files.read(CONFIG)) === null) return null;
  if (repository === null)
    throw new Error('its data cannot be freed without the password in spec.encryption of the BackupStorage');
  await releaseReserve(files, repository.storage);
  const shortfall = await withRestic(tools, repository, async (restic) => {
    await forget(restic, [name], run.signal);
    return prune(restic, [...(resticIds?.needed ?? []), ...(await describedIds(files))], run);
  }).catch((error: unknown) => Promise.reject(explained(error)));
  await keepReserve(files, repository.storage);
  return shortfall;
}

const OWN_FILES =
  /^(?:restic\/(?:config$|reserve\b|(?:data|index|keys|locks|snapshots|suspect)\/)|snapshot-[\w-]+\.snapshot\.json$)/;

async function listedVerdict({ files, path, cold, sizes, check }: Directory): Promise<Verdict | undefined> {
  // Snapshots share their files, and restic would take an archived one for damaged.
  const coldFiles = cold.filter(({ key }) => key.startsWith(`${path}${REPOSITORY}/`));
  const archived = await sampleArchived(files, coldFiles);
  return archived ? { problemOf: () => archivedText(archived) } : check?.(sizes);
}

async function listSnapshots(directory: Directory): Promise<readonly BackupInfo[]> {
  const { files, cache, sizes, matching } = directory;
  const described = await inBatches(matching(SNAPSHOT_FILE), async (file) => {
    const cached = { ...files, read: () => cache.read(files, file) };
    const describe = (from: StorageFiles): Promise<BackupInfo | null> =>
      describeSnapshot(from, file.key, sizes).catch(archivedBackup(file.key));
    const backup = await describe(cached);
    // The cache may have kept a wrong read.
    return backup === null || backup.problem ? describe(files) : backup;
  });
  if (described.length === 0) return [];
  const verdict = await listedVerdict(directory);
  return described
    .filter((backup) => backup !== null)
    .map((backup) => {
      const problem =
        backup.snapshot && verdict && resticIdsOf(backup.snapshot).map(verdict.problemOf).find(Boolean);
      return {
        ...backup,
        ...(problem && { problem }),
        ...(verdict?.failure && { checkFailure: verdict.failure }),
      };
    });
}

export const storedSnapshots: StoredMethod = {
  listed: [SNAPSHOT_FILE],
  listedWhole: /(?:^|\/)restic\/$/,
  metadata: SNAPSHOT_FILE,
  owns: (key) => OWN_FILES.test(key),
  backups: listSnapshots,
};
