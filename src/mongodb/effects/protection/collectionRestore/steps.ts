/** Effects that start and remove the agent's job for a collection restore. */
import { BelayError } from '../../../../base/error.ts';
import { requestIdOf, sourceOf } from '../../../plan/protection/collectionRestore/checks.ts';
import type { CollectionRestoreStep } from '../../../plan/protection/collectionRestore/types.ts';
import { command } from '../../core/commands.ts';
import type { EffectTable } from '../../core/work.ts';
import { recoverySource } from '../restore/preparationEffects.ts';

export const COLLECTION_RESTORE_EFFECTS: EffectTable<CollectionRestoreStep> = {
  restoreCollection: async (work, { member, request }) => {
    const { uid, time, namespaces, restoreAs } = request;
    try {
      const source = sourceOf(request);
      if (source === null) throw new BelayError('StorageNotFound', 'the backup is no longer available');
      const job = {
        kind: 'collection',
        source: await recoverySource(work, source),
        ...(time !== null && { time }),
        from: namespaces[0] ?? '',
        to: restoreAs,
      } as const;
      return await command(work, member, { kind: 'startRecovery', requestId: requestIdOf(uid), job });
    } catch (failure) {
      if (!(failure instanceof BelayError && ['SecretMissing', 'StorageNotFound'].includes(failure.code)))
        throw failure;
      return { outcome: { kind: 'failed', code: failure.code, message: failure.message, retry: 'never' } };
    }
  },
  removeCollectionJob: (work, { member, requestId }) =>
    command(work, member, { kind: 'cancelRecovery', requestId }),
};
