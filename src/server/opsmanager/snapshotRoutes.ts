/** The database's Backups as Ops Manager's snapshots. */

import { z } from 'zod';
import type { Json } from '../../api/schema.ts';
import { listAll } from '../../engine/listAll.ts';
import type { StoredObject } from '../../engine/store.ts';
import { parseDuration } from '../../model/index.ts';
import { isBackupOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { derivedId } from '../core/records.ts';
import { notFound, parse } from '../features/projects/errors.ts';
import { cluster, clusters, type Entity } from './inventoryRoutes.ts';
import { databaseOf } from './objects.ts';
import { type ProjectCall, type ProjectRoute, page, route } from './route.ts';

const listSchema = z.object({ completed: z.enum(['true', 'false', 'all']).default('true') });

export const SNAPSHOT_ROUTES: readonly ProjectRoute[] = [
  route('GET', '/clusters/:clusterId/snapshots', 'listSnapshots', async (call) => {
    const { completed } = parse(listSchema, call.query);
    const all = await snapshots(call);
    return page(
      call,
      all.filter(({ complete }) => completed === 'all' || String(complete) === completed),
    );
  }),
  route('GET', '/clusters/:clusterId/snapshots/:snapshotId', 'getSnapshot', async (call) => {
    const id = call.param('snapshotId');
    const found = (await snapshots(call)).find((snapshot) => snapshot.id === id);
    if (found === undefined) throw notFound(`snapshot ${id}`, 'SNAPSHOT_NOT_FOUND');
    return found;
  }),
];

const startOf = (backup: StoredObject<'Backup'>): string =>
  backup.status?.startedAt ?? backup.metadata.creationTimestamp;

/** Newest first. A backup that failed, is damaged or has lost its files is not a snapshot. */
async function snapshots(call: ProjectCall): Promise<readonly Entity[]> {
  const { deps, project } = call;
  const { id } = await cluster(call);
  const database = await databaseOf(deps.store, project);
  const sets = await clusters(call);
  const backups = await listAll(deps.store, 'Backup', { namespace: project.namespace });
  return backups
    .filter((backup) => database !== null && isBackupOf(backup, database))
    .filter((backup) => {
      const { state, problem } = backup.status ?? {};
      return state === 'Running' || (state === 'Succeeded' && problem === undefined);
    })
    .sort((a, b) => Date.parse(startOf(b)) - Date.parse(startOf(a)))
    .map((backup) => ({ ...present(backup, sets), groupId: project.id, clusterId: id }));
}

const timestamp = (date: string): Json => ({ date, increment: 0 });

function present(backup: StoredObject<'Backup'>, sets: readonly Entity[]): Entity {
  const { state, source, restoreTo, finishedAt, sizeBytes, mongodbVersion } = backup.status ?? {};
  const lifetime = parseDuration(backup.spec.expireAfter ?? '');
  const names = source?.replicaSets.map(({ name }) => name) ?? [];
  return {
    id: derivedId(backup.metadata.uid),
    complete: state === 'Succeeded',
    created: timestamp(startOf(backup)),
    lastOplogAppliedTimestamp: restoreTo && timestamp(restoreTo),
    expires:
      lifetime.ok && finishedAt ? new Date(Date.parse(finishedAt) + lifetime.value).toISOString() : undefined,
    parts: names.map((replicaSetName) => {
      const set = sets.find((other) => other['replicaSetName'] === replicaSetName);
      return {
        replicaSetName,
        clusterId: set?.id,
        typeName: set?.['typeName'] ?? 'REPLICA_SET',
        mongodVersion: mongodbVersion,
        // Only the size of the whole backup is known.
        fileSizeBytes: names.length === 1 ? sizeBytes : undefined,
      };
    }),
    belay: { backup: backup.metadata.name, sizeBytes },
  };
}
