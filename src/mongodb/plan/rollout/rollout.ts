import { formatDuration } from '../../../base/units.ts';
import { seriesOf } from '../../../model/index.ts';
import type { Decision, Reason, Step } from '../decisions.ts';
import {
  doubterOf,
  isBehind,
  isHealthy,
  isNewcomer,
  isOut,
  isStopping,
  isUnanswered,
  lagOf,
  type MemberView,
  mayLeadByNow,
  primaryOf,
  runsItsSnapshot,
  stateOf,
  takesOver,
} from '../interpret.ts';
import { LAG_LIMIT } from '../limits.ts';
import {
  act,
  backingOff,
  behind,
  blocked,
  helpNeeded,
  type Planner,
  type Scene,
  soon,
  verdict,
  wait,
} from '../planner.ts';
import { goalHash, restartToken } from '../snapshotInputs.ts';
import { losesItsRuntime, pendingOf, retryOf } from '../state.ts';
import {
  certificateNeed,
  hasExpired,
  nextVersion,
  presentsItsCertificate,
  takesOnline,
} from '../tls/certificates.ts';
import { type Group, groupsOf, isBeingReplaced, isRouter, memberHost } from '../topology.ts';
import type { MemberState, State } from '../types.ts';
import { majorStep, newestRunOf, tellsItsRuns } from '../versions.ts';
import { closedWindow } from '../windows.ts';
import {
  isIndispensable,
  lacking,
  leadsAlone,
  mayGoDown,
  unwellBeside,
  withoutHeir,
} from './availability.ts';
import { clientsMiss } from './clients.ts';
import { clusterFcv } from './fcv.ts';
import { needsConfigFirst, preflightHold } from './preflight.ts';

/**
 * Applies a new config, TLS mode or binary to one member at a time, in this order:
 * 1. The member in progress, until it has recovered. It may get a newer goal, so a bad spec stops only one member.
 * 2. Members that are down and unresponsive routers: the change may repair them.
 * 3. Secondaries, highest index first, while all others are healthy and a majority remains.
 * 4. The primary, after it has stepped down.
 */

type Need = 'upgrade' | 'reload' | 'certificate' | null;

export const planRollout: Planner = (scene) => {
  if (scene.desired.deleting !== null || scene.desired.suspend) return null;
  const groups = groupsOf(scene.desired).filter((g) => isSetUp(scene, g));
  // One member at a time in the whole cluster: config servers, then shards, then routers.
  const busy = groups.find((g) =>
    scene.state.members.some((m) => m.replicaSet === g.name && isUnderWay(scene, m)),
  );
  if (busy !== undefined) return verdict(roll(scene, busy), false);
  const dead = scene.all.find((v) => needsRepair(scene, v));
  for (const group of groups) {
    const decisions = roll(scene, group);
    const later = decisions.length === 0 ? awaitReplacement(scene, group) : null;
    if (decisions.length === 0 && later === null) continue;
    const first = dead !== undefined && dead.member.replicaSet !== group.name ? dead : null;
    return verdict(first === null ? [...decisions, later] : [restart(scene, first, 'reload')], false);
  }
  return null;
};

/** A failed member gets its config out of group order, but keeps its binary. Stopping the balancer needs a router. */
const needsRepair = (scene: Scene, view: MemberView): boolean =>
  view.member.stage === 'active' &&
  (isDown(view) || (isUnresponsiveRouter(view) && hasOtherRouter(scene, view))) &&
  needOf(scene, view.member) !== null &&
  lacksSnapshot(scene.state, view.member);

/** A member being replaced is not upgraded, so later groups wait until it is gone. */
function awaitReplacement(scene: Scene, group: Group): Decision | null {
  if (scene.desired.sharded === null) return null;
  const old = scene.state.members.find(
    (m) =>
      m.replicaSet === group.name &&
      isBeingReplaced(scene.state, m) &&
      m.deployedVersion !== null &&
      m.deployedVersion !== scene.desired.version,
  );
  if (old === undefined) return null;
  const detail = `the other members will be upgraded to ${scene.desired.version} after ${old.name} is replaced`;
  return wait('OperationInProgress', soon(scene), detail, old.name);
}

const isSetUp = (scene: Scene, group: Group): boolean =>
  group.role === 'router' ||
  scene.state.replicaSets.some((r) => r.name === group.name && r.stage === 'ready');

/** The member's next change. The binary comes before the config, unless it rejects the current options. */
export function needOf(scene: Scene, member: MemberState): Need {
  if (member.activated === null || member.stage === 'planned' || member.stage === 'imported') return null;
  const view = scene.all.find((v) => v.member.name === member.name);
  if (view !== undefined && isNewcomer(view, scene.all)) return null;
  // A member that is about to leave is not restarted.
  if (isBeingReplaced(scene.state, member)) return null;
  if (member.stage === 'removing' && isOut(scene, member)) return null;
  if (member.deployedVersion !== null && member.deployedVersion !== scene.desired.version)
    return needsConfigFirst(scene.observed, member.name) && lacksSnapshot(scene.state, member)
      ? 'reload'
      : 'upgrade';
  if (lacksSnapshot(scene.state, member)) return 'reload';
  return certificateNeed(scene.state, scene.observed, member, scene.now) === null ? null : 'certificate';
}

/** The member's config is outdated or unknown, or a restart was requested. */
export const lacksSnapshot = (state: State, member: MemberState): boolean =>
  member.activated !== null && (isUnanswered(member) || isStale(state, member));

function isStale(state: State, member: MemberState): boolean {
  const { activated } = member;
  if (activated === null) return false;
  const stale = state.goal !== null && activated.configHash !== goalHash(state.goal, member.role);
  return stale || activated.restartToken !== restartToken(state, member);
}

function roll(scene: Scene, set: Group): readonly (Decision | null)[] {
  const members = scene.all.filter((v) => v.member.replicaSet === set.name);
  const outdated = members.filter((v) => needOf(scene, v.member) !== null);
  const underWay = members.filter((v) => isUnderWay(scene, v.member));
  if (underWay.length > 0) return continueWith(scene, set, underWay[0] as MemberView, outdated, members);
  if (outdated.length === 0) return [];
  const state = scene.state.replicaSets.find((r) => r.name === set.name);
  if (state !== undefined && isBehind(state, members)) return [behind(scene, set.name)];
  const refused =
    versionObstacle(scene, set, members) ?? (outdated.some(isDown) ? null : preflightHold(scene));
  if (refused !== null) return [renewal(scene, members), refused];
  // An unreported member is not assumed to be down.
  const known = outdated.filter((v) => v.facts !== null);
  const next =
    known.find(isDown) ?? known.find(isUnresponsiveRouter) ?? highestSecondary(known) ?? primaryAmong(known);
  if (next !== undefined) return [stepFor(scene, set, next, members)];
  return outdated.map(({ member: { name } }) =>
    wait('AgentNotConnected', soon(scene), `${name} will be updated when its agent reports it`, name),
  );
}

/** Belay is stopping or restarting the member. */
export const isUnderWay = ({ all, state }: Scene, member: MemberState): boolean =>
  member.stage === 'reloading' ||
  member.stage === 'upgrading' ||
  pendingOf(state, member.name)?.action === 'upgrade' ||
  losesItsRuntime(state, member) ||
  all.some((v) => v.member === member && takesOver(v, all));

/** The agent reports the member as down. */
export const isDown = (view: MemberView): boolean =>
  view.facts !== null &&
  (view.facts.process.kind === 'exited' ||
    view.facts.process.kind === 'absent' ||
    view.facts.configError !== null);

const hasOtherRouter = ({ all }: Scene, view: MemberView): boolean =>
  all.some((v) => v !== view && isRouter(v.member) && isHealthy(v, all));

/** The router has not opened its port, so a restart interrupts nothing. */
const isUnresponsiveRouter = ({ member, facts, database }: MemberView): boolean =>
  isRouter(member) && facts?.process.kind === 'running' && database === null;

function highestSecondary(views: readonly MemberView[]): MemberView | undefined {
  return views.filter((v) => stateOf(v) !== 'PRIMARY').sort((a, b) => b.member.index - a.member.index)[0];
}
const primaryAmong = (views: readonly MemberView[]): MemberView | undefined =>
  views.find((v) => stateOf(v) === 'PRIMARY');

function continueWith(
  scene: Scene,
  set: Group,
  view: MemberView,
  outdated: readonly MemberView[],
  members: readonly MemberView[],
): readonly (Decision | null)[] {
  const { member } = view;
  if (pendingOf(scene.state, member.name) !== null) return []; // planPending says what runs
  // The reply to a certificate rotation was lost: repeat it.
  const newer = (view.facts?.configVersion ?? 0) > (member.activated?.configVersion ?? 0);
  const lost = newer && !isDown(view) && !presentsItsCertificate(view);
  if (lost && takesOnline(scene.state, view)) {
    if (!lacksSnapshot(scene.state, member)) return [rotateOnline(scene, view, members)];
    // The spec has changed since, and that restart needs the usual checks.
    if (!hasOlderBefore(scene, member))
      return [versionObstacle(scene, set, members) ?? stepFor(scene, set, view, members)];
  }
  // Delivery of the config is unknown: resolve that before changing another member.
  const need = needOf(scene, member);
  if (isUnanswered(member) && view.facts !== null && need !== 'upgrade' && !isStale(scene.state, member)) {
    // The change was reverted. If it was never delivered, no restart is needed.
    const undelivered = view.facts.configVersion <= (member.activated?.configVersion ?? 0) && !isDown(view);
    return [
      undelivered && takesOnline(scene.state, view)
        ? rotateOnline(scene, view, members)
        : stepDownOrRestart(scene, set, view, members, 'certificate'),
    ];
  }
  // A new certificate justifies another restart only if the member is down.
  const restartHelps = need !== 'certificate' || isDown(view);
  // Binaries change in group order, except to revert a failed upgrade.
  const early = need === 'upgrade' && hasOlderBefore(scene, member) && !isRevertedUpgrade(scene, view);
  if (early)
    return [
      lacksSnapshot(scene.state, member)
        ? stepDownOrRestart(scene, set, view, members, 'reload')
        : awaitRecovery(scene, view, members),
    ];
  if (outdated.includes(view) && view.facts !== null && restartHelps) {
    // The newer binary may have run by now.
    const refused = need === 'upgrade' ? versionObstacle(scene, set, members) : null;
    return [refused ?? stepDownOrRestart(scene, set, view, members)];
  }
  return [awaitRecovery(scene, view, members)];
}

/** A member of an earlier group does not have the target binary yet. */
function hasOlderBefore({ desired, state }: Scene, member: MemberState): boolean {
  const groups = groupsOf(desired).map((g) => g.name);
  const place = groups.indexOf(member.replicaSet);
  return state.members.some(
    (m) =>
      groups.indexOf(m.replicaSet) < place &&
      m.deployedVersion !== null &&
      m.deployedVersion !== desired.version,
  );
}

/** The member fails on a binary that is newer than the spec's and has never served. */
const isRevertedUpgrade = ({ desired }: Scene, view: MemberView): boolean =>
  isDown(view) &&
  (view.member.unproven === true || view.member.stage === 'upgrading') &&
  view.facts?.configError === null &&
  desired.version.localeCompare(view.member.deployedVersion ?? '', 'en', { numeric: true }) < 0;

function awaitRecovery(scene: Scene, view: MemberView, members: readonly MemberView[]): Decision {
  const { name, deployedVersion } = view.member;
  const others = 'changes to other members are on hold';
  if (view.facts === null)
    return wait(
      'AgentNotConnected',
      soon(scene),
      `${name} has not reported since it was updated; ${others}`,
      name,
    );
  const running = view.database?.binaryVersion;
  if (running !== undefined && running !== deployedVersion) {
    return wait(
      'DisruptionInProgress',
      soon(scene),
      `${name} still runs ${running}, not ${deployedVersion}`,
      name,
    );
  }
  if (!runsItsSnapshot(view) || isStopping(view))
    return wait('DisruptionInProgress', soon(scene), `${name} is restarting; ${others}`, name);
  if (!presentsItsCertificate(view))
    return wait('DisruptionInProgress', soon(scene), `${name} is reloading its certificate; ${others}`, name);
  const doubter = doubterOf(view, members);
  if (doubter !== null) {
    const detail = `${name} has restarted but is not yet reachable from ${doubter.member.name}; ${others}`;
    return wait('DisruptionInProgress', soon(scene), detail, name);
  }
  const lag = lagOf(view, members);
  const behind =
    lag !== null && lag > LAG_LIMIT
      ? `is ${formatDuration(lag)} behind the primary`
      : `is ${stateOf(view) ?? 'not responding'}`;
  return wait('DisruptionInProgress', soon(scene), `${name} ${behind}; ${others}`, name);
}

function stepFor(scene: Scene, set: Group, view: MemberView, members: readonly MemberView[]): Decision {
  if (isDown(view)) return restart(scene, view);
  if (needOf(scene, view.member) === 'certificate' && takesOnline(scene.state, view))
    return rotateOnline(scene, view, members);
  const busy = stateOf(view);
  if (busy === 'STARTUP2' || busy === 'ROLLBACK') {
    return wait(
      'InitialSync',
      soon(scene),
      `${view.member.name} is ${busy}, and a restart would discard its progress`,
      view.member.name,
    );
  }
  const later = outsideWindow(scene, view);
  if (later !== null) return later;
  if (mayLeadByNow(view, members)) {
    const detail = `${view.member.name} may be elected, so its restart is waiting until the replica set has a primary`;
    return wait('WaitingForPrimary', soon(scene), detail, view.member.name);
  }
  const safe = mayGoDown(scene, view, members);
  return safe ?? stepDownOrRestart(scene, set, view, members);
}

/** A primary steps down first, even one elected during its own restart. */
function stepDownOrRestart(
  scene: Scene,
  set: Group,
  view: MemberView,
  members: readonly MemberView[],
  lacks = needOf(scene, view.member),
): Decision {
  const unchecked = isDown(view) ? null : preflightHold(scene);
  if (unchecked !== null) return unchecked;
  if (stateOf(view) !== 'PRIMARY' || members.length === 1) return restart(scene, view, lacks);
  // The spec allows the interruption, and no other member is electable.
  if (isIndispensable(view, members) && leadsAlone(view, members)) return restart(scene, view, lacks);
  if (heirOf(view, members) === null) return withoutHeir(scene, view, members);
  const held = backingOff(scene, 'stepDown', set.name) ?? clientsMiss(scene, view, members);
  const because = reasonOf(scene, view.member);
  return (
    held ??
    act(
      because,
      [{ kind: 'stepDown', replicaSet: set.name, member: view.member.name }],
      `step down ${view.member.name}; writes pause for an election`,
    )
  );
}

/** Voluntary restarts wait for a maintenance window. */
function outsideWindow(scene: Scene, { member }: MemberView): Decision | null {
  const closed = closedWindow(scene.desired, scene.state, scene.now);
  if (closed === null) return null;
  const at = new Date(closed.opensAt).toISOString().slice(0, 16).replace('T', ' ');
  const detail = `${member.name} is waiting for the maintenance window (${closed.text}), which opens at ${at} UTC`;
  return wait('MaintenanceWindow', closed.opensAt, detail, member.name);
}

/** A healthy, caught-up secondary that can become primary. */
export function heirOf(primary: MemberView, members: readonly MemberView[]): MemberView | null {
  const config = primary.database?.config ?? null;
  const electable = (v: MemberView): boolean => {
    const row = config?.members.find((m) => m.host === memberHost(v.member));
    return v !== primary && row !== undefined && row.priority > 0 && row.votes === 1 && isHealthy(v, members);
  };
  return members.find(electable) ?? null;
}

function restart(scene: Scene, view: MemberView, lacks = needOf(scene, view.member)): Decision {
  const { member } = view;
  const need = lacks === 'upgrade' ? 'upgrade' : 'reload';
  const configVersion =
    lacks === 'certificate' ? nextVersion(scene.state, member) : scene.state.configVersion;
  const held = backingOff(scene, need, member.name);
  if (held !== null && !(need === 'reload' && supersedes(scene, member)))
    return helpNeeded(scene, need, member.name) ?? held;
  const step: Step =
    need === 'upgrade'
      ? { kind: 'upgrade', member: member.name, version: scene.desired.version }
      : { kind: 'reload', member: member.name, configVersion };
  const alone = scene.all.every((v) => v === view || v.member.replicaSet !== member.replicaSet);
  const leader = alone ? 'the only member' : 'the primary';
  const inSet =
    stateOf(view) === 'PRIMARY' ? leader : stateOf(view) === null ? 'already down' : 'a secondary';
  const role = member.role === 'router' && !isDown(view) ? 'a router' : inSet;
  const what =
    need === 'upgrade'
      ? `${member.deployedVersion} → ${scene.desired.version}`
      : `configuration ${configVersion}${tlsText(scene.state, member)}`;
  return act(reasonOf(scene, member), [step], `${member.name} (${role}): ${what}`);
}

function tlsText({ goal }: State, { activated }: MemberState): string {
  if (goal === null || activated === null || activated.tlsMode === goal.tlsMode) return '';
  return `, TLS ${activated.tlsMode} → ${goal.tlsMode}`;
}

/** A newer goal skips the backoff of the failed one. */
const supersedes = (scene: Scene, member: MemberState): boolean =>
  (retryOf(scene.state, 'reload', member.name)?.tried ?? 0) < scene.state.configVersion;

function reasonOf(scene: Scene, member: MemberState): Reason {
  const need = needOf(scene, member);
  if (need === 'upgrade') return 'VersionChanged';
  if (need === 'certificate') return certificateReason(scene, member);
  const { goal } = scene.state;
  if (goal !== null && member.activated?.configHash === goalHash(goal, member.role))
    return 'RestartRequested';
  return member.activated?.tlsMode !== scene.state.goal?.tlsMode ? 'TlsChanged' : 'ConfigurationChanged';
}

/** Rotates the certificate without a restart, one member at a time. */
function rotateOnline(scene: Scene, view: MemberView, members: readonly MemberView[]): Decision {
  const { member } = view;
  const safe = hasExpired(member, scene.now) ? null : amongHealthy(scene, view, members);
  const held = backingOff(scene, 'rotateCertificate', member.name);
  const configVersion = nextVersion(scene.state, member);
  const step: Step = { kind: 'rotateCertificate', member: member.name, configVersion };
  const what = `${member.name}: rotate the certificate without a restart`;
  return safe ?? held ?? act(certificateReason(scene, member), [step], what);
}

/** A failed rotation must not coincide with another failure. */
function amongHealthy(scene: Scene, view: MemberView, members: readonly MemberView[]): Decision | null {
  const unhealthy = unwellBeside(view, members);
  if (unhealthy.length === 0) return null;
  const { name } = view.member;
  const detail = `certificate rotation of ${name} is waiting for ${lacking(unhealthy, members)}`;
  return wait('WouldLoseMajority', soon(scene), detail, name);
}

/** A blocked upgrade must not let certificates expire. */
function renewal(scene: Scene, members: readonly MemberView[]): Decision | null {
  // Any other pending change would be delivered too, and restart the member.
  const due = (v: MemberView): boolean =>
    certificateNeed(scene.state, scene.observed, v.member, scene.now) !== null &&
    takesOnline(scene.state, v) &&
    !lacksSnapshot(scene.state, v.member);
  const next = highestSecondary(members.filter(due)) ?? members.find(due);
  return next === undefined ? null : rotateOnline(scene, next, members);
}

function certificateReason(scene: Scene, member: MemberState): Reason {
  switch (certificateNeed(scene.state, scene.observed, member, scene.now)) {
    case 'issuer':
    case 'trust':
      return 'AuthorityChanged';
    case 'renewal':
      return 'CertificateExpiring';
    default:
      return 'CertificateRotation';
  }
}

/**
 * An upgrade can be reverted if the FCV is unchanged and each member either runs the old series or has exited
 * without the new one ever serving its data. `unsure`: a member is still starting.
 */
function canRevert(
  wanted: string,
  fcv: string | null,
  members: readonly MemberView[],
): 'yes' | 'no' | 'unsure' {
  if (fcv !== seriesOf(wanted)) return 'no';
  let verdict: 'yes' | 'unsure' = 'yes';
  for (const view of members) {
    const { database, facts } = view;
    if (database !== null && majorStep(database.binaryVersion, wanted) === 'same') continue;
    const newest = tellsItsRuns(view) ? newestRunOf(view) : null;
    const never = database === null && newest !== null && majorStep(newest, wanted) === 'same';
    if (!never) return 'no';
    if (facts?.process.kind !== 'exited') verdict = 'unsure';
  }
  return verdict;
}

/** Upgrades go one release series at a time, from the old series' FCV. Downgrades across series are refused. */
function versionObstacle(scene: Scene, set: Group, members: readonly MemberView[]): Decision | null {
  const { desired, state } = scene;
  const from = members.map((v) => v.member.deployedVersion).find((v) => v !== null && v !== desired.version);
  if (from === null || from === undefined) return null;
  const step = majorStep(from, desired.version);
  // A router has no FCV of its own.
  if (step === 'same' || set.role === 'router') return null;
  const primary = primaryOf(members);
  // Without a primary, use the last recorded FCV.
  const known = primary?.database?.featureCompatibilityVersion ?? null;
  const fcv = known ?? state.replicaSets.find((r) => r.name === set.name)?.fcv ?? null;
  const back = step === 'down' ? canRevert(desired.version, fcv, members) : 'no';
  if (back === 'yes') return null;
  if (back === 'unsure') {
    const detail = `${set.name} will be reverted to ${desired.version} after confirming that ${from} never started; if it did, the upgrade cannot be reverted`;
    return wait('ProcessStarting', soon(scene), detail);
  }
  if (step !== 'next') {
    const detail =
      step === 'down'
        ? `${from} → ${desired.version} is a major version downgrade`
        : `${from} → ${desired.version} skips a major version`;
    return blocked(
      'VersionStep',
      'spec',
      detail,
      step === 'down'
        ? `set spec.version back to ${from}: older binaries cannot use data files opened by ${seriesOf(from)}`
        : 'revert spec.version, then upgrade one major version at a time',
    );
  }
  if (primary === null && fcv === null)
    return wait(
      'WaitingForPrimary',
      soon(scene),
      `${set.name} has no primary to read its feature compatibility version from`,
    );
  const series = seriesOf(from) ?? '';
  if (fcv === series) return null;
  // A new shard reports the cluster's FCV a few seconds late.
  if (set.role === 'shardServer' && clusterFcv(scene.all, state) === series)
    return wait(
      'WaitingForMembers',
      soon(scene),
      `${set.name} still reports feature compatibility version ${fcv}, but the cluster has ${series}; if this persists: belay raise-fcv ${desired.name}`,
    );
  return blocked(
    'FcvTooOld',
    'person',
    `${desired.version} requires feature compatibility version ${series}, but the current value is ${fcv ?? 'unknown'}`,
    `raise it first: belay raise-fcv ${desired.name}`,
  );
}
