/** Finds the backup that `spec.dataSource.storage` asks for, before any pod is created. */

import { hash } from 'node:crypto';
import type { Input } from '../../api/client.ts';
import type { OpsManager } from '../../api/opsManager.ts';
import { addedAcceptances } from '../../model/kinds/acceptLoss.ts';
import { recoversOwnData } from '../../model/kinds/dataSource.ts';
import { hasStorageSource } from '../../model/kinds/storageSource.ts';
import { type Loose, listAt, mapAt, textAt } from '../../model/schema/paths.ts';
import { hasStatus } from '../http.ts';
import type { Project } from '../opsmanager/project.ts';
import { hostnamesOf } from '../plan/automationConfig.ts';
import type { Database } from '../plan/database.ts';
import { idOf, isDeleting } from '../plan/objects.ts';
import type { AutomationConfig } from '../plan/shapes.ts';
import { failed, Halt, pending } from '../plan/status.ts';
import { publishStorage } from './backups.ts';
import { outrunsBackup, searchesStorage } from './references.ts';
import type { Scope } from './scope.ts';

/**
 * Replaces `spec.dataSource` by the Backup and time that it selects. It chooses each time that the
 * resource is created without claims, and after an edit until it has served.
 */
export async function resolveDataSource(
  scope: Scope,
  project: Project,
  database: Database,
  config: AutomationConfig,
  backup: unknown,
): Promise<Database> {
  scope.status['dataSource'] = undefined;
  const isNew = hostnamesOf(config).length === 0;
  if (isNew && searchesStorage(database)) awaitEarlierPods(scope);
  if (outrunsBackup(database, backup))
    return { ...database, spec: { ...database.spec, dataSource: config.belay?.spec?.dataSource } };
  if (!hasStorageSource(database.spec)) return database;
  const wanted = { database: database.name, ...mapAt(database.spec, 'dataSource') };
  const published = recoversOwnData(config.belay?.spec) ? undefined : config.belay?.spec?.dataSource;
  const revision = hash('sha1', JSON.stringify(wanted));
  const { runningGeneration, dataSourceRevision = revision } = mapAt(scope.resource.status);
  const isEdited =
    runningGeneration === undefined && (published === undefined || dataSourceRevision !== revision);
  const dataSource = isNew || isEdited ? await choose(scope, project, wanted, isNew) : published;
  scope.status['dataSourceRevision'] = revision;
  scope.status['dataSource'] = dataSource;
  const differs = ['backup', 'pointInTime', 'oplogPosition'].some(
    (field) => ![undefined, textAt(dataSource, field)].includes(textAt(database.spec, 'dataSource', field)),
  );
  if (dataSource === undefined || differs)
    scope.warnings.push(
      'spec.dataSource: has no effect, because the database exists; to replace its data, create a Restore',
    );
  // Without any source, a database that is still searching would start empty.
  return {
    ...database,
    spec: {
      ...database.spec,
      dataSource: dataSource ?? (isEdited ? config.belay?.spec?.dataSource : undefined),
    },
  };
}

/** One event for each place in which the control plane has found no earlier data. */
export async function reportEmptyStart(scope: Scope): Promise<void> {
  const known = listAt(scope.resource.status, 'emptyStart', 'searched');
  for (const place of listAt(scope.status, 'emptyStart', 'searched'))
    if (!known.includes(place))
      await scope.event(
        'Normal',
        'NoEarlierData',
        `The database began empty; ${place} has no earlier data of it`,
      );
}

const lacksClaims = (scope: Scope): boolean =>
  scope.related('PersistentVolumeClaim', idOf(scope.resource)).every(isDeleting);

/** Waits for the pods of a deleted MongoDB of the same name, because they may still save oplog. */
function awaitEarlierPods(scope: Scope): void {
  if (lacksClaims(scope) && scope.related('Pod', idOf(scope.resource)).length > 0)
    throw new Halt(pending('Waiting', 'Waiting for the pods of the deleted MongoDB to end'));
}

async function choose(scope: Scope, project: Project, wanted: Loose, isNew: boolean): Promise<unknown> {
  if (isNew) awaitEarlierPods(scope);
  await publishStorage(scope, project, String(wanted['storage']));
  try {
    const body = wanted as Input<OpsManager['POST belay/dataSource']>['body'];
    const acceptLoss = addedAcceptances(null, scope.resource.spec).join(',') || undefined;
    const chosen = await scope.asLeader(project).belay('POST belay/dataSource', {
      query: { emptyVolumes: isNew && lacksClaims(scope), acceptLoss },
      body,
    });
    return chosen.dataSource ?? undefined;
  } catch (error) {
    if (hasStatus(error, 409)) throw new Halt(pending('StorageNotReady', error.message));
    if (hasStatus(error, 400)) throw new Halt(failed('BackupNotFound', error.message));
    throw error;
  }
}
