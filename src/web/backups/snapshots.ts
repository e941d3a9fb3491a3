/** When the console recommends snapshots, and how it describes one. */
import { formatBytes, formatDuration } from '../../base/units.ts';
import { shardedSnapshotProblem } from '../../model/kinds/snapshotRules.ts';
import { listAt, numberAt, textAt } from '../../model/schema/paths.ts';
import type { Backup, BackupStorage } from '../api/types.ts';

/** Why the database's version has no snapshots, as a sentence; null if it has. */
export function versionProblem(document: unknown): string | null {
  const problem =
    textAt(document, 'spec', 'type') === 'ShardedCluster' &&
    shardedSnapshotProblem(textAt(document, 'spec', 'version') ?? 'no version');
  return problem ? `${problem.charAt(0).toUpperCase()}${problem.slice(1)}.` : null;
}

/** What snapshots of this database on this storage still need; null if nothing. */
function snapshotNeed(document: unknown, storage: BackupStorage | undefined): string | null {
  if (storage?.spec.encryption === undefined)
    return 'a storage with a password, which you set on the Backups tab';
  const sharded = textAt(document, 'spec', 'type') === 'ShardedCluster';
  const sizes = sharded ? ['mongodsPerShardCount', 'configServerCount'] : ['members'];
  // A second member makes a bounded stall possible.
  const enough = textAt(document, 'spec', 'backup', 'maxWriteStall') === undefined ? 3 : 2;
  const stalls =
    sizes.some((field) => (numberAt(document, 'spec', field) ?? 1) < enough) &&
    !listAt(document, 'spec', 'memberConfig').some((member) => numberAt(member, 'votes') === 0);
  return stalls && textAt(document, 'spec', 'maintenance', 'interruption') !== 'Allowed'
    ? 'three members, or Allow downtime below'
    : null;
}

export function snapshotAdvice(document: unknown, storage: BackupStorage | undefined): string {
  const need = snapshotNeed(document, storage);
  return versionProblem(document) ?? `Snapshots are recommended${need === null ? '' : `, and need ${need}`}.`;
}

type Snapshot = NonNullable<NonNullable<Backup['status']>['snapshot']>;

export function snapshotCost({ addedBytes, parts, member, lockedMillis, ...how }: Snapshot): string {
  const notes = `${how.method && how.method !== 'twoPass' ? ` (${how.method})` : ''}${how.stalledWrites ? '; majority writes waited' : ''}`;
  const locked = parts ? `${parts.length} members were locked for up to` : `${member} was locked for`;
  return `${formatBytes(addedBytes)} added; ${locked} ${formatDuration(lockedMillis)}${notes}`;
}
