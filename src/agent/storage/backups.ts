/** PBM's layout on a storage: `NAME.pbm.json`, `NAME/SET/…` and `pbmPitr/SET/DAY/START.END.oplog`. */
import { posix } from 'node:path';
import { BSON, Timestamp } from 'mongodb';
import { type Millis, SECOND } from '../../base/units.ts';
import type { PbmBackup, StorageResult, StoredBackups } from '../../protocol/pbm.ts';
import { type BackupMetadata, backupMetadata, backupOf, type Chunk, rangesOf } from '../pbm/metadata.ts';
import { Redactor } from '../pbm/redact.ts';
import type { StorageFiles } from './files.ts';

const NAME = String.raw`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`;
const METADATA = new RegExp(String.raw`^(?:(.*)/)?${NAME}\.pbm\.json$`);
const CHUNK = /^(?:(.*)\/)?pbmPitr\/([^/]+)\/\d{8}\/(\d{14}-\d+)\.(\d{14}-\d+)\.oplog(?:\.(?!tmp)\w+)?$/;
const OWNED_BY_PBM = new RegExp(
  String.raw`^(?:${NAME}(?:/|\.pbm\.json$)|pbmPitr/|\.pbm\.restore/|\.pbm\.init$)`,
);
const SUFFIXES: Readonly<Record<string, string>> = {
  gzip: '.gz',
  pgzip: '.gz',
  lz4: '.lz4',
  snappy: '.snappy',
  s2: '.s2',
  zstd: '.zst',
};
const PARALLEL = 16;

async function inBatches<T>(keys: readonly string[], action: (key: string) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let at = 0; at < keys.length; at += PARALLEL)
    results.push(...(await Promise.all(keys.slice(at, at + PARALLEL).map(action))));
  return results;
}

/** The keys of the non-empty files. */
async function keysOf(
  files: StorageFiles,
  directory: string,
  wanted = (_key: string): boolean => true,
): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key, size } of files.list(directory)) if (size > 0 && wanted(key)) keys.push(key);
  return keys;
}

function timestampOf(text: string): Timestamp {
  const iso = text.replace(/^(....)(..)(..)(..)(..)(..).*/, '$1-$2-$3T$4:$5:$6Z');
  return new Timestamp({ t: Date.parse(iso) / SECOND, i: Number(text.slice(15)) });
}

const chunksOf = (keys: readonly string[]): readonly Chunk[] =>
  keys.flatMap((key) => {
    const [, , rs, start, end] = CHUNK.exec(key) ?? [];
    return rs && start && end ? { rs, start_ts: timestampOf(start), end_ts: timestampOf(end) } : [];
  });

/** Null if the file is missing or cannot be parsed. */
async function readParsed<T>(
  files: StorageFiles,
  key: string,
  parse: (data: Buffer) => T,
): Promise<T | null> {
  const data = await files.read(key);
  try {
    return data && parse(data);
  } catch {
    return null;
  }
}

const readMetadata = (files: StorageFiles, key: string): Promise<BackupMetadata | null> =>
  readParsed(files, key, (data) => backupMetadata.parse(JSON.parse(String(data))));

const storedBackup = (meta: BackupMetadata): PbmBackup =>
  backupOf({ ...meta, store: undefined }, Number.POSITIVE_INFINITY, new Redactor());

export async function listBackups(files: StorageFiles): Promise<readonly StoredBackups[]> {
  const match = (key: string): RegExpExecArray | null => METADATA.exec(key) ?? CHUNK.exec(key);
  const all = await keysOf(files, '', (key) => match(key) !== null);
  const found: StoredBackups[] = [];
  for (const [prefix, keys] of Map.groupBy(all.sort(), (key) => match(key)?.[1] ?? '')) {
    const metadata = await inBatches(keys.filter((key) => METADATA.test(key)).reverse(), (key) =>
      readMetadata(files, key),
    );
    const backups = metadata.flatMap((meta) => (meta ? storedBackup(meta) : []));
    found.push({
      prefix,
      backups,
      ranges: rangesOf(
        chunksOf(keys),
        backups.find(({ state }) => state === 'succeeded'),
      ),
    });
  }
  return found;
}

interface Contents {
  readonly files: readonly string[];
  /** By namespace. */
  readonly uuids: Readonly<Record<string, string>>;
}

function logicalContents(data: Buffer, suffix: string): Contents {
  const entries: { db: string; collection: string; size: number; metadata?: string }[] = BSON.EJSON.parse(
    String(data),
  ).namespaces;
  const name = ({ db, collection }: (typeof entries)[number]): string =>
    `${db}.${collection.replace(/^system\.buckets\./, '')}`;
  return {
    files: entries.filter(({ size }) => size > 0).map((entry) => name(entry) + suffix),
    uuids: Object.fromEntries(
      entries.map((entry) => [name(entry), JSON.parse(entry.metadata || '{}').uuid ?? '']),
    ),
  };
}

function physicalContents(data: Buffer, suffix: string): Contents {
  const files: string[] = [];
  for (let at = 0; at < data.length; at += data.readInt32LE(at)) {
    const { filename, offset, length } = BSON.deserialize(data.subarray(at, at + data.readInt32LE(at)));
    if (length >= 0) files.push(`${filename}${suffix}${length === 0 ? '' : `.${offset}-${length}`}`);
  }
  return { files, uuids: {} };
}

/** The UUIDs of the backup's namespaces, or the key of the first file that is missing or damaged. */
async function checkFiles(
  files: StorageFiles,
  name: string,
  meta: BackupMetadata,
): Promise<Contents['uuids'] | string> {
  const logical = meta.type === 'logical';
  const [index, parse] = logical
    ? (['metadata.json', logicalContents] as const)
    : (['filelist.pbm', physicalContents] as const);
  const uuids: Contents['uuids'] = {};
  for (const set of meta.replsets) {
    const directory = `${name}/${set.name}/`;
    const contents = await readParsed(files, directory + index, (data) =>
      parse(data, SUFFIXES[meta.compression] ?? ''),
    );
    if (contents === null) return directory + index;
    const present = new Set(await keysOf(files, directory));
    const missing = contents.files
      .map((file) => posix.join(directory, file))
      .find((key) => !present.has(key));
    if (missing !== undefined) return missing;
    if (logical && ![...present].some((key) => key.startsWith(`${directory}oplog/`)))
      return `${directory}oplog`;
    Object.assign(uuids, contents.uuids);
  }
  return uuids;
}

export async function verifyBackup(
  files: StorageFiles,
  name: string,
  time: Millis | undefined,
): Promise<StorageResult> {
  const incomplete = (reason: string): StorageResult => ({
    ok: false,
    code: 'BackupIncomplete',
    message: `backup ${name} is incomplete: ${reason}`,
  });
  const meta = await readMetadata(files, `${name}.pbm.json`);
  if (meta === null) return incomplete(`${name}.pbm.json is missing or damaged`);
  if (meta.status !== 'done') return incomplete('it did not finish');
  const uuids = await checkFiles(files, name, meta);
  if (typeof uuids === 'string') return incomplete(`${uuids} is missing or damaged`);
  const backup = storedBackup(meta);
  const ranges = time === undefined ? [] : rangesOf(chunksOf(await keysOf(files, 'pbmPitr/')), backup);
  const first = backup.restoreTo + SECOND;
  const last = ranges.findLast(({ start }) => start <= backup.restoreTo)?.end ?? 0;
  if (time === undefined || (first <= time && time < last + SECOND))
    return {
      ok: true,
      found: [{ prefix: '', backups: [backup], ranges }],
      namespaces: Object.keys(uuids).sort(),
      uuids,
    };
  const iso = (at: Millis): string => new Date(at).toISOString().replace('.000', '');
  const covered = last < first ? 'no oplog follows it' : `its oplog covers ${iso(first)} to ${iso(last)}`;
  return {
    ok: false,
    code: 'OplogMissing',
    message: `cannot restore backup ${name} to ${iso(time)}: ${covered}`,
  };
}

/** Deletes one backup, or all of PBM's files. Metadata goes first, so a partly deleted backup is never listed. */
export async function deleteBackups(files: StorageFiles, name?: string): Promise<void> {
  const keys = name === undefined ? [] : [`${name}.pbm.json`];
  for await (const { key } of files.list(name === undefined ? '' : `${name}/`))
    if (OWNED_BY_PBM.test(key)) keys.push(key);
  for (const metadata of [true, false])
    await inBatches(
      keys.filter((key) => METADATA.test(key) === metadata),
      (key) => files.remove(key),
    );
}
