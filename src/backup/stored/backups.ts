/** Lists and deletes the backups on a storage. */

import { type Bytes, MIB, SECOND } from '../../base/units.ts';
import { otherEnd } from '../../model/kinds/rangeEnd.ts';
import { type BackupInfo, topologyOf } from '../../protocol/backupInfo.ts';
import type { CheckedRanges, OplogRange } from '../../protocol/oplogRanges.ts';
import type { StoredBackups } from '../../protocol/storageCommands.ts';
import { archiveRanges } from '../archive/chains.ts';
import { ARCHIVE_FILE, segmentsAmong } from '../archive/layout.ts';
import {
  checkChunk,
  checkedRanges,
  checkOfSets,
  OPLOG_CHECK_FILE,
  type OplogCheck,
  readOplogCheck,
  withChangedChunks,
} from '../pbm/breaks.ts';
import { type OplogFile, parseOplogFiles, readMetadata, sizesByKey } from '../pbm/layout.ts';
import { changedFiles, readManifest } from '../pbm/manifest.ts';
import { type BackupMetadata, backupOf, mergeChunks, rangesOf } from '../pbm/metadata.ts';
import { Redactor } from '../redact.ts';
import { REPOSITORY } from '../snapshots/cli.ts';
import { resticIdsOf, SNAPSHOT_FILE } from '../snapshots/metadata.ts';
import { describeSnapshot, type Verdict } from '../snapshots/stored.ts';
import { archivedText, sampleArchived } from '../storage/coldStorage.ts';
import { DamagedFile } from '../storage/documents.ts';
import { inBatches, type StorageFiles, type StoredFile } from '../storage/files.ts';
import { archivedBackup, ListingCache } from '../storage/listingCache.ts';

const NAME = String.raw`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`;
const METADATA = new RegExp(String.raw`^(?:(.*)/)?${NAME}\.pbm\.json$`);
const CHUNK = /^(?:(.*)\/)?pbmPitr\/([^/]+)\/\d{8}\/(\d{14}-\d+)\.(\d{14}-\d+)\.oplog(?:\.(?!tmp)\w+)?$/;
const OWNED_BY_PBM = new RegExp(
  String.raw`^(?:${NAME}(?:/|\.pbm\.json$)|pbmPitr/|\.pbm\.restore/|\.pbm\.init$)`,
);
const OF_SNAPSHOTS =
  /^(?:restic\/(?:config$|reserve\b|(?:data|index|keys|locks|snapshots)\/)|snapshot-[\w-]+\.snapshot\.json$)/;
const OF_ARCHIVE = /^oplog\/[^/]+\/(?:key-|\d{10}\/)[^/]+\.age\b/;
const BACKUP_DIRECTORY = new RegExp(String.raw`(?:^|/)(?:${NAME}|\.pbm\.restore)/$`);
/** One request for each subdirectory would cost more than it saves here, and below the directories of databases. */
const LISTED_WHOLE = /(?:^|\/)(?:pbmPitr|restic|oplog)\/$|^(?:[^/]*\/){4}/;
/** A listing reads no more oplog than this. A restore checks its own in any case. */
const UNREAD_LIMIT: Bytes = 256 * MIB;

export const storedBackup = (meta: BackupMetadata): BackupInfo =>
  backupOf({ ...meta, store: undefined }, Number.POSITIVE_INFINITY, new Redactor());

/** The non-empty files, except those in the directories of PBM's backups. */
async function* outline(files: StorageFiles, directory: string, start = ''): AsyncGenerator<StoredFile> {
  for await (const file of files.list(directory, { shallow: !LISTED_WHOLE.test(directory) }))
    if (file.size > 0) yield file;
    else if (file.key.startsWith(start) && file.key.endsWith('/') && !BACKUP_DIRECTORY.test(file.key))
      yield* outline(files, file.key);
}

/** `check` examines the snapshots directly at the prefix. */
export async function listBackups(
  files: StorageFiles,
  check?: (sizes: ReadonlyMap<string, number>) => Promise<Verdict>,
  cache = new ListingCache(),
  startingWith = '',
): Promise<readonly StoredBackups[]> {
  const listed = new Map<string, StoredFile>();
  for await (const file of outline(files, '', startingWith)) listed.set(file.key, file);
  cache.begin(listed);
  const sizes = sizesByKey([...listed.values()]);
  const match = (key: string): RegExpExecArray | null =>
    METADATA.exec(key) ?? SNAPSHOT_FILE.exec(key) ?? CHUNK.exec(key) ?? ARCHIVE_FILE.exec(key);
  const cold = [...listed.values()].filter((file) => file.cold);
  const found: StoredBackups[] = [];
  for (const [prefix, keys] of Map.groupBy(
    [...sizes.keys()].filter(match).sort(),
    (key) => match(key)?.[1] ?? '',
  )) {
    const matching = (pattern: RegExp): StoredFile[] =>
      keys.flatMap((key) => (pattern.test(key) && listed.get(key)) || []);
    const metadata = matching(METADATA).reverse();
    const due = cache.dueAmong(metadata);
    const described = await inBatches(metadata, (file) =>
      cache.backup(files, file, due.has(file.key), (own) => describeBackup(files, file.key, own)),
    );
    const snapshots = await inBatches(matching(SNAPSHOT_FILE), (file) =>
      describeSnapshot({ ...files, read: () => cache.read(files, file) }, file.key, sizes).catch(
        archivedBackup(file.key),
      ),
    );
    const directory = prefix && `${prefix}/`;
    // Snapshots share their files, and restic would take an archived one for damaged.
    const archived = await sampleArchived(
      files,
      cold.filter(({ key }) => key.startsWith(`${directory}${REPOSITORY}/`)),
    );
    const checks = prefix === '' && snapshots.length > 0;
    const verdict = archived ? () => archivedText(archived) : checks && (await check?.(sizes));
    const backups = [...described, ...snapshots]
      .filter((backup) => backup !== null)
      .map((backup) => {
        const problem = backup.snapshot && verdict && resticIdsOf(backup.snapshot).map(verdict).find(Boolean);
        return problem ? { ...backup, problem } : backup;
      })
      .sort((a, b) => b.startedAt - a.startedAt);
    const chunks = parseOplogFiles(keys);
    const sharded = backups.some(({ snapshot }) => snapshot?.cluster !== undefined);
    const recorded = withChangedChunks(await readOplogCheck(files, directory), (key) =>
      sizes.get(directory + key),
    );
    const oplog = sharded ? await withLastChunks(files, recorded, chunks, sizes) : recorded;
    const highestTerm = highestTermOf(matching(ARCHIVE_FILE), recorded);
    found.push({
      prefix,
      backups,
      ...(highestTerm > 0 && { highestTerm }),
      ...rangesOfChunks(backups, chunks, await withArchivedChunks(files, oplog, matching(CHUNK))),
      ...(backups.some(({ snapshot }) => snapshot?.source.continuous) && {
        archiveRanges: await rangesOfArchive(files, matching(ARCHIVE_FILE)),
      }),
    });
  }
  return found;
}

/** The names of the archive's segments have their terms, and the check of PBM's chunks has the last one. */
function highestTermOf(archive: readonly StoredFile[], { checked }: OplogCheck): number {
  const terms = [...segmentsAmong(archive).map(({ end }) => end), ...Object.values(checked)];
  return terms.reduce((highest, { term }) => Math.max(highest, Number(term)), 0);
}

async function rangesOfArchive(
  files: StorageFiles,
  listed: readonly StoredFile[],
): Promise<Readonly<Record<string, readonly OplogRange[]>>> {
  const unreadable = await sampleArchived(
    files,
    listed.filter(({ cold }) => cold),
  );
  const readable = listed.filter(({ cold }) => !(cold && unreadable));
  const bySet = Map.groupBy(readable, ({ key }) => ARCHIVE_FILE.exec(key)?.[2]);
  return Object.fromEntries([...bySet].map(([set, own]) => [set, archiveRanges(segmentsAmong(own))]));
}

/** Lifecycle rules select by age, so the newest cold chunk stands for the earlier ones. */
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

/** A cluster that was lost has not checked its last chunks, which may end inside a transaction. */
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
): Omit<StoredBackups, 'prefix' | 'backups'> {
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

/** Deletes one backup, or all backups, snapshots and oplog. Metadata goes first, so a partly deleted backup is never listed. */
export async function deleteBackups(files: StorageFiles, name?: string): Promise<void> {
  const keys = name === undefined ? [] : [`${name}.pbm.json`];
  for await (const { key } of files.list(name === undefined ? '' : `${name}/`))
    if ([OWNED_BY_PBM, OF_SNAPSHOTS, OF_ARCHIVE].some((own) => own.test(key)) || key === OPLOG_CHECK_FILE)
      keys.push(key);
  for (const metadata of [true, false])
    await inBatches(
      keys.filter((key) => (METADATA.test(key) || SNAPSHOT_FILE.test(key)) === metadata),
      (key) => files.remove(key),
    );
  // restic creates its directories before it needs them.
  if (name === undefined) await files.removeEmpty?.(`${REPOSITORY}/`);
}
