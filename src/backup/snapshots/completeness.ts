/** Decides whether a snapshot has the whole database. Snapshots, listings, proofs and restores all ask `incompleteness`. */

import { type Bytes, formatBytes } from '../../base/units.ts';

/** What a snapshot has stored, by the paths relative to the data directory. */
export interface StoredEntries {
  /** The size of each regular file. */
  readonly files: ReadonlyMap<string, Bytes>;
  /** The symbolic links, and any other entries that are neither files nor directories. */
  readonly links: readonly string[];
}

/** A file that the server's catalog names. */
export interface CatalogFile {
  readonly name: string;
  /** The collection or index in the file, in words. */
  readonly holds?: string;
  /** The blocks that the file's checkpoint uses. */
  readonly checkpointBytes?: Bytes;
}

/** Every table begins with a header of at least this size. */
const HEADER: Bytes = 512;
/** WiredTiger's count of a checkpoint's blocks can be too high, so a file is implausible only below this share of it. */
const PLAUSIBLE_SHARE = 0.5;

/** Whether the name is that of a table, of the journal, of the keys of encrypted files, or of WiredTiger's metadata. */
export const isDatabaseFile = (name: string): boolean =>
  /\.wt$|^(journal|key\.db)(\/|$)|^WiredTiger|^storage\.bson$/.test(name);

function faultOf(
  { files }: StoredEntries,
  links: ReadonlySet<string>,
  { name, holds, checkpointBytes = 0 }: CatalogFile,
): string | null {
  const size = files.get(name);
  const file = holds === undefined ? name : `${name} (${holds})`;
  if (size !== undefined) {
    const isPlausible = size >= Math.max(HEADER, PLAUSIBLE_SHARE * checkpointBytes);
    return isPlausible ? null : `${file} has only ${formatBytes(size)}`;
  }
  const segments = name.split('/');
  const link = segments
    .map((_, index) => segments.slice(0, index + 1).join('/'))
    .find((each) => links.has(each));
  return link === undefined ? `it lacks ${file}` : linkFault(link);
}

const linkFault = (link: string): string => `it has only a symbolic link in place of ${link}`;

/** Why the snapshot does not have the whole database; null if it has. A link that hides no file of the database does not count. */
export function incompleteness(stored: StoredEntries, catalog: Iterable<CatalogFile>): string | null {
  const links = new Set(stored.links);
  const faults = new Map(stored.links.filter(isDatabaseFile).map((link) => [link, linkFault(link)]));
  for (const file of catalog) {
    const fault = faults.has(file.name) ? null : faultOf(stored, links, file);
    if (fault !== null) faults.set(file.name, fault);
  }
  const [first, ...others] = new Set(faults.values());
  if (first === undefined) return null;
  const more = others.length === 0 ? '' : `, and ${others.length} more of its files are missing or too short`;
  return `the snapshot is incomplete: ${first}${more}`;
}
