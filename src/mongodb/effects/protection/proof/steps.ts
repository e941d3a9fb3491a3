/** Effects that start and remove the agent's job for a proof. */
import { valueOr } from '../../../../base/result.ts';
import { DEFAULT_MAX_DOWNLOAD } from '../../../../model/kinds/proof.ts';
import { parseBytes } from '../../../../model/schema/quantity.ts';
import type { ProofStep } from '../../../plan/protection/proof/types.ts';
import { command } from '../../core/commands.ts';
import type { EffectTable } from '../../core/work.ts';
import { recoverySource, startRecovery } from '../restore/snapshots/preparationEffects.ts';

export const PROOF_EFFECTS: EffectTable<ProofStep> = {
  startProof: (work, { member, proof: { requestId, target, verdicts }, source }) =>
    startRecovery(work, member, requestId, async () => ({
      kind: 'proof',
      source: await recoverySource(work, source, source.replicaSets[verdicts.length]),
      ...(target && { time: target.time }),
      ...(target?.increment !== undefined && { increment: target.increment }),
      maxBytes: valueOr(parseBytes(work.desired.backup?.proof?.maxDownload ?? DEFAULT_MAX_DOWNLOAD), 0),
    })),
  removeProofJob: (work, { member, requestId }) =>
    command(work, member, { kind: 'cancelRecovery', requestId }),
};
