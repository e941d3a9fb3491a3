import { UNKNOWN } from '../../../protocol/restoreCause.ts';
import { recoveryOf } from '../../plan/core/agentJob.ts';
import { views } from '../../plan/core/interpret.ts';
import { memberHost } from '../../plan/core/topology.ts';
import { backupsOf } from '../../plan/protection/backup/catalog/backups.ts';
import { filesNameOf, sourceOf } from '../../plan/protection/restore/source.ts';
import type { SeedingStep } from '../../plan/seeding/types.ts';
import { command, outcomeOf, run } from '../core/commands.ts';
import type { Effect } from '../core/effect.ts';
import { publishWithData } from '../core/memberConfigs.ts';
import { type EffectTable, member, type Work } from '../core/work.ts';
import { markDamaged } from '../protection/backup/catalog/restoreMarks.ts';
import { recoverySource, startRecovery } from '../protection/restore/snapshots/preparationEffects.ts';

async function download(work: Work, name: string, requestId: string): Promise<Effect> {
  const { desired, state, reading: observed, clock } = work;
  const target = member(work, name);
  const key = { namespace: desired.namespace, name: target.initialSync?.backup ?? '' };
  const backups = backupsOf({ desired, state, observed, now: clock.now(), all: views(state, observed) });
  const source = sourceOf(key, backups.find((backup) => backup.name === key.name) ?? null);
  if ('unavailable' in source)
    return { outcome: { kind: 'failed', code: 'Refused', message: source.unavailable, retry: 'never' } };
  const set = source.replicaSets.find((each) => each.name === target.replicaSet);
  const peers = state.members.filter((each) => each.replicaSet === target.replicaSet && each !== target);
  return startRecovery(work, name, requestId, async () => ({
    kind: 'seed',
    source: await recoverySource(work, source, set),
    name: filesNameOf(source),
    directory: target.seed?.directory ?? 0,
    self: memberHost(target) ?? '',
    peers: peers.flatMap((peer) => memberHost(peer) ?? []),
    onlyIfFaster: desired.initialSync !== 'Snapshot',
  }));
}

/** The agent then forgets the job, so the damage that it has found is recorded first. */
async function cancelDownload(work: Work, name: string, requestId: string): Promise<Effect> {
  const { store, desired, state, reading, clock } = work;
  const view = views(state, reading).find((each) => each.member.name === name);
  const report = recoveryOf(view, requestId);
  const { method, backup } = view?.member.initialSync ?? {};
  if (report?.state === 'failed' && method === 'Logical' && backup !== undefined) {
    const key = { kind: 'Backup', namespace: desired.namespace, name: backup } as const;
    await markDamaged(
      store,
      key,
      report.cause ?? UNKNOWN,
      `seeding ${name} failed: ${report.message}`,
      clock.now(),
    );
  }
  return command(work, name, { kind: 'cancelRecovery', requestId });
}

export const SEEDING_EFFECTS: EffectTable<SeedingStep> = {
  downloadSnapshot: (work, step) => download(work, step.member, step.requestId),
  cancelDownload: (work, step) => cancelDownload(work, step.member, step.requestId),
  startOnSnapshot: publishWithData,
  discardSeed: publishWithData,
  markOplog: async (work, step) => {
    const reply = await run(work, step.member, { kind: 'markOplog', primary: step.primary });
    return { outcome: outcomeOf(reply, reply.kind === 'done' ? { mark: String(reply.result['mark']) } : {}) };
  },
  confirmSeed: (work, step) => command(work, step.member, { kind: 'awaitMark', mark: step.mark }),
};
