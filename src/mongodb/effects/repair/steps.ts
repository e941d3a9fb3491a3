import { termEnds } from '../../../protocol/fork.ts';
import type { RepairStep } from '../../plan/repair/types.ts';
import { command, run, runAs } from '../core/commands.ts';
import { nextCertificate, publishWithData } from '../core/memberConfigs.ts';
import { done, type EffectTable, failed, member, notPlaced } from '../core/work.ts';

export const REPAIR_EFFECTS: EffectTable<RepairStep> = {
  killProcess: (work, { member: name, pid, sick }) =>
    command(work, name, { kind: 'killProcess', pid, ...(sick && { evenIfResponding: true }) }),
  renewCertificate: async (work, { member: name, restart }) => {
    const target = member(work, name);
    if (target.activated === null) throw notPlaced(name);
    const { certificate, settings, assigned } = await nextCertificate(work, target);
    const { mutualTls: _, ...files } = settings;
    const reply = await runAs(work, name, 'clusterAdmin', { kind: 'installCertificate', restart, ...files });
    // Repeating the command is harmless, and the number of failures decides on a restart.
    if (reply.kind !== 'done')
      return {
        outcome: { kind: 'failed', code: 'CertificateNotTaken', message: reply.message, retry: 'later' },
      };
    await work.credentials.promote(work.state.uid, name, certificate);
    return done({ activated: { ...target.activated, certificate: assigned } });
  },
  // Every result but success counts as a failure, so that the attempts are bounded.
  findFork: async (work, { member: name, term }) => {
    const reply = await run(work, name, { kind: 'findFork', term });
    return reply.kind === 'done'
      ? done({ ends: termEnds.parse(reply.result['ends']) })
      : failed('ForkNotFound', reply.message);
  },
  withholdData: (work, { member: name, ...what }) => command(work, name, what),
  serveData: (work, { member: name, ...what }) => command(work, name, what),
  resetData: publishWithData,
};
