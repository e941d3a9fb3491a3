/** PBM's files on a storage: its logical and physical backups, and its oplog chunks. */
import { SECOND } from '../../base/units.ts';
import type { BackupInfo } from '../../protocol/backupInfo.ts';
import type { OplogMethod } from '../method.ts';
import { DamagedFile } from '../storage/documents.ts';
import { inBatches, type StorageFiles } from '../storage/files.ts';
import { OPLOG_CHECK_FILE } from './breaks.ts';
import { CHUNK, chunksAfter, listRanges } from './chunks.ts';
import { oplogFiles, readMetadata } from './layout.ts';
import { changedFiles, readManifest } from './manifest.ts';
import { storedBackup } from './metadata.ts';

const NAME = String.raw`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`;
const METADATA = new RegExp(String.raw`^(?:(.*)/)?${NAME}\.pbm\.json$`);
const OWN_FILES = new RegExp(
  String.raw`^(?:${NAME}(?:/|\.pbm\.json$)|pbmPitr/|\.pbm\.restore/|\.pbm\.init$)`,
);

async function describeBackup(
  files: StorageFiles,
  key: string,
  sizes: ReadonlyMap<string, number>,
): Promise<BackupInfo | null> {
  const directory = key.replace(/\.pbm\.json$/, '');
  const [meta, manifest] = await Promise.all([readMetadata(files, key), readManifest(files, directory)]);
  const [changed] = changedFiles(manifest, directory, sizes);
  const problem = changed === undefined ? manifest?.problem : new DamagedFile(changed).message;
  return (
    meta && {
      ...storedBackup(meta),
      ...(problem && { problem }),
      ...(manifest?.origin && { origin: manifest.origin }),
      ...(manifest?.settings && { settings: manifest.settings }),
    }
  );
}

export const storedPbm: OplogMethod = {
  listed: [METADATA, CHUNK],
  listedWhole: /(?:^|\/)pbmPitr\/$/,
  skipped: new RegExp(String.raw`(?:^|/)(?:${NAME}|\.pbm\.restore)/$`),
  metadata: METADATA,
  owns: (key) => OWN_FILES.test(key) || key === OPLOG_CHECK_FILE,
  ranges: listRanges,
  filesAfter: chunksAfter,

  async backups({ files, cache, matching }) {
    const newestFirst = matching(METADATA).toReversed();
    const due = cache.dueAmong(newestFirst);
    const described = await inBatches(newestFirst, (file) =>
      cache.backup(files, file, due.has(file.key), (sizes) => describeBackup(files, file.key, sizes)),
    );
    return described.filter((backup) => backup !== null);
  },

  async keysBefore(files, time) {
    const chunks = await oplogFiles(files, 'pbmPitr/');
    return chunks.filter(({ end_ts }) => end_ts.t * SECOND < time).map(({ key }) => key);
  },
};

/** The metadata goes first, so a partly deleted backup is never listed. */
export async function deletePbmBackup(files: StorageFiles, name: string): Promise<void> {
  const keys: string[] = [];
  for await (const { key } of files.list(`${name}/`)) if (OWN_FILES.test(key)) keys.push(key);
  await files.remove(`${name}.pbm.json`);
  await inBatches(keys, (key) => files.remove(key));
}
