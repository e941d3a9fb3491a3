import type { RouterFacts } from '../../../../protocol/facts.ts';
import { guardRouter } from '../../core/guard.ts';
import { type Model, updateDatabases } from '../../core/prediction/model.ts';
import { withReplicaSet } from '../../core/state.ts';
import {
  CONFLICTS_WITH_BACKUPS,
  ONLINE_STEP,
  replicaSetTarget,
  type StepTable,
} from '../../core/stepDefinition.ts';
import { isRouter } from '../../core/topology.ts';
import type { ShardingStep } from './types.ts';

export const SHARDING_STEPS: StepTable<ShardingStep> = {
  addShard: {
    ...ONLINE_STEP,
    target: replicaSetTarget,
    guard: guardRouter,
    conflicts: CONFLICTS_WITH_BACKUPS,
    onSuccess: (state, step) => withReplicaSet(state, step.replicaSet, { registered: true }),
    predict: (model, step) =>
      updateRouters(model, ({ shards }) => ({
        shards: [...(shards ?? []), { name: step.replicaSet, host: step.shard, draining: false }],
      })),
  },
};

export const updateRouters = (model: Model, change: (router: RouterFacts) => Partial<RouterFacts>): Model =>
  updateDatabases(model, model.state.members.filter(isRouter), ({ router }) =>
    router === undefined ? {} : { router: { ...router, ...change(router) } },
  );
