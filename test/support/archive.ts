/** Databases with a recovery window, on hosts that cannot install PBM. */
import { BSON, type MongoClient, Timestamp } from 'mongodb';
import { chainsOf } from '../../src/backup/archive/chains.ts';
import { segmentEntries } from '../../src/backup/archive/frames.ts';
import { ArchiveKeys } from '../../src/backup/archive/keys.ts';
import { directoryOf, type Segment, segmentsAmong } from '../../src/backup/archive/layout.ts';
import { MissingFile } from '../../src/backup/storage/documents.ts';
import { listFiles } from '../../src/backup/storage/files.ts';
import { withStorage } from '../../src/backup/stored/run.ts';
import { secret } from '../../src/base/secret.ts';
import { readEntries } from '../../src/collections/oplog/live.ts';
import type { StorageTarget } from '../../src/protocol/storage.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { Backups, documentOf } from './backups.ts';
import type { Database, Fields } from './database.ts';
import { resticEnvironment } from './restic.ts';
import { contents, restore } from './restores.ts';
import { applyPassword, ENCRYPTION, PASSWORD } from './snapshots.ts';
import { Stack } from './stack.ts';

export const windowPolicy = (storage = 'disk', fields: Fields = {}): Fields => ({
  backup: { storage, recoveryWindow: '14d', archiveInterval: '1s', ...fields },
});

/** Only the snapshots that a test requests, and no saved oplog. */
export const ON_DEMAND = { backup: { storage: 'disk', schedules: [] } };

/** The BackupStorage is a directory named `disk`. */
export async function startWithoutPbm(agents: readonly string[] = ['local'], env = {}): Promise<Stack> {
  const stack = await Stack.start({ agents, env: { ...(await resticEnvironment()), ...env } });
  await applyPassword(stack);
  await stack.apply(
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION }),
  );
  return stack;
}

export const segmentsIn = (storage: StorageTarget, set: string): Promise<readonly Segment[]> =>
  withStorage(storage, AbortSignal.timeout(60_000), async (files) =>
    segmentsAmong(await listFiles(files, directoryOf(set))),
  );

/** The ids of the documents that the archive's last chain inserts into `live.writes`. */
export async function archivedWrites(storage: StorageTarget, set: string): Promise<readonly string[]> {
  const chain = chainsOf(await segmentsIn(storage, set)).at(-1) ?? [];
  const [keys, cursor] = [new ArchiveKeys(set, secret(PASSWORD)), { ...chain[0]!.start }];
  return withStorage(storage, AbortSignal.timeout(600_000), async (files) => {
    const ids: string[] = [];
    for (const segment of chain)
      for await (const entry of segmentEntries(files, keys, segment, cursor))
        if (entry.text('ns') === 'live.writes') ids.push(BSON.deserialize(entry.bytes)['o']._id);
    return ids;
  });
}

/** Compares the last chain of the archive with the same part of a server's oplog. */
export async function compareWithOplog(
  storage: StorageTarget,
  set: string,
  client: MongoClient,
): Promise<{ chains: number; entries: number; differing: number }> {
  const chains = chainsOf(await segmentsIn(storage, set));
  const chain = chains.at(-1) ?? [];
  const [keys, cursor] = [new ArchiveKeys(set, secret(PASSWORD)), { ...chain[0]!.start }];
  const ts = { $gt: new Timestamp(cursor.ts), $lte: new Timestamp(chain.at(-1)!.end.ts) };
  const live = readEntries(client, { ts }, {});
  const result = { chains: chains.length, entries: 0, differing: 0 };
  try {
    await withStorage(storage, AbortSignal.timeout(600_000), async (files) => {
      for (const segment of chain)
        for await (const { bytes } of segmentEntries(files, keys, segment, cursor)) {
          result.entries++;
          if (!(await live.next()).value?.bytes.equals(bytes)) result.differing++;
        }
    });
  } catch (error) {
    // A segment was merged meanwhile.
    if (error instanceof MissingFile) return compareWithOplog(storage, set, client);
    throw error;
  }
  for await (const _ of live) result.differing++;
  return result;
}

/** Restores a backup under a writer, and then its latest position. Returns the replaced writes that this does not bring back. */
export async function writesLostToRestore(db: Database, backup: string): Promise<readonly string[]> {
  const storedWrites = async (): Promise<ReadonlySet<unknown>> =>
    new Set((await contents(db))['live.writes']);
  const writer = await MajorityWriter.start(await db.stack.connect(db.name, `${db.name}-app`), 50);
  await restore(db, 'under-writer', { backup }).finally(() => writer.close());
  const later = await storedWrites();
  const backups = new Backups(db);
  await backups.until(backup, ({ rangeEndCode }) => rangeEndCode === 'Restored');
  await backups.condition('Configured');
  await db.stack.run('restore', 'create', db.name, '--backup', backup, '--time', 'latest', '--yes');
  const restored = await storedWrites();
  return writer.acknowledged.filter((id) => !later.has(id) && !restored.has(id));
}
