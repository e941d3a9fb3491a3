/** Creates, checks and prunes a database's restic repository. */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { StorageFiles } from '../storage/files.ts';
import { withStorageProgress } from '../storage/open.ts';
import { type Restic, ResticError, type ResticMessage, type ResticRun, runRestic } from './cli.ts';
import { damagedSnapshotFiles, removeUnreadableLocks, setAsideDamagedKeys } from './damagedFiles.ts';
import { keepReserve } from './reserve.ts';

/** The lock of a process that was killed on another host is stale after 30 minutes. */
const LOCK_WAIT: Millis = 35 * MINUTE;
const SHORT_ID_LENGTH = 8;
const LOCK_RETRY: Millis = 5 * SECOND;
/** The time without progress while Belay itself reads the repository. */
const STALL_LIMIT: Millis = MINUTE;

export const hasFailed = (error: unknown, kind: ResticError['kind']): error is ResticError =>
  error instanceof ResticError && error.kind === kind;

interface UnlockedRun extends ResticRun {
  /** How long to wait for another process's lock. */
  readonly lockWait?: Millis;
  readonly onWait?: (message: string) => void;
}

const PRUNE_WAIT = 'waiting for a prune of the repository; the lock of a killed one expires after 30 minutes';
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

/** Null if the repository is intact; otherwise the packs whose content has changed. */
async function check(restic: Restic, readData: boolean, run: ResticRun): Promise<readonly string[] | null> {
  const summaries: ResticMessage[] = [];
  const args = ['check', '--no-lock', ...(readData ? ['--read-data'] : [])];
  try {
    await runRestic(restic, args, { ...run, onMessage: (message) => summaries.push(message) });
    return null;
  } catch (error) {
    const summary = summaries.at(-1);
    if (!hasFailed(error, 'failed') || !summary?.['num_errors']) throw error;
    return (summary['broken_packs'] as readonly string[] | null) ?? [];
  }
}

/**
 * Removes lost and damaged data from the index, so that the next snapshot stores it again. Returns false if the
 * repository was intact. Without `readData`, only the existence and size of the packs are checked.
 */
export async function repairRepository(
  restic: Restic,
  readData: boolean,
  run: UnlockedRun,
): Promise<boolean> {
  const broken = await check(restic, readData, run);
  if (broken === null) return false;
  if (await withFiles(restic, run.signal, setAsideDamagedKeys))
    return repairRepository(restic, readData, run);
  await runUnlocked(restic, ['repair', 'index'], run);
  if (broken.length === 0) return true;
  // restic leaves a copy of each pack in its working directory.
  const cwd = await mkdtemp(join(restic.workDirectory, 'packs-'));
  await runUnlocked(restic, ['repair', 'packs', ...broken], { ...run, cwd }).finally(() =>
    rm(cwd, { recursive: true, force: true }),
  );
  return true;
}

/** Like `runRestic`, for a command that only reads. Repairs the index or the keys if they fail it, and runs it again. */
export async function runReading(
  restic: Restic,
  args: readonly string[],
  run: ResticRun,
): Promise<readonly ResticMessage[]> {
  try {
    return await runRestic(restic, args, run);
  } catch (error) {
    if (!hasFailed(error, 'failed') || !REPAIRABLE.test(error.message)) throw error;
    const { output: _, onMessage: __, ...quiet } = run;
    // The storage may be read-only.
    if (!(await repairRepository(restic, false, { ...quiet, lockWait: 0 }).catch(() => false))) throw error;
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
  await runRestic(restic, ['repair', 'snapshots', '--dry-run', '--no-lock'], { ...run, onText });
  return damaged;
}

/** Forgets the snapshots that have all of these tags. Their data stays until the next prune. */
export const forget = (restic: Restic, tags: readonly string[], signal: AbortSignal): Promise<unknown> =>
  runUnlocked(restic, ['forget', `--tag=${tags.join()}`, '--unsafe-allow-remove-all'], {
    signal,
    lockWait: 0,
  });

/** Deletes the data that no snapshot uses. */
export async function prune(restic: Restic, options: ResticRun): Promise<void> {
  const run = { ...options, lockWait: 0 };
  try {
    await runUnlocked(restic, ['prune'], run);
  } catch (error) {
    if (!hasFailed(error, 'failed') || error.killed) throw error;
    // restic refuses while a snapshot is damaged. Deleting that one frees the space.
    if ((await damagedSnapshots(restic, run)).length > 0) return;
    // A full storage has no room for repacking.
    await runUnlocked(restic, ['prune', '--max-repack-size=0'], run);
  }
}
