/** The files of a data directory, and the links and mount points through which it reaches other disks. */

import type { Dirent } from 'node:fs';
import { lstat, readdir, readlink, realpath, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { isDatabaseFile } from '../../../backup/snapshots/completeness.ts';
import type { OutsidePart } from '../../../protocol/dataDirectory.ts';
import { readMounts } from '../../../system/mounts.ts';

/** A snapshot's temporary files on other disks begin with this. No database has a dot in its name. */
export const SNAPSHOT_PREFIX = 'belay.snapshot-';
/** `DB/collection` and `DB/index` are the deepest directories of mongod. The limit also ends a cycle of links. */
const MAX_DEPTH = 2;

export interface TreeEntry {
  /** Relative to the data directory, which itself has the empty name. */
  readonly name: string;
  /** A link or mount point that does not lead to the database's files is `other`. */
  readonly type: 'file' | 'directory' | 'other';
  /** Present if the entry is a link or a mount point. */
  readonly part?: OutsidePart;
  /** The entry is a link or a mount point, or is below one. */
  readonly isOutside: boolean;
}

export type PartEntry = TreeEntry & { readonly part: OutsidePart };

/** The root of an ext4 file system has a `lost+found`, which only root can read. */
const isSkipped = (name: string): boolean => name === 'lost+found' || name.startsWith(SNAPSHOT_PREFIX);

const entriesOf = async (directory: string): Promise<readonly Dirent[]> =>
  (await readdir(directory, { withFileTypes: true }).catch(ignoreMissing)) ?? [];

export function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error;
}

/** Whether mongod keeps files in this directory, or may soon. One with the file `WiredTiger` belongs to another server. */
async function isDatabaseDirectory(path: string, name: string): Promise<boolean> {
  if (name === '' || isDatabaseFile(name)) return true;
  if (name.split('/').length > MAX_DEPTH || basename(name).includes('.wt')) return false;
  const names = (await readdir(path).catch(() => null))?.filter((each) => !isSkipped(each));
  if (names === undefined || names.includes('WiredTiger')) return false;
  return names.length === 0 || names.some((each) => /\.wt$|^(collection|index)$/.test(each));
}

async function partEntry(dataPath: string, name: string, kind: OutsidePart['kind']): Promise<PartEntry> {
  const path = join(dataPath, name);
  const info = await stat(path).catch(() => null);
  const target = await realpath(path).catch(() => readlink(path).catch(() => path));
  const isDirectory = info?.isDirectory() === true && (await isDatabaseDirectory(path, name));
  const isFile = info?.isFile() === true && isDatabaseFile(name);
  const type = isDirectory ? 'directory' : isFile ? 'file' : 'other';
  return { name, type, part: { name, kind, target }, isOutside: true };
}

/**
 * Lists a directory before its contents, beginning with the data directory. It enters only the links and mount points that
 * lead to the database's files, and with `own` none below the data directory.
 */
export async function* dataTree(dataPath: string, scope: 'all' | 'own' = 'all'): AsyncGenerator<TreeEntry> {
  const mountPoints = new Set(readMounts().map(({ point }) => point));
  async function* below(parent: TreeEntry, realParent: string): AsyncGenerator<TreeEntry> {
    for (const child of await entriesOf(join(dataPath, parent.name))) {
      if (isSkipped(child.name)) continue;
      const [name, real] = [join(parent.name, child.name), join(realParent, child.name)];
      const kind = child.isSymbolicLink() ? 'link' : mountPoints.has(real) ? 'mount' : null;
      const type = child.isFile() ? 'file' : child.isDirectory() ? 'directory' : 'other';
      const entry: TreeEntry = kind
        ? await partEntry(dataPath, name, kind)
        : { name, type, isOutside: parent.isOutside };
      yield entry;
      if (entry.type === 'directory' && (scope === 'all' || kind === null))
        yield* below(entry, entry.part?.target ?? real);
    }
  }
  const info = await lstat(dataPath).catch(ignoreMissing);
  if (info === undefined) return;
  const real = await realpath(dataPath).catch(() => dataPath);
  const kind = info.isSymbolicLink() ? 'link' : mountPoints.has(real) ? 'mount' : null;
  const root: TreeEntry = kind
    ? await partEntry(dataPath, '', kind)
    : { name: '', type: 'directory', isOutside: false };
  yield root;
  yield* below(root, real);
}

/** The links and mount points at and below a data directory. */
export async function partsOf(dataPath: string, scope?: 'own'): Promise<readonly PartEntry[]> {
  const parts: PartEntry[] = [];
  for await (const entry of dataTree(dataPath, scope))
    if (entry.part !== undefined) parts.push({ ...entry, part: entry.part });
  return parts;
}
