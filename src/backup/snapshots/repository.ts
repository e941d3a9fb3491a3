/** Creates, checks and prunes a database's restic repository. */

import { mkdtemp, rm } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { KeyFiles } from '../../protocol/readBack.ts';
import type { SnapshotJob } from '../../protocol/snapshot.ts';
import { whileProgressing } from '../../system/progress.ts';
import { storageFailure } from '../storage/failure.ts';
import { inBatches, type StorageFiles } from '../storage/files.ts';
import { withStorageProgress } from '../storage/open.ts';
import { isTemporaryFailure } from '../storage/retries.ts';
import {
  REPOSITORY,
  type Restic,
  ResticError,
  type ResticMessage,
  type ResticRun,
  runRestic,
} from './cli.ts';
import { damagedSnapshotFiles, removeUnreadableLocks } from './damagedFiles.ts';
import { guarded, SnapshotUnlisted, UnsafeToPrune, writingDurably } from './guard.ts';
import { CONFIG, restoreKeyFiles, setAsideDamagedKeys } from './keyFiles.ts';
import { keepReserve } from './reserve.ts';
import { examine, listSuspects, markSalvaged, removeMarks, repositoryKey, type Suspect } from './suspects.ts';

/** The lock of a process that was killed on another host is stale after 30 minutes. */
const LOCK_WAIT: Millis = 35 * MINUTE;
const SHORT_ID_LENGTH = 8;
const LOCK_RETRY: Millis = 5 * SECOND;
/** How often a command is tried while the repository is locked. A repair locks it several times in a row. */
const LOCKED_ATTEMPTS = 5;
/** The time without progress while Belay itself reads the repository. */
const STALL_LIMIT: Millis = MINUTE;

/** The number of packs that restic salvages at once. It keeps a local copy of each. */
const SALVAGE_BATCH = 16;
/** The share of a repository that may be unused. With restic's 5 %, a prune uploads more than a snapshot. */
const MAX_UNUSED = '22%';

export const hasFailed = (error: unknown, kind: ResticError['kind']): error is ResticError =>
  error instanceof ResticError && error.kind === kind;

interface UnlockedRun extends ResticRun {
  /** How long to wait for another process's lock. */
  readonly lockWait?: Millis;
  readonly onWait?: (message: string) => void;
}

const PRUNE_WAIT =
  'waiting for a prune or repair of the repository; the lock of a killed one expires after 30 minutes';
/** restic's errors for an index or key file that is damaged, and for data that the index does not list. */
export const REPAIRABLE = /<(index|key)\/|not found in repository|Unknown blob/;

class UnreadableLock extends Error {
  constructor(key: string) {
    super(`the lock ${key} cannot be read; Belay removes it after six minutes, when no process can hold it`);
  }
}

const withFiles = <T>(
  restic: Restic,
  signal: AbortSignal,
  work: (files: StorageFiles) => Promise<T>,
): Promise<T> => withStorageProgress(restic.storage, signal, work, STALL_LIMIT);

/** Like `runRestic`, but removes stale and unreadable locks, and waits for the others. */
export async function runUnlocked(
  restic: Restic,
  args: readonly string[],
  { lockWait = LOCK_WAIT, onWait, ...run }: UnlockedRun,
): Promise<readonly ResticMessage[]> {
  const { signal } = run;
  const deadline = performance.now() + lockWait;
  for (let attempt = 0; ; attempt++) {
    // If the storage fails, restic reports that, and retries for longer.
    const [unreadable] = await withFiles(restic, signal, async (files) => {
      if (args[0] === 'backup') await keepReserve(files, restic.storage);
      return removeUnreadableLocks(files, restic.storage);
    }).catch(() => []);
    try {
      if (unreadable !== undefined) throw new UnreadableLock(unreadable);
      return await runRestic(restic, args, run);
    } catch (error) {
      const isLocked = hasFailed(error, 'locked') || error instanceof UnreadableLock;
      if (!isLocked || (attempt > 0 && performance.now() >= deadline)) throw error;
      if (attempt > 0) {
        onWait?.(error instanceof UnreadableLock ? error.message : PRUNE_WAIT);
        await sleep(LOCK_RETRY, undefined, { signal });
      }
    }
    if (unreadable === undefined) await runRestic(restic, ['unlock'], { signal });
  }
}

/**
 * Runs `work` again when the repair or prune that had locked the repository has ended. Unlike
 * `runUnlocked`, it waits outside `work`, which may hold a member's lock or a cursor.
 */
export async function repeatIfLocked<T>(
  restic: Restic,
  run: UnlockedRun,
  work: () => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      if (!hasFailed(error, 'locked') || attempt === LOCKED_ATTEMPTS) throw error;
    }
    await whileProgressing(
      { what: 'the wait for the repository', limit: LOCK_WAIT + STALL_LIMIT, signal: run.signal },
      ({ signal }) => runUnlocked(restic, ['cat', 'config'], { ...run, signal }),
    );
  }
}

/** Null if the repository is intact; otherwise the packs whose content has changed, and some that are missing. */
async function check(restic: Restic, readData: boolean, run: ResticRun): Promise<readonly string[] | null> {
  const summaries: ResticMessage[] = [];
  const args = ['check', '--no-lock', ...(readData ? ['--read-data'] : [])];
  try {
    await runRestic(restic, args, { ...run, onMessage: (message) => summaries.push(message) });
    return null;
  } catch (error) {
    if (!hasFailed(error, 'failed')) throw error;
    const summary = summaries.at(-1) ?? {};
    // restic 0.20 does not count a damaged snapshot file.
    if (!summary['num_errors'] && !error.message.endsWith('repository contains errors')) throw error;
    return (summary['broken_packs'] as readonly string[] | null) ?? [];
  }
}

const idsOf = (suspects: readonly Suspect[]): readonly string[] => suspects.map(({ id }) => id);

const suspectPacks = async (restic: Restic, { signal }: ResticRun): Promise<readonly Suspect[]> =>
  (await withFiles(restic, signal, listSuspects)).filter(({ type }) => type === 'data');

/** Makes the index list the stored packs, except the salvaged ones. */
async function repairIndex(restic: Restic, run: UnlockedRun): Promise<void> {
  const hidden = idsOf((await suspectPacks(restic, run)).filter(({ isSalvaged }) => isSalvaged));
  await guarded(restic, { hidden }, (served) => runUnlocked(served, ['repair', 'index', '--no-cache'], run));
}

/** Copies the readable blocks of the packs that still read wrong, and removes those packs from the index. Their files stay. */
async function salvage(restic: Restic, packs: readonly Suspect[], run: UnlockedRun): Promise<void> {
  const altered: Suspect[] = [];
  await withFiles(restic, run.signal, async (files) => {
    for (const pack of packs) {
      const state = await examine(files, pack.key, pack);
      if (state === 'altered') altered.push(pack);
      if (state === 'unreadable') await markSalvaged(files, pack.key);
    }
  });
  if (altered.length === 0) return;
  const cwd = await mkdtemp(join(restic.workDirectory, 'packs-'));
  await guarded(restic, { hidden: [] }, (served) =>
    runUnlocked(served, ['repair', 'packs', '--no-cache', ...idsOf(altered)], { ...run, cwd }),
  ).finally(() => rm(cwd, { recursive: true, force: true }));
  await withFiles(restic, run.signal, (files) => inBatches(altered, ({ key }) => markSalvaged(files, key)));
}

/**
 * Removes lost and suspect data from the index, so that the next snapshot stores it again, and adds the packs that are back.
 * It deletes no pack. Returns false if the repository was intact. Without `readData`, it reads only the packs that are suspect already.
 */
export async function repairRepository(
  restic: Restic,
  readData: boolean,
  run: UnlockedRun,
): Promise<boolean> {
  const broken = await check(restic, readData, run);
  if (
    broken !== null &&
    (await withFiles(restic, run.signal, (files) => setAsideDamagedKeys(restic, files, run.signal)))
  )
    return repairRepository(restic, readData, run);
  for (const id of broken ?? [])
    await withFiles(restic, run.signal, (files) => examine(files, repositoryKey('data', id)));
  const suspects = await suspectPacks(restic, run);
  if (broken === null && suspects.length === 0) return false;
  const pending = suspects.filter(({ isSalvaged }) => !isSalvaged);
  const usesSuspects = async (): Promise<boolean> =>
    (await guarded(restic, { hidden: idsOf(suspects) }, (served) => check(served, false, run))) !== null;
  if (broken === null && pending.length === 0 && !(await usesSuspects())) return false;
  // restic salvages nothing while a file of the index is damaged.
  if (broken !== null && pending.length > 0) await repairIndex(restic, run);
  while (pending.length > 0) await salvage(restic, pending.splice(0, SALVAGE_BATCH), run);
  await repairIndex(restic, run);
  return true;
}

/** Removes the key that an interrupted `restic init` has left without a config, because it makes the next one fail. */
async function removeUnfinishedRepository(files: StorageFiles): Promise<void> {
  const keys: string[] = [];
  for await (const { key } of files.list(`${REPOSITORY}/`)) {
    if (!key.startsWith(`${REPOSITORY}/keys/`))
      throw new Error(`${CONFIG} is missing; put it back, or move the directory ${REPOSITORY} away`);
    keys.push(key);
  }
  for (const key of keys) await files.remove(key);
}

/** Repairs the repository before a snapshot, or creates it. */
export async function prepareRepository(
  restic: Restic,
  { readData, keyFiles, hasRepository }: Pick<SnapshotJob, 'readData' | 'keyFiles' | 'hasRepository'>,
  run: UnlockedRun,
): Promise<void> {
  const { signal } = run;
  try {
    await repairRepository(restic, readData, run);
  } catch (error) {
    signal.throwIfAborted();
    const known =
      keyFiles &&
      (await withFiles(restic, signal, (files) => restoreKeyFiles(restic, files, keyFiles, signal)));
    if (known?.written.length) return void (await repairRepository(restic, readData, run));
    if (known || hasRepository || !hasFailed(error, 'noRepository')) throw error;
    await withFiles(restic, signal, removeUnfinishedRepository);
    await writingDurably(restic, (served) => runRestic(served, ['init'], run));
  }
}

/** Repairs the repository for a restore, which may need a suspect pack before that pack's next turn to be read. */
async function repairForReading(restic: Restic, run: ResticRun): Promise<boolean> {
  await withFiles(restic, run.signal, async (files) => {
    for (const suspect of await listSuspects(files)) await examine(files, suspect.key, suspect);
  });
  return repairRepository(restic, false, { ...run, lockWait: 0 });
}

/** Whether restic has failed to open the repository with the stored config and keys. */
const lacksKeys = (error: unknown): boolean =>
  hasFailed(error, 'wrongPassword') ||
  (hasFailed(error, 'failed') && /<key\/|config or key/.test(error.message));

/**
 * Like `runRestic`, for a command that only reads. Repairs the index or the keys if they fail it, and runs it again. The copies in
 * `keyFiles` are served in place of damaged ones, which also works on a read-only storage.
 */
export async function runReading(
  restic: Restic,
  args: readonly string[],
  run: ResticRun,
  keyFiles?: KeyFiles,
): Promise<readonly ResticMessage[]> {
  try {
    return await runRestic(restic, args, run);
  } catch (error) {
    if (keyFiles?.[CONFIG] !== undefined && lacksKeys(error))
      return guarded(restic, { hidden: [], keyFiles }, (served) => runRestic(served, args, run));
    if (!hasFailed(error, 'failed') || !REPAIRABLE.test(error.message)) throw error;
    const { output: _, onMessage: __, ...quiet } = run;
    // The storage may be read-only.
    if (!(await repairForReading(restic, quiet).catch(() => false))) throw error;
    return runRestic(restic, args, run);
  }
}

/** The short ids of the snapshots that cannot be restored in full. Throws if the repository is in use and looks damaged. */
export async function damagedSnapshots(restic: Restic, run: ResticRun): Promise<readonly string[]> {
  if (!(await repairRepository(restic, false, { ...run, lockWait: 0 }))) return [];
  const unreadable = await withFiles(restic, run.signal, damagedSnapshotFiles);
  const damaged = unreadable.map(({ id }) => id.slice(0, SHORT_ID_LENGTH));
  let current = '';
  const onText = (line: string): void => {
    current = /^snapshot (\w+) of /.exec(line)?.[1] ?? current;
    if (/^would (save new|delete empty) snapshot/.test(line)) damaged.push(current);
  };
  await guarded(restic, { hidden: unreadable.map(({ id }) => id) }, (served) =>
    runRestic(served, ['repair', 'snapshots', '--dry-run', '--no-lock'], { ...run, onText }),
  );
  return damaged;
}

/** Runs a command that reads all snapshot files. restic 0.20 stops at a damaged one, so the command is repeated without those. */
export async function skippingDamagedSnapshots<T>(
  restic: Restic,
  signal: AbortSignal,
  command: (restic: Restic) => Promise<T>,
): Promise<T> {
  try {
    return await command(restic);
  } catch (error) {
    if (!hasFailed(error, 'failed')) throw error;
    const damaged = await withFiles(restic, signal, damagedSnapshotFiles).catch(() => []);
    if (damaged.length === 0) throw error;
    return guarded(restic, { hidden: damaged.map(({ id }) => id) }, command);
  }
}

/** Forgets the snapshots that have all of these tags. Their data stays until the next prune. */
export const forget = (restic: Restic, tags: readonly string[], signal: AbortSignal): Promise<unknown> =>
  skippingDamagedSnapshots(restic, signal, (served) =>
    runUnlocked(served, ['forget', `--tag=${tags.join()}`, '--unsafe-allow-remove-all'], {
      signal,
      lockWait: 0,
    }),
  );

/**
 * Runs one prune. Once a prune has succeeded without the suspect packs, every block that a snapshot needs is in another pack.
 * A check comes first: if the index lists a block in a missing pack, restic counts that as a copy, and deletes the real one.
 */
async function pruneOnce(
  restic: Restic,
  needed: readonly string[],
  option: string,
  run: UnlockedRun,
): Promise<void> {
  const suspects = await suspectPacks(restic, run);
  await guarded(restic, { hidden: idsOf(suspects), needed }, async (served) => {
    if ((await check(served, false, run)) !== null) throw new UnsafeToPrune('the repository needs a repair');
    await runUnlocked(served, ['prune', option], run);
  });
  await withFiles(restic, run.signal, (files) =>
    inBatches(suspects, ({ key }) => files.remove(key).then(() => removeMarks(files, key))),
  );
}

/**
 * Deletes the data that no snapshot uses. While one of the `needed` snapshots is missing or damaged, nothing tells which data it
 * uses, so all stays until it is back or has been deleted. Returns why data has stayed, or null.
 */
export async function prune(
  restic: Restic,
  needed: readonly string[],
  options: ResticRun,
  isRepaired = false,
): Promise<string | null> {
  const run = { ...options, lockWait: 0 };
  try {
    await pruneOnce(restic, needed, `--max-unused=${MAX_UNUSED}`, run);
    return null;
  } catch (error) {
    if (error instanceof SnapshotUnlisted) return `no space was freed, because ${error.message}`;
    // The caller repeats the whole prune, which frees more than the fallback below.
    if (isTemporaryFailure(error)) throw error;
    if (run.signal.aborted || (error instanceof ResticError && (error.kind !== 'failed' || error.killed)))
      throw error;
    const damaged = await damagedSnapshots(restic, run);
    const isDamaged = (id: string): boolean => damaged.some((short) => id.startsWith(short));
    if (needed.some(isDamaged))
      return 'no space was freed, because another snapshot is damaged and may need the data';
    // The others are left from snapshots that did not finish.
    await withFiles(restic, run.signal, async (files) => {
      for await (const { key } of files.list(`${REPOSITORY}/snapshots/`))
        if (isDamaged(posix.basename(key))) await files.remove(key);
    });
    if (error instanceof UnsafeToPrune && !isRepaired) return prune(restic, needed, options, true);
    // A full storage has no room for repacking.
    await pruneOnce(restic, needed, '--max-repack-size=0', run);
    return `only the files without any needed data were deleted, because repacking failed: ${storageFailure(restic.storage, error).message}`;
  }
}
