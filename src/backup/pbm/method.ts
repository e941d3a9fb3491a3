/** PBM's files on a storage: its logical and physical backups, and its oplog chunks. */

import { Timestamp } from 'mongodb';
import { type Bytes, MIB, type Millis, SECOND } from '../../base/units.ts';
import type { RawDocument } from '../../collections/rawDocument.ts';
import { otherEnd } from '../../model/kinds/rangeEnd.ts';
import { compareSeries, VIEWLESS_FCV } from '../../model/mongodb/series.ts';
import { type BackupInfo, topologyOf } from '../../protocol/backupInfo.ts';
import type { CheckedRanges } from '../../protocol/oplogRanges.ts';
import type { Directory, OplogMethod, SavedRanges } from '../method.ts';
import { type Cursor, entriesAfter, type SavedFile, type SavedOplog } from '../oplog/cursor.ts';
import { archivedText } from '../storage/coldStorage.ts';
import { DamagedFile } from '../storage/documents.ts';
import { inBatches, type StorageFiles, type StoredFile } from '../storage/files.ts';
import {
  checkChunk,
  checkedRanges,
  checkOfSets,
  OPLOG_CHECK_FILE,
  type OplogCheck,
  readOplogCheck,
  withChangedChunks,
} from './breaks.ts';
import {
  chunkSizes,
  type OplogFile,
  oplogFiles,
  parseOplogFiles,
  readMetadata,
  readSpecifications,
} from './layout.ts';
import { changedFiles, readManifest } from './manifest.ts';
import { type BackupMetadata, mergeChunks, rangesOf, storedBackup } from './metadata.ts';
import { isRefusal, refuseUnsupportedOptions } from './replay/inspect.ts';

const NAME = String.raw`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`;
const METADATA = new RegExp(String.raw`^(?:(.*)/)?${NAME}\.pbm\.json$`);
const CHUNK = /^(?:(.*)\/)?pbmPitr\/([^/]+)\/\d{8}\/(\d{14}-\d+)\.(\d{14}-\d+)\.oplog(?:\.(?!tmp)\w+)?$/;
const OWN_FILES = new RegExp(
  String.raw`^(?:${NAME}(?:/|\.pbm\.json$)|pbmPitr/|\.pbm\.restore/|\.pbm\.init$)`,
);

/** PBM reports success although it leaves out viewless time series, so this is checked even for a backup without a manifest. */
async function unsupportedContents(files: StorageFiles, meta: BackupMetadata): Promise<string | undefined> {
  if (meta.type !== 'logical' || compareSeries(meta.fcv, VIEWLESS_FCV) < 0) return undefined;
  try {
    for (const { name: set } of meta.replsets)
      refuseUnsupportedOptions({ meta }, (await readSpecifications(files, meta.name, set)) ?? []);
  } catch (error) {
    if (isRefusal(error)) return error.message;
    throw error;
  }
  return undefined;
}

async function describeBackup(
  files: StorageFiles,
  key: string,
  sizes: ReadonlyMap<string, number>,
): Promise<BackupInfo | null> {
  const directory = key.replace(/\.pbm\.json$/, '');
  const [meta, manifest] = await Promise.all([readMetadata(files, key), readManifest(files, directory)]);
  if (meta === null) return null;
  const [changed] = changedFiles(manifest, directory, sizes);
  const unusable = manifest === null ? await unsupportedContents(files, meta) : manifest.problem;
  const problem = changed === undefined ? unusable : new DamagedFile(changed).message;
  return {
    ...storedBackup(meta),
    ...(problem && { problem }),
    ...(manifest?.origin && { origin: manifest.origin }),
    ...(manifest?.settings && { settings: manifest.settings }),
  };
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

/** A listing reads no more oplog than this. A restore checks its own in any case. */
const UNREAD_LIMIT: Bytes = 256 * MIB;

async function listRanges(
  { files, path, sizes, matching }: Directory,
  backups: readonly BackupInfo[],
): Promise<SavedRanges> {
  const listed = matching(CHUNK);
  const chunks = parseOplogFiles(listed.map(({ key }) => key));
  const recorded = withChangedChunks(await readOplogCheck(files, path), (key) => sizes.get(path + key));
  const isSharded = backups.some(({ snapshot }) => snapshot?.cluster !== undefined);
  const check = isSharded ? await withLastChunks(files, recorded, chunks, sizes) : recorded;
  return {
    highestTerm: Math.max(0, ...Object.values(recorded.checked).map(({ term }) => Number(term))),
    ...rangesOfChunks(backups, chunks, await withArchivedChunks(files, check, listed)),
  };
}

/** Adds a break for the chunks that cannot be read. Lifecycle rules select by age, so the newest cold chunk stands for the earlier ones. */
async function withArchivedChunks(
  files: StorageFiles,
  check: OplogCheck,
  chunks: readonly StoredFile[],
): Promise<OplogCheck> {
  const cold = parseOplogFiles(chunks.flatMap((file) => (file.cold ? file.key : [])));
  const [first, last] = [cold[0], cold.at(-1)];
  if (!first || !last || !(await files.isArchived?.(last.key))) return check;
  const archived = {
    from: first.start_ts.t * SECOND,
    to: last.end_ts.t * SECOND,
    ...otherEnd(archivedText(last.key)),
  };
  return { ...check, breaks: [...check.breaks, archived] };
}

/** Checks the chunks that are not in the record. A cluster that was lost has not checked its last chunks, which may end inside a transaction. */
async function withLastChunks(
  files: StorageFiles,
  recorded: OplogCheck,
  chunks: readonly OplogFile[],
  sizes: ReadonlyMap<string, number>,
): Promise<OplogCheck> {
  const unread = chunks.filter(
    ({ rs, end_ts }) => end_ts.toBigInt() > BigInt(recorded.checked[rs]?.end ?? 0),
  );
  if (unread.reduce((sum, { key }) => sum + (sizes.get(key) ?? 0), 0) > UNREAD_LIMIT) return recorded;
  let check = recorded;
  for (const chunk of unread) check = await checkChunk(files, check, chunk);
  return check;
}

/** A backup needs the oplog of its own replica sets only. `backups` are newest first. */
function rangesOfChunks(
  backups: readonly BackupInfo[],
  chunks: readonly OplogFile[],
  check: OplogCheck,
): SavedRanges {
  const merged = mergeChunks(chunks);
  const rangesAfter = (base: BackupInfo | undefined): CheckedRanges =>
    checkedRanges(
      rangesOf(merged, base),
      base ? checkOfSets(check, (set) => base.replicaSets.some(({ name }) => name === set)) : check,
    );
  const succeeded = backups.filter(({ state }) => state === 'succeeded');
  const earlier = [...Map.groupBy(succeeded, topologyOf)]
    .slice(1)
    .map(([topology, [base]]) => [topology, rangesAfter(base)]);
  return {
    ...rangesAfter(succeeded[0]),
    ...(earlier.length > 0 && { earlierTopologies: Object.fromEntries(earlier) }),
  };
}

async function chunksAfter(
  files: StorageFiles,
  { replicaSet }: SavedOplog,
  { ts }: Cursor,
  until: Millis,
): Promise<readonly SavedFile[]> {
  const sizes = await chunkSizes(files, replicaSet, new Timestamp(ts), until);
  const recorded = new Map((await readOplogCheck(files)).sizes);
  return parseOplogFiles(sizes.keys())
    .filter(({ end_ts }) => end_ts.toBigInt() > ts)
    .map((chunk) => {
      const { key, suffix } = chunk;
      const size = sizes.get(key) ?? 0;
      const entries = (cursor: Cursor): AsyncIterable<RawDocument> => {
        if ((recorded.get(key) ?? size) !== size) throw new DamagedFile(key);
        return entriesAfter(files, chunk, cursor);
      };
      return { key, suffix, size, entries, start: chunk.start_ts.toBigInt(), end: chunk.end_ts.toBigInt() };
    });
}
