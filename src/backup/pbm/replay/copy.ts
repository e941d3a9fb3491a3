/**
 * Writes the oplog that PBM replays after a dump as one file. PBM replays the files of a directory in the order of its
 * listing, which is random since PBM 2.11.
 */

import { RawDocument } from '../../../collections/rawDocument.ts';
import { compressed, documentsOf } from '../../storage/documents.ts';
import type { StorageFiles } from '../../storage/files.ts';
import type { OplogFile } from '../layout.ts';

/** PBM requires two timestamps in the name, but does not use them. */
const NAME = '19700101000001-1.19700101000001-1.zst';

/** `directory` ends with a slash. */
export async function removeCopy(files: StorageFiles, directory: string): Promise<void> {
  for await (const { key } of files.list(directory)) await files.remove(key);
}

/** Replaces the contents of the directory, where an interrupted attempt may have left files. */
export async function writeCopy(
  files: StorageFiles,
  directory: string,
  entries: AsyncIterable<RawDocument>,
): Promise<void> {
  await removeCopy(files, directory);
  await files.write(directory + NAME, compressed(entries));
}

/** The entries of consecutive files, each once, without checks or corrections. */
export async function* joined(files: StorageFiles, chain: readonly OplogFile[]): AsyncGenerator<RawDocument> {
  let last = 0n;
  for (const { key, suffix } of chain)
    for await (const bytes of documentsOf(files, key, suffix)) {
      const entry = new RawDocument(bytes);
      if (entry.uint64('ts') <= last) continue;
      last = entry.uint64('ts');
      yield entry;
    }
}
