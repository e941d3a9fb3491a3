/** Reads from a repository which files a snapshot has, and which ones its server had. */

import { posix } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import type { Bytes } from '../../base/units.ts';
import type { ResticRun } from './cli.ts';
import type { CatalogFile, StoredEntries } from './completeness.ts';

/** The tag of the restic snapshots that Belay compares with the catalog. Those of earlier releases lack it. */
export const COMPARED = 'compared';
/** mongod writes this file under `fsyncLock`. It lists all tables of that moment, and describes their checkpoint. */
export const BACKUP_FILE = 'WiredTiger.backup';
const CATALOG_TABLE = '_mdb_catalog.wt';
/** Only the oplog's table has this setting. */
const OPLOG_SETTING = 'oplogKeyExtractionVersion=';

/** Runs a restic command that only reads. It may run it several times. */
export type ReadRestic = (
  args: readonly string[],
  reader: Pick<ResticRun, 'onMessage' | 'output'>,
) => Promise<unknown>;

export interface Listing extends StoredEntries {
  /** The data directory within the snapshot, as restic's commands take it. */
  readonly tree: string;
}

export interface BackupFile {
  readonly tables: readonly CatalogFile[];
  /** The tables have every write up to this oplog timestamp, and no later one. Zero if it is unknown. */
  readonly timestamp: bigint;
  readonly oplogFiles: readonly string[];
}

/** The entries of a restic snapshot, by their absolute paths. */
export async function listEntries(read: ReadRestic, id: string): Promise<StoredEntries> {
  const [files, links] = [new Map<string, Bytes>(), new Set<string>()];
  await read(['ls', id], {
    onMessage: ({ type, path, size = 0 }) => {
      if (type === 'file') files.set(String(path), Number(size));
      else if (type !== undefined && type !== 'dir') links.add(String(path));
    },
  });
  return { files, links: [...links] };
}

/** Null if the snapshot has no data directory. */
export async function listDataDirectory(read: ReadRestic, id: string): Promise<Listing | null> {
  const { files, links } = await listEntries(read, id);
  // A user may keep a copy of the files in a subdirectory.
  const [catalog] = [...files.keys(), ...links]
    .filter((path) => path.endsWith(`/${CATALOG_TABLE}`))
    .sort((a, b) => a.length - b.length);
  if (catalog === undefined) return null;
  const root = posix.dirname(catalog);
  return {
    tree: `${id}:${root}`,
    files: new Map([...files].map(([path, size]) => [posix.relative(root, path), size])),
    links: links.map((path) => posix.relative(root, path)),
  };
}

/** The file alternates between a line with a key and a line with its settings. It can have hundreds of megabytes. */
export async function parseBackupFile(input: Readable): Promise<BackupFile> {
  const [tables, oplogFiles]: [CatalogFile[], string[]] = [[], []];
  let timestamp = 0n;
  let key: string | undefined;
  for await (const line of createInterface({ input })) {
    if (key === undefined) {
      key = line;
      continue;
    }
    if (key.startsWith('file:')) {
      // A slice would keep the whole chunk of the stream in memory.
      const name = Buffer.from(key.slice('file:'.length)).toString();
      const checkpointBytes = Number(/\bcheckpoint=\([^)]*?,size=(\d+)/.exec(line)?.[1] ?? 0);
      tables.push({ name, checkpointBytes });
      if (line.includes(OPLOG_SETTING)) oplogFiles.push(name);
    }
    if (key === 'system:checkpoint')
      timestamp = BigInt(`0x${/checkpoint_timestamp="?([0-9a-f]+)/.exec(line)?.[1] ?? 0}`);
    key = undefined;
  }
  return { tables, timestamp, oplogFiles };
}

/** Null if the snapshot has no such file. */
export async function readBackupFile(read: ReadRestic, { tree, files }: Listing): Promise<BackupFile | null> {
  let parsed: BackupFile | null = null;
  const output = async (stream: Readable): Promise<void> => {
    parsed = await parseBackupFile(stream);
  };
  if (files.has(BACKUP_FILE)) await read(['dump', tree, `/${BACKUP_FILE}`], { output });
  return parsed;
}
