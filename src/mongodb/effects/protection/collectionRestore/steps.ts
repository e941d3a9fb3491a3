/** Effects that start and remove the agent's job for a collection restore, and set the TTLs that it has left out. */

import { BelayError } from '../../../../base/error.ts';
import { isOneCollection, isWholeDatabase } from '../../../../model/kinds/restoreNames.ts';
import { type RouterAccess, ttlProgress, type UserRules } from '../../../../protocol/recovery.ts';
import { views } from '../../../plan/core/interpret.ts';
import { memberHost } from '../../../plan/core/topology.ts';
import { workingRouter } from '../../../plan/lifecycle/sharding/routers.ts';
import { namesOf, requestIdOf, sourceOf } from '../../../plan/protection/collectionRestore/checks.ts';
import { userRulesOf } from '../../../plan/protection/collectionRestore/omissions.ts';
import type {
  CollectionRequest,
  CollectionRestoreStep,
  SetTtlsStep,
} from '../../../plan/protection/collectionRestore/types.ts';
import { replayTargetOf } from '../../../plan/protection/restore/source.ts';
import type { RestoreSource } from '../../../plan/protection/restore/types.ts';
import { command, outcomeOf, run } from '../../core/commands.ts';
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

function userRules(work: Work, request: CollectionRequest, { namespace, name }: RestoreSource): UserRules {
  const backup = work.informer.get({ kind: 'Backup', namespace, name });
  return userRulesOf(
    { ...work, observed: work.reading },
    request,
    backup?.status?.source?.managedUsers ?? [],
  );
}

export const COLLECTION_RESTORE_EFFECTS: EffectTable<CollectionRestoreStep | SetTtlsStep> = {
  setTtls: async (work, { via, restore, operation }) => {
    const router = await routerAccess(work);
    const reply = await run(work, via, { kind: 'setTtls', restore, operation, ...(router && { router }) });
    return {
      outcome: outcomeOf(reply, reply.kind === 'done' ? { ttls: ttlProgress.parse(reply.result) } : {}),
    };
  },
  restoreCollection: (work, { member, request }) =>
    startRecovery(work, member, requestIdOf(request.uid), async () => {
      const names = namesOf(request);
      const router = await routerAccess(work);
      const checks = request.skipChecks && { skipChecks: true };
      const choices = {
        ...checks,
        ...(request.previousData === 'Discard' && { discards: true }),
      };
      if (request.replaced !== undefined) {
        const { action, by } = request.replaced;
        if (request.revert)
          return { kind: 'reverted', action, by: requestIdOf(by), namespaces: names.from, ...checks };
        return {
          kind: 'replaced',
          action,
          by: requestIdOf(by),
          restore: request.name,
          from: names.from,
          ...choices,
          ...(router && { cluster: { router } }),
        };
      }
      const source = sourceOf(request);
      if (source === null) throw new BelayError('StorageNotFound', 'the backup is no longer available');
      const [own, ...shards] = source.replicaSets.toSorted(
        (a, b) => (a.shardIndex ?? -1) - (b.shardIndex ?? -1),
      );
      const target = { source: await recoverySource(work, source, own), ...replayTargetOf(request) };
      if (request.revert)
        return { kind: 'revert', ...target, ...checks, namespaces: names.from, revert: request.revert };
      const cluster = router && {
        router,
        shards: await Promise.all(shards.map((set) => recoverySource(work, source, set))),
      };
      return {
        ...(isOneCollection(names)
          ? { kind: 'collection', from: names.from[0] ?? '' }
          : { kind: 'collections', from: names.from }),
        ...target,
        to: names.to,
        ...choices,
        restore: request.name,
        ...(names.from.some(isWholeDatabase) && { users: userRules(work, request, source) }),
        ...(request.replaces
          ? { replace: { keepsExpiry: !request.pauseExpiry } }
          : { keepsExpiry: !request.pauseExpiry }),
        ...(cluster && { cluster }),
      };
    }),
  removeCollectionJob: async (work, { member, requestId }) => {
    const router = await routerAccess(work);
    return command(work, member, { kind: 'cancelRecovery', requestId, ...(router && { router }) });
  },
};
