/** Effects that start and remove the agent's job for a collection restore. */

import { BelayError } from '../../../../base/error.ts';
import { isOneCollection } from '../../../../model/kinds/restoreNames.ts';
import type { RouterAccess } from '../../../../protocol/recovery.ts';
import { views } from '../../../plan/core/interpret.ts';
import { memberHost } from '../../../plan/core/topology.ts';
import { workingRouter } from '../../../plan/lifecycle/sharding/routers.ts';
import { namesOf, requestIdOf, sourceOf } from '../../../plan/protection/collectionRestore/checks.ts';
import type { CollectionRestoreStep } from '../../../plan/protection/collectionRestore/types.ts';
import { replayTargetOf } from '../../../plan/protection/restore/source.ts';
import { command } from '../../core/commands.ts';
import type { EffectTable, Work } from '../../core/work.ts';
import { recoverySource, startRecovery } from '../restore/snapshots/preparationEffects.ts';

/** Undefined for a replica set. */
async function routerAccess({
  desired,
  state,
  reading,
  credentials,
}: Work): Promise<RouterAccess | undefined> {
  if (desired.sharded === null) return undefined;
  const router = workingRouter(views(state, reading));
  const address = router && memberHost(router.member);
  if (address === null) throw new BelayError('NoAnswer', 'no router is available');
  return { address, as: await credentials.login(state.uid, 'backup') };
}

export const COLLECTION_RESTORE_EFFECTS: EffectTable<CollectionRestoreStep> = {
  restoreCollection: (work, { member, request }) =>
    startRecovery(work, member, requestIdOf(request.uid), async () => {
      const names = namesOf(request);
      const router = await routerAccess(work);
      if (request.replaced !== undefined) {
        const { action, by } = request.replaced;
        return {
          kind: 'replaced',
          action,
          by: requestIdOf(by),
          from: names.from,
          ...(router && { cluster: { router } }),
        };
      }
      const source = sourceOf(request);
      if (source === null) throw new BelayError('StorageNotFound', 'the backup is no longer available');
      const [own, ...shards] = source.replicaSets.toSorted(
        (a, b) => (a.shardIndex ?? -1) - (b.shardIndex ?? -1),
      );
      const cluster = router && {
        router,
        shards: await Promise.all(shards.map((set) => recoverySource(work, source, set))),
      };
      return {
        ...(isOneCollection(names)
          ? { kind: 'collection', from: names.from[0] ?? '' }
          : { kind: 'collections', from: names.from }),
        source: await recoverySource(work, source, own),
        ...replayTargetOf(source, request, views(work.state, work.reading)),
        to: names.to,
        ...(request.replaces && { replace: { keepsExpiry: !request.pauseExpiry } }),
        ...(cluster && { cluster }),
      };
    }),
  removeCollectionJob: async (work, { member, requestId }) => {
    const router = await routerAccess(work);
    return command(work, member, { kind: 'cancelRecovery', requestId, ...(router && { router }) });
  },
};
