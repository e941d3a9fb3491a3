/** Ops Manager's backup settings. They read and edit `belay.spec.backup` of the automation config. */

import { z } from 'zod';
import type { Json } from '../../api/schema.ts';
import { isMap, type Loose, mapAt, withoutNulls } from '../../model/schema/paths.ts';
import { ApiError, parse } from '../features/projects/errors.ts';
import { type Published, readLatest } from '../features/projects/published.ts';
import { editConfig } from './automationRoutes.ts';
import { cluster, clusterId, clusters } from './inventoryRoutes.ts';
import { ownObject } from './objects.ts';
import { type ProjectCall, type ProjectRoute, page, route } from './route.ts';
import { backupPolicy, snapshotScheduleSchema, windowHours } from './snapshotSchedule.ts';

/** Ops Manager's API cannot name a storage. */
const DEFAULT_STORAGE = 'default';

const unset = z
  .unknown()
  .refine((value) => !value || (Array.isArray(value) && value.length === 0), {
    error: 'is not supported; remove it',
  })
  .optional();
const changeSchema = z.object({
  statusName: z.enum(['INACTIVE', 'STARTED', 'STOPPED', 'TERMINATING']).optional(),
  encryptionEnabled: unset,
  excludedNamespaces: unset,
  includedNamespaces: unset,
});

/** A PATCH names the status or the schedule that it ends, so it is for that loss. */
const NAMES_ITS_CHANGE = { acceptLoss: ['protection'] } as const;

function policyOf({ config }: Published): Loose | undefined {
  const { backup } = mapAt(config, 'belay', 'spec');
  return isMap(backup) ? backup : undefined;
}

function withPolicy({ config, resources }: Published, backup: Loose | undefined): Published {
  const spec = { ...mapAt(config, 'belay', 'spec'), backup };
  return { config: { ...config, belay: { ...mapAt(config, 'belay'), spec } }, resources };
}

const scheduleOf = (published: Published, change: unknown = {}) =>
  parse(
    snapshotScheduleSchema,
    isMap(change)
      ? { ...published.resources['snapshotSchedule'], ...windowHours(policyOf(published)), ...change }
      : change,
  );

const idsOf = ({ project }: ProjectCall): Json => ({ groupId: project.id, clusterId: clusterId(project) });

function present(call: ProjectCall, published: Published): Json {
  const policy = policyOf(published);
  const statusName = policy === undefined ? 'INACTIVE' : policy['enabled'] === false ? 'STOPPED' : 'STARTED';
  return {
    ...idsOf(call),
    statusName,
    storageEngineName: 'WIRED_TIGER',
    encryptionEnabled: false,
    excludedNamespaces: [],
  };
}

/** Routes of the whole deployment: shards have no backup settings of their own. */
const ofCluster = (route: ProjectRoute): ProjectRoute => ({
  ...route,
  path: `/backupConfigs/:clusterId${route.path}`,
  handle: async (call) => {
    const whole = clusterId(call.project);
    if ((await cluster(call)).id === whole) return route.handle(call);
    throw new ApiError(
      409,
      'CANNOT_MODIFY_SHARD_BACKUP_CONFIG',
      `use the backup config of the sharded cluster, ${whole}`,
    );
  },
});

export const BACKUP_CONFIG_ROUTES: readonly ProjectRoute[] = [
  route('GET', '/backupConfigs', 'listBackupConfigs', async (call) =>
    page(
      call,
      (await clusters(call)).length === 0 ? [] : [present(call, await readLatest(call.deps, call.project))],
    ),
  ),
  ofCluster(
    route('GET', '', 'getBackupConfig', async (call) =>
      present(call, await readLatest(call.deps, call.project)),
    ),
  ),
  ofCluster(route({ method: 'PATCH', loses: ['protection'] }, '', 'updateBackupConfig', changeStatus)),
  ofCluster(
    route('GET', '/snapshotSchedule', 'getSnapshotSchedule', async (call) => ({
      ...scheduleOf(await readLatest(call.deps, call.project)),
      ...idsOf(call),
    })),
  ),
  ofCluster(
    route(
      { method: 'PATCH', loses: ['restorable-times', 'backups', 'protection'] },
      '/snapshotSchedule',
      'updateSnapshotSchedule',
      async (call) => {
        const result = await editConfig(
          call,
          (current) => {
            const snapshotSchedule = scheduleOf(current, withoutNulls(call.body));
            const next = { ...current, resources: { ...current.resources, snapshotSchedule } };
            const policy = policyOf(current);
            return policy === undefined
              ? next
              : withPolicy(next, { ...policy, ...backupPolicy(snapshotSchedule, policy) });
          },
          NAMES_ITS_CHANGE,
        );
        return { ...scheduleOf(result), ...idsOf(call) };
      },
    ),
  ),
];

async function changeStatus(call: ProjectCall): Promise<Json> {
  const { statusName } = parse(changeSchema, call.body);
  const storage = await ownObject(call.deps.store, call.project, 'BackupStorage', DEFAULT_STORAGE);
  const result = await editConfig(
    call,
    (current) => {
      const policy = policyOf(current);
      if (statusName === undefined) return current;
      if (policy === undefined) return fromInactive(current, statusName, storage !== null);
      const ends = statusName === 'TERMINATING' || statusName === 'INACTIVE';
      return withPolicy(current, ends ? undefined : { ...policy, enabled: statusName === 'STARTED' });
    },
    NAMES_ITS_CHANGE,
  );
  call.reply.status(202);
  return present(call, result);
}

function fromInactive(current: Published, statusName: string, hasStorage: boolean): Published {
  if (statusName === 'STOPPED')
    throw new ApiError(409, 'CANNOT_STOP_BACKUP_INVALID_STATE', 'backups are not started');
  if (statusName !== 'STARTED') return current;
  if (hasStorage)
    return withPolicy(current, {
      enabled: true,
      storage: DEFAULT_STORAGE,
      ...backupPolicy(scheduleOf(current)),
    });
  const detail = `backups need a storage; create belay/backupstorages/${DEFAULT_STORAGE} in this project`;
  throw new ApiError(409, 'CANNOT_START_BACKUP_INVALID_STATE', detail);
}

/** Belay has no backup daemons or stores to assign, and no KMIP client. */
const assignment = ({ project }: ProjectCall): Json => ({
  id: project.id,
  labelFilter: [],
  daemonFilter: [],
  oplogStoreFilter: [],
  snapshotStoreFilter: [],
  syncStoreFilter: [],
});

/** Below /admin/backup/groups/:groupId. */
export const BACKUP_ADMIN_ROUTES: readonly ProjectRoute[] = [
  route('GET', '', 'getBackupAssignment', assignment),
  route({ method: 'PUT', loses: [] }, '', 'updateBackupAssignment', (call) => {
    parse(z.object({ id: z.string().optional() }).catchall(unset), call.body);
    call.audit.changed = false;
    return assignment(call);
  }),
];
