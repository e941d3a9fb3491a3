/** Lists and deletes the backups on a storage. */

import type { PbmBackup, StoredBackups } from '../../protocol/pbm.ts';
import { OPLOG_CHECK_FILE, readOplogCheck, splitRanges, withChangedChunks } from '../oplog/breaks.ts';
import { type BackupMetadata, backupOf, rangesOf } from '../pbm/metadata.ts';
import { Redactor } from '../pbm/redact.ts';
import { DamagedFile } from './documents.ts';
import type { StorageFiles } from './files.ts';
import { parseOplogFiles, readMetadata, sizesOf } from './layout.ts';
import { changedFiles, readManifest } from './manifest.ts';

const NAME = String.raw`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`;
const METADATA = new RegExp(String.raw`^(?:(.*)/)?${NAME}\.pbm\.json$`);
const CHUNK = /^(?:(.*)\/)?pbmPitr\/([^/]+)\/\d{8}\/(\d{14}-\d+)\.(\d{14}-\d+)\.oplog(?:\.(?!tmp)\w+)?$/;
const OWNED_BY_PBM = new RegExp(
  String.raw`^(?:${NAME}(?:/|\.pbm\.json$)|pbmPitr/|\.pbm\.restore/|\.pbm\.init$)`,
);
const PARALLEL = 16;

async function inBatches<T>(keys: readonly string[], action: (key: string) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let at = 0; at < keys.length; at += PARALLEL)
    results.push(...(await Promise.all(keys.slice(at, at + PARALLEL).map(action))));
  return results;
}

export const storedBackup = (meta: BackupMetadata): PbmBackup =>
  backupOf({ ...meta, store: undefined }, Number.POSITIVE_INFINITY, new Redactor());

export async function listBackups(files: StorageFiles): Promise<readonly StoredBackups[]> {
  const sizes = await sizesOf(files, '');
  const match = (key: string): RegExpExecArray | null => METADATA.exec(key) ?? CHUNK.exec(key);
  const found: StoredBackups[] = [];
  for (const [prefix, keys] of Map.groupBy(
    [...sizes.keys()].filter(match).sort(),
    (key) => match(key)?.[1] ?? '',
  )) {
    const described = await inBatches(keys.filter((key) => METADATA.test(key)).reverse(), (key) =>
      describeBackup(files, key, sizes),
    );
    const backups = described.filter((backup) => backup !== null);
    const ranges = rangesOf(
      parseOplogFiles(keys),
      backups.find(({ state }) => state === 'succeeded'),
    );
    const directory = prefix && `${prefix}/`;
    const check = withChangedChunks(await readOplogCheck(files, directory), (key) =>
      sizes.get(directory + key),
    );
    found.push({
      prefix,
      backups,
      ranges: splitRanges(ranges, check),
    });
  }
  return found;
}

async function describeBackup(
  files: StorageFiles,
  key: string,
  sizes: ReadonlyMap<string, number>,
): Promise<PbmBackup | null> {
  const directory = key.replace(/\.pbm\.json$/, '');
  const [meta, manifest] = await Promise.all([readMetadata(files, key), readManifest(files, directory)]);
  const [changed] = changedFiles(manifest, directory, sizes);
  const problem = changed === undefined ? manifest?.problem : new DamagedFile(changed).message;
  return meta && { ...storedBackup(meta), ...(problem && { problem }) };
}

/** Deletes one backup, or all of PBM's files. Metadata goes first, so a partly deleted backup is never listed. */
export async function deleteBackups(files: StorageFiles, name?: string): Promise<void> {
  const keys = name === undefined ? [] : [`${name}.pbm.json`];
  for await (const { key } of files.list(name === undefined ? '' : `${name}/`))
    if (OWNED_BY_PBM.test(key) || key === OPLOG_CHECK_FILE) keys.push(key);
  for (const metadata of [true, false])
    await inBatches(
      keys.filter((key) => METADATA.test(key) === metadata),
      (key) => files.remove(key),
    );
}
