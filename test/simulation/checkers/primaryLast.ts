/**
 * S3: A primary steps down before it is stopped. There is no allowance for stale reports, because the agent checks
 * again.
 */

import { mongodOf, partOf, quorumOf } from '../groundTruth.ts';
import { type Checker, isStopAllowed } from '../runContext.ts';

export const primaryLast: Checker = (ctx) => ({
  effect: (machine, effect) => {
    if (effect.kind !== 'stop' || effect.record?.owner == null) return;
    const mongod = mongodOf(effect.run);
    const set = partOf(effect.record.owner);
    if (mongod === null || !mongod.writable || isStopAllowed(ctx, set)) return;
    const { sim } = ctx;
    if ((quorumOf(sim, set)?.voters.length ?? 1) < 2) return;
    sim.trace.fail('S3', `${machine.name} stops ${mongod.host}, the primary, for ${effect.why}`);
  },
});
