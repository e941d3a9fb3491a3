/** Checks that a BackupStorage is writable and still holds its backups: when it changes, after a backup or its deletion, and periodically. */

import { asBelayError } from '../../../../../base/error.ts';
import { waitingPeriod } from '../../../../../base/periods.ts';
import { MINUTE, type Millis, SECOND } from '../../../../../base/units.ts';
import { keyOf } from '../../../../../engine/informer.ts';
import type { Reconciler } from '../../../../../engine/provider.ts';
import { withTransitionTimes } from '../../../../../engine/status.ts';
import { isUsableStorage } from '../../../../../model/kinds/backupStorage.ts';
import { nextUsage } from '../../../../../model/kinds/storageUsage.ts';
import type { StorageTarget } from '../../../../../protocol/storage.ts';
import type { StorageResult, StoredBackups } from '../../../../../protocol/storageCommands.ts';
import { isUnfinished, wasCompleted } from '../../../../plan/protection/backup/catalog/backups.ts';
import { restoreInputsOf } from '../../../../plan/protection/backup/catalog/needs.ts';
import { timeOf, timeText } from '../../../../plan/protection/backup/catalog/restorePoints.ts';
import { NOT_MOUNTED, notMountedText } from '../../../../plan/protection/backup/mounts.ts';
import { earlierRecordWarnings } from '../../../../plan/protection/recovery/taskResults.ts';
import {
  type BackupObject,
  backupsAmong,
  databaseKeyOf,
  hasSnapshots,
  type StorageObject,
  type StorageUser,
} from '../catalog/objects.ts';
import { mayHaveFinished, unreportedBackups } from '../catalog/unreportedBackups.ts';
import type { ReconcilerDeps } from '../observe.ts';
import { flawOf, passwordVerdict, wasPasswordInUse } from '../snapshots/storageSnapshots.ts';
import {
  compareWithListing,
  fitResults,
  listingFailureFor,
  resultsFor,
  sizeWarnings,
} from './checkResults.ts';
import { HostChecks } from './hostChecks.ts';
import type { HostVerdict } from './hostVerdict.ts';
import { keepKeyCopies, keyCopiesFor } from './keyCopies.ts';
import { compareStorages, earlierDestinations, samePlaceText } from './samePlace.ts';
import { storageHosts } from './storageHosts.ts';
import { type Survey, surveyStorage } from './storageIdentity.ts';
import { CHECK_INTERVAL, FolderListings, type Listing } from './storageListings.ts';
import { checkProtection, type LockResult, lockWarnings } from './storageLocks.ts';
import {
  identityOf,
  markerFileOf,
  passwordSecretOf,
  succeeded,
  succeededOn,
  unreportedOf,
  withoutMarker,
} from './storages.ts';

const RETRY_INTERVAL: Millis = waitingPeriod(15 * SECOND);
/** The agent remembers what a listing has read, so the next attempt continues from there. */
const LIST_LIMIT: Millis = 5 * MINUTE;
/** A check waits this long for all its listings. Later checks collect the rest. */
const LIST_WAIT: Millis = 10 * SECOND;
/** The number of parallel listings. An SFTP server gets one at a time, because it limits the connections of an account. */
const PARALLEL_LISTINGS = 4;
/** The number of different causes of failed listings that a status names. */
const MOST_CAUSES = 20;
/** Each backup causes a check, whose work grows with all backups of the storage. This many add a second between two checks. */
const BACKUPS_PER_SECOND_OF_PAUSE = 300;
const NO_HOST = 'no connected host of their database is known to see the storage';
const IN_RESTORE = 'RestoreInProgress';

/** A listing, without the Backups that were deleted since, and with those that it did not look for. */
type FolderResult = Listing & { readonly folder: string; readonly unchecked: readonly string[] };
type ComparedSurvey = Survey & Awaited<ReturnType<typeof compareStorages>>;

export class StorageChecks implements Reconciler {
  readonly kind = 'BackupStorage';
  readonly #deps: ReconcilerDeps;
  readonly #wake: (uid: string) => void;
  /** This map and the following ones are keyed by the storage's uid. */
  readonly #hostChecks = new Map<string, HostChecks>();
  readonly #listings = new Map<string, FolderListings>();
  readonly #surveys = new Map<
    string,
    { readonly inputs: string; readonly at: Millis; readonly survey: ComparedSurvey }
  >();

  constructor(deps: ReconcilerDeps, wake: (uid: string) => void) {
    this.#wake = wake;
    this.#deps = deps;
  }

  drop(belongs: (uid: string) => boolean): void {
    for (const uid of [...this.#listings.keys(), ...this.#surveys.keys(), ...this.#hostChecks.keys()])
      if (belongs(uid)) this.#end(uid);
  }

  #end(uid: string): void {
    this.#hostChecks.get(uid)?.stop();
    this.#hostChecks.delete(uid);
    this.#forget(uid);
  }

  #forget(uid: string): void {
    this.#listings.get(uid)?.keepOnly(new Set());
    this.#listings.delete(uid);
    this.#surveys.delete(uid);
  }

  async reconcile(uid: string): Promise<Millis | null> {
    const { informer, store, clock, backupIndex, storages, agents, fenceOf } = this.#deps;
    const object = informer.byUid(uid, 'BackupStorage');
    const fence = fenceOf(uid);
    if (object === null || fence === null) {
      this.#end(uid);
      return null;
    }
    const { namespace, name, generation } = object.metadata;
    const now = clock.now();
    const notBefore = pauseEnd(object, now);
    if (notBefore > now) return notBefore;
    // A database can send a single backup to a storage that its spec does not name.
    const users = backupIndex
      .usersOf(object.metadata)
      .flatMap<StorageUser>((user) =>
        user.kind === 'Backup' && isUnfinished(user.status ?? {})
          ? [user, informer.get(databaseKeyOf(user)) ?? user]
          : user,
      );
    // After a start of the control plane, the last result stays while the agents reconnect.
    const { until } = this.#deps.returning;
    const keepsResult = object.status?.observedGeneration === generation && now < until;
    // Only the hosts of a database can list its folder in a directory.
    const awaitsHosts = (): boolean => storageHosts({ users }).some((host) => agents.host(host) === null);
    if (keepsResult && object.spec.type === 'Filesystem' && awaitsHosts()) return until;
    const backups = backupsAmong(users).filter(
      (user) => user.metadata.deletionTimestamp === null && wasCompleted(user.status ?? {}),
    );
    let { missing = [], findings = [], hostsWithoutMarker = [], comparisons = [] } = object.status ?? {};
    let unchecked: readonly string[] = [];
    let isCompared = true;
    const doubtful = backupsAmong(users).filter((user) =>
      mayHaveFinished(user, informer.get(databaseKeyOf(user))),
    );
    let unreported = unreportedOf(object);
    let identity = identityOf(object);
    let listings: readonly FolderResult[] = [];
    let hanging: readonly string[] = [];
    let onHosts: HostVerdict = { failingHosts: [], warnings: [] };
    let locks: LockResult = { protection: object.status?.protection, isSettled: true };
    const flaw = flawOf((await storages.snapshotAccess(namespace, name)).password);
    let passwordInUse = flaw !== null && wasPasswordInUse(object);
    let ready = {
      type: 'Ready',
      status: 'True',
      reason: 'Accessible',
      message: object.spec.readOnly ? 'its files were listed' : 'a test file was written, read and deleted',
    };
    try {
      const survey = await this.#survey(object, users, backups, now);
      ({ identity, hanging, comparisons, isSettled: isCompared } = survey);
      // The earlier hosts of a database no longer need the storage.
      const current = storageHosts({ users: users.filter(({ kind }) => kind === 'MongoDB') });
      hostsWithoutMarker = survey.lacking.filter(
        (host) => survey.seeing.length === 0 || current.includes(host),
      );
      const marker = markerFileOf(object, identity);
      const resolve = async (folder: string): Promise<StorageTarget> => {
        const storage = await storages.resolveIn(object, folder);
        return storage.type === 'filesystem' && marker ? { ...storage, marker } : storage;
      };
      const storage = await resolve('');
      // One host that cannot reach the storage must not fail it for all.
      const rank = (host: string): number => Number(!survey.seeing.includes(host));
      const hosts = storageHosts({ users }).toSorted((a, b) => rank(a) - rank(b));
      const checked = await storages.run({ kind: 'check', storage }, hosts);
      succeededOn(checked.host, checked);
      const hostChecks = this.#hostChecks.get(uid) ?? new HostChecks(this.#deps, () => this.#wake(uid));
      this.#hostChecks.set(uid, hostChecks);
      const hasBackups = backups.length > 0;
      onHosts = await hostChecks.verdict({
        object,
        storage,
        users,
        survey,
        hasBackups,
        checkedOn: checked.host ?? '',
      });
      if (flaw !== null) passwordInUse ||= await this.#holdsSnapshots(storage, hosts);
      listings = await this.#list(object, users, backups, doubtful, resolve, now);
      const results = {
        missing: listings.flatMap((listing) => listing.missing),
        findings: listings.flatMap((listing) => listing.findings),
        unchecked: listings.flatMap((listing) => listing.unchecked),
      };
      ({ missing, findings, unchecked } = fitResults(results, backups));
      unreported = listings.flatMap((listing) => listing.unreported ?? []);
      locks = await checkProtection({ storages, object, storage, hosts, backups, now });
    } catch (failure) {
      const { code, message } = asBelayError(failure);
      if (code === 'AgentNotConnected' && keepsResult) return until;
      ready = { ...ready, status: 'False', reason: code, message };
      this.#forget(uid);
    }
    const verdict = passwordVerdict({ name, users, flaw, passwordInUse });
    if (ready.status === 'True' && verdict.failure) ready = { ...ready, status: 'False', ...verdict.failure };
    const [failures, gone] = [failuresIn(listings), new Set(missing)];
    const waiting = ['AgentNotConnected', 'SecretMissing'].includes(ready.reason);
    const unready = ready.status === 'True' ? onHosts.unready : undefined;
    const phase = unready?.phase ?? (ready.status === 'True' ? 'Ready' : waiting ? 'Pending' : 'Failed');
    const bytes = listings.reduce((sum, listing) => sum + (listing.bytes ?? Number.NaN), 0);
    const isMeasured = ready.status === 'True' && !Number.isNaN(bytes);
    const usage = isMeasured ? nextUsage(object.status?.usage, bytes, now) : object.status?.usage;
    if (unready) ready = { ...ready, status: 'False', reason: unready.reason, message: unready.message };
    const status = {
      observedGeneration: generation,
      phase,
      message: ready.message,
      conditions: [ready],
      warnings: [
        ...(hostsWithoutMarker.length === 0 || ready.reason === NOT_MOUNTED
          ? []
          : [notMountedText(hostsWithoutMarker, name, identity?.location ?? '')]),
        ...hanging.filter((message) => message !== ready.message),
        ...(missing.length === 0 ? [] : [`the files of ${missing.length} of its backups are gone`]),
        ...failures.map(
          ({ count, message }) => `${count} of its backups cannot be checked, because ${message}`,
        ),
        ...comparisons.flatMap(({ storage, place }) => (place === 'Same' ? samePlaceText(storage) : [])),
        ...sizeWarnings(backups.length),
        ...verdict.warnings,
        ...onHosts.warnings,
        ...lockWarnings(object, locks),
        ...earlierRecordWarnings(object.results?.earlierRecords),
        ...(passwordSecretOf(object) !== null && (await storages.passwordRevision(object)) === null
          ? [
              'the Secret in spec.encryption does not exist or lacks the key, so no snapshot can be taken or restored',
            ]
          : []),
      ],
      lastChecked: timeText(now),
      backups: backups.filter(({ metadata }) => !gone.has(metadata.uid)).length,
      ...(usage && { usage }),
      ...(identity && { identity }),
      ...(locks.protection && { protection: locks.protection }),
      ...(locks.failure && { protectionFailure: locks.failure }),
      ...(comparisons.length > 0 && { comparisons }),
      keepsUnsuitablePassword: passwordInUse,
      ...(hostsWithoutMarker.length > 0 && { hostsWithoutMarker }),
      ...(onHosts.failingHosts.length > 0 && { failingHosts: onHosts.failingHosts }),
      missing,
      findings,
      ...(unchecked.length > 0 && { unchecked }),
      ...(failures.length > 0 && {
        listingFailures: failures.map(({ message, folders }) => ({ message, folders })),
      }),
      ...(unreported.length > 0 && { unreported }),
    };
    await store.commit({
      fence,
      status: [{ key: keyOf(object), uid, value: withTransitionTimes(status, object.status, now) }],
    });
    const settled =
      ready.status === 'True' &&
      onHosts.warnings.length === 0 &&
      locks.isSettled &&
      isCompared &&
      unchecked.length + hostsWithoutMarker.length + hanging.length === 0 &&
      !doubtful.some((backup) => isUnfinished(backup.status ?? {}));
    const interval = this.#listings.get(uid)?.interval ?? CHECK_INTERVAL;
    return clock.now() + (settled ? interval : RETRY_INTERVAL);
  }

  /** Includes those that have not been imported, as after the loss of a control plane. */
  async #holdsSnapshots(storage: StorageTarget, hosts: readonly string[]): Promise<boolean> {
    const result = await this.#deps.storages.run({ kind: 'list', storage, snapshots: {} }, hosts, LIST_LIMIT);
    return succeeded(result).found.some(({ backups }) => backups.some(({ type }) => type === 'snapshot'));
  }

  /** Asks every host, unless they all saw the marker a moment ago. */
  async #survey(
    object: StorageObject,
    users: readonly StorageUser[],
    backups: readonly BackupObject[],
    now: Millis,
  ): Promise<ComparedSurvey> {
    const { storages, informer } = this.#deps;
    const { namespace, name, uid, generation, annotations } = object.metadata;
    const root = withoutMarker(await storages.resolve(namespace, name, ''));
    const preferred = storageHosts({ users });
    const hosts = await storages.hostsFor({ kind: 'check', storage: root }, preferred);
    const others = earlierDestinations(informer, object, users);
    const inputs = JSON.stringify([
      others.map(({ object: { metadata, status } }) => [metadata.uid, metadata.generation, status?.phase]),
      generation,
      annotations,
      hosts,
      backups.map(({ metadata }) => metadata.uid).at(0),
      users.map(backupActivity).filter(Boolean),
    ]);
    const last = this.#surveys.get(uid);
    if (last?.inputs === inputs && Math.abs(now - last.at) < CHECK_INTERVAL) return last.survey;
    this.#surveys.delete(uid);
    const own = await surveyStorage({ storages, object, root, users, backups, hosts });
    const survey = { ...own, ...(await compareStorages(storages, object, others)) };
    if (survey.wasEmptied) this.#forget(uid);
    if (survey.seeing.length === hosts.length && survey.isSettled)
      this.#surveys.set(uid, { inputs, at: now, survey });
    return survey;
  }

  async #list(
    object: StorageObject,
    users: readonly StorageUser[],
    backups: readonly BackupObject[],
    doubtful: readonly BackupObject[],
    resolve: (folder: string) => Promise<StorageTarget>,
    now: Millis,
  ): Promise<readonly FolderResult[]> {
    const { storages, informer, clock } = this.#deps;
    const { metadata } = object;
    const password = await storages.passwordRevision(object);
    const listings =
      this.#listings.get(metadata.uid) ??
      new FolderListings(clock, object.spec.type === 'SFTP' ? 1 : PARALLEL_LISTINGS, () =>
        this.#wake(metadata.uid),
      );
    this.#listings.set(metadata.uid, listings);
    const folders = Map.groupBy([...backups, ...doubtful], folderOf);
    // A deletion counts as a change when it has ended, because only then has it freed its space.
    const stored = Map.groupBy(
      backupsAmong(users).filter(({ status }) => wasCompleted(status ?? {}) || status?.state === 'Deleting'),
      folderOf,
    );
    const databases = users.filter(({ kind }) => kind === 'MongoDB');
    const requests = [...folders].map(([folder, sought]) => {
      const activity = sought[0] && backupActivity(informer.get(databaseKeyOf(sought[0])));
      const expected = sought.filter((backup) => wasCompleted(backup.status ?? {}));
      const candidates = sought.filter((backup) => !wasCompleted(backup.status ?? {}));
      const inputs = JSON.stringify([
        metadata.generation,
        metadata.annotations,
        password,
        neededFolders(folder, expected)
          .flatMap((each) => stored.get(each) ?? [])
          .map(({ metadata: { uid, annotations }, results }) => [uid, annotations, results]),
        candidates.map((backup) => (isUnfinished(backup.status ?? {}) ? now : backup.metadata.uid)),
        activity,
        this.#awaitingLastWrites(expected),
      ]);
      const list = (): Promise<Listing> =>
        resolve(folder)
          .then((storage) => this.#listFolder(object, storage, databases, expected, candidates))
          .catch((failure: unknown) => {
            // Without the folder's name, the folders that fail for one cause have one message.
            const cause = asBelayError(failure).message.replace(`/${folder}: `, ': ');
            return notListed(object, expected, `listing them failed: ${cause}`);
          });
      return [folder, { inputs, postpone: activity === IN_RESTORE, list, expected }] as const;
    });
    const latest = await listings.latest(new Map(requests), LIST_WAIT);
    return requests.map(([folder, { expected }]) =>
      resultOf(folder, latest.get(folder) ?? previousListing(object, expected), expected),
    );
  }

  /** The uids of the Backups whose database is gone, and whose range awaits a listing from after that. */
  #awaitingLastWrites(backups: readonly BackupObject[]): readonly string[] {
    const { informer } = this.#deps;
    return backups
      .filter(({ status }) => status?.lastWritesPending && informer.byUid(status.source?.uid ?? '') === null)
      .map(uidOf);
  }

  async #listFolder(
    object: StorageObject,
    storage: StorageTarget,
    databases: readonly StorageUser[],
    expected: readonly BackupObject[],
    candidates: readonly BackupObject[],
  ): Promise<Listing> {
    const { metadata } = object;
    const { storages, backupIndex, informer } = this.#deps;
    const awaited = this.#awaitingLastWrites(expected);
    const sought = [...expected, ...candidates];
    const snapshots = hasSnapshots(sought) && {
      snapshots: await storages.snapshotAccessTo(object),
      ...(await keyCopiesFor(this.#deps, expected, 'listing')),
    };
    const result = await storages
      .run(
        { kind: 'list', storage, ...snapshots },
        storageHosts({ users: databases, backups: sought }),
        LIST_LIMIT,
      )
      .catch(nullIfNoHost);
    const stored = folderIn(result);
    if (stored === null) return notListed(object, expected, NO_HOST);
    if (result?.ok && result.opened) await keepKeyCopies(this.#deps, expected, result.opened);
    const others = candidates.length === 0 ? [] : backupsAmong(backupIndex.usersOf(metadata));
    const database = sought[0] && informer.get(databaseKeyOf(sought[0]));
    const isArchiving = database?.status?.backup?.pitr === 'Running';
    const neighbours = others.filter((user) => folderOf(user) === folderOf(sought[0]));
    // The backups still count as checked, because retention may have to free the space that a repair needs.
    const cause = stored?.backups.find(({ checkFailure }) => checkFailure)?.checkFailure;
    return {
      ...(cause && { failure: `the check of their repository failed: ${cause}` }),
      checked: expected.map(uidOf),
      bytes: stored === undefined ? 0 : stored.bytes,
      ...compareWithListing(expected.map(this.#deps.archiveEnds.current), stored, { awaited, isArchiving }),
      unreported: unreportedBackups(candidates, neighbours, stored?.backups ?? []),
    };
  }
}

/** The earliest time of the next check. A changed spec, or a clock that was set back, ends the pause. */
export function pauseEnd({ metadata, status }: StorageObject, now: Millis): Millis {
  const checkedAt = timeOf(status?.lastChecked);
  if (status?.observedGeneration !== metadata.generation || checkedAt > now) return now;
  return checkedAt + Math.floor((status.backups ?? 0) / BACKUPS_PER_SECOND_OF_PAUSE) * SECOND;
}

const folderOf = (backup: BackupObject | undefined): string => backup?.status?.prefix ?? '';
/** The folders to list for these backups. A continuation is listed only while the folders of its snapshot and oplog still have them. */
const neededFolders = (folder: string, backups: readonly BackupObject[]): readonly string[] => [
  ...new Set([
    folder,
    ...backups.flatMap(({ status }) => (status?.continues ? restoreInputsOf(status).keys : [])),
  ]),
];
const uidOf = ({ metadata }: BackupObject): string => metadata.uid;

/** A change is a reason to list the database's folder: the members may have saved oplog that they can no longer report. */
export function backupActivity(database: StorageUser | null): string {
  // Another release may have stored a status of another shape.
  const conditions = Array.isArray(database?.status?.conditions) ? database.status.conditions : [];
  const reasonOf = (condition: string): string =>
    conditions.find(({ type }) => type === condition)?.reason ?? '';
  const ready = reasonOf('Ready');
  if (ready === 'Restoring' || ready === IN_RESTORE) return IN_RESTORE;
  return [reasonOf('BackupReady'), ready.startsWith('Restore') && ready, heldDeletionProgress(database)]
    .filter(Boolean)
    .join();
}

/** The end of the archive while a deletion waits for an ended range. An upload may mean that the missing files are back. */
function heldDeletionProgress(database: StorageUser | null): string | undefined {
  const { phase, problems = [], backup } = database?.kind === 'MongoDB' ? (database.status ?? {}) : {};
  const isHeld = phase === 'Deleting' && problems.some(({ code }) => code === 'ArchiveWithoutBase');
  return isHeld ? backup?.archive?.savedUntil : undefined;
}

function nullIfNoHost(failure: unknown): null {
  if (asBelayError(failure).code === 'AgentNotConnected') return null;
  throw failure;
}

/** Null if no host could list the folder, and undefined if it is empty. */
function folderIn(result: StorageResult | null): StoredBackups | null | undefined {
  if (result === null || (!result.ok && result.code === NOT_MOUNTED)) return null;
  return succeeded(result).found.find(({ prefix }) => prefix === '');
}

/** What the storage's status says, which outlasts the control plane's process. */
function previousListing(storage: StorageObject, backups: readonly BackupObject[]): Listing {
  const { lastChecked, observedGeneration } = storage.status ?? {};
  const { missing, findings, unchecked } = resultsFor(
    storage,
    backups.map(({ metadata }) => metadata),
  );
  const until =
    isUsableStorage(storage.status) && observedGeneration === storage.metadata.generation
      ? timeOf(lastChecked)
      : 0;
  const checked = backups.filter(({ status }) => timeOf(status?.finishedAt) < until).map(uidOf);
  const failure = listingFailureFor(storage, backups);
  return {
    checked: checked.filter((uid) => !unchecked.includes(uid)),
    missing,
    findings,
    ...(failure && { failure }),
  };
}

/** The database keeps its last results, and does not stop the backups of the others. */
const notListed = (storage: StorageObject, backups: readonly BackupObject[], failure: string): Listing => ({
  ...previousListing(storage, backups),
  checked: [],
  failure,
});

function resultOf(folder: string, listing: Listing, backups: readonly BackupObject[]): FolderResult {
  const [uids, checked] = [new Set(backups.map(uidOf)), new Set(listing.checked)];
  return {
    ...listing,
    folder,
    missing: listing.missing.filter((uid) => uids.has(uid)),
    findings: listing.findings.filter(({ uid }) => uids.has(uid)),
    unchecked: [...uids].filter((uid) => !checked.has(uid)),
  };
}

/** The failed listings by their cause, with the number of their backups. */
function failuresIn(
  results: readonly FolderResult[],
): readonly { readonly message: string; readonly folders: readonly string[]; readonly count: number }[] {
  const failed = results.filter(
    ({ failure, checked, unchecked }) => failure && checked.length + unchecked.length > 0,
  );
  const named = [...new Set(failed.map(({ failure }) => failure))].slice(0, MOST_CAUSES);
  const causeOf = ({ failure = '' }: Listing): string =>
    named.includes(failure) ? failure : "listing them failed, like others in the storage's warnings";
  return [...Map.groupBy(failed, causeOf)].map(([message, group]) => ({
    message,
    folders: group.map(({ folder }) => folder),
    count: group.flatMap(({ checked, unchecked }) => [...checked, ...unchecked]).length,
  }));
}
