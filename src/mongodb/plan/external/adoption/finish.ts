/** The checks before a finish, which removes the seed and then restarts every member. Only before that can it be aborted. */
import { SECOND } from '../../../../base/units.ts';
import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import { availabilityObstacle, restartBlock, unhealthyText } from '../../changes/rollout/availability.ts';
import { haltedByKill } from '../../changes/rollout/kills.ts';
import { preflightHold } from '../../changes/rollout/preflight.ts';
import { sharesKey } from '../../core/activity/adoption.ts';
import { checkAvailability, fullyHealthy } from '../../core/availability/check.ts';
import type { Block, Decision } from '../../core/decisions.ts';
import {
  configOf,
  configRowOf,
  hasEnded,
  isHealthy,
  type MemberView,
  primaryOf,
  replicaSetOf,
  views,
} from '../../core/interpret.ts';
import { holderOf } from '../../core/maintenanceLocks.ts';
import { unsettled } from '../../core/operations/busy.ts';
import { blocked, type PlannerInput } from '../../core/planner.ts';
import { updateDatabases } from '../../core/prediction/model.ts';
import { blockText } from '../../core/remedyScope.ts';
import { everyMember } from '../../core/state.ts';
import { memberHost } from '../../core/topology.ts';
import { withoutPrimary } from './checks.ts';
import { sharedSetOf } from './sharedSet.ts';

const RESTARTS = 'finishing restarts every member to remove the old key';

/** The seed has no vote, but it acknowledges writes whose concern is a number or names tags. */
function withoutSeed(input: PlannerInput): PlannerInput {
  const managed = everyMember(input.state).map(memberHost);
  const { observed } = updateDatabases(input, input.state.members, ({ config }) => ({
    config: config && { ...config, members: config.members.filter(({ host }) => managed.includes(host)) },
  }));
  return { ...input, observed, all: views(input.state, observed) };
}

/** Why the finish would fail even if all members were healthy; null if it would not. */
export function lastingFinishObstacle(before: PlannerInput): Block | null {
  const input = withoutSeed(before);
  const { all } = input;
  if (all[0] === undefined || configOf(all) === null) return null;
  const { writeProblem } = checkAvailability(fullyHealthy(replicaSetOf(all[0], all)));
  if (writeProblem !== null)
    return blocked(
      'WouldInterrupt',
      `writes need the seed: ${writeProblem}`,
      editSpec('add members or tags in spec.members and spec.memberConfig', 'spec.memberConfig'),
      manual('lower the default write concern with setDefaultRWConcern'),
    );
  if (!sharesKey(input.state)) return null;
  const [block] = all.flatMap((view) => restartBlock(input, view) ?? delayedVoter(view, all) ?? []);
  return block === undefined ? null : { ...block, detail: `${RESTARTS}, but ${block.detail}` };
}

/** A voter that lags behind is never healthy. */
function delayedVoter(view: MemberView, all: readonly MemberView[]): Block | null {
  const { votes, secondaryDelaySecs = 0 } = configRowOf(view, all) ?? {};
  if (votes !== 1 || secondaryDelaySecs * SECOND <= view.lagLimit) return null;
  const detail = `no member restarts while the delayed member ${view.member.name} has a vote`;
  return blocked(
    'WouldInterrupt',
    detail,
    editSpec('give it votes: 0 in spec.memberConfig', 'spec.memberConfig'),
  );
}

function failedMember({ all, observed }: PlannerInput): Block | null {
  const peers = primaryOf(all)?.database?.peers ?? [];
  const hasFailed = (view: MemberView): boolean =>
    ['healthy', 'syncing', 'active'].includes(view.member.stage) &&
    !isHealthy(view, all) &&
    holderOf(observed, view.member.name) === null &&
    (hasEnded(view) || peers.some(({ host, healthy }) => host === memberHost(view.member) && !healthy));
  const failed = all.filter(hasFailed);
  if (failed.length === 0) return null;
  const detail = `${RESTARTS}, which would wait for ${unhealthyText(failed, all)}`;
  return blocked('MemberUnresponsive', detail, manual('repair or replace it first'));
}

/** What would hold up the removal of the seed or a restart. */
function obstacles(input: PlannerInput): readonly Decision[] {
  const after = withoutSeed(input);
  // With X.509 there is no key to remove, and so no restart.
  const restarts = sharesKey(input.state);
  return [
    lastingFinishObstacle(input),
    ...(restarts ? [failedMember(input), haltedByKill(input), preflightHold(input)] : []),
    sharedSetOf(input) === null ? withoutPrimary(input) : null,
    ...(restarts ? after.all : []).map((view) => availabilityObstacle(after, view, after.all)),
  ].filter((decision) => decision !== null);
}

/** An obstacle that needs a person; null if there is none. */
export function finishRefusal(input: PlannerInput): string | null {
  const block = obstacles(input).find((decision) => decision.kind === 'blocked');
  return block === undefined ? null : `${block.by}: ${blockText(input, block)}`;
}

/** An obstacle that should pass; null if there is none. */
export function finishWait(input: PlannerInput): string | null {
  const unhealthy = input.all.filter((view) => !isHealthy(view, input.all));
  const why =
    unsettled(input.state) ??
    (unhealthy.length > 0 ? `waiting for ${unhealthyText(unhealthy, input.all)}` : null) ??
    obstacles(input).find((decision) => decision.kind === 'wait')?.detail;
  return why === undefined
    ? null
    : `the seed stays until every member ${sharesKey(input.state) ? 'can be restarted' : 'is healthy'}: ${why}`;
}
