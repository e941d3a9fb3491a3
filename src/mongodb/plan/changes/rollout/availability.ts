import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import type { MemberRole } from '../../../../protocol/goalConfig.ts';
import { checkAvailability, fullyHealthy, isVoter, restrictionOf } from '../../core/availability/check.ts';
import { unhealthyPeers } from '../../core/availability/peers.ts';
import { servesOnlyBackups } from '../../core/backupMember.ts';
import { hasDamagedFiles } from '../../core/damage.ts';
import type { Block, Decision } from '../../core/decisions.ts';
import {
  configOf,
  configRowOf,
  hasEnded,
  hasHangingDisk,
  isCutOff,
  isHealthy,
  isOnlyElectable,
  isStopping,
  type MemberView,
  majority,
  peerReportingDown,
  type Quorum,
  quorumOf,
  replicaSetOf,
  stateOf,
} from '../../core/interpret.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { blockedAt, memberBlocked, type PlannerInput, wait } from '../../core/planner.ts';
import { groupsOf, isRouter } from '../../core/topology.ts';
import type { Desired, DesiredMember } from '../../core/types.ts';

/** The member is one of at most two voters, or the only router. */
export function isIndispensable(view: MemberView, members: readonly MemberView[]): boolean {
  if (isRouter(view.member)) return members.length === 1;
  const set = fullyHealthy(replicaSetOf(view, members));
  return checkAvailability(set, [view.member.name]).problem === 'WouldLoseMajority';
}

/** No other member is electable. */
export function hasNoElectablePeer(view: MemberView, members: readonly MemberView[]): boolean {
  const [config, row] = [configOf(members), configRowOf(view, members)];
  return config !== null && row !== null && isOnlyElectable(config, row);
}

/** The healthy voters that remain without this member. */
export function votesWithout(
  view: MemberView,
  members: readonly MemberView[],
): Quorum & { readonly left: number } {
  const quorum = quorumOf(members);
  const left = isRouter(view.member)
    ? quorum.healthyVoters - Number(isHealthy(view, members))
    : checkAvailability(replicaSetOf(view, members), [view.member.name]).availableVoters;
  return { ...quorum, left };
}

/** Why writes would stall without the member even if all others were healthy, although a majority remains. */
function permanentWriteProblem(view: MemberView, all: readonly MemberView[]): string | null {
  if (isRouter(view.member)) return null;
  const rest = checkAvailability(fullyHealthy(replicaSetOf(view, all)), [view.member.name]);
  return rest.problem === 'WouldLoseMajority' ? null : rest.writeProblem;
}

/** Why writes would stall while the member restarts; null if they would not, or the spec allows it. */
export function writeProblem(view: MemberView, all: readonly MemberView[], desired: Desired): string | null {
  if (isRouter(view.member) || (desired.interruption && permanentWriteProblem(view, all) !== null))
    return null;
  return checkAvailability(replicaSetOf(view, all), [view.member.name]).writeProblem;
}

/** Writes would stop without the member even if all others were healthy, and the spec does not allow that. */
export function isRestartForbidden(view: MemberView, all: readonly MemberView[], desired: Desired): boolean {
  if (desired.interruption) return false;
  const members = membersIn(all, view.member.replicaSet);
  return isIndispensable(view, members) || permanentWriteProblem(view, all) !== null;
}

/** Stopping the member now would stop writes, and the spec does not allow that. */
export function wouldStopWrites({ all, desired }: PlannerInput, view: MemberView): boolean {
  const members = membersIn(all, view.member.replicaSet);
  if (isIndispensable(view, members)) return !desired.interruption;
  const { left, needed } = votesWithout(view, members);
  return left < needed || writeProblem(view, all, desired) !== null;
}

function writeConcernBlock({ all, desired }: PlannerInput, view: MemberView): Block | null {
  const problem = desired.interruption ? null : permanentWriteProblem(view, all);
  if (problem === null) return null;
  return blockedAt(
    { members: [view.member.name], cause: `writes would stall during a restart: ${problem}` },
    'WouldInterrupt',
    `writes would stall while ${view.member.name} restarts: ${problem}`,
    manual('add data-bearing members, or lower the default write concern with setDefaultRWConcern'),
    editSpec('set spec.maintenance.interruption: Allowed', 'spec.maintenance.interruption'),
  );
}

/** Unavailable voters that `unhealthyPeers` does not list: unmanaged members, and members under fsyncLock. */
function otherUnavailableVoters(view: MemberView, members: readonly MemberView[]): readonly string[] {
  return replicaSetOf(view, members).members.flatMap((m) => {
    if (m.name === view.member.name || !isVoter(m)) return [];
    if (m.healthy) return m.fsyncLocked ? `${m.name} (${restrictionOf(m)})` : [];
    return members.some((v) => v.member.name === m.name)
      ? []
      : `${m.name} (unavailable, not managed by Belay)`;
  });
}

/** The voters that look healthy, but crash when they read their damaged files. They do not hold back the restart of a damaged member. */
function damagedVoters(view: MemberView, members: readonly MemberView[]): readonly MemberView[] {
  if (hasDamagedFiles(view.member)) return [];
  return members.filter(
    (peer) =>
      hasDamagedFiles(peer.member) && isHealthy(peer, members) && configRowOf(peer, members)?.votes === 1,
  );
}

/** Lists the members with their health problems. */
export const unhealthyText = (unhealthy: readonly MemberView[], members: readonly MemberView[]): string =>
  unhealthy.map((view) => `${view.member.name} (${healthProblem(view, members)})`).join(', ');

function healthProblem(view: MemberView, members: readonly MemberView[]): string {
  if (view.facts === null) return 'not reported';
  if (hasHangingDisk(view)) return 'its disk hangs';
  if (hasEnded(view)) return 'down';
  if (isStopping(view)) return 'being stopped';
  if (view.database === null) return 'not responding';
  if (hasDamagedFiles(view.member)) return 'has damaged data files';
  if (isCutOff(view, members)) return 'cannot connect to the other members';
  const reporter = peerReportingDown(view, members);
  if (reporter !== null) return `not yet reachable from ${reporter.member.name}`;
  if (isRouter(view.member)) return 'cannot reach the config servers';
  return stateOf(view) === 'SECONDARY' ? 'not caught up' : (stateOf(view) ?? 'state unknown');
}

/** Null if all other members are healthy and the replica set stays available, or the spec allows the interruption. */
export function availabilityObstacle(
  input: PlannerInput,
  view: MemberView,
  members: readonly MemberView[],
): Decision | null {
  const { name } = view.member;
  if (servesOnlyBackups(input.state, view, members)) return null;
  const damaged = damagedVoters(view, members);
  const unhealthy = [...unhealthyPeers(view, members), ...damaged];
  if (unhealthy.length === 0 && isIndispensable(view, members))
    return input.desired.interruption ? null : interruption(input, view, members);
  const { left, healthyVoters, voters, needed } = votesWithout(view, members);
  const who = [unhealthyText(unhealthy, members), ...otherUnavailableVoters(view, members)]
    .filter((text) => text !== '')
    .join(', ');
  if (who === '' && left >= needed) {
    const problem = writeProblem(view, input.all, input.desired);
    if (problem === null) return null;
    const detail = `restart of ${name} is waiting because writes would stall: ${problem}`;
    return writeConcernBlock(input, view) ?? wait('WouldLoseMajority', detail, name);
  }
  const why =
    who === ''
      ? `restart of ${name} would reduce the healthy voters to ${left}`
      : `restart of ${name} is waiting for ${who}`;
  return wait(
    'WouldLoseMajority',
    `${why}: healthy voters ${healthyVoters - damaged.length} of ${voters}, majority ${needed}`,
    name,
  );
}

const MORE: Readonly<Record<MemberRole, string>> = {
  replicaSet: 'add members',
  shardServer: 'raise spec.mongodsPerShardCount',
  configServer: 'raise spec.configServerCount',
  router: 'raise spec.mongosCount',
};

function interruption(input: PlannerInput, view: MemberView, members: readonly MemberView[]): Decision {
  const { name } = view.member;
  const { voters } = quorumOf(members);
  const wanted = wantedOf(input, view).filter((m) => m.votes === 1).length;
  const needed = isRouter(view.member) ? 1 : majority(wanted);
  const { nextAddress } = view.member;
  if (nextAddress !== undefined)
    return memberBlocked(
      name,
      'WouldInterrupt',
      `${name} must restart to listen on ${nextAddress} before the database gets other members, which interrupts it`,
      editSpec('set spec.maintenance.interruption: Allowed', 'spec.maintenance.interruption'),
    );
  if (wanted > voters && wanted - 1 >= needed) {
    const detail = `restart of ${name} is waiting until the replica set has ${wanted} voting members; with ${voters} it would lose its majority`;
    return wait('WouldLoseMajority', detail, name);
  }
  const overridden = input.desired.sharded?.overrides?.[view.member.shardIndex ?? -1] !== undefined;
  const [what, remedy] =
    members.length === 1
      ? [
          `${name} is the only ${isRouter(view.member) ? 'router' : 'member'}, so restarting it causes downtime`,
          overridden ? 'raise members in its spec.shardOverrides entry' : MORE[view.member.role],
        ]
      : voters === 1
        ? [`${name} is the only voting member, so restarting it causes downtime`, 'add voting members']
        : [
            `${name} is one of ${voters} voting members, and no primary can be elected without it`,
            'add a voting member',
          ];
  return memberBlocked(
    name,
    'WouldInterrupt',
    what,
    editSpec(`set spec.maintenance.interruption: Allowed, or ${remedy}`, 'spec.maintenance.interruption'),
  );
}

/** Waits for an electable secondary, or blocks if the spec provides for none. */
export function noElectableSecondary(
  input: PlannerInput,
  view: MemberView,
  members: readonly MemberView[],
): Decision {
  const { name } = view.member;
  const detail = `${name} is primary and no electable secondary is caught up`;
  return noSuccessor(input, view, members) ?? wait('NoElectableSecondary', detail);
}

function noSuccessor(input: PlannerInput, view: MemberView, members: readonly MemberView[]): Block | null {
  const able = wantedOf(input, view).filter((m) => m.votes === 1 && m.priority > 0).length;
  if (!hasNoElectablePeer(view, members) || able > 1) return null;
  return memberBlocked(
    view.member.name,
    'WouldInterrupt',
    `${view.member.name} is the only electable member, so there would be no primary while it restarts`,
    editSpec('give another member a vote and a priority above 0 in spec.memberConfig', 'spec.memberConfig'),
  );
}

/** The block if this spec never allows the member to restart. */
export function restartBlock(input: PlannerInput, view: MemberView): Block | null {
  const members = membersIn(input.all, view.member.replicaSet);
  if (servesOnlyBackups(input.state, view, members)) return null;
  if (!isIndispensable(view, members))
    return noSuccessor(input, view, members) ?? writeConcernBlock(input, view);
  const decision = input.desired.interruption ? null : interruption(input, view, members);
  return decision?.kind === 'blocked' ? decision : null;
}

const wantedOf = ({ desired }: PlannerInput, { member }: MemberView): readonly DesiredMember[] =>
  groupsOf(desired).find((g) => g.name === member.replicaSet)?.component.members ?? [];
