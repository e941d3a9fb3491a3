import { formatDuration, MINUTE, type Millis, SECOND } from '../../../../base/units.ts';
import { upgradeStep } from '../../../../model/index.ts';
import { compareVersions } from '../../../../model/mongodb/series.ts';
import { failsOnPatch, isRevertingPatch } from '../../core/activity/patch.ts';
import { electableSecondary, unhealthyPeers } from '../../core/availability/peers.ts';
import { servesOnlyBackups } from '../../core/backupMember.ts';
import { missingCertificate } from '../../core/certificates/missing.ts';
import {
  certificateNeed,
  hasExpired,
  presentsItsCertificate,
  supportsOnlineRotation,
} from '../../core/certificates/need.ts';
import { assignedAuthMode, clusterAuthModeOf } from '../../core/clusterAuth.ts';
import { nextVersion } from '../../core/configDelivery.ts';
import { parseConfigHash } from '../../core/configHash.ts';
import { goalHash } from '../../core/configInputs.ts';
import type { Decision, Reason, Step } from '../../core/decisions.ts';
import { awaitsStoppedPeers } from '../../core/guard.ts';
import { indexBuildsBefore } from '../../core/indexBuilds.ts';
import {
  hasEnded,
  hasUnacknowledgedConfig,
  isConfigStale,
  isHealthy,
  isStopping,
  lagOf,
  type MemberView,
  mayBePrimary,
  peerReportingDown,
  runsAssignedConfig,
  stateOf,
} from '../../core/interpret.ts';
import { keysIn, keysOf } from '../../core/keyIds.ts';
import { isFrozen } from '../../core/memberFailure.ts';
import { membersIn, viewNamed } from '../../core/memberIndex.ts';
import {
  hasPendingChange,
  isStale,
  isUnderWay,
  needsAgent,
  needsBinary,
  needsConfig,
} from '../../core/pendingChange.ts';
import {
  act,
  actOn,
  backingOff,
  behind,
  blockForRetry,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import { pendingOf, retryOf } from '../../core/state.ts';
import { type Group, groupsOf, isBeingReplaced, isRouter } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { nextWave, together } from '../../core/waves.ts';
import { closedWindow, closedWindowText } from '../../core/windows.ts';
import { stepDownAction } from '../../lifecycle/membership/membership.ts';
import {
  availabilityObstacle,
  hasNoElectablePeer,
  isIndispensable,
  noElectableSecondary,
  unhealthyText,
  wouldStopWrites,
} from './availability.ts';
import { awaitDriverDiscovery } from './clients.ts';
import { haltedByKill } from './kills.ts';
import { awaitFirstPatched, hasCrashedOnPatch } from './patch.ts';
import { needsConfigFirst, preflightHold } from './preflight.ts';
import { needsSettings, restartCause } from './settingsNeed.ts';
import { versionObstacle } from './versionObstacle.ts';

/**
 * Applies a new config, TLS mode or binary to one member of a replica set at a time, in this order:
 * 1. The member in progress, until it has recovered. It may get a newer goal, so a bad spec stops only one member.
 * 2. Members that are down or frozen, and unresponsive routers: the change may repair them.
 * 3. Secondaries, highest index first, while all others are healthy and a majority remains.
 * 4. The primary, after it has stepped down.
 */

/** mongod closes its connections when its horizons change, which is no reason to restart it for a certificate. */
const RECONNECT_GRACE: Millis = 10 * SECOND;

/** `settings` is left to `planSettings`. */
type Need = 'upgrade' | 'reload' | 'settings' | 'certificate' | null;

export const planRollout: Planner = (input) => {
  if (input.desired.deleting !== null || input.desired.suspend) return null;
  const crashed = input.all.find((view) => hasCrashedOnPatch(input, view));
  if (crashed !== undefined) return verdict([restart(input, crashed)]);
  const groups = groupsOf(input.desired).filter((g) => isSetUp(input, g));
  const restarting = new Set(
    input.state.members.filter((m) => isUnderWay(input, m)).map((m) => m.replicaSet),
  );
  const busy = groups.filter(({ name }) => restarting.has(name));
  // Nothing begins until these have recovered. The order is config servers, then shards, then routers.
  if (busy.length > 0) {
    const continued = input.state.parallelRollout
      ? busy.filter(({ role }) => role === busy[0]?.role)
      : busy.slice(0, 1);
    return verdict([...together(continued.flatMap((group) => roll(input, group))), repairBeside(input)]);
  }
  const dead = input.all.find((v) => needsRepair(input, v));
  for (const group of groups) {
    const decisions = roll(input, group);
    const later = decisions.length === 0 ? awaitReplacement(input, group) : null;
    if (decisions.length === 0 && later === null) continue;
    if (dead !== undefined && dead.member.replicaSet !== group.name)
      return verdict([restart(input, dead, 'reload')]);
    if (input.state.parallelRollout === undefined || group.role === 'configServer' || later !== null)
      return verdict([...decisions, later]);
    const candidates = groups.filter(({ role }) => role === group.role);
    return verdict(nextWave(input, new Map(candidates.map((g) => [g.name, roll(input, g)]))));
  }
  return null;
};

/** The member in progress may be unable to recover without its peers, so a stopped one does not wait for it. */
function repairBeside(input: PlannerInput): Decision | null {
  const { all, state } = input;
  const stopped = all.find(
    (v) =>
      (hasEnded(v) || isFrozen(v)) &&
      needsRepair(input, v) &&
      pendingOf(state, v.member.name) === null &&
      !isUnderWay(input, v.member),
  );
  return stopped === undefined || !awaitsStoppedPeers(stopped, all)
    ? null
    : restart(input, stopped, 'reload');
}

/** A failed member gets its config out of group order, but keeps its binary. Stopping the balancer needs a router. */
const needsRepair = (input: PlannerInput, view: MemberView): boolean =>
  view.member.stage === 'active' &&
  (isDown(view) || (isUnresponsiveRouter(view) && hasOtherRouter(input, view))) &&
  isOutdated(input, view) &&
  needsConfig(input.state, view.member);

/** A member being replaced is not upgraded, so later groups wait until it is gone. */
function awaitReplacement(input: PlannerInput, group: Group): Decision | null {
  if (input.desired.sharded === null) return null;
  const old = input.state.members.find(
    (m) =>
      m.replicaSet === group.name &&
      isBeingReplaced(input.state, m) &&
      m.deployedVersion !== null &&
      m.deployedVersion !== input.desired.version,
  );
  if (old === undefined) return null;
  const detail = `the other members will be upgraded to ${input.desired.version} after ${old.name} is replaced`;
  return wait('OperationInProgress', detail, old.name);
}

export const isSetUp = (input: PlannerInput, group: Group): boolean =>
  group.role === 'router' ||
  input.state.replicaSets.some((r) => r.name === group.name && r.stage === 'ready');

/** The member's next change. The binary comes before the config, unless it rejects the current options. */
export function needOf(input: PlannerInput, member: MemberState): Need {
  if (!hasPendingChange(input, member)) return null;
  const config = needsConfig(input.state, member);
  if (needsBinary(input, member))
    return config && needsConfigFirst(input.observed, member.name) ? 'reload' : 'upgrade';
  if (!config) return needsAgent(input, member) ? 'upgrade' : 'certificate';
  const view = viewNamed(input.all, member.name);
  return view && needsSettings(input, view) ? 'settings' : 'reload';
}

export const isOutdated = (input: PlannerInput, { member }: MemberView): boolean =>
  (needOf(input, member) ?? 'settings') !== 'settings';

function roll(input: PlannerInput, set: Group): readonly Decision[] {
  const members = membersIn(input.all, set.name);
  const outdated = members.filter((v) => isOutdated(input, v));
  const underWay = members.find((v) => isUnderWay(input, v.member));
  if (underWay !== undefined) return continueWith(input, underWay);
  if (outdated.length === 0) return [];
  const state = input.state.replicaSets.find((r) => r.name === set.name);
  if (state !== undefined && isConfigStale(state, members)) return [behind(set.name)];
  const refused = versionObstacle(input, members) ?? (outdated.some(isDown) ? null : preflightHold(input));
  if (refused !== null) return [renewal(input, members), refused].filter((d) => d !== null);
  // An unreported member is not assumed to be down.
  const known = outdated.filter((v) => v.facts !== null);
  const next =
    known.find(isDown) ??
    known.find((v) => isUnresponsiveRouter(v) || isStuckRouter(v, input.now)) ??
    highestSecondary(known) ??
    known.find((v) => stateOf(v) === 'PRIMARY');
  if (next !== undefined) return [stepFor(input, next)];
  return outdated.map(({ member: { name } }) =>
    wait('AgentNotConnected', `${name} will be updated when its agent reports it`, name),
  );
}

/** Whether the agent reports the member as down or frozen. */
export const isDown = (view: MemberView): boolean =>
  hasEnded(view) || isFrozen(view) || view.facts?.configError != null;

const hasOtherRouter = ({ all }: PlannerInput, view: MemberView): boolean =>
  all.some((v) => v !== view && isRouter(v.member) && isHealthy(v, all));

/** The router has not opened its port, so a restart interrupts nothing. */
const isUnresponsiveRouter = ({ member, facts, database }: MemberView): boolean =>
  isRouter(member) && facts?.process.kind === 'running' && database === null;

/** A router does not open its port until it reaches a config server, and those in its config may all have moved. */
const isStuckRouter = ({ member, facts }: MemberView, now: Millis): boolean =>
  isRouter(member) && facts?.process.kind === 'starting' && now - facts.process.since > MINUTE;

function highestSecondary(views: readonly MemberView[]): MemberView | undefined {
  return views.filter((v) => stateOf(v) !== 'PRIMARY').sort((a, b) => b.member.index - a.member.index)[0];
}
function continueWith(input: PlannerInput, view: MemberView): readonly Decision[] {
  const members = membersIn(input.all, view.member.replicaSet);
  const { member } = view;
  if (pendingOf(input.state, member.name) !== null) return []; // planPending says what runs
  // The reply to a certificate rotation was lost: repeat it.
  const newer = (view.facts?.configVersion ?? 0) > (member.activated?.configVersion ?? 0);
  const lost = newer && !isDown(view) && !presentsItsCertificate(view);
  if (lost && supportsOnlineRotation(input.state, view)) {
    if (!needsConfig(input.state, member)) return [rotateOnline(input, view)];
    // The spec has changed since, and that restart needs the usual checks.
    if (!hasOlderBefore(input, member)) return [versionObstacle(input, members) ?? stepFor(input, view)];
  }
  // Delivery of the config is unknown: resolve that before changing another member.
  const need = needOf(input, member);
  if (
    hasUnacknowledgedConfig(member) &&
    view.facts !== null &&
    need !== 'upgrade' &&
    !isStale(input.state, member)
  ) {
    // The change was reverted. If it was never delivered, no restart is needed.
    const undelivered = view.facts.configVersion <= (member.activated?.configVersion ?? 0) && !isDown(view);
    return [
      undelivered && supportsOnlineRotation(input.state, view)
        ? rotateOnline(input, view)
        : stepDownOrRestart(input, view, 'certificate'),
    ];
  }
  // A new certificate justifies another restart only if the member is down.
  const restartHelps = need !== 'certificate' || isDown(view);
  // Binaries change in group order, except to revert a failed upgrade.
  const early =
    need === 'upgrade' &&
    hasOlderBefore(input, member) &&
    !isRevertingPatch(input.state) &&
    !isRevertedUpgrade(input, view) &&
    !isCorrectedPatch(input, view);
  if (early)
    return [
      needsConfig(input.state, member)
        ? stepDownOrRestart(input, view, 'reload')
        : awaitRecovery(input, view),
    ];
  if (isOutdated(input, view) && view.facts !== null && restartHelps) {
    // The newer binary may have run by now.
    const refused = need === 'upgrade' ? versionObstacle(input, members) : null;
    return [refused ?? stepDownOrRestart(input, view)];
  }
  return [awaitRecovery(input, view)];
}

/** A member of an earlier group does not have the target binary yet. Parallel shards have no order. */
function hasOlderBefore({ desired, state }: PlannerInput, member: MemberState): boolean {
  const groups = groupsOf(desired).map((g) => g.name);
  const place = groups.indexOf(member.replicaSet);
  return state.members.some(
    (m) =>
      (state.parallelRollout === undefined || m.role !== member.role) &&
      groups.indexOf(m.replicaSet) < place &&
      m.deployedVersion !== null &&
      m.deployedVersion !== desired.version,
  );
}

/** The member fails on a binary that is newer than the spec's and has never served. */
const isRevertedUpgrade = ({ desired }: PlannerInput, view: MemberView): boolean =>
  isDown(view) &&
  (view.member.unproven === true || view.member.stage === 'upgrading') &&
  view.facts?.configError === null &&
  compareVersions(desired.version, view.member.deployedVersion ?? '') < 0;

/** A wave has left the member down, and the spec now has another release of the same series, which needs no order. */
const isCorrectedPatch = ({ desired, state }: PlannerInput, view: MemberView): boolean =>
  state.parallelRollout !== undefined &&
  hasEnded(view) &&
  view.facts?.configError === null &&
  upgradeStep(view.member.deployedVersion ?? '', desired.version) === 'same';

function awaitRecovery(input: PlannerInput, view: MemberView): Decision {
  const members = membersIn(input.all, view.member.replicaSet);
  const { name, deployedVersion } = view.member;
  const others = 'changes to other members are on hold';
  if (view.facts === null)
    return wait('AgentNotConnected', `${name} has not reported since it was updated; ${others}`, name);
  const running = view.database?.binaryVersion;
  if (running !== undefined && running !== deployedVersion) {
    return wait('DisruptionInProgress', `${name} still runs ${running}, not ${deployedVersion}`, name);
  }
  if (!runsAssignedConfig(view) || isStopping(view))
    return wait('DisruptionInProgress', `${name} is restarting; ${others}`, name);
  if (!presentsItsCertificate(view))
    return wait('DisruptionInProgress', `${name} is reloading its certificate; ${others}`, name);
  const reporter = peerReportingDown(view, members);
  if (reporter !== null) {
    const detail = `${name} has restarted but is not yet reachable from ${reporter.member.name}; ${others}`;
    return wait('DisruptionInProgress', detail, name);
  }
  const lag = lagOf(view, members);
  const behind =
    lag !== null && lag > view.lagLimit
      ? `is ${formatDuration(lag)} behind the primary`
      : `is ${stateOf(view) ?? 'not responding'}`;
  return wait('DisruptionInProgress', `${name} ${behind}; ${others}`, name);
}

function stepFor(input: PlannerInput, view: MemberView): Decision {
  const members = membersIn(input.all, view.member.replicaSet);
  if (isDown(view)) return restart(input, view);
  if (needOf(input, view.member) === 'certificate') {
    if (supportsOnlineRotation(input.state, view)) return rotateOnline(input, view);
    const { name, unresponsiveSince } = view.member;
    if (unresponsiveSince !== undefined && input.now - unresponsiveSince < RECONNECT_GRACE)
      return wait('WaitingForMembers', `${name} will get its certificate when it responds`, name);
  }
  const busy = stateOf(view);
  if (busy === 'STARTUP2' || busy === 'ROLLBACK') {
    return wait(
      'InitialSync',
      `${view.member.name} is ${busy}, and a restart would discard its progress`,
      view.member.name,
    );
  }
  // The change may be what lets a backup member replicate again, and its restart affects no application.
  if (servesOnlyBackups(input.state, view, members) && !isHealthy(view, members)) return restart(input, view);
  const isUrgent = failsOnPatch(input.state, view.member.name);
  const later = isUrgent ? null : (outsideWindow(input, view) ?? awaitFirstPatched(input, view));
  if (later !== null) return later;
  if (mayBePrimary(view, members)) {
    const detail = `${view.member.name} may be elected, so its restart is waiting until the replica set has a primary`;
    return wait('WaitingForPrimary', detail, view.member.name);
  }
  const safe = availabilityObstacle(input, view, members);
  return safe ?? stepDownOrRestart(input, view);
}

/** A primary steps down first, even one elected during its own restart. */
function stepDownOrRestart(
  input: PlannerInput,
  view: MemberView,
  lacks = needOf(input, view.member),
): Decision {
  const members = membersIn(input.all, view.member.replicaSet);
  const unchecked = isDown(view) ? null : (preflightHold(input) ?? longWorkHold(input, view));
  if (unchecked !== null) return unchecked;
  // A member in progress skips the checks of `stepFor`, but it may be serving again.
  const isNeeded = isHealthy(view, members) && wouldStopWrites(input, view);
  const obstacle = isNeeded ? availabilityObstacle(input, view, members) : null;
  if (obstacle !== null) return obstacle;
  if (stateOf(view) !== 'PRIMARY' || members.length === 1) return restart(input, view, lacks);
  // The spec allows the interruption, and no other member is electable.
  if (isIndispensable(view, members) && hasNoElectablePeer(view, members)) return restart(input, view, lacks);
  if (electableSecondary(view, members) === null) return noElectableSecondary(input, view, members);
  const held =
    backingOff(input, 'stepDown', view.member.replicaSet) ?? awaitDriverDiscovery(input, view, members);
  return held ?? stepDownAction(view.member, reasonOf(input, view.member));
}

/** Whether the restart changes the member's binary, config or agent. A restart that only loads a certificate must not be delayed. */
export const isVoluntary = (
  input: Pick<PlannerInput, 'desired' | 'state' | 'observed'>,
  member: MemberState,
): boolean =>
  member.deployedVersion !== input.desired.version ||
  isStale(input.state, member) ||
  needsAgent(input, member);

function longWorkHold(input: PlannerInput, view: MemberView): Decision | null {
  const members = membersIn(input.all, view.member.replicaSet);
  const { member } = view;
  if (isRouter(member) || !isVoluntary(input, member)) return null;
  if (
    view.facts?.dataMove?.state === 'copied' &&
    view.facts.recoveries?.some(({ state }) => state === 'running')
  )
    return wait(
      'CopyingVolume',
      `the move of ${member.name} is waiting for a restore or proof on its volume`,
      member.name,
    );
  const builds = indexBuildsBefore(input.desired, view, members);
  if (builds !== null)
    return wait('IndexBuildRunning', `the restart of ${member.name} is waiting for ${builds}`, member.name);
  return isHealthy(view, members) && !isUnderWay(input, member) ? haltedByKill(input) : null;
}

/** Voluntary restarts wait for a maintenance window. */
function outsideWindow(input: PlannerInput, { member }: MemberView): Decision | null {
  const closed = closedWindow(input.desired, input.state, input.now);
  if (closed === null) return null;
  const detail = `${member.name} is waiting for ${closedWindowText(closed)}`;
  return waitUntil('MaintenanceWindow', closed.opensAt, detail, member.name);
}

function restart(input: PlannerInput, view: MemberView, lacks = needOf(input, view.member)): Decision {
  const { member } = view;
  const need = lacks === 'upgrade' ? 'upgrade' : 'reload';
  const missing = need === 'reload' ? missingCertificate(input, member) : null;
  if (missing !== null) return missing;
  const configVersion =
    lacks === 'certificate' ? nextVersion(input.state, member) : input.state.configVersion;
  const held = backingOff(input, need, member.name);
  if (held !== null && !(need === 'reload' && supersedes(input, member)))
    return blockForRetry(input, need, member.name) ?? held;
  const step: Step =
    need === 'upgrade'
      ? { kind: 'upgrade', member: member.name, version: input.desired.version }
      : { kind: 'reload', member: member.name, configVersion };
  const alone = input.all.every((v) => v === view || v.member.replicaSet !== member.replicaSet);
  const leader = alone ? 'the only member' : 'the primary';
  const inSet =
    stateOf(view) === 'PRIMARY' ? leader : stateOf(view) === null ? 'a member that is down' : 'a secondary';
  const role = member.role === 'router' && !isDown(view) ? 'a router' : inSet;
  const reason = reasonOf(input, member);
  const what =
    need === 'upgrade'
      ? upgradePurpose(input, member)
      : lacks === 'certificate'
        ? 'load the current certificates on'
        : reloadPurpose(input.state, member, reason);
  const cause =
    reason === 'ConfigurationChanged' && lacks === 'reload' ? restartCause(input.state, view) : '';
  return actOn(member.name, reason, step, `${what} ${role}${cause}`);
}

const upgradePurpose = (input: PlannerInput, member: MemberState): string =>
  needsBinary(input, member)
    ? `${member.deployedVersion} → ${input.desired.version} on`
    : 'replace the agent of';

function reloadPurpose(state: State, { activated }: MemberState, reason: Reason): string {
  const { goal } = state;
  if (reason === 'AddressChanged') return `add the address ${goal?.address ?? 'localhost'} to`;
  if (reason === 'ClusterAuthChanged')
    return `clusterAuthMode ${assignedAuthMode({ activated })} → ${clusterAuthModeOf(state)} on`;
  if (reason === 'KeyfileRotation')
    return keysOf(state).length > 1 ? 'add the new key on' : 'remove the unused key on';
  if (goal !== null && activated !== null && activated.tlsMode !== goal.tlsMode)
    return `TLS ${activated.tlsMode} → ${goal.tlsMode} on`;
  if (reason === 'RestartRequested' && state.operation?.work.kind === 'MoveData')
    return `copy the last changes, and switch to ${state.operation.work.directory} on`;
  return reason === 'RestartRequested' ? 'requested restart of' : 'apply the new configuration to';
}

/** A newer goal skips the backoff of the failed one. */
const supersedes = (input: PlannerInput, member: MemberState): boolean =>
  (retryOf(input.state, 'reload', member.name)?.tried ?? 0) < input.state.configVersion;

function reasonOf(input: PlannerInput, member: MemberState): Reason {
  const need = needOf(input, member);
  if (need === 'upgrade') return 'VersionChanged';
  if (need === 'certificate') return certificateReason(input, member);
  const { goal } = input.state;
  if (goal !== null && member.activated?.configHash === goalHash(goal, member)) return 'RestartRequested';
  if (assignedAuthMode(member) !== clusterAuthModeOf(input.state)) return 'ClusterAuthChanged';
  if (member.activated?.tlsMode !== goal?.tlsMode) return 'TlsChanged';
  if (parseConfigHash(member.activated?.configHash)?.address !== goal?.address) return 'AddressChanged';
  const sameKeys = keysIn(member.activated?.configHash).join() === keysOf(input.state).join();
  return sameKeys ? 'ConfigurationChanged' : 'KeyfileRotation';
}

/** Rotates the certificate without a restart, one member at a time. */
function rotateOnline(input: PlannerInput, view: MemberView): Decision {
  const { member } = view;
  const safe = hasExpired(member, input.now) ? null : amongHealthy(input, view);
  const held = backingOff(input, 'rotateCertificate', member.name);
  const configVersion = nextVersion(input.state, member);
  const step: Step = { kind: 'rotateCertificate', member: member.name, configVersion };
  const what = `${member.name}: rotate the certificate without a restart`;
  return safe ?? held ?? act(certificateReason(input, member), [step], what);
}

/** A failed rotation must not coincide with another failure. */
function amongHealthy(input: PlannerInput, view: MemberView): Decision | null {
  const members = membersIn(input.all, view.member.replicaSet);
  const unhealthy = unhealthyPeers(view, members);
  if (unhealthy.length === 0) return null;
  const { name } = view.member;
  const detail = `certificate rotation of ${name} is waiting for ${unhealthyText(unhealthy, members)}`;
  return wait('WouldLoseMajority', detail, name);
}

/** A blocked upgrade must not let certificates expire. */
function renewal(input: PlannerInput, members: readonly MemberView[]): Decision | null {
  // Any other pending change would be delivered too, and restart the member.
  const due = (v: MemberView): boolean =>
    certificateNeed(input.state, input.observed, v.member, input.now) !== null &&
    supportsOnlineRotation(input.state, v) &&
    !needsConfig(input.state, v.member);
  const next = highestSecondary(members.filter(due)) ?? members.find(due);
  return next === undefined ? null : rotateOnline(input, next);
}

function certificateReason(input: PlannerInput, member: MemberState): Reason {
  switch (certificateNeed(input.state, input.observed, member, input.now)) {
    case 'issuer':
    case 'trust':
      return 'AuthorityChanged';
    case 'renewal':
      return 'CertificateExpiring';
    default:
      return 'CertificateRotation';
  }
}
