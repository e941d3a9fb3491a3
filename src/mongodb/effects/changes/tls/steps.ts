import type { TlsStep } from '../../../plan/changes/tls/types.ts';
import { outcomeOf } from '../../core/commands.ts';
import { publish, takeCertificate } from '../../core/memberConfigs.ts';
import type { EffectTable } from '../../core/work.ts';

export const TLS_EFFECTS: EffectTable<TlsStep> = {
  rotateCertificate: async (work, { member, configVersion }) => {
    // Published first, so that the certificate survives a restart.
    const published = await publish(work, member, configVersion, { certificatesOnline: true });
    const reply = await takeCertificate(work, member, configVersion);
    if (reply.kind === 'done') return published;
    const outcome = outcomeOf(reply);
    if (outcome.kind !== 'failed' || outcome.retry === 'later') return { outcome };
    // This code makes the rollout fall back to a restart.
    return { outcome: { ...outcome, code: 'CertificateNotTaken', retry: 'later' } };
  },
};
