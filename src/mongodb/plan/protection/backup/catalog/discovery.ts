/** Describes the backups found on a storage as Backup objects. */

import { hash } from '../../../../../base/rng.ts';
import { formatMoment } from '../../../../../base/units.ts';
import type { Backup } from '../../../../../model/kinds/backup.ts';
import { BACKUP_TYPES } from '../../../../../model/kinds/mongodbParts.ts';
import { isDnsName } from '../../../../../model/schema/network.ts';
import type { BackupInfo } from '../../../../../protocol/backupInfo.ts';
import type { StoredBackups } from '../../../../../protocol/storageCommands.ts';
import type { Desired } from '../../../core/types.ts';
import { completeStatus } from '../status.ts';
import type { BackupStatus } from '../types.ts';
import { succeededStatus, withChecks } from './backups.ts';
import { listedRangeOf } from './ranges.ts';
import { timeText } from './restorePoints.ts';
import { scheduleOfName } from './schedules.ts';

export interface DiscoveredBackup {
  readonly name: string;
  readonly spec: Backup['spec'];
  readonly status: BackupStatus;
}

/** Leaves out unfinished and failed backups, and types that Belay cannot restore. */
export function discoveredBackups(
  storage: string,
  destination: string,
  { prefix, backups, ...ranges }: StoredBackups,
): readonly DiscoveredBackup[] {
  return backups.flatMap(({ problem, ...backup }) => {
    const type = BACKUP_TYPES.find((known) => known === backup.type);
    if (backup.state !== 'succeeded' || type === undefined) return [];
    const source = sourceOf(backup, `${storage}/${prefix}`);
    const origin = backup.origin ?? backup.snapshot?.source.origin;
    const stamp = formatMoment(backup.startedAt).replace(/[-:Z]/g, '').replace('T', '-');
    const status: Partial<BackupStatus> = {
      ...succeededStatus(backup),
      source: {
        ...source,
        ...(origin && { managedUsers: origin.managedUsers }),
        ...(origin?.protection && { protection: origin.protection }),
      },
      ...(origin && { originalName: origin.name }),
      storage,
      prefix,
      destination,
      startedAt: timeText(backup.startedAt),
      finishedAt: timeText(backup.finishedAt),
      ...listedRangeOf(ranges, backup),
      replicaSets: source.replicaSets.map(({ name }) => name),
    };
    return {
      name: `${source.name.slice(0, 40)}-${stamp}-${hash(`${source.uid}/${backup.name}`).toString(36).slice(-6)}`,
      spec: { mongodbResourceRef: { name: source.name }, storage, type },
      status: completeStatus(withChecks({ uid: '', status }, { findings: [{ uid: '', problem }] }), false),
    };
  });
}

/** Makes a discovered backup the database's own, so that it expires like the others and is deleted with them. */
export function ownBackup(
  { name, spec, status }: DiscoveredBackup,
  desired: Desired,
  hosts: readonly string[],
  expireAfter?: string,
): DiscoveredBackup {
  const schedule = scheduleOfName(desired, status.originalName ?? '');
  const source = {
    replicaSets: [],
    ...status.source,
    uid: desired.uid,
    name: desired.name,
    type: desired.type,
    hosts,
  };
  return {
    name,
    spec: {
      ...spec,
      mongodbResourceRef: { name: desired.name },
      ...(schedule && { schedule }),
      ...(expireAfter && { expireAfter }),
    },
    status: { ...status, source },
  };
}

/** Renames each backup to its original name, unless that name is invalid, taken or ambiguous. */
export function withOriginalNames<T extends DiscoveredBackup>(
  backups: readonly T[],
  taken: readonly string[],
): readonly T[] {
  const used = new Set([...taken, ...backups.map(({ name }) => name)]);
  const claims = Map.groupBy(backups, ({ status }) => status.originalName);
  return backups.map((backup) => {
    const { originalName: name = '' } = backup.status;
    return isDnsName(name) && !used.has(name) && claims.get(name)?.length === 1
      ? { ...backup, name }
      : backup;
  });
}

/** The uid is that of no database, so no retention policy or database deletion applies to an imported backup. */
function sourceOf(
  { replicaSets, snapshot }: BackupInfo,
  folder: string,
): NonNullable<BackupStatus['source']> {
  const uid = `imported/${folder}`;
  if (snapshot !== undefined) {
    const { name, type, fileLayout } = snapshot.source;
    return {
      uid,
      name: label(name),
      type,
      replicaSets: snapshot.cluster?.parts.map(({ replicaSet, shardIndex, fileLayout }) => ({
        name: replicaSet,
        ...(shardIndex === undefined ? { role: 'configServer' } : { role: 'shardServer', shardIndex }),
        fileLayout,
      })) ?? [{ name: snapshot.replicaSet, role: 'replicaSet', fileLayout }],
    };
  }
  const config = replicaSets.find((set) => set.configServer)?.name;
  const others = replicaSets
    .flatMap((set) => (set.configServer ? [] : set.name))
    .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  if (config === undefined)
    return {
      uid,
      name: label(others[0] ?? ''),
      type: 'ReplicaSet',
      replicaSets: others.map((name) => ({ name, role: 'replicaSet' })),
    };
  const shards = others.map((name, shardIndex) => ({ name, role: 'shardServer' as const, shardIndex }));
  return {
    uid,
    name: label(config.replace(/-(cfg|config)$/, '')),
    type: 'ShardedCluster',
    replicaSets: [{ name: config, role: 'configServer' }, ...shards],
  };
}

/** Backups that Belay did not take may have any replica set name. */
const label = (name: string): string =>
  name
    .toLowerCase()
    .replace(/[^a-z0-9-]/g, '-')
    .slice(0, 63)
    .replace(/^-+|-+$/g, '') || 'unknown';
