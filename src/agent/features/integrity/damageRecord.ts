/**
 * The list of a data directory's damaged files. It is stored in that directory, so it outlasts every restart, and ends when
 * the directory is replaced. Snapshots leave it out.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { MongoClient } from 'mongodb';
import { type DamagedFile, damagedFile, MAX_DAMAGED_FILES } from '../../../protocol/integrity.ts';
import { list } from '../../../protocol/schema.ts';
import { readJson, removeQuietly, writeJson } from '../../../system/files.ts';
import { DAMAGE_FILE } from '../../core/layout.ts';
import { CATALOG_TIME } from '../monitor/diskUsage.ts';

const recordSchema = list(damagedFile, MAX_DAMAGED_FILES);

export const readDamage = (dataPath: string): readonly DamagedFile[] =>
  recordSchema.safeParse(readJson(join(dataPath, DAMAGE_FILE))).data ?? [];

export function writeDamage(dataPath: string, files: readonly DamagedFile[]): void {
  if (files.length === 0) removeQuietly(join(dataPath, DAMAGE_FILE));
  else writeJson(join(dataPath, DAMAGE_FILE), files);
}

/** Adds the files that were `found`, and drops those that no longer exist. */
export function withFound(
  dataPath: string,
  known: readonly DamagedFile[],
  found: readonly string[],
): readonly DamagedFile[] {
  const added = [...new Set(found)].filter((file) => !known.some((each) => each.file === file));
  return [...known, ...added.map((file) => ({ file }))]
    .filter(({ file }) => existsSync(join(dataPath, file)))
    .slice(0, MAX_DAMAGED_FILES);
}

interface CatalogEntry {
  readonly ns: string;
  readonly ident: string;
  /** By index name. */
  readonly idxIdent?: Readonly<Record<string, string>>;
}

/**
 * Names the collection or index of each file, and leaves out those that have been dropped since. mongod deletes their files
 * only minutes later.
 */
export async function withCatalog(
  client: MongoClient,
  files: readonly DamagedFile[],
): Promise<readonly DamagedFile[]> {
  const idents = files.map(({ file }) => file.replace(/\.wt$/, ''));
  const indexIdents = { $map: { input: { $objectToArray: '$idxIdent' }, in: '$$this.v' } };
  const entries = await client
    .db('admin')
    .aggregate<CatalogEntry>(
      [
        { $listCatalog: {} },
        { $project: { ns: 1, ident: 1, idxIdent: 1, indexIdents } },
        { $match: { $or: [{ ident: { $in: idents } }, { indexIdents: { $in: idents } }] } },
      ],
      { maxTimeMS: CATALOG_TIME, readConcern: { level: 'local' } },
    )
    .toArray();
  const inUse = entries.flatMap(({ ns: namespace, ident, idxIdent = {} }): readonly DamagedFile[] => [
    { file: `${ident}.wt`, namespace },
    ...Object.entries(idxIdent).map(([index, name]) => ({ file: `${name}.wt`, namespace, index })),
  ]);
  return files.flatMap(
    (known) => inUse.find(({ file }) => file === known.file) ?? (known.namespace === undefined ? known : []),
  );
}
