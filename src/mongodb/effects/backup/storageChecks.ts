/** Checks that a BackupStorage is writable and still holds its backups: when it changes, after a backup, and periodically. */
import { asBelayError } from '../../../base/error.ts';
import { MINUTE, type Millis, SECOND } from '../../../base/units.ts';
import { keyOf } from '../../../engine/informer.ts';
import type { Reconciler } from '../../../engine/provider.ts';
import { withTransitionTimes } from '../../../engine/status.ts';
import type { StoredObject } from '../../../engine/store.ts';
import type { MongoDBStatus } from '../../../model/index.ts';
import { timeText, wasCompleted } from '../../plan/backup/catalog.ts';
import { backupStatusOf } from './objects.ts';
import type { ReconcilerDeps } from './observe.ts';
import { dedicatedHostsOf, storageStatusOf, succeeded } from './storages.ts';

const CHECK_INTERVAL: Millis = 10 * MINUTE;
const RETRY_INTERVAL: Millis = 15 * SECOND;
const LIST_LIMIT: Millis = 5 * MINUTE;

/** The last listing of one database's folder. */
interface Listing {
  readonly inputs: string;
  readonly at: Millis;
  readonly missing: readonly string[];
}

export class StorageChecks implements Reconciler {
  readonly kind = 'BackupStorage';
  readonly #deps: ReconcilerDeps;
  /** By storage uid and folder, so that one database's backup does not cause all folders to be listed. */
  readonly #listings = new Map<string, ReadonlyMap<string, Listing>>();

  constructor(deps: ReconcilerDeps) {
    this.#deps = deps;
  }

  drop(belongs: (uid: string) => boolean): void {
    for (const uid of this.#listings.keys()) if (belongs(uid)) this.#listings.delete(uid);
  }

  async reconcile(uid: string): Promise<Millis | null> {
    const { informer, store, clock, backupIndex, storages, fenceOf } = this.#deps;
    const object = informer.byUid(uid);
    const fence = fenceOf(uid);
    if (object === null || fence === null) {
      this.#listings.delete(uid);
      return null;
    }
    const { namespace, name, generation } = object.metadata;
    const now = clock.now();
    const users = backupIndex.usersOf(object.metadata);
    const backups = users.filter(
      (user) =>
        user.kind === 'Backup' &&
        user.metadata.deletionTimestamp === null &&
        wasCompleted(backupStatusOf(user)),
    );
    let { missing = [] } = storageStatusOf(object);
    let ready = {
      type: 'Ready',
      status: 'True',
      reason: 'Accessible',
      message: 'a test file was written, read and deleted',
    };
    try {
      succeeded(
        await storages.run(
          { kind: 'check', storage: await storages.resolve(namespace, name, '') },
          hostsOf(users),
        ),
      );
      missing = await this.#findMissing(object, backups, now);
    } catch (failure) {
      const { code, message } = asBelayError(failure);
      ready = { ...ready, status: 'False', reason: code, message };
      this.#listings.delete(uid);
    }
    const waiting = ['AgentNotConnected', 'SecretMissing'].includes(ready.reason);
    const status = {
      observedGeneration: generation,
      phase: ready.status === 'True' ? 'Ready' : waiting ? 'Pending' : 'Failed',
      message: ready.message,
      conditions: [ready],
      warnings: missing.length === 0 ? [] : [`the files of ${missing.length} of its backups are gone`],
      lastChecked: timeText(now),
      backups: backups.filter(({ metadata }) => !missing.includes(metadata.uid)).length,
      missing,
    };
    await store.commit({
      fence,
      status: [{ key: keyOf(object), uid, value: withTransitionTimes(status, object.status, now) }],
    });
    return clock.now() + (ready.status === 'True' ? CHECK_INTERVAL : RETRY_INTERVAL);
  }

  async #findMissing(
    { metadata }: StoredObject,
    backups: readonly StoredObject[],
    now: Millis,
  ): Promise<readonly string[]> {
    const { storages, backupIndex } = this.#deps;
    const dedicated = dedicatedHostsOf(backupIndex.usersOf(metadata));
    const listings = new Map<string, Listing>();
    for (const [folder, expected] of Map.groupBy(backups, (backup) => backupStatusOf(backup).prefix ?? '')) {
      const inputs = JSON.stringify([
        metadata.generation,
        metadata.annotations,
        expected.map((backup) => backup.metadata.uid),
      ]);
      let listing = this.#listings.get(metadata.uid)?.get(folder);
      if (listing?.inputs !== inputs || Math.abs(now - listing.at) >= CHECK_INTERVAL) {
        const storage = await storages.resolve(metadata.namespace, metadata.name, folder);
        const { found } = succeeded(
          await storages.run({ kind: 'list', storage }, [...hostsOf(expected), ...dedicated], LIST_LIMIT),
        );
        const present = new Set(found.find(({ prefix }) => prefix === '')?.backups.map(({ name }) => name));
        const gone = expected.filter((backup) => !present.has(backupStatusOf(backup).pbmName ?? ''));
        listing = { inputs, at: now, missing: gone.map((backup) => backup.metadata.uid) };
      }
      listings.set(folder, listing);
    }
    this.#listings.set(metadata.uid, listings);
    return [...listings.values()].flatMap(({ missing }) => missing);
  }
}

function hostsOf(users: readonly StoredObject[]): readonly string[] {
  const hosts = users.flatMap((user) =>
    user.kind === 'Backup'
      ? (backupStatusOf(user).source?.hosts ?? [])
      : ((user.status as MongoDBStatus | null)?.members ?? []).flatMap(({ role, hostName }) =>
          role === 'router' ? [] : (hostName ?? []),
        ),
  );
  return [...new Set(hosts)];
}
