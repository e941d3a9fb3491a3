/** Updates the state of an adoption from an inspection of its replica set. */

import { equalValues } from '../../../../base/equal.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { releaseImportedKey } from '../../changes/keyfile/keyfile.ts';
import { isAdoptionAt, isTakingOver, replacesStandalone } from '../../core/activity/adoption.ts';
import { type PlannerInput, withState } from '../../core/planner.ts';
import { withReplicaSet } from '../../core/state.ts';
import { memberHost } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { settingsOf, votersOf } from '../../lifecycle/membership/reconfiguration.ts';
import { withMembersRecreated } from '../../lifecycle/membership/replacements.ts';
import {
  updateBackupsOnly,
  updateLeaving,
  withBackupsOnlyStage,
  withJoinedMembers,
} from './backupsOnlyUpdate.ts';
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
import { updateStandalone } from './standalone.ts';
import { withAdoption } from './state.ts';
import { nextOfAdoption } from './takeover.ts';
import type { AdoptionState } from './types.ts';

export function updateAdoption(input: PlannerInput): State {
  const { state: before, desired } = input;
  if (desired.deleting !== null && isAdoptionAt(before, 'BackupsOnly', 'Moving', 'AwaitingFinish'))
    return withStage(before, 'Aborting');
  if (replacesStandalone(before)) return updateStandalone(input);
  if (!isAdoptionAt(before, 'Checking', 'BackupsOnly', 'Moving', 'Aborting', 'Finishing')) return before;
  const set = sharedSetOf(input);
  const isLeavingOwner = isAdoptionAt(before, 'Aborting') && before.adoption?.backupsOnly !== undefined;
  if (set === null && isLeavingOwner) return updateLeaving(input);
  if (set === null || before.adoption === undefined) return before;
  const adoption = tracked(set, before.adoption);
  let state = equalValues(adoption, before.adoption) ? before : { ...before, adoption };
  const { replicaSetId } = set.database;
  if (adoption.stage === 'Checking' && state.replicaSets[0]?.replicaSetId !== replicaSetId)
    state = withReplicaSet(state, set.config._id, { replicaSetId });
  if (adoption.stage === 'BackupsOnly') return updateBackupsOnly(withState(input, state), set);
  if (adoption.stage === 'Moving' && desired.adoption?.backupsOnly && hasOriginalVotes(set, adoption))
    return withBackupsOnlyStage(state);
  if (isLeavingOwner) state = withJoinedMembers(state, set.rows);
  if (isTakingOver(state)) state = updateResyncs(set, state);
  const lost = state.members.filter((m) => m.lost && rowOf(set, memberHost(m) ?? '') === undefined);
  if (adoption.stage === 'Moving' && lost.length > 0) return withMembersRecreated(state, lost);
  if (adoption.stage === 'Checking' || nextOfAdoption(withState(input, state)) !== 'done') return state;
  if (adoption.stage === 'Aborting') return withStage(state, 'Aborted');
  if (adoption.stage === 'Finishing') return releaseImportedKey(withStage(state, 'Finished'));
  // The backups of a backups-only adoption go on without a pause.
  const stage = state.replicaSets[0]?.stage === 'ready' ? 'ready' : 'users';
  return withReplicaSet(withStage(state, 'AwaitingFinish'), set.config._id, { stage });
}

const hasOriginalVotes = (set: SharedSet, { original }: AdoptionState): boolean =>
  !hasManagedVoter(set) && votersOf(original).every(({ host }) => rowOf(set, host)?.votes === 1);

/** Continues after an abort or a conflict. A backups-only adoption adds its member and its user again. */
export function withResumed(state: State): State {
  if (state.adoption?.backupsOnly === undefined) return withStage(state, 'Moving');
  const resumed = withBackupsOnlyStage(withStage(state, 'BackupsOnly'));
  return state.adoption.monitorUser ? withAdoption(resumed, { monitorUser: 'created' }) : resumed;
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
  if (stage === 'Checking' || adoption.backupsOnly !== undefined) {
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
