/** Checks a new Restore or clone against its backup and its database. */

import { pause } from '../../base/clock.ts';
import { equalValues } from '../../base/equal.ts';
import { BelayError, type Problem } from '../../base/error.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { isDedicatedHost } from '../../channel/dedicatedHosts.ts';
import { listAll } from '../../engine/listAll.ts';
import { isKind, type ObjectKey, type StoredObject } from '../../engine/store.ts';
import type { BelayObject, MongoDBSpec, Warning } from '../../model/index.ts';
import { namedSource } from '../../model/kinds/dataSource.ts';
import type { Restore } from '../../model/kinds/restore.ts';
import { copiesCollections, newNameOf, OLD_NAMES } from '../../model/kinds/restoreNames.ts';
import { valueAt } from '../../model/schema/paths.ts';
import { databaseKeyOf, storageKeyOf } from '../../mongodb/effects/protection/backup/catalog/objects.ts';
import { knownAccess } from '../../mongodb/effects/protection/restore/knownAccess.ts';
import { backupKeyOf, cloneSpec, restoreRequest } from '../../mongodb/effects/protection/restore/objects.ts';
import type { UndeclaredUser } from '../../mongodb/plan/changes/users/undeclared.ts';
import { awaitsClone } from '../../mongodb/plan/core/activity/restore.ts';
import { initialState } from '../../mongodb/plan/core/state.ts';
import type { Request } from '../../mongodb/plan/losses/losses.ts';
import { previewRestoreLoss } from '../../mongodb/plan/preview/restore.ts';
import { timeOf, timeText } from '../../mongodb/plan/protection/backup/catalog/restorePoints.ts';
import { collectionProblems } from '../../mongodb/plan/protection/collectionRestore/checks.ts';
import { previewLoss } from '../../mongodb/plan/protection/collectionRestore/preview.ts';
import { collectionRequest } from '../../mongodb/plan/protection/collectionRestore/replaced.ts';
import { REVERTING, SWAPPING } from '../../mongodb/plan/protection/collectionRestore/status.ts';
import { swapProblems } from '../../mongodb/plan/protection/collectionRestore/swaps.ts';
import { acceptRestore } from '../../mongodb/plan/protection/restore/accept.ts';
import { restoreProblems } from '../../mongodb/plan/protection/restore/checks.ts';
import { contentNotes, lostUserNotes } from '../../mongodb/plan/protection/restore/contents.ts';
import { holdOf } from '../../mongodb/plan/protection/restore/planner.ts';
import { plannedSettingsNotes, type SettingsInput } from '../../mongodb/plan/protection/restore/settings.ts';
import { PREPARING } from '../../mongodb/plan/protection/restore/snapshots/preparation.ts';
import { keptFor, withRestore } from '../../mongodb/plan/protection/restore/state.ts';
import { withDefaultPause } from '../../mongodb/plan/protection/restore/ttlExpiry.ts';
import type { RestoreProblem, RestoreRequest } from '../../mongodb/plan/protection/restore/types.ts';
import { undoRefusal } from '../../mongodb/plan/protection/restore/undoRefusal.ts';
import type { ApiDeps } from '../deps.ts';
import { copyRequests, unencryptedCopyProblems } from './copyProtection.ts';
import { laterWriteNotes, laterWriteProblems } from './latestWrites.ts';
import { desiredOfNew, sceneOf, swapsOf } from './scene.ts';

type Spec = Restore['spec'];

/** A retained database in pods can get another `spec.dataSource`. */
export const hasNewSource = (spec: unknown, current: StoredObject | null): boolean =>
  current === null || !equalValues(valueAt(spec, ['dataSource']), valueAt(current.spec, ['dataSource']));

/** For new sources only: applying an existing object again must work after its backup is gone. */
export async function newRestoreProblems(
  deps: ApiDeps,
  key: ObjectKey,
  { kind, spec }: BelayObject,
): Promise<readonly Problem[]> {
  if (kind === 'Restore') return inPlaceProblems(deps, key, spec);
  return kind === 'MongoDB' ? cloneProblems(deps, key, spec) : [];
}

export async function requestOf(
  deps: ApiDeps,
  { namespace, name }: Omit<ObjectKey, 'kind'>,
  spec: Spec,
): Promise<RestoreRequest> {
  const backup = await recheckedBackup(deps, backupKeyOf(namespace, spec));
  const storage = backup && (await deps.store.get(storageKeyOf(backup)));
  const others =
    backup?.status?.rangeEndCode === 'SegmentLost'
      ? await listAll(deps.store, 'Backup', { namespace: backup.metadata.namespace })
      : [];
  const access = knownAccess(deps.informer, { namespace, name: spec.mongodbResourceRef.name }, backup);
  return { ...restoreRequest({ namespace, name, uid: 'new' }, spec, backup, storage, others), access };
}

async function inPlaceProblems(deps: ApiDeps, key: ObjectKey, spec: Spec): Promise<readonly Problem[]> {
  const target = databaseKeyOf({ metadata: key, spec });
  const refused = (text: string): readonly Problem[] => [
    { path: 'spec.mongodbResourceRef', message: `MongoDB ${target.namespace}/${target.name} ${text}` },
  ];
  if (target.namespace !== key.namespace) return refused('is in another namespace; create the Restore there');
  const cluster = await deps.store.get(target);
  if (cluster === null)
    return refused('does not exist; to restore into a new database, create it with spec.dataSource');
  if (cluster.metadata.deletionTimestamp !== null) return refused('is being deleted');
  const scene = await sceneOf(deps, cluster);
  const { desired, state } = scene;
  const awaitsData = desired.clone
    ? state.restore?.initialRestore !== 'proven'
    : state.searchesOwnData || awaitsClone(state);
  if (awaitsData && holdOf(scene) === undefined && !(state.sourceChoices && spec.namespaces.length === 0))
    return refused(
      state.searchesOwnData
        ? 'is still searching its storage for earlier data; its status shows the result'
        : 'is still restoring its spec.dataSource; wait until it is Ready',
    );
  const request = await requestOf(deps, key, spec);
  const collections = collectionRequest(state, request, spec);
  if (spec.undo !== undefined && collections === null && keptFor(state, spec.undo) === undefined) {
    const message = await explainedUndo(deps, target, spec.undo);
    if (message !== undefined) return [{ path: 'spec.undo', message }];
  }
  const accepted = collections === null ? acceptRestore(scene, request) : undefined;
  const found = collections === null ? [] : collectionProblems(scene, collections);
  const refusals = accepted?.ok === false ? accepted.error : found;
  const problems =
    refusals.length === 0
      ? [
          ...(await sourceProblems(deps, request, spec)),
          ...(await unencryptedCopyProblems(deps, target.namespace, cluster.spec, spec)),
        ]
      : refusals;
  return problems.map(({ field, message }) => ({ path: `spec.${field}`, message }));
}

async function explainedUndo(
  { store }: ApiDeps,
  database: ObjectKey,
  undo: string,
): Promise<string | undefined> {
  const restores = (await listAll(store, 'Restore', { namespace: database.namespace }))
    .filter(({ spec }) => spec.mongodbResourceRef.name === database.name)
    .map(({ metadata, spec, status }) => ({ name: metadata.name, spec, status }));
  return undoRefusal(database, undo, restores);
}

async function cloneProblems(deps: ApiDeps, key: ObjectKey, spec: MongoDBSpec): Promise<readonly Problem[]> {
  const source = namedSource(spec);
  if (source === undefined) return [];
  const desired = desiredOfNew(spec, key);
  const restore = cloneSpec(key.name, source);
  if (spec.platform === 'hosts' && (await needsPods(deps, backupKeyOf(key.namespace, restore))))
    return [
      {
        path: 'spec.dataSource',
        message: `the source runs in pods, and this control plane has no hosts for a clone; with kubectl, apply a MongoDB resource that has spec.dataSource: {backup: ${restore.backup}}`,
      },
    ];
  const request = await requestOf(deps, key, restore);
  return [
    ...restoreProblems(request, desired, initialState(desired)),
    ...(await sourceProblems(deps, request, restore)),
    ...(await unencryptedCopyProblems(deps, key.namespace, spec, restore)),
  ].map(({ field, message }) => ({ path: `spec.dataSource.${field}`, message }));
}

/** The backup was taken in pods, and no machine has joined. */
async function needsPods({ store }: ApiDeps, key: ObjectKey<'Backup'>): Promise<boolean> {
  const backup = await store.get(key);
  const hosts = backup?.status?.source?.hosts ?? [];
  if (!hosts.some((host) => isDedicatedHost(host) && host.endsWith('.kubernetes'))) return false;
  return (await listAll(store, 'Host')).every(({ metadata }) => isDedicatedHost(metadata.name));
}

async function sourceProblems(
  deps: ApiDeps,
  request: RestoreRequest,
  spec: Spec,
): Promise<readonly RestoreProblem[]> {
  const { source } = request;
  if (source === null || 'unavailable' in source) return [];
  if (spec.from !== undefined && spec.from !== source.database)
    return [
      {
        field: 'from',
        message: `backup ${source.name} is of ${source.database}; remove spec.from or spec.backup`,
      },
    ];
  const origin = await deps.store.get({
    kind: 'MongoDB',
    namespace: source.namespace,
    name: source.database,
  });
  const backup = await deps.store.get({ kind: 'Backup', namespace: source.namespace, name: source.name });
  return [
    ...(await laterWriteProblems(deps, backup, spec)),
    ...swapProblems(await swapsOf(deps, origin), request),
    ...(await passwordProblems(deps, request)),
  ];
}

export async function passwordProblems(
  { storages }: ApiDeps,
  { source }: Pick<RestoreRequest, 'source'>,
): Promise<readonly RestoreProblem[]> {
  if (source === null || 'unavailable' in source || source.snapshot === undefined) return [];
  try {
    await storages.resolveRepository(source.namespace, source.storage, source.prefix);
    return [];
  } catch (failure) {
    if (!(failure instanceof BelayError)) throw failure;
    return [{ field: 'backup', message: `snapshot ${source.name} cannot be opened: ${failure.message}` }];
  }
}

/** Only a preparation or the copy of a collection can be cancelled. Otherwise the object protects its backup from deletion. */
export function refuseRunningRestore(object: StoredObject): void {
  if (!isKind(object, 'Restore')) return;
  const { metadata, spec, status } = object;
  const isCopying = copiesCollections(spec) && status?.stage !== SWAPPING && status?.stage !== REVERTING;
  if (status?.state !== 'Running' || status.stage === PREPARING || isCopying) return;
  throw new BelayError('Refused', `restore ${metadata.name} is running and cannot be cancelled`, {
    fix: 'wait until it has ended, or delete its database',
  });
}

/** The requests that a new Restore or `dataSource` makes, for `lossesOf`. Admission has accepted the object. */
export async function restoreRequests(deps: ApiDeps, object: StoredObject): Promise<readonly Request[]> {
  const { metadata } = object;
  if (isKind(object, 'MongoDB')) {
    const source = namedSource(object.spec);
    const path = 'spec.dataSource.allowLessProtection';
    return source ? copyRequests(deps, metadata, object.spec, cloneSpec(metadata.name, source), path) : [];
  }
  const cluster = isKind(object, 'Restore') && (await deps.store.get(databaseKeyOf(object)));
  if (!cluster) return [];
  const scene = await sceneOf(deps, cluster);
  const request = await requestOf(deps, metadata, object.spec);
  const collections = collectionRequest(scene.state, request, object.spec);
  const accepted = collections === null ? acceptRestore(scene, request) : undefined;
  const { destroys } = collections
    ? previewLoss(scene, collections)
    : accepted?.ok
      ? previewRestoreLoss(scene, accepted.value)
      : {};
  return [
    ...(destroys === undefined ? [] : [{ type: 'ReplaceData', contents: destroys } as const]),
    ...(await copyRequests(deps, cluster.metadata, cluster.spec, object.spec, 'spec.allowLessProtection')),
  ];
}

/** Warns about a known problem of the backup, and about its settings that a new Restore or clone would not have. */
export async function restoreSettingsWarnings(
  deps: ApiDeps,
  key: ObjectKey,
  { kind, spec }: BelayObject,
): Promise<readonly Warning[]> {
  const warnings = async (
    input: SettingsInput,
    restore: Restore['spec'],
    path: string,
    undeclared: readonly UndeclaredUser[] = [],
  ): Promise<readonly Warning[]> => {
    const request = withDefaultPause(input, await requestOf(deps, key, restore));
    const { source, namespaces } = request;
    if (source === null || 'unavailable' in source) return [];
    // A collection that is restored under another name has no TTL.
    const names = { from: namespaces, to: restore.restoreAs ?? OLD_NAMES };
    const keepsNames = namespaces.every((name) => newNameOf(names, name) === name);
    if (restore.revert) return [];
    const contents = keepsNames ? contentNotes(input.state, { ...request, source }, true) : [];
    const backup = await deps.store.get(backupKeyOf(key.namespace, restore));
    const { problem } = backup?.status ?? {};
    const known = problem ? [`backup ${source.name} is marked ${problem.reason}: ${problem.message}`] : [];
    const notes = [
      ...known,
      ...laterWriteNotes(deps, backup, restore),
      ...contents,
      ...lostUserNotes(input.state, { ...request, source }, undeclared),
      ...plannedSettingsNotes(input, { source, namespaces }),
    ];
    return notes.map((message) => ({ path, message }));
  };
  if (kind === 'Restore') {
    const cluster = await deps.store.get(databaseKeyOf({ metadata: key, spec }));
    return cluster === null
      ? []
      : warnings(await sceneOf(deps, cluster), spec, 'spec.backup', cluster.results?.undeclaredUsers);
  }
  if (kind !== 'MongoDB') return [];
  const source = namedSource(spec);
  if (source === undefined) return [];
  const desired = desiredOfNew(spec, key);
  const state = withRestore(initialState(desired), { initialRestore: 'pending' });
  const restore = cloneSpec(key.name, source);
  return warnings({ desired, state, all: [] }, restore, 'spec.dataSource.backup');
}

/** Any change of a BackupStorage's annotations starts a check. */
const CHECK_ANNOTATION = 'belay.dev/check-requested';
/** Shorter than the timeouts of clients. A longer check continues, and a later request sees its result. */
const CHECK_WAIT: Millis = 10 * SECOND;
const POLL: Millis = 100;

/** Reads a backup. If it is Missing, its storage is checked again first. */
async function recheckedBackup(
  { store, clock }: Pick<ApiDeps, 'store' | 'clock'>,
  key: ObjectKey<'Backup'>,
): Promise<StoredObject<'Backup'> | null> {
  const isMissing = (one: StoredObject<'Backup'> | null): boolean => one?.status?.state === 'Missing';
  let backup = await store.get(key);
  if (backup === null || !isMissing(backup)) return backup;
  const { uid } = backup.metadata;
  const storageKey = { ...key, kind: 'BackupStorage', name: backup.status?.storage ?? '' } as const;
  const storage = await store.get(storageKey);
  if (storage === null) return backup;
  const requested = clock.now();
  await store.update(storageKey, {
    annotations: { ...storage.metadata.annotations, [CHECK_ANNOTATION]: timeText(requested) },
  });
  while (clock.now() < requested + CHECK_WAIT) {
    await pause(clock, POLL);
    const { lastChecked, missing = [] } = ((await store.get(storageKey)) ?? storage).status ?? {};
    backup = await store.get(key);
    if (!isMissing(backup) || (timeOf(lastChecked) >= requested && missing.includes(uid))) break;
  }
  return backup;
}
