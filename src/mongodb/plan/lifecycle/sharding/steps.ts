import type { RouterFacts } from '../../../../protocol/facts.ts';
import { guardRouter } from '../../core/guard.ts';
import { type Model, updateDatabases } from '../../core/prediction/model.ts';
import { withReplicaSet } from '../../core/state.ts';
import {
  CONFLICTS_WITH_BACKUPS,
  NO_STATE_UPDATES,
  noImpact,
  notDisruptive,
  replicaSetTarget,
  type StepTable,
} from '../../core/stepDefinition.ts';
import { isRouter } from '../../core/topology.ts';
import type { ShardingStep } from './types.ts';

export const SHARDING_STEPS: StepTable<ShardingStep> = {
  addShard: {
    target: replicaSetTarget,
    guard: guardRouter,
    conflicts: CONFLICTS_WITH_BACKUPS,
    disruptions: notDisruptive,
    ...NO_STATE_UPDATES,
    onSuccess: (state, step) => withReplicaSet(state, step.replicaSet, { registered: true }),
    predict: (model, step) =>
      updateRouters(model, ({ shards }) => ({
        shards: [...(shards ?? []), { name: step.replicaSet, host: step.shard, draining: false }],
      })),
    describe: noImpact,
  },
};

export const updateRouters = (model: Model, change: (router: RouterFacts) => Partial<RouterFacts>): Model =>
  updateDatabases(model, model.state.members.filter(isRouter), ({ router }) =>
    router === undefined ? {} : { router: { ...router, ...change(router) } },
  );
