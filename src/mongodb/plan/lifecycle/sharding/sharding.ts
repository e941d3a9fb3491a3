import { compareSeries } from '../../../../model/index.ts';
import type { RouterFacts } from '../../../../protocol/facts.ts';
import { isOnConnectedHost } from '../../core/damage.ts';
import type { Decision } from '../../core/decisions.ts';
import { guardRouter } from '../../core/guard.ts';
import { configRowOf, type MemberView, primaryOf } from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { act, backingOff, type Planner, type PlannerInput, verdict, wait } from '../../core/planner.ts';
import { type Model, updateDatabases } from '../../core/prediction/model.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { withReplicaSet } from '../../core/state.ts';
import {
  CONFLICTS_WITH_BACKUPS,
  ONLINE_STEP,
  replicaSetTarget,
  type StepTable,
} from '../../core/stepDefinition.ts';
import { isRouter, memberHost } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { fcvOf } from '../../core/versions.ts';
import { workingRouter } from './routers.ts';
import type { ShardingStep } from './types.ts';

/** `set/host:port,…` as addShard takes it: full members only. */
export function shardAddress(state: Pick<State, 'members'>, set: string): string {
  const members = state.members.filter((m) => m.replicaSet === set && m.stage === 'active');
  return `${set}/${members.flatMap((m) => memberHost(m) ?? []).join(',')}`;
}

/** Adds each shard once it has users and a primary. */
export const planShards: Planner = (input) => {
  const todo = input.state.replicaSets.filter(
    (r) => r.role === 'shardServer' && r.stage === 'ready' && !r.registered,
  );
  if (todo.length === 0) return null;
  const router = workingRouter(input.all);
  if (router === null) {
    const names = todo.map((r) => r.name).join(', ');
    const detail = `${names} will be added as a shard when a router reaches the config servers`;
    return verdict([wait('WaitingForRouter', detail)]);
  }
  return verdict(todo.map((set) => register(input, set, router)));
};

function register(input: PlannerInput, set: ReplicaSetState, router: MemberView): Decision {
  const members = membersIn(input.all, set.name);
  if (primaryOf(members) === null || !members.some((v) => v.member.stage === 'active'))
    return wait('WaitingForPrimary', `${set.name} will be added as a shard when it has a primary`);
  const behind = behindCluster(input, set.name, members);
  if (behind !== null)
    return wait('WaitingForMembers', `${set.name} will be added as a shard when ${behind}`);
  // addShard rejects a seed that `hello` does not list.
  const listed = members.filter((view) => {
    const row = configRowOf(view, members);
    return !row?.hidden && !row?.secondaryDelaySecs;
  });
  const shard = shardAddress({ members: listed.map((view) => view.member) }, set.name);
  return (
    backingOff(input, 'addShard', set.name) ??
    act(
      'ShardMissing',
      [{ kind: 'addShard', replicaSet: set.name, via: router.member.name, shard }],
      `add ${set.name} as a shard through ${router.member.name}`,
    )
  );
}

/** addShard gives the shard the cluster's FCV, so older binaries, even on replaced members, must be gone first. */
function behindCluster(input: PlannerInput, set: string, members: readonly MemberView[]): string | null {
  const config = input.state.replicaSets.find((r) => r.role === 'configServer');
  const fcv = config === undefined ? null : fcvOf(input.all, config.name);
  const isOld = (version: string): boolean => compareSeries(version, fcv ?? '') < 0;
  const old = members.find(
    ({ member, database }) =>
      isOld(member.deployedVersion ?? '') ||
      member.stage === 'upgrading' ||
      (database !== null && isOld(database.binaryVersion)),
  );
  if (old !== undefined) return `${old.member.name} runs ${fcv} like the config servers`;
  const { state, observed } = input;
  const left = state.retired?.find(
    (m) =>
      m.replicaSet === set &&
      m.serviceId !== null &&
      isOld(m.deployedVersion ?? '') &&
      isOnConnectedHost(observed, m),
  );
  return left === undefined ? null : `its former member ${left.name} is removed`;
}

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
