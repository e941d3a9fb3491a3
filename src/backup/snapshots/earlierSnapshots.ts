/** Finds the snapshots of earlier releases that have stored a symbolic link in place of a part of the database. */

import { PART_OPLOG } from '../../protocol/snapshot.ts';
import { type Restic, ResticError, type ResticRun, runRestic } from './cli.ts';
import { incompleteness } from './completeness.ts';
import { COMPARED, listDataDirectory, type ReadRestic, readBackupFile } from './contents.ts';
import { skippingDamagedSnapshots } from './repository.ts';

/** By the id of a restic snapshot, why it is incomplete, or null. A snapshot never changes, so each is examined once. */
export type Incomplete = Map<string, string | null>;

interface Described {
  readonly id: string;
  readonly tags?: readonly string[];
  readonly paths: readonly string[];
}

async function examine(read: ReadRestic, { id, tags = [], paths }: Described): Promise<string | null> {
  if (tags.includes(COMPARED) || paths.includes(`/${PART_OPLOG}`)) return null;
  const listing = await listDataDirectory(read, id);
  if (listing === null || listing.links.length === 0) return null;
  return incompleteness(listing, (await readBackupFile(read, listing))?.tables ?? []);
}

/** A snapshot may be damaged or just deleted, which the check of the repository reports. */
const unlessUnreadable = (error: unknown): undefined => {
  if (!(error instanceof ResticError)) throw error;
};

/** Adds the snapshots with these ids to `known`, unless restic cannot read them. */
export async function findIncomplete(
  restic: Restic,
  ids: readonly string[],
  known: Incomplete,
  run: ResticRun,
): Promise<void> {
  const unknown = new Set(ids.filter((id) => !known.has(id)));
  if (unknown.size === 0) return;
  const read: ReadRestic = (args, reader) => runRestic(restic, [...args, '--no-lock'], { ...run, ...reader });
  const listed = await skippingDamagedSnapshots(restic, run.signal, (served) =>
    runRestic(served, ['snapshots', '--no-lock'], run),
  ).catch(unlessUnreadable);
  for (const snapshot of (listed ?? []).flat() as unknown as readonly Described[]) {
    if (!unknown.has(snapshot.id)) continue;
    const reason = await examine(read, snapshot).catch(unlessUnreadable);
    if (reason !== undefined) known.set(snapshot.id, reason);
  }
}
