/** Effects that start and remove the agent's job for a proof. */
import { maxDownloadOf } from '../../../../model/kinds/proof.ts';
import type { ProofStep } from '../../../plan/protection/proof/types.ts';
import { command } from '../../core/commands.ts';
import type { EffectTable } from '../../core/work.ts';
import { recoverySource, startRecovery } from '../restore/snapshots/preparationEffects.ts';

export const PROOF_EFFECTS: EffectTable<ProofStep> = {
  startProof: (work, { member, proof: { requestId, target, wholeOplog, verdicts }, source }) =>
    startRecovery(work, member, requestId, async () => ({
      kind: 'proof',
      source: await recoverySource(work, source, source.replicaSets[verdicts.length]),
      ...(target && { time: target.time }),
      ...(target?.increment !== undefined && { increment: target.increment }),
      ...(wholeOplog && { wholeOplog }),
      maxBytes: maxDownloadOf(work.desired.backup?.proof),
    })),
  removeProofJob: (work, { member, requestId }) =>
    command(work, member, { kind: 'cancelRecovery', requestId }),
};
