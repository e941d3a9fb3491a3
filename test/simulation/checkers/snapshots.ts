/**
 * SNAPSHOT: A member under `fsyncLock` gets no command that would block there, and no planned restart takes the majority
 * away beside it. In the end no member is locked, and every successful snapshot is in the storage.
 */
import type { Backup } from '../../../src/model/kinds/backup.ts';
import { membersOf, mongodOf, objectsOf, partOf, quorumOf } from '../groundTruth.ts';
import { type Checker, isStopAllowed } from '../runContext.ts';

const BLOCKING: ReadonlySet<string> = new Set(['applySettings', 'resizeOplog', 'switchover']);

export const snapshots: Checker = (ctx) => {
  const { sim } = ctx;
  const fail = (why: string): void => sim.trace.fail('SNAPSHOT', why);
  return {
    effect: (machine, effect) => {
      if (effect.kind === 'run' && BLOCKING.has(effect.command.kind)) {
        const mongod = mongodOf(machine.runs.get(effect.serviceId));
        if (mongod?.fsyncLocked) fail(`${mongod.host} gets ${effect.command.kind} under fsyncLock`);
      }
      if (effect.kind !== 'stop' || effect.why !== 'restart' || effect.record?.owner == null) return;
      const set = partOf(effect.record.owner);
      const locked = membersOf(sim, set).find(({ mongod }) => mongod?.fsyncLocked)?.mongod?.host;
      const { host } = effect.run.process;
      if (locked === undefined || isStopAllowed(ctx, set)) return;
      const { voters = [], healthy = [], needed = 0 } = quorumOf(sim, set) ?? {};
      if (healthy.includes(host) && voters.filter((one) => one !== host && one !== locked).length < needed)
        fail(`${host} is restarted while ${locked} is under fsyncLock`);
    },
    end: () => {
      for (const { fsyncLocked, host } of sim.listening.values())
        if (fsyncLocked) fail(`${host} is still under fsyncLock`);
      const stored = [...(sim.storage?.snapshots.values() ?? [])];
      for (const { metadata, status } of objectsOf(sim, 'Backup')) {
        const { state, pbmName = '' } = (status as Backup['status']) ?? {};
        if (state === 'Succeeded' && !stored.some((directory) => directory.has(pbmName)))
          fail(`${metadata.name} is reported as Succeeded, but is not in the storage`);
      }
    },
  };
};
