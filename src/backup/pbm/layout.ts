/** PBM's layout on a storage: `NAME.pbm.json`, `NAME/SET/…` and `pbmPitr/SET/DAY/START.END.oplog`. */

import { Timestamp } from 'mongodb';
import { DAY, type Millis, SECOND } from '../../base/units.ts';
import { RawDocument } from '../../collections/rawDocument.ts';
import { DamagedFile } from '../storage/documents.ts';
import { listFiles, readParsed, type StorageFiles, sizesByKey } from '../storage/files.ts';
import { type BackupMetadata, backupMetadata, type Chunk, mergeChunks } from './metadata.ts';

const OPLOG_FILE = /([^/]+)\/(?:\d{8}|oplog)\/(\d{14}-\d+)\.(\d{14}-\d+)(?:\.oplog)?(\.(?!tmp)\w+)?$/;
const LISTED_BY_DAY: Millis = 100 * DAY;

/** By PBM's name of the compression. */
export const SUFFIXES: Readonly<Record<string, string>> = {
  gzip: '.gz',
  pgzip: '.gz',
  lz4: '.lz4',
  snappy: '.snappy',
  s2: '.s2',
  zstd: '.zst',
};

/** A chunk, or a part of a backup's own oplog. */
export interface OplogFile extends Chunk {
  readonly key: string;
  readonly suffix: string;
}

function timestampOf(text: string): Timestamp {
  const iso = text.replace(/^(....)(..)(..)(..)(..)(..).*/, '$1-$2-$3T$4:$5:$6Z');
  return new Timestamp({ t: Date.parse(iso) / SECOND, i: Number(text.slice(15)) });
}

/** Oldest first. Other keys are ignored. */
export const parseOplogFiles = (keys: Iterable<string>): OplogFile[] =>
  [...keys]
    .flatMap((key) => {
      const [, rs, start, end, suffix = ''] = OPLOG_FILE.exec(key) ?? [];
      return rs && start && end
        ? { key, suffix, rs, start_ts: timestampOf(start), end_ts: timestampOf(end) }
        : [];
    })
    .sort((a, b) => a.start_ts.compare(b.start_ts) || a.end_ts.compare(b.end_ts));

/** The sizes of the non-empty files, by key. */
export const sizesOf = async (files: StorageFiles, directory: string): Promise<ReadonlyMap<string, number>> =>
  sizesByKey(await listFiles(files, directory));

/**
 * The sizes of a replica set's chunks between two times, and possibly of others. A chunk is filed under the day on which it
 * begins, so the whole history is listed only if the days of the period leave a gap.
 */
export async function chunkSizes(
  files: StorageFiles,
  set: string,
  from: Timestamp,
  to: Millis,
): Promise<ReadonlyMap<string, number>> {
  const directory = `pbmPitr/${set}/`;
  const first = from.t * SECOND;
  if (to - first > LISTED_BY_DAY) return sizesOf(files, directory);
  const sizes = new Map<string, number>();
  for (let day = first - (first % DAY) - DAY; day <= to; day += DAY) {
    const name = new Date(day).toISOString().slice(0, 10).replaceAll('-', '');
    for (const [key, size] of await sizesOf(files, `${directory}${name}/`)) sizes.set(key, size);
  }
  const covered = mergeChunks(parseOplogFiles(sizes.keys())).some(
    ({ start_ts, end_ts }) => start_ts.lessThanOrEqual(from) && (end_ts.t + 1) * SECOND > to,
  );
  return covered ? sizes : sizesOf(files, directory);
}

export const oplogFiles = async (files: StorageFiles, directory: string): Promise<OplogFile[]> =>
  parseOplogFiles((await sizesOf(files, directory)).keys());

export const readMetadata = (files: StorageFiles, key: string): Promise<BackupMetadata | null> =>
  readParsed(files, key, (data) => backupMetadata.parse(JSON.parse(String(data))));

export async function requireMetadata(files: StorageFiles, backup: string): Promise<BackupMetadata> {
  const meta = await readMetadata(files, `${backup}.pbm.json`);
  if (meta === null) throw new DamagedFile(`${backup}.pbm.json`);
  return meta;
}

/** The collections and views of a logical backup; null if it has no such list. */
export async function readSpecifications(
  files: StorageFiles,
  backup: string,
  set: string,
): Promise<readonly RawDocument[] | null> {
  const key = `${backup}/${set}/meta.pbm`;
  const data = await files.read(key);
  try {
    return data && new RawDocument(data).documents('specifications');
  } catch {
    throw new DamagedFile(key);
  }
}
