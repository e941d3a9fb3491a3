/**
 * S9: No effect of an older lease epoch follows one of a newer epoch.
 *
 * This holds for each host and for the store. A command in flight may be overtaken by the new holder's command to
 * another host.
 */
import type { Fence } from '../../../src/engine/store.ts';
import type { Machine } from '../machine.ts';
import type { Checker } from '../runContext.ts';

export const epochs: Checker = ({ sim }) => {
  const newest = new Map<string, number>();
  const land = (where: string, what: string, { lease, epoch }: Fence): void => {
    const key = `${where} ${lease}`;
    const known = newest.get(key) ?? 0;
    if (epoch < known)
      sim.trace.fail('S9', `${what} of epoch ${epoch} lands at ${where} after epoch ${known}`);
    newest.set(key, Math.max(known, epoch));
  };
  return {
    effect: (machine: Machine, effect) => {
      if ('fence' in effect) land(machine.name, effect.kind, effect.fence);
    },
    committed: (plane, batch) => {
      if (batch.fence === undefined) return;
      land('the store', `a write of ${plane}`, batch.fence);
      const lease = sim.installation.disk.leases.get(batch.fence.lease);
      if (lease !== undefined && batch.fence.epoch < lease.epoch)
        sim.trace.fail(
          'S9',
          `${plane} writes under epoch ${batch.fence.epoch}, the lease is at ${lease.epoch}`,
        );
    },
  };
};
