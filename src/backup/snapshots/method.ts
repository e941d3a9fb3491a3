/** Snapshots on a storage: a restic repository, and a metadata file for each snapshot. */
import type { BackupInfo } from '../../protocol/backupInfo.ts';
import type { Directory, StoredMethod, Verdict } from '../method.ts';
import { archivedText, sampleArchived } from '../storage/coldStorage.ts';
import { inBatches } from '../storage/files.ts';
import { archivedBackup } from '../storage/listingCache.ts';
import { REPOSITORY } from './cli.ts';
import { resticIdsOf, SNAPSHOT_FILE } from './metadata.ts';
import { describeSnapshot } from './stored.ts';

const OWN_FILES =
  /^(?:restic\/(?:config$|reserve\b|(?:data|index|keys|locks|snapshots)\/)|snapshot-[\w-]+\.snapshot\.json$)/;

async function verdictOf({ files, path, cold, sizes, check }: Directory): Promise<Verdict | undefined> {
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
  const verdict = await verdictOf(directory);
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
