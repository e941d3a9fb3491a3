/** The files of a data directory that a snapshot stores. */

import { rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join, matchesGlob } from 'node:path';
import { type Bytes, MINUTE, type Millis } from '../../../../base/units.ts';
import {
  dataTree,
  ignoreMissing,
  type PartEntry,
  partsOf,
  SNAPSHOT_PREFIX,
  type TreeEntry,
} from '../../../core/host/dataTree.ts';
import { fileBytes } from '../../../core/host/space.ts';
import { DAMAGE_FILE } from '../../../core/layout.ts';

/** They change under the lock, and mongod does not need them. */
const EXCLUDED = [
  'diagnostic.data',
  '_tmp',
  'mongod.lock',
  DAMAGE_FILE,
  'watchdog_probe_*',
  'journal/watchdog_probe_*',
  'journal/WiredTigerPreplog.*',
  'journal/WiredTigerTmplog.*',
];

/**
 * restic stores a link as a link, unless one of its arguments is a path through that link. Then it stores a directory with all
 * its files. So each linked directory gets an empty file with this name, which is an argument, and fits on a full disk.
 */
const ANCHOR = `${SNAPSHOT_PREFIX}anchor`;

/** Covers the flush with which a snapshot begins, and the check of the repository after it. */
const RECENT: Millis = 10 * MINUTE;

const escaped = (path: string): string => path.replace(/[\\*?[]/g, '\\$&');

/** Matching is slow, and a data directory can have many thousand files. */
const isExcluded = (name: string): boolean =>
  !name.endsWith('.wt') && EXCLUDED.some((pattern) => matchesGlob(name, pattern));

/** A directory precedes its contents. Links and mount points count as the database's files that they lead to. */
export async function* dataFiles(dataPath: string): AsyncGenerator<TreeEntry> {
  let excluded: string | undefined;
  for await (const entry of dataTree(dataPath)) {
    const { name, type } = entry;
    if (name === '' || type === 'other' || (excluded && name.startsWith(excluded))) continue;
    if (isExcluded(name)) excluded = `${name}/`;
    else yield entry;
  }
}

/** The links and mount points of a data directory. Throws for a link to one of the database's files, which restic cannot follow. */
export async function storableParts(dataPath: string): Promise<readonly PartEntry[]> {
  const parts = (await partsOf(dataPath)).filter(({ name }) => !isExcluded(name));
  const link = parts.find(({ type, part }) => type === 'file' && part.kind === 'link');
  if (link === undefined) return parts;
  throw new Error(
    `${join(dataPath, link.name)} is a symbolic link to the file ${link.part.target}, and a snapshot follows only links to directories; stop the member and move the file back, or resync the member`,
  );
}

/** Creates the anchors in these linked directories of `path`, and returns them as restic's arguments. */
export async function anchorsIn(path: string, linked: readonly string[]): Promise<readonly string[]> {
  const anchors = linked.map((name) => join(path, name, ANCHOR));
  for (const anchor of anchors) await writeFile(anchor, '');
  return anchors;
}

export async function removeAnchors(dataPath: string): Promise<void> {
  for (const { name, type } of await partsOf(dataPath))
    if (type === 'directory') await rm(join(dataPath, name, ANCHOR), { force: true });
}

/** restic's arguments for the member's own files. `path` has no link in it. */
export async function liveArguments(path: string, more: readonly string[] = []): Promise<readonly string[]> {
  const parts = (await storableParts(path)).filter(({ name }) => name !== '' && !more.includes(name));
  const linked = parts.flatMap(({ name, type, part }) =>
    type === 'directory' && part.kind === 'link' ? name : [],
  );
  const unrelated = parts.flatMap(({ name, type }) => (type === 'other' ? escaped(name) : []));
  const excluded = [
    ...EXCLUDED,
    '**/lost+found',
    `**/${SNAPSHOT_PREFIX}*`,
    ...unrelated,
    ...more.map(escaped),
  ];
  const options = excluded.map((name) => `--exclude=${escaped(path)}/${name}`);
  return [path, ...(await anchorsIn(path, linked)), ...options];
}

/** The space that the files take without the journal, most of which is preallocated. */
export async function tableBytes(dataPath: string): Promise<Bytes> {
  let sum = 0;
  for await (const { name, type } of dataFiles(dataPath))
    if (type === 'file' && !name.startsWith('journal/')) sum += await fileBytes(join(dataPath, name));
  return sum;
}

/** Those of these files that mongod has written in its last checkpoints. */
export async function stillWritten(dataPath: string, names: readonly string[]): Promise<readonly string[]> {
  const stats = await Promise.all(names.map((name) => stat(join(dataPath, name)).catch(() => null)));
  return names.filter((_, at) => Math.abs(Date.now() - (stats[at]?.mtimeMs ?? 0)) < RECENT);
}

/** A write just after restic has read a file can leave its times unchanged. New times make restic read it again. */
export async function markChanged(dataPath: string, since: Millis): Promise<void> {
  for await (const { name, type } of dataFiles(dataPath)) {
    const file = join(dataPath, name);
    const info = type === 'file' ? await stat(file).catch(ignoreMissing) : undefined;
    if (info && info.mtimeMs >= since) await utimes(file, info.atime, new Date()).catch(ignoreMissing);
  }
}
