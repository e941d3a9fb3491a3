/** A storage's marker file. Without its mount, a host has an ordinary local directory at the storage's path, which lacks the file. */
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { MINUTE, type Millis, SECOND } from '../../base/units.ts';
import type { StorageMarker, StorageTarget } from '../../protocol/storage.ts';
import type { MarkerCommand, StorageResult } from '../../protocol/storageCommands.ts';
import { bounded, systemClock } from '../../system/clock.ts';
import type { StorageFiles } from './files.ts';
import { mountAt, mountOf } from './mount.ts';

const READ_LIMIT: Millis = 5 * SECOND;
const TEXT = 'Belay uses this file to recognise its backup storage. Do not delete it.\n';

export class MarkerMissing extends Error {
  constructor(file: string) {
    super(`the storage's marker file ${file} is missing on this host; check that the storage is mounted`);
  }
}

const exists = (file: string): Promise<boolean> =>
  mountAt(dirname(file))
    .calls.info(file)
    .then(
      () => true,
      (error: NodeJS.ErrnoException) =>
        error.code === 'ENOENT' || error.code === 'ENOTDIR' ? false : Promise.reject(error),
    );

/** Throws `MarkerMissing` unless this host sees the marker that the storage names. */
export async function requireMarker(storage: StorageTarget): Promise<void> {
  if (storage.type !== 'filesystem' || storage.marker === undefined) return;
  if (!(await bounded(systemClock, exists(storage.marker), MINUTE))) throw new MarkerMissing(storage.marker);
}

export async function runMarkerCommand(
  files: StorageFiles,
  { storage, name, action }: MarkerCommand,
): Promise<StorageResult> {
  if (action === 'write') await files.write(name, TEXT);
  if (action === 'remove') await files.remove(name);
  const contents = await files.read(name);
  const present = contents !== null;
  const altered = present && String(contents) !== TEXT;
  const mounted =
    present &&
    storage.type === 'filesystem' &&
    (await mountOf(storage).calls.identity(storage.path)).dev !== (await stat('/', { bigint: true })).dev;
  return { ok: true, found: [], marker: { present, mounted, ...(altered && { altered }) } };
}

/** Follows the markers of a member's storages. A mount that fails or does not respond keeps its last result. */
export class MarkerWatch {
  readonly #seen = new Map<string, boolean>();
  readonly #reading = new Set<string>();

  /** Returns the markers that this host does not see. */
  async missing(markers: readonly StorageMarker[]): Promise<readonly StorageMarker[]> {
    const reads = markers.flatMap(({ file }) => (this.#reading.has(file) ? [] : this.#read(file)));
    await bounded(systemClock, Promise.allSettled(reads), READ_LIMIT).catch(() => {});
    return markers.filter(({ file }) => this.#seen.get(file) !== true);
  }

  async #read(file: string): Promise<void> {
    this.#reading.add(file);
    this.#seen.set(file, await exists(file).finally(() => this.#reading.delete(file)));
  }
}
