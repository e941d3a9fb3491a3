/** Translates Restore and Backup objects for the planner, and the planner's state into the status of Restores. */

import { pointOf } from '../../../../base/oplogPosition.ts';
import { definedFields } from '../../../../base/records.ts';
import { SECOND } from '../../../../base/units.ts';
import { type Informer, keyOf } from '../../../../engine/informer.ts';
import type { Report } from '../../../../engine/provider.ts';
import type { ObjectKey, StoredObject } from '../../../../engine/store.ts';
import type { DataSource } from '../../../../model/index.ts';
import { RESTORE_DEFAULTS, type Restore } from '../../../../model/kinds/restore.ts';
import { readProblemOf } from '../../../../model/kinds/storageTypes.ts';
import { millisOf } from '../../../../model/schema/quantity.ts';
import type { Plan } from '../../../plan/core/decisions.ts';
import { type PlannerInput, withViews } from '../../../plan/core/planner.ts';
import type { Observed, State } from '../../../plan/core/types.ts';
import { adviceAfter } from '../../../plan/protection/backup/catalog/failedRestores.ts';
import { sharesOplog, withOtherArchives } from '../../../plan/protection/backup/catalog/otherArchives.ts';
import { twinsOf } from '../../../plan/protection/backup/catalog/selection.ts';
import { collectionRequest } from '../../../plan/protection/collectionRestore/replaced.ts';
import { collectionStatus } from '../../../plan/protection/collectionRestore/status.ts';
import type { CollectionRequest } from '../../../plan/protection/collectionRestore/types.ts';
import { sourceOf } from '../../../plan/protection/restore/source.ts';
import { restoreStatus, statusWithoutUndo } from '../../../plan/protection/restore/status.ts';
import type { RestoreRequest, SourceChoice } from '../../../plan/protection/restore/types.ts';
import type { Named } from '../../core/objectIndex.ts';
import {
  type BackupObject,
  databaseKeyOf,
  type StorageObject,
  storageKeyOf,
} from '../backup/catalog/objects.ts';
import { nextBase } from '../backup/catalog/restoreMarks.ts';
import type { BackupDeps } from '../backup/observe.ts';
import { knownAccess } from './knownAccess.ts';

type Spec = Restore['spec'];

export const isRestoreOpen = ({ status }: StoredObject<'Restore'>): boolean =>
  ['Waiting', 'Running'].includes(status?.state ?? 'Waiting');

export const backupKeyOf = (namespace: string, spec: Spec): ObjectKey<'Backup'> => ({
  kind: 'Backup',
  namespace: spec.backupNamespace ?? namespace,
  name: spec.backup ?? '',
});

/** The spec of the Restore that fills a clone. */
export const cloneSpec = (
  name: string,
  {
    backup,
    namespace,
    pointInTime,
    oplogPosition,
    pauseExpiry,
    fallback,
    allowLessProtection,
    transform,
  }: DataSource,
): Spec => ({
  mongodbResourceRef: { name },
  backup,
  namespaces: [],
  ...definedFields({ backupNamespace: namespace, pointInTime, fallback, allowLessProtection, transform }),
  ...(oplogPosition && { oplogPosition }),
  ...(pauseExpiry && { pauseExpiry }),
});

/** The source of a restore. `others` are the Backups whose storages the restore may also read. */
function sourceWithArchives(
  key: Named,
  backup: BackupObject | null,
  others: readonly BackupObject[],
): RestoreRequest['source'] {
  if (backup === null) return sourceOf(key, null);
  const own = backup.status ?? {};
  const related = others.flatMap(({ metadata, status }) =>
    metadata.namespace === key.namespace && status && sharesOplog(own, status) ? status : [],
  );
  const deleting = backup.metadata.deletionTimestamp !== null;
  const source = sourceOf(key, { spec: backup.spec, status: withOtherArchives(own, related), deleting });
  const otherArchives = [...new Set(related.flatMap(({ storage }) => storage ?? []))];
  return 'unavailable' in source || otherArchives.length === 0 ? source : { ...source, otherArchives };
}

export function restoreRequest(
  { uid, namespace, name, creationTimestamp }: Named & { uid: string; creationTimestamp?: string },
  spec: Spec,
  backup: BackupObject | null,
  storage: StorageObject | null,
  others: readonly BackupObject[] = [],
): RestoreRequest {
  const point = pointOf(spec);
  const readable = spec.fallback === false ? [] : others;
  return {
    uid,
    name,
    source:
      spec.undo === undefined ? sourceWithArchives(backupKeyOf(namespace, spec), backup, readable) : null,
    ...point,
    time: point === undefined ? null : Math.floor(point.time / SECOND) * SECOND,
    namespaces: spec.namespaces,
    ...(spec.undo === undefined ? {} : { undo: spec.undo }),
    ...definedFields({ pauseExpiry: spec.pauseExpiry, transform: spec.transform }),
    ...(spec.users === 'Include' && spec.namespaces.length === 0 && { allUsers: true }),
    ...(spec.skipChecks && { skipChecks: true }),
    ...(spec.previousData && { previousData: spec.previousData }),
    ...(storage && {
      sourceStorage: {
        readOnly: refusesWrites(storage),
        encrypted: storage.spec.encryption !== undefined,
      },
    }),
    keepForMillis: millisOf(spec.keepFor ?? RESTORE_DEFAULTS.keepFor),
    startWithinMillis: millisOf(spec.startWithin ?? RESTORE_DEFAULTS.startWithin),
    ...(creationTimestamp === undefined ? {} : { createdAt: Date.parse(creationTimestamp) }),
  };
}

const refusesWrites = (storage: StorageObject): boolean =>
  storage.spec.readOnly === true ||
  storage.status?.conditions?.some(
    ({ type, reason }) => type === 'Ready' && reason === 'StorageAccessDenied',
  ) === true;

/** A Restore that is older than the database was meant for an earlier one of the same name. */
const openRestores = (
  cluster: StoredObject,
  objects: readonly StoredObject<'Restore'>[] = [],
): readonly StoredObject<'Restore'>[] =>
  objects.filter(
    (object) =>
      isRestoreOpen(object) && object.metadata.creationTimestamp >= cluster.metadata.creationTimestamp,
  );

/** The named backup, and for each other storage a snapshot whose oplog leads to the same data. */
function choicesOf(
  informer: Informer,
  { metadata, spec }: StoredObject<'Restore'>,
  named: BackupObject,
  all: readonly BackupObject[],
): readonly SourceChoice[] {
  const choiceOf = (backup: BackupObject, target: Spec): SourceChoice => {
    const storage = informer.get(storageKeyOf(backup));
    const { source, time, increment, sourceStorage } = restoreRequest(metadata, target, backup, storage, all);
    const problem = readProblemOf(storage);
    return {
      backup: backup.metadata.name,
      storage: storageKeyOf(backup).name,
      ...(problem && { problem }),
      fields: { source, time, increment, ...(sourceStorage && { sourceStorage }) },
    };
  };
  const candidates = all.map(({ metadata: { name }, status }) => ({ name, status: status ?? {} }));
  const target = pointOf(spec) ? {} : { oplogPosition: named.status?.oplogPosition };
  const others = twinsOf(candidates, named.status ?? {}, pointOf({ ...spec, ...target })).flatMap(
    ({ name }) => all.find((each) => each.metadata.name === name) ?? [],
  );
  return [
    choiceOf(named, spec),
    ...others.map((other) => choiceOf(other, { ...spec, ...target, backup: other.metadata.name })),
  ];
}

export function observeRestores(
  { informer, backupIndex, archiveEnds }: BackupDeps,
  cluster: StoredObject,
  state: State,
  objects: readonly StoredObject<'Restore'>[],
): Pick<Observed, 'restores' | 'restoreUids' | 'collectionRestores'> {
  if (objects.length === 0) return {};
  const restores: RestoreRequest[] = [];
  const collectionRestores: CollectionRequest[] = [];
  for (const object of openRestores(cluster, objects)) {
    const { metadata, spec } = object;
    const backup = archiveEnds.current(informer.get(backupKeyOf(metadata.namespace, spec)));
    const others = backup ? backupIndex.backupsNaming(databaseKeyOf(backup)).map(archiveEnds.current) : [];
    const named = restoreRequest(
      metadata,
      spec,
      backup,
      backup && informer.get(storageKeyOf(backup)),
      others,
    );
    const choices = backup && spec.fallback !== false ? choicesOf(informer, object, backup, others) : [];
    const access = knownAccess(informer, cluster.metadata, backup);
    const request = { ...named, access, ...(choices.length > 1 && { choices }) };
    const next = backup && nextBase(others, backup, request.time ?? undefined);
    const collections = collectionRequest(state, request, spec);
    if (collections === null) restores.push({ ...request, ...(next && { nextBase: next }) });
    else collectionRestores.push(collections);
  }
  return { restores, collectionRestores, restoreUids: objects.map(({ metadata }) => metadata.uid) };
}

export const restoreStatuses = (
  cluster: StoredObject,
  objects: readonly StoredObject<'Restore'>[] | undefined,
  input: Omit<PlannerInput, 'all'> & { readonly plan: Plan },
): Report['others'] => [
  ...(objects ?? []).flatMap((object) => {
    const { uid } = object.metadata;
    const value = object.status && statusWithoutUndo(input.state, uid, object.status);
    return value ? { key: keyOf(object), uid, value } : [];
  }),
  ...openRestores(cluster, objects).map((object) => {
    const { uid, generation } = object.metadata;
    const scene = withViews(input);
    const copy = input.observed.collectionRestores?.find((request) => request.uid === uid);
    const status = copy ? collectionStatus(scene, copy) : restoreStatus(uid, scene, input.plan);
    const request = input.observed.restores?.find((each) => each.uid === uid);
    const { nextBase: next, source, time } = request ?? {};
    const restoreTo = source && 'restoreTo' in source ? source.restoreTo : 0;
    const advice = adviceAfter({ spec: object.spec, status, time: time ?? 0, restoreTo }, next);
    const advised = advice !== null && { message: `${status.message}; ${advice}` };
    return { key: keyOf(object), uid, value: { observedGeneration: generation, ...status, ...advised } };
  }),
];
