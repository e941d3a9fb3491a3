/**
 * Reconciles MongoDBUsers whose MongoDB does not exist: reports that, and lets them be deleted. Other users are
 * reconciled with their cluster, which is only requeued here.
 */

import type { Clock } from '../../../../base/clock.ts';
import { equalValues } from '../../../../base/equal.ts';
import type { Millis } from '../../../../base/units.ts';
import type { EngineParts } from '../../../../engine/engine.ts';
import { keyOf } from '../../../../engine/informer.ts';
import type { Reconciler } from '../../../../engine/provider.ts';
import { withTransitionTimes } from '../../../../engine/status.ts';
import type { Store } from '../../../../engine/store.ts';
import { isWatched, watchedText } from '../../../../model/kinds/watch.ts';
import { LEFT_ANNOTATION, USER_FINALIZER } from '../../core/names.ts';
import { databaseKeyOf } from '../../protection/backup/catalog/objects.ts';
import { leftBehind, type UserSecrets } from './userObjects.ts';
import { userPhaseStatus } from './userStatus.ts';

export function orphanedUsers(
  deps: { readonly store: Store; readonly clock: Clock; readonly userSecrets: UserSecrets },
  { informer, leases, wake }: EngineParts,
): Reconciler {
  const reconcile = async (uid: string): Promise<Millis | null> => {
    const user = informer.byUid(uid, 'MongoDBUser');
    const fence = leases.fence(uid);
    if (user === null || fence === null) return null;
    const cluster = informer.get(databaseKeyOf(user)) ?? (await deps.store.get(databaseKeyOf(user)));
    if (cluster !== null && !isWatched(cluster)) {
      wake('MongoDB', cluster.metadata.uid);
      return null;
    }
    const key = keyOf(user);
    if (user.metadata.deletionTimestamp !== null) {
      const rows = await deps.userSecrets.ownedRows(user);
      const releases = [{ key, uid, finalizer: USER_FINALIZER }];
      await deps.store.commit({ fence, releases, secretPrefixesToDelete: rows });
      return null;
    }
    const { namespace, name } = databaseKeyOf(user);
    const missing = `MongoDB ${namespace}/${name} does not exist; the user will be created once it does`;
    const message = cluster === null ? missing : watchedText(namespace, name);
    const cause =
      LEFT_ANNOTATION in user.metadata.annotations
        ? leftBehind(user)
        : { reason: 'ClusterNotFound', message };
    const drafted = userPhaseStatus(user, { phase: 'Pending', ...cause });
    const value = withTransitionTimes(drafted, user.status, deps.clock.now());
    if (!equalValues(value, user.status)) await deps.store.commit({ fence, status: [{ key, uid, value }] });
    return null;
  };
  return { kind: 'MongoDBUser', reconcile, drop: () => {} };
}
