/** The hosts that are known to reach a storage. */
import type { StoredObject } from '../../../engine/store.ts';
import type { MongoDBStatus } from '../../../model/index.ts';
import { backupStatusOf, databaseKeyOf } from './objects.ts';
import { dedicatedHostsOf } from './storages.ts';

/** Of a Backup, the hosts at its time; of a database, the current ones. */
export function hostsOf(users: readonly StoredObject[]): readonly string[] {
  const hosts = users.flatMap((user) =>
    user.kind === 'Backup'
      ? (backupStatusOf(user).source?.hosts ?? [])
      : ((user.status as MongoDBStatus | null)?.members ?? []).flatMap(({ role, hostName }) =>
          role === 'router' ? [] : (hostName ?? []),
        ),
  );
  return [...new Set(hosts)];
}

/** For backups in one folder. Their database may have moved to other hosts since. `users` are those of the storage. */
export function hostsOfFolder(
  backups: readonly StoredObject[],
  users: readonly StoredObject[],
): readonly string[] {
  const key = backups[0] && databaseKeyOf(backups[0]);
  const database = users.filter(
    ({ kind, metadata }) =>
      kind === key?.kind && metadata.namespace === key.namespace && metadata.name === key.name,
  );
  return [...hostsOf([...backups, ...database]), ...dedicatedHostsOf(users)];
}
