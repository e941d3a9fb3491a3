/** Records each replica set's id, its feature compatibility version, and whether it is a shard. */

import { initiated, primaryOf, replicaSetIds, views } from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { withReplicaSet } from '../../core/state.ts';
import type { Observed, State } from '../../core/types.ts';

export function updateReplicaSets(state: State, observed: Observed): State {
  let next = state;
  const all = views(state, observed);
  for (const set of state.replicaSets) {
    const members = membersIn(all, set.name);
    const ids = replicaSetIds(members, null);
    if (
      set.replicaSetId === null &&
      ids.length === 1 &&
      initiated(members) === true &&
      primaryOf(members) !== null
    ) {
      next = withReplicaSet(next, set.name, { replicaSetId: ids[0] as string });
    }
    const fcv = primaryOf(members)?.database?.featureCompatibilityVersion ?? null;
    if (fcv !== null && fcv !== set.fcv) next = withReplicaSet(next, set.name, { fcv });
    const listed = all.some((v) => v.database?.router?.shards?.some((s) => s.name === set.name) === true);
    if (!set.registered && set.role === 'shardServer' && listed)
      next = withReplicaSet(next, set.name, { registered: true });
  }
  return next;
}
