import { DAY, formatList } from '../../../../base/units.ts';
import type { DrainFacts } from '../../../../protocol/shardRemoval.ts';
import { withArchiveAwaited, withShardsArchived } from '../../core/activity/backup.ts';
import { moveText, withLeavingShards } from '../../core/activity/shardRemoval.ts';
import type { Cluster } from '../../core/cluster.ts';
import type { Step, StepOf } from '../../core/decisions.ts';
import { type GuardInput, guardRouter, type Refusal, refuse } from '../../core/guard.ts';
import { withState } from '../../core/planner.ts';
import type { Model } from '../../core/prediction/model.ts';
import {
  CONFLICTS_WITH_BACKUPS,
  clusterTarget,
  type Description,
  type Disruption,
  NO_CONFLICTS,
  noImpact,
  ONLINE_STEP,
  replicaSetTarget,
  type StepTable,
} from '../../core/stepDefinition.ts';
import { updateRouters } from '../../lifecycle/sharding/sharding.ts';
import { hasDrainCommands, onlineMoves, primariesOf } from './moves.ts';
import { removalDecisions } from './planner.ts';
import { withDraining, withoutDraining, withoutShard } from './state.ts';
import type { ShardRemovalStep } from './types.ts';

const subjectOf = (step: Step): unknown =>
  step.kind === 'moveData' ? step.move.name : 'replicaSet' in step && step.replicaSet;

/** The planner must still choose the step. */
function guard(step: ShardRemovalStep, input: GuardInput): Refusal | null {
  const { desired } = input;
  // The step's own intent has recorded the drain.
  const state = step.kind === 'drainShard' ? withoutDraining(input.state, step.replicaSet) : input.state;
  const [next] = removalDecisions(withState(input, state));
  const chosen =
    next?.kind === 'act' &&
    next.steps.some((one) => one.kind === step.kind && subjectOf(one) === subjectOf(step));
  return chosen && desired.deleting === null && !desired.suspend
    ? guardRouter(step, input)
    : refuse('Stale', 'the shards or the spec have changed');
}

/** The members keep running, so one that is down elsewhere in the shard does not prevent the step. */
const locksOn = (members: readonly string[], why: string): readonly Disruption[] =>
  members.map((member) => ({ member, why, mode: 'weak', stallsWrites: true, duration: DAY }));

const COMMON = {
  ...ONLINE_STEP,
  guard,
  conflicts: CONFLICTS_WITH_BACKUPS,
  // The agent must read the list of shards again, instead of repeating an earlier reply.
  neverResumed: true,
} as const;
const ON_SHARD = { ...COMMON, target: replicaSetTarget, attemptGroup: 'shardRemoval' };

export const SHARD_REMOVAL_STEPS: StepTable<ShardRemovalStep> = {
  drainShard: {
    ...ON_SHARD,
    onIntent: (state, { replicaSet }) => withDraining(state, replicaSet),
    predict: (model, { replicaSet }) => predictDraining(model, replicaSet, true),
    describe: (_, { state }) => ({
      impact: `migrations add load${hasDrainCommands(state) ? '' : '; cannot be cancelled'}`,
    }),
  },
  stopDraining: {
    ...ON_SHARD,
    conflicts: NO_CONFLICTS,
    onSuccess: (state, { replicaSet }) => withoutDraining(state, replicaSet),
    predict: (model, { replicaSet }) => predictDraining(model, replicaSet, false),
    describe: noImpact,
  },
  moveData: {
    ...COMMON,
    target: clusterTarget,
    disruptions: ({ primaries, move }) => locksOn(primaries, `move ${moveText(move)}`),
    conflicts: { ...CONFLICTS_WITH_BACKUPS, locksHeld: ({ lastMove }) => lastMove?.locked ?? [] },
    // An election aborts movePrimary. moveCollection survives one, and can take days.
    onIntent: (state, { move, primaries }, { now }) => ({
      ...state,
      lastMove: { ...state.lastMove, at: now, locked: move.command === 'movePrimary' ? primaries : [] },
    }),
    onSuccess: (state, { generation }) =>
      state.lastMove ? { ...state, lastMove: { ...state.lastMove, generation } } : state,
    // A preview shows all moves of a kind as one step.
    predict: (model, { move }) =>
      withDrainFacts(model, (facts) =>
        move.command === 'movePrimary'
          ? { collections: [], collectionCount: 0, databases: [], databaseCount: 0 }
          : {
              collections: [],
              collectionCount:
                facts.databaseCount && facts.collectionCount - onlineMoves(model.state, facts).length,
            },
      ),
    describe: describeMoves,
  },
  removeShard: {
    ...ON_SHARD,
    disruptions: ({ replicaSet: name }, cluster) =>
      locksOn(primariesOf(cluster, [{ name }]), `remove shard ${name}`),
    onSuccess: (state, { replicaSet }) =>
      withArchiveAwaited(withoutShard(withDraining(state, replicaSet), replicaSet), replicaSet),
    predict: (model, { replicaSet }) => ({
      ...updateRouters(model, ({ shards }) => ({
        shards: shards?.filter(({ name }) => name !== replicaSet) ?? null,
      })),
      desired: withLeavingShards(model.desired, model.state),
    }),
    describe: () => ({ impact: 'open change streams end' }),
  },
};

function describeMoves({ move }: StepOf<'moveData'>, { state, observed }: Cluster): Description {
  const facts = observed.drain?.facts;
  if (facts === undefined) return noImpact();
  if (move.command === 'moveCollection')
    return {
      detail: `move the collections ${formatList(onlineMoves(state, facts).map(({ name }) => name))}`,
      impact: 'writes to each pause for about two seconds',
    };
  return {
    detail: `change the primary shard of ${facts.databaseCount > facts.databases.length ? `${facts.databaseCount} databases` : formatList(facts.databases.map(({ name }) => name))}`,
    ...(facts.collectionCount === 0
      ? noImpact()
      : { impact: 'writes to their unsharded collections fail meanwhile', effect: 'Outage' }),
  };
}

function withDrainFacts(model: Model, change: (facts: DrainFacts) => Partial<DrainFacts>): Model {
  const facts = model.observed.drain?.facts;
  return facts
    ? { ...model, observed: { ...model.observed, drain: { facts: { ...facts, ...change(facts) } } } }
    : model;
}

const predictDraining = (model: Model, shard: string, draining: boolean): Model =>
  withDrainFacts(model, ({ shards }) => ({
    shards: shards.map((one) => (one.name === shard ? { ...one, draining } : one)),
  }));

/** For previews: the model once MongoDB has finished its own part of a drain; null if it has none. */
export function afterDraining(model: Model): Model | null {
  const archived = withShardsArchived(model.state);
  if (archived !== model.state) return { ...model, state: archived };
  const observed = model.observed.drain?.facts;
  if (observed === undefined) return null;
  const { moving, coordinator, ...facts } = observed;
  if (facts.chunks === 0 && (moving ?? coordinator) === undefined) return null;
  return { ...model, observed: { ...model.observed, drain: { facts: { ...facts, chunks: 0 } } } };
}
