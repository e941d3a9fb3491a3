/** Translates Restore and Backup objects for the planner, and the planner's state into the status of Restores. */

import { belay } from '../../../base/commandLine.ts';
import { SECOND } from '../../../base/units.ts';
import { type Informer, keyOf } from '../../../engine/informer.ts';
import type { Report } from '../../../engine/provider.ts';
import type { ObjectKey, StoredObject } from '../../../engine/store.ts';
import type { DataSource } from '../../../model/index.ts';
import type { Backup, Restore } from '../../../model/kinds/backup.ts';
import { type Observed, type Plan, views } from '../../plan/index.ts';
import type { PlannerInput } from '../../plan/planner.ts';
import { restoreStatus } from '../../plan/restore/status.ts';
import type { RestoreRequest } from '../../plan/restore/types.ts';

type Spec = Restore['spec'];

export const isRestoreOpen = ({ status }: StoredObject): boolean =>
  ['Waiting', 'Running'].includes((status as Restore['status'])?.state ?? 'Waiting');

export const backupKeyOf = (namespace: string, spec: Spec): ObjectKey => ({
  kind: 'Backup',
  namespace: spec.backupNamespace ?? namespace,
  name: spec.backup,
});

/** The spec of the Restore that fills a clone. */
export const cloneSpec = (name: string, { backup, namespace, pointInTime }: DataSource): Spec => ({
  mongodbResourceRef: { name },
  backup,
  namespaces: [],
  ...(namespace === undefined ? {} : { backupNamespace: namespace }),
  ...(pointInTime === undefined ? {} : { pointInTime }),
});

export function restoreRequest(
  { uid, namespace, name }: Pick<StoredObject['metadata'], 'uid' | 'namespace' | 'name'>,
  spec: Spec,
  backup: StoredObject | null,
): RestoreRequest {
  const time =
    spec.pointInTime === undefined ? null : Math.floor(Date.parse(spec.pointInTime) / SECOND) * SECOND;
  return {
    uid,
    name,
    source: sourceOf(backupKeyOf(namespace, spec), backup),
    time,
    namespaces: spec.namespaces,
  };
}

function sourceOf({ namespace, name }: ObjectKey, backup: StoredObject | null): RestoreRequest['source'] {
  const title = `backup ${namespace}/${name}`;
  if (backup === null)
    return { unavailable: `${title} does not exist; see ${belay(namespace, 'get', 'backups')}` };
  if (backup.metadata.deletionTimestamp !== null) return { unavailable: `${title} is being deleted` };
  const status = backup.status as Backup['status'];
  if (status?.state !== 'Succeeded')
    return {
      unavailable: `${title} is ${status?.state ?? 'Waiting'}; only a backup in state Succeeded can be restored`,
    };
  const { source, storage, prefix, pbmName, restoreTo, restorableUntil } = status;
  if (!source || !storage || prefix === undefined || !pbmName || !restoreTo)
    return { unavailable: `the status of ${title} does not say where its files are` };
  return {
    namespace,
    name,
    pbmName,
    physical: (backup.spec as Backup['spec']).type === 'physical',
    storage,
    prefix,
    database: source.name,
    replicaSets: source.replicaSets.map((set) => ({ name: set.name, shardIndex: set.shardIndex ?? null })),
    version: status.mongodbVersion ?? 'unknown',
    fcv: status.featureCompatibilityVersion ?? 'unknown',
    restoreTo: Date.parse(restoreTo),
    restorableUntil: restorableUntil === undefined ? null : Date.parse(restorableUntil),
  };
}

/** A Restore that is older than the database was meant for an earlier one of the same name. */
const openRestores = (
  cluster: StoredObject,
  objects: readonly StoredObject[] = [],
): readonly StoredObject[] =>
  objects.filter(
    (object) =>
      isRestoreOpen(object) && object.metadata.creationTimestamp >= cluster.metadata.creationTimestamp,
  );

export function observeRestores(
  informer: Informer,
  cluster: StoredObject,
  objects: readonly StoredObject[],
): Pick<Observed, 'restores'> {
  const restores = openRestores(cluster, objects).map(({ metadata, spec }) =>
    restoreRequest(metadata, spec as Spec, informer.get(backupKeyOf(metadata.namespace, spec as Spec))),
  );
  return restores.length === 0 ? {} : { restores };
}

export const restoreStatuses = (
  cluster: StoredObject,
  objects: readonly StoredObject[] | undefined,
  input: Omit<PlannerInput, 'all'> & { readonly plan: Plan },
): Report['others'] =>
  openRestores(cluster, objects).map((object) => {
    const { uid, generation } = object.metadata;
    const status = restoreStatus(uid, { ...input, all: views(input.state, input.observed) }, input.plan);
    return { key: keyOf(object), uid, value: { observedGeneration: generation, ...status } };
  });
