/** Checks a backup and its oplog before a restore changes anything. */

import { posix } from 'node:path';
import { BSON } from 'mongodb';
import { type Bytes, formatMoment, MIB, SECOND } from '../../base/units.ts';
import { isBuckets, publicName } from '../../collections/collectionKind.ts';
import { splitDocuments } from '../../collections/rawDocument.ts';
import { BACKUP_UNUSABLE, UNRELATED } from '../../protocol/restoreCause.ts';
import type { StorageCommand, StorageResult } from '../../protocol/storageCommands.ts';
import { archivedText, firstArchived } from '../storage/coldStorage.ts';
import { DamagedFile, documentsOf } from '../storage/documents.ts';
import { listFiles, readParsed, type StorageFiles, sizesByKey } from '../storage/files.ts';
import { replacementsOf } from './dump/dumpRewrite.ts';
import { readDumpIndex } from './dump/dumps.ts';
import { oplogFiles, parseOplogFiles, readMetadata, SUFFIXES } from './layout.ts';
import { changedFiles, readManifest } from './manifest.ts';
import { rangesOf, storedBackup } from './metadata.ts';
import {
  causeOfRefusal,
  inspectRestore,
  isRefusal,
  isSelected,
  type RestoreTarget,
} from './replay/inspect.ts';

/** Larger backups are only compared with their recorded sizes. PBM checks their checksums while it restores them. */
const READ_IN_FULL: Bytes = 64 * MIB;

type Sizes = ReadonlyMap<string, number>;
/** By namespace; empty for a view or a time series collection. */
type Uuids = Record<string, string>;

async function uncompressedSize(files: StorageFiles, key: string, suffix: string): Promise<Bytes> {
  let size = 0;
  for await (const document of documentsOf(files, key, suffix)) size += document.length;
  return size;
}

/** PBM records one total: the stored size of the dump plus the uncompressed size of its oplog. */
async function matchesTotal(files: StorageFiles, { meta }: RestoreTarget, sizes: Sizes): Promise<boolean> {
  let total = 0;
  for (const [key, size] of sizes) {
    const [oplog] = parseOplogFiles([key]);
    if (!key.endsWith('/metadata.json'))
      total += oplog ? await uncompressedSize(files, key, oplog.suffix) : size;
  }
  return total === meta.size;
}

async function checkLogical(
  files: StorageFiles,
  target: RestoreTarget,
  sizes: Sizes,
  skipChecks: boolean,
): Promise<Uuids> {
  const { meta } = target;
  const suffix = SUFFIXES[meta.compression] ?? '';
  const manifest = skipChecks ? null : await readManifest(files, meta.name);
  const changed = new Set(changedFiles(manifest, meta.name, sizes));
  const trusted =
    skipChecks ||
    // The index is ahead of a dump if its repair was interrupted. The restore completes that repair.
    [...sizes.keys()].some((key) => key.startsWith(replacementsOf(meta.name))) ||
    (meta.size > READ_IN_FULL && (manifest !== null || (await matchesTotal(files, target, sizes))));
  const uuids: Uuids = {};
  for (const { name: set } of meta.replsets) {
    for (const { db, collection, size, metadata } of (await readDumpIndex(files, meta.name, set)).index
      .namespaces) {
      const namespace = `${db}.${publicName(collection)}`;
      const key = posix.join(meta.name, set, namespace + suffix);
      uuids[namespace] = JSON.parse(metadata || '{}').uuid ?? '';
      // Damage elsewhere does not prevent a selective restore.
      if (Number(size) === 0 || !(db === 'config' || isSelected(target, db, collection))) changed.delete(key);
      else if (!sizes.has(key) || !(trusted || (await uncompressedSize(files, key, suffix)) === Number(size)))
        throw new DamagedFile(key);
    }
  }
  const [damaged] = changed;
  if (damaged !== undefined) throw new DamagedFile(damaged);
  return uuids;
}

function physicalFiles(data: Buffer, suffix: string): Sizes {
  const sizes = new Map<string, number>();
  for (const file of splitDocuments(data)) {
    const { filename, offset, length, stgSize } = BSON.deserialize(file);
    if (length >= 0) sizes.set(`${filename}${suffix}${length === 0 ? '' : `.${offset}-${length}`}`, stgSize);
  }
  return sizes;
}

async function checkPhysical(files: StorageFiles, { meta }: RestoreTarget, sizes: Sizes): Promise<Uuids> {
  for (const { name: set } of meta.replsets) {
    const list = `${meta.name}/${set}/filelist.pbm`;
    const recorded = await readParsed(files, list, (data) =>
      physicalFiles(data, SUFFIXES[meta.compression] ?? ''),
    );
    if (!recorded?.size) throw new DamagedFile(list);
    for (const [file, size] of recorded) {
      const key = posix.join(meta.name, set, file);
      if (!sizes.has(key) || (size > 0 && sizes.get(key) !== size)) throw new DamagedFile(key);
    }
  }
  return {};
}

/** The collections at the target time, which include those created after the backup. */
async function checkOplog(files: StorageFiles, target: RestoreTarget): Promise<Uuids> {
  const uuids: Uuids = {};
  for (const { name: set } of target.meta.replsets)
    for (const [uuid, { db, name }] of (await inspectRestore(files, target, set))?.catalog.collections ?? [])
      uuids[`${db}.${publicName(name)}`] = isBuckets(name) ? '' : uuid;
  return uuids;
}

function refusalOf(error: unknown): Error {
  if (isRefusal(error)) return error;
  throw error;
}

export async function verifyBackup(
  files: StorageFiles,
  { backup: name, time, namespaces, skipChecks = false }: Extract<StorageCommand, { kind: 'verify' }>,
): Promise<StorageResult> {
  const incomplete = (reason: string, cause = UNRELATED): StorageResult => ({
    ok: false,
    code: 'BackupIncomplete',
    message: `backup ${name} is incomplete: ${reason}`,
    cause,
  });
  const unreachable = (reason: string, cause = UNRELATED): StorageResult =>
    time === undefined
      ? incomplete(reason, cause)
      : {
          ok: false,
          code: 'OplogMissing',
          message: `cannot restore backup ${name} to ${formatMoment(time)}: ${reason}`,
          cause,
        };
  const listed = await listFiles(files, `${name}/`);
  const archived = await firstArchived(files, listed);
  if (archived !== undefined) return incomplete(archivedText(archived));
  const meta = await readMetadata(files, `${name}.pbm.json`);
  if (meta === null) return incomplete(`${name}.pbm.json is missing or damaged`);
  if (meta.status !== 'done') return incomplete('it did not finish');
  const target = { meta, time, namespaces };
  const checkFiles = meta.type === 'logical' ? checkLogical : checkPhysical;
  const dumped = await checkFiles(files, target, sizesByKey(listed), skipChecks).catch(refusalOf);
  if (dumped instanceof Error) return incomplete(dumped.message, causeOfRefusal(dumped));
  const backup = storedBackup(meta);
  const ranges = time === undefined ? [] : rangesOf(await oplogFiles(files, 'pbmPitr/'), backup);
  const first = backup.restoreTo + SECOND;
  const last = ranges.findLast(({ start }) => start <= backup.restoreTo)?.end ?? 0;
  if (time !== undefined && (time < first || time >= last + SECOND))
    return unreachable(
      last < first
        ? 'no oplog follows it'
        : `its oplog covers ${formatMoment(first)} to ${formatMoment(last)}`,
    );
  const replayed = skipChecks ? {} : await checkOplog(files, target).catch(refusalOf);
  if (replayed instanceof Error) return unreachable(replayed.message, causeOfRefusal(replayed));
  const problem = skipChecks || namespaces?.length ? undefined : (await readManifest(files, name))?.problem;
  if (problem !== undefined) return incomplete(problem, BACKUP_UNUSABLE);
  const uuids = { ...dumped, ...replayed };
  return {
    ok: true,
    found: [{ prefix: '', backups: [backup], ranges }],
    namespaces: Object.keys(uuids).sort(),
    uuids,
  };
}
