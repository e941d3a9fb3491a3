import { MINUTE, type Millis } from '../../../../base/units.ts';
import { upgradeStep } from '../../../../model/index.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { MemberFacts, ProcessFacts } from '../../../../protocol/facts.ts';
import { replacesStandalone } from '../../core/activity/adoption.ts';
import { missingCertificate } from '../../core/certificates/missing.ts';
import { hasExpired } from '../../core/certificates/need.ts';
import { startHold } from '../../core/collation.ts';
import { goalHash } from '../../core/configInputs.ts';
import { failedOnOldData, isOnConnectedHost } from '../../core/damage.ts';
import type { Block, BlockReason, Decision, Reason, Step } from '../../core/decisions.ts';
import { limitRemedies } from '../../core/health/limits.ts';
import {
  hasUnacknowledgedConfig,
  initiated,
  isHealthy,
  isJoining,
  type MemberView,
  primaryOf,
} from '../../core/interpret.ts';
import { EXIT_PORT, failureOf, readLog } from '../../core/memberFailure.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { workText } from '../../core/memberWork.ts';
import {
  act,
  backingOff,
  blockedAt,
  blockForFailure,
  blockForRetry,
  freeDisk,
  memberBlocked,
  onHost,
  type Planner,
  type PlannerInput,
  recover,
  soon,
  type Verdict,
  verdict,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import { pendingOf, retryOf } from '../../core/state.ts';
import { stepText } from '../../core/stepNames.ts';
import { isBeforeInitiate, isRouter } from '../../core/topology.ts';
import type { Desired, MemberFailure, MemberState, State } from '../../core/types.ts';
import { firstVersion } from '../../core/versions.ts';

/** Creates the CA, keyfile, system passwords and owner key before any external change. */
export const planCredentials: Planner = (input) => {
  if (input.state.credentialsReady) return null;
  const members = input.state.members.map((m) => m.name);
  const detail = 'generate the keyfile, system user passwords and certificates';
  const generate = act('Creating', [{ kind: 'ensureCredentials', members }], detail);
  return verdict([backingOff(input, 'ensureCredentials', 'cluster') ?? generate], true);
};

/** Waits for pending platform operations. A member has at most one. */
export const planPending: Planner = (input) => {
  const waits = input.state.pending
    .filter((p) => !isLeftBehind(input, p.member))
    .map((p) => {
      const facts = input.observed.operations[p.stepId];
      const told = facts?.kind === 'running' && facts.detail !== p.action ? facts.detail : '';
      const detail = told === '' ? '' : `: ${told}`;
      return wait('OperationRunning', `${stepText(p.action, p.member)} is in progress${detail}`, p.member);
    });
  return verdict(waits);
};

/** A retired member on an unreachable host is not waited for. */
const isLeftBehind = ({ state, observed }: PlannerInput, name: string): boolean => {
  const member = state.retired?.find((m) => m.name === name);
  return member !== undefined && !isOnConnectedHost(observed, member);
};

/** Provisions all planned members in parallel. */
export const planProvisioning: Planner = (input) => {
  const todo = free(input, 'planned');
  if (todo.length === 0 || !wantsRuntime(input)) return null;
  const held = todo.map((m) => backingOff(input, 'import', m.name) ?? awaitOwnHost(input, m));
  const ready = todo.filter((_, i) => held[i] === null);
  const help = todo.map((m) => blockForRetry(input, 'import', m.name));
  if (ready.length === 0) return verdict([...held, ...help]);
  const place = (members: readonly MemberState[]): Decision => {
    const places = input.observed.place(input, members);
    if (!places.ok) return places.error;
    const steps = members.map(
      (m): Step => ({ kind: 'import', member: m.name, placement: places.value.get(m.name) ?? null }),
    );
    return act(reasonFor(input, members), steps, names(members));
  };
  const together = place(ready);
  if (together.kind === 'act') return verdict([together, ...held, ...help]);
  // A site without hosts must not hold up the repair of a running database in its other sites.
  const sites = input.state.phase === 'running' ? [...Map.groupBy(ready, ({ site }) => site).values()] : [];
  return verdict([...(sites.length > 1 ? sites.map(place) : [together]), ...held]);
};

function awaitOwnHost(input: PlannerInput, member: MemberState): Decision | null {
  if (!input.observed.capabilities.fixedPlacement) return null;
  const placed = input.observed.place(input, [member]);
  return placed.ok ? null : placed.error;
}

/** After this many port conflicts the cause is probably elsewhere, so the member blocks. */
const OTHER_PORTS = 3;

/**
 * The member's port is taken, possibly by a suspended member, and can still change: it is neither fixed by the spec nor
 * in a replica set configuration.
 */
export function hasPortConflict(
  view: MemberView,
  all: readonly MemberView[],
  state: State,
  desired: Desired,
): boolean {
  if (desired.port !== null || view.member.process !== undefined || view.member.serviceId === null)
    return false;
  if (replacesStandalone(state)) return false;
  const set = state.replicaSets.find((r) => r.name === view.member.replicaSet);
  // Clients know a router's port once it has served.
  const known = set === undefined ? view.member.stage === 'active' : !isBeforeInitiate(set);
  if (known || initiated(membersIn(all, view.member.replicaSet)) === true) return false;
  const process = view.facts?.process;
  const refused = retryOf(state, 'deploy', view.member.name)?.code === 'PortTaken';
  return (
    refused ||
    (process?.kind === 'exited' && process.exitCode === EXIT_PORT) ||
    isPortReserved(state, view.member)
  );
}

/** Another member of an initiated replica set has the same host and port. */
function isPortReserved({ members, replicaSets }: State, { name, host, port }: MemberState): boolean {
  const there = members.filter((m) => m.name !== name && m.host === host && m.port === port);
  return there.some((m) => replicaSets.some((r) => r.name === m.replicaSet && !isBeforeInitiate(r)));
}

/** Recreates the runtime with another port on the same host. The volume is kept. */
export const planOtherPort: Planner = (input) => {
  const unlucky = input.all.filter((view) => hasPortConflict(view, input.all, input.state, input.desired));
  const steps = unlucky
    .filter(({ member }) => pendingOf(input.state, member.name) === null)
    .filter(({ member }) => (member.lostPorts ?? []).length < OTHER_PORTS)
    .filter(({ member }) => backingOff(input, 'deleteRuntime', member.name) === null)
    .map(
      ({ member: { name, port } }): Step => ({
        kind: 'deleteRuntime',
        member: name,
        ...(port === null ? {} : { lostPort: port }),
      }),
    );
  if (steps.length === 0) return null;
  const ports = unlucky.map(({ member }) => `${member.name} ${member.port}`).join(', ');
  return verdict([act('PortTaken', steps, `port already in use: ${ports}`)], true);
};

/** Deploys all provisioned members in parallel, and joining members whose version has changed. */
export const planDeploy: Planner = (input) => {
  const { desired, state } = input;
  const unfit = free(input, 'deployed').filter((m) => m.activated === null && startHold(input, m) !== null);
  const older = [...new Set([...joiningMembers(input), ...unfit])].filter(
    (m) => m.deployedVersion !== desired.version && m.deployedVersion !== firstVersion(desired, state, m),
  );
  const todo = [...free(input, 'imported').filter((m) => mayStart(input, m)), ...older];
  if (todo.length === 0 || !wantsRuntime(input)) return null;
  const held = todo.map(
    (m) => olderThanData(input, m) ?? redeployHold(input, m) ?? backingOff(input, 'deploy', m.name),
  );
  const ready = todo.filter((_, i) => held[i] === null);
  const help = todo.map((m) => blockForRetry(input, 'deploy', m.name));
  const steps = ready.map(
    (m): Step => ({ kind: 'deploy', member: m.name, version: firstVersion(desired, state, m) }),
  );
  const go = steps.length > 0 ? act(reasonFor(input, ready), steps, names(ready)) : null;
  return verdict([go, ...held, ...help]);
};

/** A member that has a config restarts on the new binary at once. */
const redeployHold = (input: PlannerInput, member: MemberState): Decision | null =>
  member.activated &&
  startHold(input, { ...member, deployedVersion: firstVersion(input.desired, input.state, member) });

/** Even a recreated runtime must not open data files with an older release series. */
export function olderThanData(input: PlannerInput, { name, newestRun }: MemberState): Decision | null {
  const { version } = input.desired;
  if (newestRun === undefined || upgradeStep(newestRun, version) !== 'down') return null;
  return blockedAt(
    { members: [name], cause: `${version} cannot open data files that ${newestRun} has opened` },
    'VersionStep',
    `${name} cannot run ${version} because its data files have been opened by ${newestRun}`,
    editSpec(`set spec.version to a ${newestRun} release`, 'spec.version'),
  );
}

/**
 * Sends deployed members their first config, which starts them. None is serving, so they get it in parallel, as do
 * joining members whose config has changed.
 */
export const planFirstPublish: Planner = (input) => {
  const { goal } = input.state;
  const first = input.state.members.filter((m) => m.stage === 'deployed' && m.activated === null && !m.lost);
  const stale = joiningMembers(input).filter(
    (m) =>
      m.activated !== null &&
      goal !== null &&
      (hasUnacknowledgedConfig(m) ||
        missedConfigs(input.state, m) ||
        m.activated.configHash !== goalHash(goal, m)),
  );
  const todo = [...first, ...stale];
  if (todo.length === 0 || !wantsRuntime(input)) return null;
  const held = todo.map(
    (m) =>
      (m.activated === null ? startHold(input, m) : null) ??
      missingCertificate(input, m) ??
      servesAlone(input, m, todo) ??
      backingOff(input, 'publish', m.name),
  );
  const ready = todo.filter((_, i) => held[i] === null);
  const steps = ready.map(
    (m): Step => ({ kind: 'publish', member: m.name, configVersion: input.state.configVersion }),
  );
  const go = steps.length > 0 ? act(reasonFor(input, ready), steps, names(ready)) : null;
  return verdict([go, ...held]);
};

/**
 * A router may already serve with a configuration whose acknowledgement was lost. Publishing again can restart it, so the
 * last serving router of the batch waits until one outside the batch serves and is not about to restart.
 */
function servesAlone(
  input: PlannerInput,
  { name }: MemberState,
  batch: readonly MemberState[],
): Decision | null {
  const routers = input.all.filter((v) => isRouter(v.member));
  const serving = routers.filter((v) => isHealthy(v, input.all));
  const inBatch = serving.filter((v) => batch.some((m) => m.name === v.member.name));
  if (routers.length < 2 || inBatch.at(-1)?.member.name !== name) return null;
  if (serving.some((v) => !inBatch.includes(v) && !restartsSoon(v))) return null;
  const detail = `${name} is the only available router; it will be reconfigured when another one is available`;
  return wait('WaitingForRouter', detail, name);
}

/** Password rotations skip an excluded member. */
const missedConfigs = ({ configVersion }: State, { excluded, activated }: MemberState): boolean =>
  excluded === true && (activated?.configVersion ?? 0) < configVersion;

const restartsSoon = ({ member, facts }: MemberView): boolean =>
  member.stage === 'upgrading' ||
  hasUnacknowledgedConfig(member) ||
  (facts?.configVersion ?? 0) < (member.activated?.configVersion ?? 0);

const joiningMembers = (input: PlannerInput): readonly MemberState[] =>
  input.all
    .filter((v) => v.facts !== null || !(v.member.excluded || v.member.lost))
    .filter((v) => isJoining(v, input.all) && pendingOf(input.state, v.member.name) === null)
    .filter((v) => input.state.replicaSets.find((r) => r.name === v.member.replicaSet)?.stage !== 'bootstrap')
    .map((v) => v.member);

/** Routers start once the config server replica set has users and a primary. */
function mayStart(input: PlannerInput, member: MemberState): boolean {
  if (!isRouter(member)) return true;
  const config = input.state.replicaSets.find((r) => r.role === 'configServer');
  const servers = input.all.filter((v) => v.member.role === 'configServer');
  return config?.stage === 'ready' && primaryOf(servers) !== null;
}

function reasonFor({ state }: PlannerInput, members: readonly MemberState[]): Reason {
  if (state.phase === 'suspended') return 'Resuming';
  return members.find((m) => m.replacement)?.replacement?.because ?? 'Creating';
}

const wantsRuntime = (input: PlannerInput): boolean =>
  input.desired.deleting === null && !input.desired.suspend;

const free = (input: PlannerInput, stage: MemberState['stage']): readonly MemberState[] =>
  input.state.members.filter((m) => m.stage === stage && !m.lost && pendingOf(input.state, m.name) === null);

export const names = (members: readonly { readonly name: string }[]): string =>
  members.map((m) => m.name).join(', ');

/** What will be done about a member that no agent reports, as a suffix for its wait. */
type AbsenceNote = (input: PlannerInput, view: MemberView) => string;

/** Reports why deployed members are not running yet: the process, its config or its agent. */
export const planStarting = (input: PlannerInput, absenceNote: AbsenceNote): Verdict | null =>
  verdict(input.all.flatMap((view) => starting(input, view, absenceNote)));

function starting(
  input: PlannerInput,
  view: MemberView,
  absenceNote: AbsenceNote,
): readonly (Decision | null)[] {
  const { member, facts } = view;
  const { name, serviceId, activated } = member;
  if (serviceId === null || activated === null || member.lost || failedOnOldData(view)) return [];
  if (facts !== null && member.seed?.phase === 'discarding') return [];
  const expired = hasExpired(member, input.now) && view.database === null;
  const failure = expired ? null : failureOf(view);
  const block = failure && failureBlock(input, view, failure);
  if (facts === null) {
    const where = onHost(input, member);
    const detail = `the state of ${name} is unknown: no agent${where} reports it${absenceNote(input, view)}`;
    const cause = `the agent${where} does not report`;
    return [block, { ...wait('AgentNotConnected', detail, name), cause }];
  }
  if (expired) return [wait('ProcessStarting', `the certificate of ${name} has expired`, name)];
  if (facts.configError !== null) return [rejected(name, facts.configError)];
  return [block ?? awaitProcess(input, member, facts, activated.configVersion)];
}

function awaitProcess(
  input: PlannerInput,
  member: MemberState,
  facts: MemberFacts,
  configVersion: number,
): Decision | null {
  const { name } = member;
  const { process, database } = facts;
  if (process.kind === 'exited') {
    const { nextStartAt, message } = process;
    const until = nextStartAt !== null && nextStartAt > input.now ? nextStartAt : soon(input);
    return waitUntil('ProcessStarting', until, `${name} stopped: ${message}; restarting`, name);
  }
  if (process.kind === 'starting' || database === null || database.kind === 'unreachable') {
    if (facts.work) return wait('ProcessStarting', `${name} ${workText(facts.work)}`, name);
    if (facts.refusing) return wait('ProcessStarting', `${name} refuses its agent too`, name);
    if (database?.kind === 'unreachable' && database.starved)
      return wait('AgentNotConnected', `the state of ${name} is unknown: ${database.message}`, name);
    const why = database?.kind === 'unreachable' ? `: ${database.message}` : '';
    const what =
      member.unresponsiveSince === undefined
        ? unresponsiveText(process, input.now, why)
        : NOT_RESPONDING + why;
    return wait('ProcessStarting', `${name} ${what}`, name);
  }
  if (facts.configVersion >= configVersion) return null;
  const detail = `${name} is applying configuration ${configVersion}`;
  return wait('SnapshotNotAcknowledged', detail, name);
}

/** Describes an unresponsive process. The error of the connection, `why`, is expected of one that stops. */
function unresponsiveText(process: ProcessFacts, now: Millis, why: string): string {
  if (process.kind === 'running' && process.stopping === true) return 'is being stopped';
  const isOverdue = process.kind === 'running' && now - process.since > STARTS_WITHIN;
  return (isOverdue ? NOT_RESPONDING : 'is starting') + why;
}
const NOT_RESPONDING = 'is running but not responding';
/** After this time, an unresponsive process is no longer reported as starting. */
const STARTS_WITHIN: Millis = MINUTE;

const rejected = (name: string, error: string): Block =>
  blockedAt(
    { members: [name], cause: `MongoDB rejected the configuration: ${error}` },
    'SnapshotRejected',
    `${name} rejected its configuration: ${error}`,
    editSpec(
      'correct the reported option or revert the last change; a failed member is updated first, and the others only after it starts',
    ),
  );

/** Null while another start may help. `planDamageReports` reports unresponsive processes. */
function failureBlock(input: PlannerInput, view: MemberView, failure: MemberFailure): Decision | null {
  const { member, facts } = view;
  const { name } = member;
  const where = onHost(input, member);
  const { cause, message, code } = failure;
  if (!failure.persistent && facts?.process.kind !== 'exited') return null;
  if (failure.rejectsConfig) return rejected(name, message);
  // The agent retries at least every 30 seconds, so freeing the port is enough.
  if (failure.exitCode === EXIT_PORT)
    return memberBlocked(
      name,
      'PortTaken',
      `${name}${where} cannot start: ${message}`,
      manual('stop the process that uses the port; the member then starts automatically within 30 s'),
    );
  // With a code, the process never ran and the message is the agent's.
  const refused = `${name}${where} was not started: ${message}`;
  const help = code === undefined ? null : blockForFailure(input, code, name, refused);
  if (help !== null)
    return help.kind === 'blocked'
      ? { cause: `the process was not started${where}: ${message}`, ...help }
      : help;
  if (!failure.persistent || cause === 'Unresponsive') return null;
  const stopped = (by: BlockReason, ...advice: Block['advice']): Block =>
    blockedAt({ members: [name], cause: message }, by, `${name} stopped: ${message}`, ...advice);
  const readCrash = (description: string): Remedy => readLog(name, description, failure.crashedAt);
  if (failure.limit !== undefined)
    return stopped(
      cause === 'DiskFull' ? cause : 'ProcessFailing',
      ...limitRemedies(input.desired, view, failure.limit),
      readCrash(`read the log of ${name}`),
    );
  switch (cause) {
    case 'DiskFull':
      return stopped('DiskFull', freeDisk(input, name));
    case 'OutOfMemory':
      return stopped('ProcessFailing', ...moreMemory(input));
    case 'DataDamaged':
      return stopped(
        'ProcessFailing',
        readCrash(`find the damaged file in the log of ${name}`),
        recover(name),
      );
    case 'ProcessExited':
      if (facts?.process.kind === 'exited' && facts.process.otherCollation)
        return stopped('ProcessFailing', ...OTHER_ICU_ADVICE);
      return stopped(
        'ProcessFailing',
        readCrash(`find the cause in the log of ${name}, and correct it or revert the change that led to it`),
        recover(name),
      );
  }
}

/** The data could not be checked first, or has changed since. A resync alone would copy the same collation. */
const OTHER_ICU_ADVICE: Block['advice'] = [
  editSpec(
    'return to the build that created the collation; an upgrade of running members then names the objects',
    'spec.version',
  ),
  manual(
    'if another member is primary, drop the indexes and views that have a collation, replace each such collection with a copy that has none, and then resync this member',
  ),
];

const moreMemory = ({ observed }: PlannerInput): Block['advice'] => [
  observed.capabilities.externalRuntimes
    ? editSpec('raise the memory limit of the pods')
    : manual('free or add memory on the host, or raise spec.resources.memory if that limit was reached'),
  editSpec('set a lower storage.wiredTiger.engineConfig.cacheSizeGB in additionalMongodConfig'),
];
