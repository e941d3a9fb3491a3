/** `metadata.json`, the list of collections from which PBM restores a logical backup. */
import { BSON, Long } from 'mongodb';
import { DamagedFile } from '../../storage/documents.ts';
import type { StorageFiles } from '../../storage/files.ts';
import { readParsed } from '../../storage/listing.ts';
import { readSpecifications } from '../layout.ts';

interface DumpIndex {
  readonly namespaces: readonly {
    readonly db: string;
    readonly collection: string;
    size: unknown;
    crc: unknown;
    metadata?: string;
  }[];
}

const EXACT = { relaxed: false };
const TEMPORARY = /^(\{"options":\{(?:"(?:capped|size|max)":(?:true|\{[^{}]*\}),)*)"temp":true,?/;

/** Corrects two faults with which PBM cannot restore the backup at all. `changed` says whether it had any. */
export async function readDumpIndex(
  files: StorageFiles,
  backup: string,
  set: string,
): Promise<{ readonly key: string; readonly index: DumpIndex; readonly changed: boolean }> {
  const key = `${backup}/${set}/metadata.json`;
  const index = await readParsed<DumpIndex>(files, key, (data) => BSON.EJSON.parse(String(data), EXACT));
  if (index?.namespaces === undefined) throw new DamagedFile(key);
  const before = JSON.stringify(index);
  const listed = (await readSpecifications(files, backup, set)) ?? [];
  const specifications = new Map(listed.map((spec) => [`${spec.text('db')}.${spec.text('name')}`, spec]));
  for (const entry of index.namespaces) {
    // PBM 2.9 and 2.10 take these from the first time series collection of that name in any database.
    const buckets = specifications.get(`${entry.db}.system.buckets.${entry.collection}`);
    const crc = buckets && Long.fromBigInt(buckets.uint64('crc'));
    if (buckets && String(crc) !== String(entry.crc))
      Object.assign(entry, { crc, size: Long.fromBigInt(buckets.uint64('size')) });
    // The unfinished output of $out and similar commands. Clients cannot create a collection with this option.
    if (entry.metadata)
      entry.metadata = entry.metadata.replace(TEMPORARY, (all, start: string) =>
        all.endsWith(',') ? start : start.replace(/,$/, ''),
      );
  }
  return { key, index, changed: JSON.stringify(index) !== before };
}

export const writeDumpIndex = (files: StorageFiles, key: string, index: DumpIndex): Promise<void> =>
  files.write(key, BSON.EJSON.stringify(index, EXACT));

export async function repairDumpIndex(files: StorageFiles, backup: string, set: string): Promise<void> {
  const { key, index, changed } = await readDumpIndex(files, backup, set);
  if (changed) await writeDumpIndex(files, key, index);
}
