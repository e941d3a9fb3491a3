/** Adds the BackupStorage and Backup reconcilers, and routes changes to the objects they affect. */
import { equalValues } from '../../../../base/equal.ts';
import type { Engine } from '../../../../engine/engine.ts';
import { needsReconcile, type ObjectChanged } from '../../../../engine/informer.ts';
import type { StoredObject } from '../../../../engine/store.ts';
import { isUnfinished } from '../../../plan/protection/backup/catalog.ts';
import { detachedBackups } from './detachedBackups.ts';
import { backupStatusOf, databaseKeyOf, storageNamesOf } from './objects.ts';
import type { ReconcilerDeps } from './observe.ts';
import { backupActivity, StorageChecks } from './storageChecks.ts';
import { hostsOf, storageHosts } from './storageHosts.ts';
import { identityOf, keySecretsOf, passwordSecretOf, storageStatusOf } from './storages.ts';

export interface BackupEvents {
  secretChanged(name: string): void;
  hostChanged(host: string): void;
}

export function addBackupReconcilers(engine: Engine, deps: ReconcilerDeps): BackupEvents {
  const { informer, backupIndex, agents } = deps;
  const connected = new Set<string>();
  const storages = new Map<string, StoredObject>();
  const wake = (object: StoredObject | null): void => {
    if (object !== null) engine.wake(object.kind, object.metadata.uid);
  };
  const recheck = (matches: (storage: StoredObject) => boolean): void =>
    [...storages.values()].filter(matches).forEach(wake);

  function storageChanged({ before, after }: ObjectChanged, storage: StoredObject): void {
    if (after === null) storages.delete(storage.metadata.uid);
    else storages.set(storage.metadata.uid, after);
    const same = (['missing', 'findings'] as const).every((field) =>
      equalValues(before && storageStatusOf(before)[field], after && storageStatusOf(after)[field]),
    );
    for (const user of backupIndex.usersOf(storage.metadata)) {
      if (user.kind === 'Backup') wake(informer.get(databaseKeyOf(user)));
      if (user.kind === 'MongoDB' || !same) wake(user);
    }
  }

  function backupChanged(change: ObjectChanged, backup: StoredObject): void {
    const { namespace } = backup.metadata;
    const status = backupStatusOf(backup);
    if (needsReconcile(change)) wake(informer.get(databaseKeyOf(backup)));
    if (change.before === null)
      recheck(
        (storage) =>
          storage.metadata.namespace === namespace &&
          (storageStatusOf(storage).phase !== 'Ready' || !identityOf(storage)?.confirmed),
      );
    if (
      isUnfinished(status) ||
      (change.before !== null && backupStatusOf(change.before).state === status.state)
    )
      return;
    wake(backup);
    wake(informer.get({ kind: 'BackupStorage', namespace, name: status.storage ?? '' }));
  }

  engine.add(new StorageChecks(deps));
  engine.add(detachedBackups(deps));
  informer.onChange((change) => {
    const object = change.after ?? change.before;
    if (object?.kind === 'BackupStorage') storageChanged(change, object);
    if (object?.kind === 'Backup') backupChanged(change, object);
    if (object?.kind === 'Restore' && needsReconcile(change)) wake(informer.get(databaseKeyOf(object)));
    if (object?.kind === 'MongoDB')
      for (const name of storageNamesOf(object))
        if (useOf(change.before) !== useOf(change.after))
          wake(informer.get({ kind: 'BackupStorage', namespace: object.metadata.namespace, name }));
    if (object?.kind === 'MongoDB' && change.after === null)
      backupIndex.backupsNaming(object.metadata).forEach(wake);
  });
  return {
    secretChanged: (name) =>
      recheck((storage) =>
        [...keySecretsOf(storage), passwordSecretOf(storage)].some((secret) => secret?.startsWith(name)),
      ),
    hostChanged: (host) => {
      const isConnected = agents.host(host)?.connected === true;
      // An agent that connects may have been upgraded, or its host may have gained or lost a mount.
      const arrived = isConnected && !connected.has(host);
      if (isConnected) connected.add(host);
      else connected.delete(host);
      recheck((storage) => {
        const { phase } = storageStatusOf(storage);
        if (!arrived) return phase === 'Pending';
        return (
          phase !== 'Ready' || storageHosts({ users: backupIndex.usersOf(storage.metadata) }).includes(host)
        );
      });
    },
  };
}

const useOf = (database: StoredObject | null): string =>
  `${backupActivity(database)} ${database === null ? '' : hostsOf(database).join()}`;
