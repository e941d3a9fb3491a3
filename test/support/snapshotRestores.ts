/** Storages with a password, and observations of snapshot restores. */
import { globSync } from 'node:fs';
import { Backups, documentOf } from './backups.ts';
import type { Database, Fields } from './database.ts';
import { pbmEnvironment, usesArchive } from './pbm.ts';
import { PBM_SCHEDULES } from './pbmSchedules.ts';
import { applyPassword, ENCRYPTION } from './snapshots.ts';
import { Stack } from './stack.ts';

/** With a snapshot schedule, base backups are snapshots too. It is due once in four years. */
export const snapshotPolicy = (storage: string, pitr: boolean, oplogSpan = '3s'): Fields => ({
  backup: {
    storage,
    ...(usesArchive()
      ? { recoveryWindow: '14d', archiveInterval: '2s' }
      : { pitr: { enabled: pitr, oplogSpan } }),
    schedules: [
      { name: 'rare', cron: '0 0 29 2 *', type: 'snapshot' },
      ...(usesArchive() ? [] : PBM_SCHEDULES),
    ],
  },
});

/** The BackupStorage is a directory named `disk`. */
export async function startWithPassword(agents: readonly string[] = ['local']): Promise<Stack> {
  const stack = await Stack.start({ agents, env: await pbmEnvironment() });
  await applyPassword(stack);
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION }),
  );
  return stack;
}

/** Waits for a successful backup that began after `since`, and returns its name. */
export async function nextBackup(db: Database, since = 0): Promise<string> {
  const { lastSuccessful } = await new Backups(db).untilSummary(
    (summary) => summary.running === undefined && Date.parse(summary.lastSuccessful?.restoreTo ?? '') > since,
  );
  return lastSuccessful?.name ?? '';
}

/** For each member, the number of initial syncs since it started. */
export const initialSyncs = async (db: Database): Promise<readonly number[]> =>
  (await db.commandOnEach({ serverStatus: 1 })).map(({ metrics }) =>
    Number(metrics.repl.initialSync.completed),
  );

/** Data directories that are not in use, including unfinished ones. */
export const spareDirectories = (stack: Stack): readonly string[] =>
  globSync(`${stack.dir}/agent-*/volumes/*/**/WiredTiger.turtle`).filter(
    (path) => !/\/volumes\/[^/]+\/data\/(_tmp\/.+|[^/]+)$/.test(path),
  );
