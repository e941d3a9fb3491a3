import { isOnLostHost } from '../../core/damage.ts';
import { hasEnded, views } from '../../core/interpret.ts';
import { retire } from '../../core/state.ts';
import type { Observed, State } from '../../core/types.ts';

export const withDraining = (state: State, shard: string): State =>
  state.drainingShards?.includes(shard)
    ? state
    : { ...state, drainingShards: [...(state.drainingShards ?? []), shard] };

export function withoutDraining({ drainingShards = [], ...state }: State, shard: string): State {
  const others = drainingShards.filter((name) => name !== shard);
  const retries = state.retries.filter(({ action, member }) =>
    action === 'moveData'
      ? false
      : member !== shard || !['drainShard', 'stopDraining', 'removeShard'].includes(action),
  );
  return { ...state, retries, ...(others.length > 0 && { drainingShards: others }) };
}

/** The indexes of its members stay used, so that a later shard of this name gets new volumes. */
export const withoutShard = (state: State, shard: string): State => ({
  ...state.members
    .filter(({ replicaSet }) => replicaSet === shard)
    .reduce((next, { name }) => retire(next, name), state),
  replicaSets: state.replicaSets.filter(({ name }) => name !== shard),
});

/** Without a report on the move, its locks stay while the members may still be primary. */
function updateMoveLocks(state: State, observed: Observed): State {
  const { lastMove } = state;
  if (!lastMove?.locked.length) return state;
  const { facts, problem } = observed.drain ?? {};
  const interrupted = views(state, observed).some(
    (view) =>
      lastMove.locked.includes(view.member.name) &&
      (hasEnded(view) || view.database?.writablePrimary === false),
  );
  const running = problem === undefined ? facts?.moving !== undefined : !interrupted;
  return running ? state : { ...state, lastMove: { ...lastMove, locked: [] } };
}

/** A removal has ended when the shard's files are gone, and no router's report can be mistaken for its successor. */
export function updateShardRemoval(state: State, observed: Observed): State {
  const remains = (shard: string): boolean =>
    state.replicaSets.some(({ name }) => name === shard) ||
    state.retired?.some((member) => member.replicaSet === shard && !isOnLostHost(observed, member)) ||
    views(state, observed).some(({ database }) =>
      database?.router?.shards?.some(({ name }) => name === shard),
    );
  return (state.drainingShards ?? [])
    .filter((shard) => !remains(shard))
    .reduce(withoutDraining, updateMoveLocks(state, observed));
}
