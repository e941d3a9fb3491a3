/** The backup part of a database's observation. It is read from memory. */

import { hash } from 'node:crypto';
import type { Clock } from '../../../../base/clock.ts';
import { perObject } from '../../../../base/memo.ts';
import type { Millis } from '../../../../base/units.ts';
import type { Agents } from '../../../../channel/agents.ts';
import type { Informer } from '../../../../engine/informer.ts';
import type { Subject } from '../../../../engine/provider.ts';
import type { Fence, Store, StoredObject } from '../../../../engine/store.ts';
import type { TaskView } from '../../../../maintenance/service/ports.ts';
import { isUsableStorage } from '../../../../model/kinds/backupStorage.ts';
import { storageLocation, usesRclone } from '../../../../protocol/storage.ts';
import { awaitsClone } from '../../../plan/core/activity/restore.ts';
import type { Desired, State } from '../../../plan/core/types.ts';
import { steadyLimit } from '../../../plan/protection/backup/archive/archive.ts';
import { timeOf } from '../../../plan/protection/backup/catalog/restorePoints.ts';
import { destinationNames } from '../../../plan/protection/backup/destinations.ts';
import { SAME_LOCATION } from '../../../plan/protection/backup/mounts.ts';
import type {
  BackupRequest,
  MemberArchives,
  ObservedBackups,
  ObservedStorage,
} from '../../../plan/protection/backup/types.ts';
import { replicaSetKey } from '../../../plan/spec/nameClash.ts';
import { sourceBackupKey } from '../../core/collation.ts';
import type { Credentials } from '../../core/credentials.ts';
import { CANCEL_ANNOTATION, VALIDATED_ANNOTATION } from '../../core/names.ts';
import type { ReconnectGrace } from '../../core/reconnectGrace.ts';
import type { ArchiveEnds } from './archiveEnds.ts';
import {
  type BackupIndex,
  type BackupObject,
  isBackupOf,
  type Reader,
  type StorageObject,
  sourceKeyOf,
  storageKeyOf,
  storageNamesOf,
} from './catalog/objects.ts';
import { failuresOf } from './catalog/restoreMarks.ts';
import { type CheckResults, listingFailureFor, resultsFor, storageInputs } from './storage/checkResults.ts';
import { comparisonOf, samePlaceText } from './storage/samePlace.ts';
import { observeDirectories } from './storage/storagePaths.ts';
import { folderOf, type Storages, unreportedOf } from './storage/storages.ts';

export interface BackupDeps {
  readonly agents: Agents;
  readonly informer: Informer;
  readonly backupIndex: BackupIndex;
  readonly archiveEnds: ArchiveEnds;
  readonly storages: Storages;
  readonly gate?: TaskView;
}

export interface ReconcilerDeps extends BackupDeps {
  readonly credentials: Credentials;
  readonly store: Store;
  readonly clock: Clock;
  readonly fenceOf: (uid: string) => Fence | null;
  readonly returning: ReconnectGrace;
}

type Cluster = Subject<Desired, State, 'MongoDB'>;

export const usesBackups = ({ backupIndex }: BackupDeps, { object, desired, state }: Cluster): boolean =>
  desired.backup !== undefined ||
  state.backup !== undefined ||
  sourceKeyOf(object) !== null ||
  backupIndex.restoresOf(object).length > 0 ||
  backupIndex.backupsNaming(desired).some((backup) => isBackupOf(backup, object));

/** Changes with a Backup, except when its range grows. The reconcile itself writes that, and need not run again for it. */
const fingerprintOf = perObject(({ metadata, status, results }: BackupObject): string => {
  const range = { restorableUntil: Boolean(status?.restorableUntil), latest: Boolean(status?.latest) };
  return hash(
    'sha1',
    JSON.stringify([{ ...metadata, resourceVersion: '' }, { ...status, ...range }, results]),
    'base64',
  );
});

/** The objects behind `observeBackups` for a database that only keeps its recovery window. Null if it does more. */
export function cachedBackupInputs(
  { informer, backupIndex, archiveEnds, storages }: BackupDeps,
  { object, desired, state }: Cluster,
): readonly unknown[] | null {
  const { restore, retired = [], backup } = state;
  if (desired.backup?.continuous === undefined || restore?.active || awaitsClone(state) || retired.length > 0)
    return null;
  const restores = backupIndex.restoresOf(object);
  if (restores.some(({ status }) => status?.finishedAt === undefined)) return null;
  const backups = backupIndex.backupsNaming(desired);
  const names = new Set([
    ...storageNamesOf(object),
    ...Object.keys(backup?.archive?.pruned ?? {}),
    ...backups.flatMap(({ spec, status }) => status?.storage ?? spec.storage ?? []),
  ]);
  const { namespace } = desired;
  const used = [...names].flatMap((name) => informer.get({ kind: 'BackupStorage', namespace, name }) ?? []);
  return [
    archiveEnds.updateSteady(object, steadyLimit({ desired })),
    ...used.flatMap((storage) => storages.secretRevisions(storage)),
    ...restores,
    ...backups.map(fingerprintOf),
    ...used.flatMap((storage) => storageInputs(storage, backups)),
  ];
}

export async function observeBackups(
  deps: BackupDeps,
  { object, desired, state }: Cluster,
): Promise<{
  readonly backup: ObservedBackups;
  readonly restoreObjects: readonly StoredObject<'Restore'>[];
}> {
  const { informer, backupIndex, agents } = deps;
  const { namespace } = desired;
  const restoreObjects = backupIndex.restoresOf(object);
  const backups = backupIndex
    .backupsNaming(desired)
    .filter((backup) => isBackupOf(backup, object) && backup.status?.state !== 'Deleting')
    .map((backup) => requestOf(backup, deps));
  const names = new Set([
    ...storageNamesOf(object),
    ...[state.restore?.active?.safetyStorage].filter((name) => name !== undefined),
    ...backups.flatMap(({ spec, status }) => status.storage ?? spec.storage ?? []),
  ]);
  const own = [...names].flatMap((name) => informer.get({ kind: 'BackupStorage', namespace, name }) ?? []);
  const borrowed = [object, ...restoreObjects].flatMap((reader) => sourceStorageOf(informer, reader) ?? []);
  const cas = [...own, ...borrowed].flatMap(({ spec }) => (spec.type === 'S3' ? (spec.caBundle ?? []) : []));
  const storages = new Map<string, ObservedStorage>();
  for (const storage of [...own, ...storagesToPrune(informer, namespace, state, names)])
    storages.set(storage.metadata.name, {
      ...(await observeStorage(deps, storage, state.backupPrefix)),
      ...resultsFor(storage, backups),
      listingFailure: listingFailureFor(storage, backups),
    });
  const destinations = destinationNames({ desired }).flatMap((name) =>
    own.filter(({ metadata }) => metadata.name === name),
  );
  refuseSharedLocations(storages, destinations, state.backup?.used ?? []);
  const hosts = state.members.flatMap(({ host }) => agents.host(host ?? '')?.facts ?? []);
  const source = state.restore?.active?.source;
  const restored =
    source && informer.get({ kind: 'BackupStorage', namespace: source.namespace, name: source.storage });
  return {
    restoreObjects,
    backup: {
      backups,
      storages,
      sourceAccess: restored ? await deps.storages.s3Access(restored) : undefined,
      drills: object.results?.drills,
      isSteady: deps.archiveEnds.isSteady(object.metadata.uid),
      removedMembers: removedMembersOf(agents, state),
      replacedAt: replacedAt(informer, restoreObjects, state),
      ...(awaitsClone(state) && (await sourceRevisionOf(deps, { desired, state }))),
      caPem: [...new Set(cas)].sort().join('\n'),
      ...observeDirectories(deps, { desired, state }, own),
      simulatedHosts: hosts.filter(({ simulated }) => simulated).map(({ name }) => name),
      waitingTask:
        deps.gate?.waitingForBackup?.(
          state.replicaSets.map((set) => replicaSetKey(namespace, desired.name, set.name)),
        ) ?? null,
    },
  };
}

/**
 * Refuses a copy in the same place as another storage, which would mix two passwords and two windows in one
 * directory, and protect nothing. A copy that the database has not `used` yet waits for that comparison.
 */
function refuseSharedLocations(
  storages: Map<string, ObservedStorage>,
  destinations: readonly StorageObject[],
  used: readonly string[],
): void {
  for (const [index, copy] of destinations.entries()) {
    const { name } = copy.metadata;
    const [storage, earlier] = [storages.get(name), destinations.slice(0, index)];
    if (storage === undefined) continue;
    const same = earlier.find(
      (other) =>
        storages.get(other.metadata.name)?.location === storage.location ||
        comparisonOf(copy, other) === 'Same',
    );
    if (same !== undefined)
      storages.set(name, {
        ...storage,
        problem: { reason: SAME_LOCATION, message: samePlaceText(same.metadata.name) },
      });
    else if (
      storage.problem === null &&
      !used.includes(name) &&
      earlier.some((other) => !comparisonOf(copy, other))
    )
      storages.set(name, { ...storage, checkedAt: null });
  }
}

async function sourceRevisionOf(
  { informer, storages }: BackupDeps,
  { desired, state }: Pick<Cluster, 'desired' | 'state'>,
): Promise<Pick<ObservedBackups, 'sourceRevision'>> {
  const key = sourceBackupKey(desired.namespace, state.restore?.dataSource ?? desired.clone);
  const backup = key && informer.get(key);
  const storage = backup && informer.get(storageKeyOf(backup));
  if (!backup || !storage) return {};
  const { phase, findings = [] } = storage.status ?? {};
  const isRejected = findings.some(
    ({ uid, problem }) => uid === backup.metadata.uid && problem !== undefined,
  );
  const parts = [
    await storages.revision(storage),
    await storages.passwordRevision(storage),
    phase,
    isRejected,
  ];
  return { sourceRevision: [...parts, backup.status?.problem?.reason].join('/') };
}

/** The working storages that have none of the database's backups any more, but still some of its oplog. */
const storagesToPrune = (
  informer: Informer,
  namespace: string,
  { backup }: State,
  inUse: ReadonlySet<string>,
): readonly StorageObject[] =>
  Object.keys(backup?.archive?.pruned ?? {})
    .filter((name) => !inUse.has(name))
    .flatMap((name) => informer.get({ kind: 'BackupStorage', namespace, name }) ?? [])
    .filter(({ status }) => isUsableStorage(status));

const removedMembersOf = (
  agents: Agents,
  { retired = [], drainingShards }: State,
): readonly MemberArchives[] =>
  retired.flatMap(({ name, replicaSet, host, serviceId }) =>
    host !== null &&
    serviceId !== null &&
    agents.host(host)?.connected &&
    drainingShards?.includes(replicaSet)
      ? { ...agents.member({ host, serviceId })?.facts.backup, member: name, replicaSet }
      : [],
  );

function replacedAt(
  informer: Informer,
  restores: readonly StoredObject<'Restore'>[],
  { backupPrefix }: State,
): Millis {
  const last = restores.findLast((restore) => {
    const key =
      restore.status?.state === 'Succeeded' && restore.spec.namespaces.length === 0 && sourceKeyOf(restore);
    return key && (informer.get(key)?.status?.prefix ?? backupPrefix) !== backupPrefix;
  });
  return timeOf(last?.status?.finishedAt);
}

function sourceStorageOf(informer: Informer, reader: Reader): StorageObject | null {
  const key = sourceKeyOf(reader);
  const backup = key && informer.get(key);
  return backup && informer.get(storageKeyOf(backup));
}

function requestOf(backup: BackupObject, { backupIndex, archiveEnds }: BackupDeps): BackupRequest {
  const { status } = archiveEnds.current(backup);
  const { uid, name, creationTimestamp, deletionTimestamp, annotations } = backup.metadata;
  return {
    uid,
    name,
    createdAt: Date.parse(creationTimestamp),
    spec: backup.spec,
    status: status ?? {},
    ...(status !== backup.status && { stored: backup.status ?? {} }),
    cancelRequested: annotations[CANCEL_ANNOTATION] !== undefined,
    deleting: deletionTimestamp !== null,
    ...failuresOf(backup),
    ...(annotations[VALIDATED_ANNOTATION] !== undefined && { validated: true }),
    neededBy: backupIndex.neededBy(backup),
  };
}

async function observeStorage(
  { storages }: BackupDeps,
  storage: StorageObject,
  prefix: string,
): Promise<Omit<ObservedStorage, keyof CheckResults>> {
  const { observedGeneration, lastChecked, conditions = [], hostsWithoutMarker = [] } = storage.status ?? {};
  const unready = conditions.find(({ type, status }) => type === 'Ready' && status === 'False');
  const isUnchecked = unready?.reason === 'StorageUnchecked';
  const failed = isUnchecked || isUsableStorage(storage.status) ? undefined : unready;
  return {
    location: storageLocation(folderOf(storage.spec, prefix)),
    revision: await storages.revision(storage),
    s3: await storages.s3Access(storage),
    encrypted: storage.spec.encryption !== undefined,
    ...(storage.spec.requireEncryptedClones === false && { allowsUnencryptedClones: true }),
    ...(usesRclone(folderOf(storage.spec, prefix)) && { snapshotsOnly: true }),
    passwordRevision: await storages.passwordRevision(storage),
    checkedAt:
      observedGeneration === storage.metadata.generation && lastChecked !== undefined && !isUnchecked
        ? Date.parse(lastChecked)
        : null,
    problem: failed === undefined ? null : { reason: failed.reason, message: failed.message },
    hostsWithoutMarker,
    ...(storage.status?.failingHosts && { failingHosts: storage.status.failingHosts }),
    ...(storage.spec.type === 'S3' &&
      storage.spec.extendLocks && {
        locks: { problem: storage.status?.protectionFailure, ...storage.status?.protection },
      }),
    unreported: unreportedOf(storage),
  };
}
