/** Updates the state of an adoption from an inspection of its replica set. */
import { equalValues } from '../../../../base/equal.ts';
import type { Millis } from '../../../../base/units.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { releaseImportedKey } from '../../changes/keyfile/keyfile.ts';
import { isAdoptionAt, isTakingOver } from '../../core/activity/adoption.ts';
import { views } from '../../core/interpret.ts';
import { withReplicaSet } from '../../core/state.ts';
import { memberHost } from '../../core/topology.ts';
import type { Desired, Observed, State } from '../../core/types.ts';
import { settingsOf } from '../../lifecycle/membership/reconfiguration.ts';
import { withMembersRecreated } from '../../lifecycle/membership/replacements.ts';
import { implicitWriteConcern } from './moves.ts';
import { updateResyncs } from './resyncs.ts';
import {
  externalRows,
  fingerprintOf,
  hasManagedVoter,
  rowOf,
  type SharedSet,
  sharedSetOf,
  withoutVote,
} from './sharedSet.ts';
import { withAdoption } from './state.ts';
import { nextOfAdoption } from './takeover.ts';
import type { AdoptionState } from './types.ts';

export function updateAdoption(before: State, desired: Desired, observed: Observed, now: Millis): State {
  if (desired.deleting !== null && isAdoptionAt(before, 'Moving', 'AwaitingFinish'))
    return withStage(before, 'Aborting');
  if (!isAdoptionAt(before, 'Checking', 'Moving', 'Aborting', 'Finishing')) return before;
  const set = sharedSetOf({ state: before, desired, observed });
  if (set === null || before.adoption === undefined) return before;
  const adoption = tracked(set, before.adoption);
  let state = equalValues(adoption, before.adoption) ? before : { ...before, adoption };
  const { replicaSetId } = set.database;
  if (adoption.stage === 'Checking' && state.replicaSets[0]?.replicaSetId !== replicaSetId)
    state = withReplicaSet(state, set.config._id, { replicaSetId });
  if (isTakingOver(state)) state = updateResyncs(set, state);
  const lost = state.members.filter((m) => m.lost && rowOf(set, memberHost(m) ?? '') === undefined);
  if (adoption.stage === 'Moving' && lost.length > 0) return withMembersRecreated(state, lost);
  if (nextOfAdoption({ state, desired, observed, now, all: views(state, observed) }) !== 'done') return state;
  if (adoption.stage === 'Aborting') return withStage(state, 'Aborted');
  if (adoption.stage === 'Finishing') return releaseImportedKey(withStage(state, 'Finished'));
  return withReplicaSet(withStage(state, 'AwaitingFinish'), set.config._id, { stage: 'users' });
}

/** Accepts the next observed configuration, and retries refused steps at once. One that was sent may still take effect. */
export const withStage = (state: State, stage: AdoptionState['stage']): State => ({
  ...withAdoption(state, { stage, known: undefined }),
  retries: state.retries.filter(({ member }) => member !== state.replicaSets[0]?.name),
});

function tracked(set: SharedSet, adoption: AdoptionState): AdoptionState {
  const { version, members } = set.config;
  const current = { version, fingerprint: fingerprintOf(members) };
  const { stage, known, sent } = adoption;
  if (stage === 'Checking') {
    const details = set.observed.adoption?.members.find(({ host }) => host === set.primary)?.details;
    const size = details && {
      dataBytes: details.dataBytes,
      ...(details.collation && { icu: details.collation.icu }),
    };
    const record = details?.settings && { record: details.settings };
    const explicit = set.database.replication?.defaultWriteConcern;
    const writeConcern = {
      original: explicit ?? implicitWriteConcern(members),
      implicit: explicit === undefined,
    };
    return { ...adoption, ...size, ...record, writeConcern, original: externalRows(set), known: current };
  }
  if (known === undefined)
    return { ...adoption, original: withForeignChanges(set, adoption), known: current };
  if (known.fingerprint === current.fingerprint) return adoption;
  // An uncommitted configuration can be lost with its primary.
  const rolledBack = version < known.version;
  if (!rolledBack && !sent.includes(current.fingerprint)) return adoption;
  return { ...adoption, known: current, sent: rolledBack ? [...sent, known.fingerprint] : [] };
}

/** What a user or another tool did to the external members becomes part of what an abort restores. */
function withForeignChanges(
  set: SharedSet,
  { original, arbiterRemoved }: AdoptionState,
): readonly ConfigMember[] {
  const moved = hasManagedVoter(set);
  const kept = original.flatMap((was) => {
    const row = rowOf(set, was.host);
    if (row === undefined) return moved || (arbiterRemoved && was.arbiterOnly) ? [was] : [];
    return settingsOf(row) === settingsOf(withoutVote(was)) || moved ? [was] : [row];
  });
  return [...kept, ...externalRows(set).filter(({ host }) => !original.some((was) => was.host === host))];
}
