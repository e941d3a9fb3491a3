/** Advances the members' stages from an observation. */

import type { Millis } from '../../../../base/units.ts';
import { isBackupsOnly } from '../../core/activity/adoption.ts';
import { isSeeding } from '../../core/activity/filling.ts';
import { presentsItsCertificate } from '../../core/certificates/need.ts';
import {
  configRowOf,
  hasUnacknowledgedConfig,
  isHealthy,
  isOutsideSet,
  type MemberView,
  runsAssignedConfig,
} from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { withMember } from '../../core/state.ts';
import { isBeingReplaced, isReplacement, isRouter, wantedMember } from '../../core/topology.ts';
import type { Desired, State } from '../../core/types.ts';
import { newestRunOf } from '../../core/versions.ts';

export function updateStages({ state, desired, now, all }: PlannerInput): State {
  let next = state;
  for (const view of all) {
    const stage = view.member.stage;
    const ran = newestRunOf(view);
    if (ran !== null && ran !== view.member.newestRun)
      next = withMember(next, view.member.name, { newestRun: ran });
    if (stage === 'deployed' && runsAssignedConfig(view))
      next = withMember(next, view.member.name, {
        stage: 'healthy',
        ...(view.member.lostPorts === undefined ? {} : { lostPorts: [] }),
      });
    if (stage === 'healthy' && isRouter(view.member) && isHealthy(view, all))
      next = withMember(next, view.member.name, { stage: 'active' });
    const set = state.replicaSets.find((r) => r.name === view.member.replicaSet);
    if ((stage === 'healthy' || stage === 'syncing') && set?.stage === 'ready')
      next = updateJoining(next, desired, view, all, now);
    // Removed by hand or by a late-cancelled replacement: the member rejoins like a new one.
    const settled = stage === 'active' || stage === 'reloading' || stage === 'upgrading';
    if (settled && set?.stage === 'ready' && wasRemovedFromSet(state, view, all)) {
      next = withMember(next, view.member.name, { stage: 'healthy', caughtUpSince: null });
      continue;
    }
    if ((stage === 'reloading' || stage === 'upgrading') && hasRecovered(view, all)) {
      // A replacement or a seeded member continues to join. A replacement may already vote.
      const onItsWay = isRouter(view.member) ? 'healthy' : 'syncing';
      const back = isReplacement(state, view.member) || isSeeding(view.member) ? onItsWay : 'active';
      next = withMember(next, view.member.name, {
        stage: back,
        unanswered: [],
        unproven: false,
        recoveredAt: now,
      });
    }
  }
  return next;
}

/** The member and the primary must agree, because either report may predate the join. */
const wasRemovedFromSet = (state: State, view: MemberView, all: readonly MemberView[]): boolean =>
  (view.database?.state === 'REMOVED' || view.database?.initiated === false) &&
  isOutsideSet({ all, state }, view.member) &&
  !isBeingReplaced(state, view.member);

/** A member in the configuration is `syncing` until it has the spec's votes, then `active`. */
function updateJoining(
  state: State,
  desired: Desired,
  view: MemberView,
  all: readonly MemberView[],
  now: Millis,
): State {
  const row = configRowOf(view, all);
  const wanted = wantedMember(state, desired, view.member);
  if (row === null) return state;
  const { name, stage, caughtUpSince } = view.member;
  if (isSeeding(view.member))
    return stage === 'syncing' ? state : withMember(state, name, { stage: 'syncing' });
  // A backup member never gets a vote, so it has joined when it has caught up.
  const hasJoined = isBackupsOnly(state) ? isHealthy(view, all) : row.votes === wanted?.votes;
  // A surplus member counts as active until it can be removed.
  if (wanted === null || (hasJoined && !isReplacement(state, view.member)))
    return withMember(state, name, { stage: 'active', caughtUpSince: null, voteSent: false });
  const since = isHealthy(view, all) ? (caughtUpSince ?? now) : null;
  const sent = view.member.voteSent === true && row.votes === 1 ? { voteSent: false } : {};
  if (stage === 'syncing' && since === caughtUpSince && sent.voteSent === undefined) return state;
  return withMember(state, name, { stage: 'syncing', caughtUpSince: since, ...sent });
}

/** The member is healthy and runs its assigned binary, config and certificate. */
function hasRecovered(view: MemberView, all: readonly MemberView[]): boolean {
  const members = membersIn(all, view.member.replicaSet);
  const binary =
    view.member.deployedVersion === null || view.database?.binaryVersion === view.member.deployedVersion;
  return (
    binary &&
    !hasUnacknowledgedConfig(view.member) &&
    runsAssignedConfig(view) &&
    presentsItsCertificate(view) &&
    isHealthy(view, members)
  );
}
