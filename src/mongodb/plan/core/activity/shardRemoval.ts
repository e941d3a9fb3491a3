/** What the other features know about the removal of shards. */
import type { Move } from '../../../../protocol/shardRemoval.ts';
import type { Configured } from '../cluster.ts';
import type { ReplicaSetState } from '../replicaSetState.ts';
import { isBeforeInitiate } from '../topology.ts';
import type { Desired, State } from '../types.ts';

const extended = new WeakMap<Desired, Desired>();

/** A shard that has left the spec stays desired until MongoDB has removed it, so that it is repaired, updated and backed up. */
export function withLeavingShards(desired: Desired, state: State): Desired {
  const { sharded } = desired;
  if (sharded?.keptShards === undefined) return desired;
  // A restore starts the replica sets again from empty directories.
  const restoring = (state.restore?.active ?? state.restore?.hold) !== undefined;
  const formed = state.replicaSets.filter((set) => set.registered || restoring || !isBeforeInitiate(set));
  const shardCount = Math.max(sharded.keptShards, ...formed.map(({ shardIndex }) => (shardIndex ?? 0) + 1));
  if (shardCount === sharded.shardCount) return desired;
  // Other caches compare the result by reference.
  const known = extended.get(desired);
  const result =
    known?.sharded?.shardCount === shardCount ? known : { ...desired, sharded: { ...sharded, shardCount } };
  extended.set(desired, result);
  return result;
}

export const isSurplus = ({ sharded }: Desired, { shardIndex }: ReplicaSetState): boolean =>
  (shardIndex ?? 0) >= (sharded?.keptShards ?? Number.POSITIVE_INFINITY);

/** The shards that have left the spec or were told to drain, the last first. */
export const leavingShards = ({ desired, state }: Configured): readonly ReplicaSetState[] =>
  state.replicaSets
    .filter((set) => set.registered && (isSurplus(desired, set) || state.drainingShards?.includes(set.name)))
    .sort((a, b) => (b.shardIndex ?? 0) - (a.shardIndex ?? 0));

/** No shard is added until a removal has ended. The indexes would have a gap, or two replica sets the same name. */
export const holdsNewShards = ({ drainingShards }: State): boolean => drainingShards !== undefined;

export const moveText = ({ command, name }: Move): string =>
  `${command === 'movePrimary' ? 'database' : 'collection'} ${name}`;
