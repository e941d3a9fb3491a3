/**
 * Switches a volume between its data directories. `data` is the one in use, and `kept/N` are set aside.
 *
 * A switch moves `data` to `kept`, writes the new number into the owner marker, and moves that directory to `data`.
 * The marker is the commit point: after a crash, `finishSwitch` moves the directory that it names into place.
 */

import { existsSync, lstatSync, readdirSync, readlinkSync, rmdirSync, rmSync, symlinkSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { basename, isAbsolute, join } from 'node:path';
import { BelayError } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import type { DataFacts, DataGoal } from '../../../protocol/dataDirectory.ts';
import { renameDurablySync } from '../../../system/durable.ts';
import { makeFolder, writeJson } from '../../../system/files.ts';
import type { Layout } from '../layout.ts';
import { dataTree, partsOf } from './dataTree.ts';
import type { ServiceRecord, VolumeRecord } from './inventory.ts';

type Paths = ReturnType<Layout['volume']>;

export const keptPath = ({ folder }: Paths, directory: number | '' = ''): string =>
  join(folder, 'kept', String(directory));

export function readDataFacts(paths: Paths, volume: VolumeRecord | null): DataFacts {
  const { epoch = 0, directory = 0, generation = 0, kept } = volume?.inUse ?? {};
  const names = existsSync(keptPath(paths)) ? readdirSync(keptPath(paths)) : [];
  const setAside = names.map(Number).filter((number) => Number.isInteger(number) && number !== directory);
  return { epoch, directory, generation, setAside, ...(kept && { kept }) };
}

/** The marker for a volume that has lost its own. */
export const replacementMarker = (service: ServiceRecord, goal: DataGoal, now: Millis): VolumeRecord => ({
  id: service.volumeId,
  owner: service.owner,
  createdAt: now,
  replicaSetId: null,
  inUse: { epoch: 0, directory: goal.replaces, generation: 0 },
});

/** No process may be using the volume. */
export async function switchDirectory(paths: Paths, volume: VolumeRecord, goal: DataGoal): Promise<void> {
  const { epoch, directory, generation, existing = false, kept } = goal;
  const current = volume.inUse?.directory ?? 0;
  finishSwitch(paths, current);
  if (current !== directory) {
    // Deleting comes first, because a full disk has no room for the marker.
    if (goal.discard && current === goal.replaces) await removeData(paths, paths.data);
    makeFolder(keptPath(paths));
    // The data directory may be a link to a disk that has failed.
    if (lstatSync(paths.data, { throwIfNoEntry: false }))
      renameDurablySync(paths.data, keptPath(paths, current));
    makeFolder(keptPath(paths, directory));
  }
  const { newestRun: _, ...rest } = volume;
  const marker = current === directory ? volume : { ...rest, replicaSetId: null };
  makeFolder(paths.folder);
  writeJson(paths.owner, {
    ...marker,
    inUse: { epoch, directory, generation, existing, ...(kept && { kept }) },
  });
  finishSwitch(paths, directory);
}

export function finishSwitch(paths: Paths, directory: number): void {
  if (!existsSync(keptPath(paths, directory))) return;
  // Fails unless the directory is empty.
  if (existsSync(paths.data)) rmdirSync(paths.data);
  renameDurablySync(keptPath(paths, directory), paths.data);
}

/** Adds a directory that was prepared elsewhere on the volume. */
export function setAsideDirectory(paths: Paths, prepared: string, directory: number): void {
  makeFolder(keptPath(paths));
  renameDurablySync(prepared, keptPath(paths, directory));
}

/** A directory stays listed until all of it is gone, so an interrupted deletion is requested again. */
export const discardDirectory = (paths: Paths, directory: number): Promise<void> =>
  removeData(paths, keptPath(paths, directory));

/**
 * Deletes a data directory, but nothing behind its links and mount points, which may not be the database's alone. A mount
 * point cannot be deleted, so what remains of such a directory stays in the volume under another name.
 */
async function removeData({ folder }: Paths, path: string): Promise<void> {
  const parts = (await partsOf(path, 'own')).map(({ part }) => part);
  const isLink = parts.some(({ name, kind }) => name === '' && kind === 'link');
  if (isLink || parts.every(({ kind }) => kind === 'link')) return rm(path, { recursive: true, force: true });
  for await (const { name, type, part } of dataTree(path, 'own'))
    if (part ? part.kind === 'link' : type !== 'directory') await rm(join(path, name), { force: true });
  renameDurablySync(path, join(folder, `mounted-${basename(path)}-${process.hrtime.bigint()}`));
}

/** Call before the data directory is moved or deleted. Throws for a mount point, and makes a relative link absolute. */
export async function prepareMove({ data }: Paths): Promise<void> {
  const { value: root } = await dataTree(data, 'own').next();
  if (root?.part?.kind === 'mount')
    throw new BelayError(
      'VolumeInUse',
      `${data} is a mount point, which cannot be set aside; mount its disk elsewhere, and link to it`,
    );
  if (root?.part?.kind !== 'link' || root.type !== 'directory' || isAbsolute(readlinkSync(data))) return;
  const absolute = `${data}.link`;
  rmSync(absolute, { force: true });
  symlinkSync(root.part.target, absolute);
  renameDurablySync(absolute, data);
}
