/** `NAME/belay.json` records what PBM does not: the stored size of each file, and some index options. Older backups have none. */

import { z } from 'zod';
import { type Fields, RawDocument } from '../../collections/rawDocument.ts';
import { databaseSettingsSchema } from '../../model/kinds/databaseSettings.ts';
import { backupOrigin } from '../../protocol/backupOrigin.ts';
import { readParsed, type StorageFiles } from '../storage/files.ts';

const schema = z.object({
  origin: backupOrigin.optional(),
  /** By key below the backup's directory. */
  sizes: z.record(z.string(), z.number()),
  /** BSON in base64, by `SET/UUID/INDEX`. */
  indexOptions: z.record(z.string(), z.base64()),
  /** The namespaces that had documents which PBM did not copy. */
  skipped: z.array(z.string()).default([]),
  /** No dump has a document twice. Belay did not check that before 0.4.0. */
  deduplicated: z.boolean().optional(),
  /** The keys of dumped documents that a replayed update could take over 16 MiB. */
  largeDocuments: z.array(z.string()).optional(),
  /** A copy from the settings record, so that a listing need not read the whole of it. */
  settings: databaseSettingsSchema.optional(),
  /** Why a full restore would not equal the source. */
  problem: z.string().optional(),
});
export type Manifest = z.output<typeof schema>;

export const readManifest = (files: StorageFiles, backup: string): Promise<Manifest | null> =>
  readParsed(files, `${backup}/belay.json`, (data) => schema.parse(JSON.parse(String(data))));

export const writeManifest = (files: StorageFiles, backup: string, manifest: Manifest): Promise<void> =>
  files.write(`${backup}/belay.json`, JSON.stringify(manifest));

/** Returns the result; null for a backup without a manifest. */
export async function changeManifest(
  files: StorageFiles,
  backup: string,
  change: (manifest: Manifest) => void,
): Promise<Manifest | null> {
  const manifest = await readManifest(files, backup);
  if (manifest === null) return null;
  change(manifest);
  await writeManifest(files, backup, manifest);
  return manifest;
}

/** Runs `rewrite` without a recorded size for the file, so that a storage check does not take it for damaged. */
export async function withRewrittenFile(
  files: StorageFiles,
  backup: string,
  key: string,
  rewrite: () => Promise<void>,
): Promise<void> {
  const name = key.slice(backup.length + 1);
  await changeManifest(files, backup, ({ sizes }) => delete sizes[name]);
  await rewrite();
  const size = await files.size(key);
  // A listing leaves out empty files.
  if (size > 0) await changeManifest(files, backup, ({ sizes }) => Object.assign(sizes, { [name]: size }));
}

export const omittedOptions =
  (manifest: Manifest | null, set: string) =>
  (uuid: string, index: string): Fields => {
    const options = manifest?.indexOptions[`${set}/${uuid}/${index}`];
    return options === undefined ? new Map() : new RawDocument(Buffer.from(options, 'base64')).fields();
  };

/** The keys of the files whose size has changed. */
export const changedFiles = (
  manifest: Manifest | null,
  backup: string,
  sizes: ReadonlyMap<string, number>,
): readonly string[] =>
  Object.entries(manifest?.sizes ?? {}).flatMap(([file, size]) =>
    sizes.get(`${backup}/${file}`) === size ? [] : `${backup}/${file}`,
  );
