/** Finds the earlier data of a new database on its storages. */

import { belay } from '../../../base/commandLine.ts';
import { asBelayError, permanent } from '../../../base/error.ts';
import { formatList } from '../../../base/units.ts';
import { sourceBackupKey } from '../../../mongodb/effects/core/collation.ts';
import type { FindOwnData } from '../../../mongodb/effects/core/work.ts';
import { storageHosts } from '../../../mongodb/effects/protection/backup/storage/storageHosts.ts';
import { ChoiceNeeded } from '../../../mongodb/effects/protection/restore/ownData.ts';
import { awaitsClone } from '../../../mongodb/plan/core/activity/restore.ts';
import { wasCompleted } from '../../../mongodb/plan/protection/backup/catalog/backups.ts';
import {
  describeChoice,
  isDirectoryOf,
} from '../../../mongodb/plan/protection/backup/catalog/recoverySource.ts';
import {
  byReach,
  type Candidate,
  latestTargetOf,
} from '../../../mongodb/plan/protection/backup/catalog/selection.ts';
import { copiesOf } from '../../../mongodb/plan/protection/backup/destinations.ts';
import { restoreProblems } from '../../../mongodb/plan/protection/restore/checks.ts';
import { encryptionProblems } from '../../../mongodb/plan/protection/restore/cloneSpec.ts';
import { sourceOf } from '../../../mongodb/plan/protection/restore/source.ts';
import { decideServing } from '../../../protocol/serving.ts';
import type { ApiDeps } from '../../deps.ts';
import { authorizeRecord, inherit } from './inheritance.ts';
import { signsOfMembers } from './original.ts';
import { findRecoverySource, importSource, type RecoverySource } from './source.ts';

type Deps = Pick<ApiDeps, 'store' | 'secrets' | 'storages' | 'agents' | 'audit' | 'informer'>;
type Search = Parameters<FindOwnData>[0];

async function findOn(
  deps: Deps,
  { desired: { namespace, name }, reading, state }: Search,
  storageName: string,
  backup?: string,
): Promise<RecoverySource | null> {
  const storage = await deps.store.get({ kind: 'BackupStorage', namespace, name: storageName });
  if (storage === null) throw permanent('StorageNotFound', 'it does not exist');
  const hosts = reading.capabilities.dedicatedRuntimes
    ? storageHosts({ state })
    : reading.hosts.map((host) => host.name);
  const found = await findRecoverySource(deps, storage, { namespace, name, hosts, backup });
  if (!found.ok && backup === undefined && found.error.choices.length > 0)
    throw new ChoiceNeeded(found.error);
  if (!found.ok) throw permanent('BackupNotRestorable', found.error.cause);
  return found.value;
}

/** A copy has later data if the main storage was down or has been replaced. One that cannot be read prevents only an empty start. */
async function findLatest(deps: Deps, search: Search, mainStorage: string): Promise<RecoverySource | null> {
  let latest = await findOn(deps, search, mainStorage);
  let failure: Error | undefined;
  for (const copy of copiesOf(search))
    try {
      const found = await findOn(deps, search, copy);
      if (found !== null && (latest === null || byReach(found.backup, latest.backup) > 0)) latest = found;
    } catch (error) {
      const { code, message } = asBelayError(error);
      failure =
        error instanceof ChoiceNeeded
          ? error
          : permanent(code, `it has no backups, and its copy ${copy} cannot be searched: ${message}`);
    }
  if (latest !== null) return latest;
  if (failure !== undefined) throw failure;
  refuseIncompleteListing(deps, search, [mainStorage, ...copiesOf(search)]);
  return null;
}

/** Null also if `spec.dataSource` names a backup of the latest data, so that a new database need not wait for a choice. */
async function findUnlessSource(deps: Deps, search: Search, storage: string): Promise<RecoverySource | null> {
  const key = sourceBackupKey(search.desired.namespace, search.desired.clone);
  const source = key && (await deps.store.get(key))?.status?.prefix;
  const mayStart = (backups: readonly Candidate[]): boolean => {
    const directories = backups.flatMap(({ status }) => status.prefix ?? []);
    return (
      decideServing({ isNew: true, source: source ?? undefined }, [{ kind: 'backups', directories }]).kind ===
      'serve'
    );
  };
  try {
    const latest = await findLatest(deps, search, storage);
    return latest === null || mayStart([latest.backup]) ? null : latest;
  } catch (error) {
    if (error instanceof ChoiceNeeded && mayStart(error.choices)) return null;
    throw error;
  }
}

/** Refuses a listing that is empty although Belay knows of backups on that storage. */
function refuseIncompleteListing({ informer }: Deps, { desired }: Search, storages: readonly string[]): void {
  const { namespace, name } = desired;
  const known = informer
    .all('Backup')
    .filter(({ metadata }) => metadata.namespace === namespace && metadata.deletionTimestamp === null)
    .filter(({ status }) => wasCompleted(status ?? {}) && storages.includes(status?.storage ?? ''))
    .find(({ status }) => isDirectoryOf(namespace, name, status?.prefix ?? ''));
  if (known !== undefined)
    throw permanent(
      'StorageUnavailable',
      `it lists no backups, although backup ${known.metadata.name} was stored at ${known.status?.destination}; if the backups are gone for good, delete each, as with ${belay(namespace, 'backup', 'delete', known.metadata.name)}`,
    );
}

/** Finds the Backup that a user has chosen, which may be on a copy. */
async function findChosen(deps: Deps, search: Search, name: string): Promise<RecoverySource | null> {
  const backup = await deps.store.get({ kind: 'Backup', namespace: search.desired.namespace, name });
  return findOn(deps, search, backup?.status?.storage ?? '', name);
}

/** Refuses a spec that cannot take the data. Until a member has run, the spec can get any version. */
function refuseUnfitSpec(
  { desired, state, object }: Search,
  { storage, backup: { name, listed } }: RecoverySource,
): void {
  const source = sourceOf({ namespace: desired.namespace, name }, { ...listed, deleting: false });
  const [problem] = [
    ...restoreProblems({ source, time: null, namespaces: [] }, desired, state),
    ...encryptionProblems(storage, listed.status, object.spec),
  ];
  if (problem !== undefined) throw permanent('BackupNotRestorable', problem.message);
}

async function refuseRunningMembers(
  deps: Deps,
  { desired: { namespace, name } }: Search,
  source: RecoverySource,
): Promise<void> {
  await authorizeRecord(deps, source);
  const signs = await signsOfMembers(deps, source);
  if (signs.length === 0) return;
  const remove = belay(namespace, 'delete', 'mongodb', name);
  const recover = belay(namespace, 'restore', 'recover', name, '--storage', source.storage.metadata.name);
  throw permanent(
    'OriginalRunning',
    `its original seems to be running still: ${formatList(signs)}. To take it over or give it up, run ${remove}, and then ${recover}`,
  );
}

export const ownDataFinder =
  (deps: Deps): FindOwnData =>
  async (search, storageName, chosen) => {
    const { namespace, name, kubernetes, ownData } = search.desired;
    const source = await (chosen === undefined
      ? findUnlessSource(deps, search, storageName)
      : findChosen(deps, search, chosen));
    if (source === null) return null;
    if (chosen === undefined && ownData?.needsChoice)
      throw new ChoiceNeeded({ cause: describeChoice(source.backup), choices: [source.backup] });
    // After a failed restore, the members exist, and have their certificates.
    const isFirst = !awaitsClone(search.state);
    if (isFirst && kubernetes === undefined) await refuseRunningMembers(deps, search, source);
    if (isFirst) refuseUnfitSpec(search, source);
    // In Kubernetes, the original names belong to the Backup resources.
    const backup = await importSource(deps, source, { keepsNames: kubernetes !== undefined });
    // Where the members exist before the search, they already have their certificates.
    if (isFirst && kubernetes === undefined && !search.reading.capabilities.dedicatedRuntimes)
      await inherit(deps, { namespace, name }, source, { mode: 'replace', backup });
    return { backup, ...latestTargetOf(source.backup) };
  };
