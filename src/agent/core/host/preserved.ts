/**
 * Keeps files that may hold the only copy of a write. They are moved to the agent's `preserved` directory, so that they outlast
 * the member's data directory and volume. A volume on a file system of its own has its own `preserved` directory.
 */

import { existsSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { attempt } from '../../../base/attempt.ts';
import { BelayError } from '../../../base/error.ts';
import { formatMoment, type Millis } from '../../../base/units.ts';
import type { OwnerMarker } from '../../../protocol/facts.ts';
import type { DataFork } from '../../../protocol/fork.ts';
import {
  MAX_PRESERVED,
  type Preservation,
  type PreservedFiles,
  preservedFiles,
} from '../../../protocol/integrity.ts';
import { renameDurablySync } from '../../../system/durable.ts';
import { isEmpty, makeFolder, readJson, writeJson } from '../../../system/files.ts';
import type { Layout } from '../layout.ts';
import { prepareMove } from './dataDirectories.ts';

type VolumePaths = ReturnType<Layout['volume']>;

/** Describes the directory that contains it. */
export const NOTE_FILE = 'preserved.json';

const insideVolume = ({ folder }: VolumePaths): string => join(folder, 'preserved');

/** Moves the directory `source` with one rename, so a crash leaves it whole in one of the two places. */
export function preserve(paths: VolumePaths, source: string, note: Omit<PreservedFiles, 'path'>): void {
  try {
    preserveIn(paths.preserved, source, note);
  } catch (failure) {
    if ((failure as NodeJS.ErrnoException).code !== 'EXDEV') throw failure;
    preserveIn(insideVolume(paths), source, note);
  }
}

export const writeNote = ({ path, ...note }: PreservedFiles): void => writeJson(join(path, NOTE_FILE), note);

/** Moves `source` into `parent`, a `preserved` directory on the same file system, with a note. */
export function preserveIn(parent: string, source: string, note: Omit<PreservedFiles, 'path'>): void {
  writeNote({ ...note, path: source });
  const name = `${note.member}-${note.kind}-${formatMoment(note.at).replace(/[-:]/g, '')}`;
  makeFolder(parent);
  let target = join(parent, name);
  for (let suffix = 2; existsSync(target); suffix++) target = join(parent, `${name}-${suffix}`);
  renameDurablySync(source, target);
}

/** No process may be using the volume. */
export function preserveData(
  paths: VolumePaths,
  { clusterUid, member }: OwnerMarker,
  now: Millis,
  fork?: DataFork,
): void {
  if (isEmpty(paths.data)) return;
  preserve(paths, paths.data, { kind: 'data', clusterUid, member, at: now, ...(fork && { fork }) });
}

function entriesIn(parent: string): readonly PreservedFiles[] {
  return attempt(() => readdirSync(parent), []).flatMap((name) => {
    const path = join(parent, name);
    const note = attempt(() => readJson(join(path, NOTE_FILE)), null);
    return preservedFiles.safeParse({ ...(note as object), path }).data ?? [];
  });
}

/** The preserved directories that may be on the file system of a volume. */
export const preservedBeside = (paths: VolumePaths): readonly PreservedFiles[] =>
  [paths.preserved, insideVolume(paths)].flatMap(entriesIn);

/** The newest preserved directories of the host, oldest first. */
export function listPreserved(layout: Layout): readonly PreservedFiles[] {
  const volumeIds = attempt(() => readdirSync(layout.volumes), []);
  return [layout.preserved, ...volumeIds.map((id) => insideVolume(layout.volume(id)))]
    .flatMap(entriesIn)
    .sort((a, b) => a.at - b.at)
    .slice(-MAX_PRESERVED);
}

/** Throws `VolumeInUse` while the deletion of the volume would delete preserved files that are to stay. */
export async function prepareVolumeDeletion(
  paths: VolumePaths,
  owner: OwnerMarker,
  preservation: Preservation | undefined,
  now: Millis,
  fork?: DataFork,
): Promise<void> {
  if (preservation === 'deleteAll') {
    for (const { path, clusterUid } of entriesIn(paths.preserved))
      if (clusterUid === owner.clusterUid) await rm(path, { recursive: true, force: true });
    return;
  }
  if (preservation === 'keepData') await prepareMove(paths).then(() => preserveData(paths, owner, now, fork));
  if (entriesIn(insideVolume(paths)).length === 0) return;
  throw new BelayError(
    'VolumeInUse',
    `${insideVolume(paths)} may hold the only copy of some writes; move it out of the volume`,
  );
}
