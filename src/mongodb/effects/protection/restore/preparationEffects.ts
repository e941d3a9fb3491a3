/** Effects that start and remove the agents' jobs for a snapshot restore. */

import { BelayError, check } from '../../../../base/error.ts';
import { JOURNAL_COMPRESSOR } from '../../../../model/serverOptions.ts';
import type { RecoveryJob, RecoverySource } from '../../../../protocol/recovery.ts';
import { preparedDirectory } from '../../../plan/protection/restore/preparation.ts';
import type { PreparationStep, RestoreSource } from '../../../plan/protection/restore/types.ts';
import { command } from '../../core/commands.ts';
import type { EffectTable, Work } from '../../core/work.ts';

/** Recovery reads the snapshot's journal. Once it has ended, a member may use another compressor. */
const journalOption = ({ settings }: RestoreSource): Readonly<Record<string, string>> =>
  settings === undefined
    ? {}
    : { [JOURNAL_COMPRESSOR]: String(settings.replicaSets[0]?.options[JOURNAL_COMPRESSOR] ?? 'snappy') };

/** Throws StorageNotFound or SecretMissing. */
export async function recoverySource({ storages }: Work, source: RestoreSource): Promise<RecoverySource> {
  const {
    namespace,
    storage,
    prefix,
    snapshot,
    restoreTo,
    replicaSets: [set],
  } = source;
  check(snapshot !== undefined && set !== undefined, 'restore', 'a recovery job needs a snapshot');
  return {
    ...(await storages.resolveRepository(namespace, storage, prefix)),
    snapshot: snapshot.id,
    replicaSet: set.name,
    restoreTo,
    ...(set.fileLayout && { fileLayout: { ...set.fileLayout, ...journalOption(source) } }),
  };
}

async function jobOf(work: Work): Promise<RecoveryJob> {
  const preparation = work.state.restore?.preparation;
  check(preparation?.request.source != null, 'restore', 'this step needs a preparation');
  const { request, config, epoch, startedAt, checkOnly } = preparation;
  const recovery = {
    source: await recoverySource(work, preparation.request.source),
    ...(request.time === null ? {} : { time: request.time }),
    ...(request.skipChecks && { skipChecks: true }),
  };
  if (checkOnly) return { kind: 'check', ...recovery };
  const seed = { config, term: epoch, at: startedAt };
  return { kind: 'directory', ...recovery, directory: preparedDirectory(preparation), seed };
}

export const PREPARATION_EFFECTS: EffectTable<PreparationStep> = {
  prepareData: async (work, { member, requestId }) => {
    try {
      return await command(work, member, { kind: 'startRecovery', requestId, job: await jobOf(work) });
    } catch (failure) {
      if (!(failure instanceof BelayError && ['SecretMissing', 'StorageNotFound'].includes(failure.code)))
        throw failure;
      return { outcome: { kind: 'failed', code: failure.code, message: failure.message, retry: 'never' } };
    }
  },
  cancelPreparation: (work, { member, requestId }) =>
    command(work, member, { kind: 'cancelRecovery', requestId }),
};
