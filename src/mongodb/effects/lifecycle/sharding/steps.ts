import type { ShardingStep } from '../../../plan/lifecycle/sharding/types.ts';
import { commandAs } from '../../core/commands.ts';
import type { EffectTable } from '../../core/work.ts';

export const SHARDING_EFFECTS: EffectTable<ShardingStep> = {
  addShard: (work, { via, shard }) =>
    commandAs(work, via, 'clusterAdmin', (as) => ({ kind: 'addShard', as, shard })),
};
