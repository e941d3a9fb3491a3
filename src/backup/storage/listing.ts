/** Lists a directory of a storage, and reads its small files. */

import { attempt } from '../../base/attempt.ts';
import { MINUTE } from '../../base/units.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import type { StorageFiles, StoredFile } from './files.ts';

/** The non-empty files. */
export async function listFiles(files: StorageFiles, directory: string): Promise<readonly StoredFile[]> {
  const listed: StoredFile[] = [];
  for await (const file of files.list(directory)) if (file.size > 0) listed.push(file);
  return listed;
}

export const sizesByKey = (listed: readonly StoredFile[]): ReadonlyMap<string, number> =>
  new Map(listed.map(({ key, size }) => [key, size]));

/** Null if the file is missing or cannot be parsed. */
export async function readParsed<T>(
  files: StorageFiles,
  key: string,
  parse: (data: Buffer) => T,
): Promise<T | null> {
  const data = await bounded(systemClock, files.read(key), MINUTE);
  return data && attempt(() => parse(data), null);
}
