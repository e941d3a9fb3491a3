/**
 * Removes documents from a dump. The replacement is written to another file and read back. Then its checksum goes into the
 * index, which commits the change, and it takes the dump's place.
 */
import { randomUUID } from 'node:crypto';
import { Long } from 'mongodb';
import { DamagedFile } from '../../storage/documents.ts';
import { withRewrittenFile } from '../manifest.ts';
import { Crc64 } from './crc64.ts';
import { type Dump, type DumpSource, meter, readDumpIndex, scanDump, writeDumpIndex } from './dumps.ts';
import { filtered } from './filter.ts';

/** Allows for the framing of data that does not compress. */
const MAX_GROWTH = 1.01;

export const replacementsOf = (backup: string): string => `${backup}/belay-repair/`;
const directoryOf = ({ meta, set }: DumpSource): string => `${replacementsOf(meta.name)}${set}/`;

const isEntryOf =
  (dump: Dump) =>
  ({ db, collection }: { readonly db: string; readonly collection: string }): boolean =>
    `${db}.${collection}` === dump.namespace;

/** Not a DamagedFile, because another attempt can succeed. */
const notStored = ({ namespace }: Dump): Error =>
  new Error(`the storage did not return the repaired dump of ${namespace} as it was written`);

async function hasChecksum(source: DumpSource, dump: Dump, expected: unknown): Promise<boolean> {
  const crc = new Crc64();
  try {
    await scanDump(source, dump, 'checking the repaired dump of', (document) => crc.update(document));
  } catch (error) {
    if (error instanceof DamagedFile) return false;
    throw error;
  }
  return String(crc.value) === String(expected);
}

/** In an object store, the replacement is kept until its copy has been read back too. */
async function install(source: DumpSource, dump: Dump, replacement: string, crc: unknown): Promise<void> {
  const { files, meta } = source;
  await withRewrittenFile(files, meta.name, dump.key, async () => {
    if (files.rename) return files.rename(replacement, dump.key);
    const size = await files.size(replacement);
    const count = meter(source, { ...dump, size }, 'copying the repaired dump of');
    async function* copy(): AsyncGenerator<Buffer> {
      const stream = await files.stream(replacement);
      if (stream === null) throw notStored(dump);
      for await (const chunk of stream) {
        count(chunk);
        yield chunk;
      }
    }
    await files.write(dump.key, copy(), size);
    if (!(await hasChecksum(source, dump, crc))) throw notStored(dump);
  });
  await files.remove(replacement);
}

/** Throws DamagedFile if the dump is not as PBM or an earlier repair wrote it. */
export async function rewriteDump(
  source: DumpSource,
  dump: Dump,
  keep: (document: Buffer) => boolean,
): Promise<void> {
  const { files, meta, set } = source;
  // Two restores may repair the same backup at once.
  const replacement = `${directoryOf(source)}${dump.uuid}.${randomUUID()}`;
  const [before, after] = [new Crc64(), new Crc64()];
  const count = meter(source, dump, 'repairing the dump of');
  let size = 0;
  const data = filtered(files, dump.key, dump.suffix, (document) => {
    count(document);
    before.update(document);
    if (!keep(document)) return false;
    after.update(document);
    size += document.length;
    return true;
  });
  await files.write(replacement, data, MAX_GROWTH * dump.size);
  const stored = await hasChecksum(source, { ...dump, key: replacement }, after.value);
  const { key, index } = await readDumpIndex(files, meta.name, set);
  const entry = index.namespaces.find(isEntryOf(dump));
  const intact = entry !== undefined && [dump.crc, entry.crc].map(String).includes(String(before.value));
  if (!intact || !stored) {
    await files.remove(replacement);
    throw intact ? notStored(dump) : new DamagedFile(dump.key);
  }
  Object.assign(entry, { crc: Long.fromBigInt(after.value), size: Long.fromNumber(size) });
  await withRewrittenFile(files, meta.name, key, () => writeDumpIndex(files, key, index));
  await install(source, dump, replacement, after.value);
}

/** Completes the committed rewrites of an interrupted attempt, runs `work`, and removes what else that attempt left. */
export async function withRecovery(
  source: DumpSource,
  dumps: readonly Dump[],
  work: () => Promise<void>,
): Promise<void> {
  const { files, meta, set } = source;
  const leftovers: string[] = [];
  for await (const { key } of files.list(directoryOf(source))) {
    const dump = dumps.find(({ uuid }) => key.startsWith(`${directoryOf(source)}${uuid}.`));
    if (dump === undefined) continue;
    const { crc } =
      (await readDumpIndex(files, meta.name, set)).index.namespaces.find(isEntryOf(dump)) ?? dump;
    // The temporary file of a write may lack its trailer.
    const committed = String(crc) !== String(dump.crc) && !key.endsWith('.tmp');
    if (committed && (await hasChecksum(source, { ...dump, key }, crc)))
      await install(source, dump, key, crc);
    else leftovers.push(key);
  }
  await work();
  for (const key of leftovers) await files.remove(key);
}
