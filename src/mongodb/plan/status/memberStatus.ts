/** The status of members and replica sets, and client endpoints. */

import { definedFields } from '../../../base/records.ts';
import type { MemberHealth, MemberStatus, ReplicaSetStatus } from '../../../model/kinds/mongodbStatus.ts';
import { nearlyFullBytes } from '../../../model/mongodb/volumeGrowth.ts';
import type { ConfigMember, ProcessFacts, ReplSetConfig } from '../../../protocol/facts.ts';
import { syncPercent } from '../core/activity/seeding.ts';
import { wasRemovedByOwner } from '../core/backupMember.ts';
import type { Cluster } from '../core/cluster.ts';
import type { Plan, Step } from '../core/decisions.ts';
import {
  configRowOf,
  isHealthy,
  isRefusing,
  isStalePrimary,
  isStarved,
  isStopping,
  isUnobserved,
  lagOf,
  type MemberView,
  primaryOf,
  quorumOf,
} from '../core/interpret.ts';
import { holderOf, lockStatus, maintenanceText } from '../core/maintenanceLocks.ts';
import { failureOf } from '../core/memberFailure.ts';
import { membersIn } from '../core/memberIndex.ts';
import { settingsOf } from '../core/memberSettings.ts';
import type { ReplicaSetState } from '../core/replicaSetState.ts';
import { pendingOf } from '../core/state.ts';
import { isRouter, memberHost } from '../core/topology.ts';
import type { MemberState, State } from '../core/types.ts';
import { newestRunOf } from '../core/versions.ts';
import { liveConfigStatus, restrictionStatus } from './liveConfig.ts';

interface MemberStatusInput extends Cluster {
  readonly plan: Plan;
}

/** Role names in the API. */
const ROLES = {
  replicaSet: 'replica',
  shardServer: 'shard',
  configServer: 'config',
  router: 'router',
} as const;

export function memberStatus(
  view: MemberView,
  all: readonly MemberView[],
  { desired, state, plan, observed }: MemberStatusInput,
): MemberStatus {
  const { member, database, facts } = view;
  const holder = holderOf(observed, member.name);
  const row = configRowOf(view, all) ?? shownRow(view, all);
  const failure = failureOf(view);
  const lag = lagOf(view, all);
  const health: MemberHealth = healthOf(view, all);
  const shown = wasRemovedByOwner(state, view, all) ? 'REMOVED' : shownState(view, all);
  // The state is pushed and the progress is polled, so the progress can outlast the sync.
  const copied = shown === 'STARTUP2' ? database?.initialSyncPercent : null;
  const percent = member.seed ? syncPercent(view) : copied;
  const authMode = database?.clusterAuthMode ?? 'keyFile';
  const message =
    holder !== null && health !== 'healthy' ? maintenanceText(holder) : memberMessage(view, plan);
  return {
    name: member.name,
    index: member.index,
    role: ROLES[member.role],
    ...(isRouter(member) ? {} : { replicaSet: member.replicaSet }),
    ...(member.serviceId === null ? {} : { serviceId: member.serviceId }),
    ...(member.serviceId === null && isPlaced(member, state, plan) ? { importSent: true } : {}),
    ...(member.host === null ? {} : { hostName: member.host }),
    ...(desired.sites && definedFields({ site: member.site })),
    ...(member.address === null ? {} : { host: member.address }),
    ...(member.port === null ? {} : { port: member.port }),
    ...(shown === null ? {} : { state: shown }),
    health,
    ...(database === null ? {} : { version: database.binaryVersion }),
    ...startedAt(facts?.process),
    ...(member.killedAt === undefined ? {} : { killedAt: new Date(member.killedAt).toISOString() }),
    ...(member.crashes?.outOfMemory && { outOfMemoryAt: new Date(member.crashes.lastAt).toISOString() }),
    ...(facts === null ? {} : { configVersion: facts.configVersion }),
    ...(row ? settingsOf(row) : {}),
    ...restrictionStatus(view, all),
    ...(row?.votes !== 1 && getsVote(member, plan) ? { voteSent: true } : {}),
    ...(member.activated === null ? {} : { tlsMode: member.activated.tlsMode }),
    ...(authMode === 'keyFile' ? {} : { clusterAuthMode: authMode }),
    ...volumeSize(state, member),
    ...definedFields({ nearlyFullBytes: nearlyFullBytes(facts?.volume) }),
    ...(newestRunOf(view) === null ? {} : { newestRun: newestRunOf(view) as string }),
    ...(lag === null ? {} : { lagMillis: lag }),
    stage: desired.suspend && member.serviceId === null ? 'suspended' : member.stage,
    ...(member.replacement === undefined ? {} : { replaces: member.replacement.of }),
    ...(message === null ? {} : { message }),
    ...(failure === null ? {} : { failure: failure.message }),
    ...(holder === null ? {} : { maintenance: lockStatus(holder) }),
    ...(percent == null ? {} : { progressPercent: percent }),
    ...(member.initialSync && { initialSync: member.initialSync }),
    ...(facts === null && view.observed?.observedAt
      ? { lastSeen: new Date(view.observed.observedAt).toISOString() }
      : {}),
  };
}

function healthOf(view: MemberView, all: readonly MemberView[]): MemberHealth {
  if (view.facts === null || isStarved(view)) return 'unknown';
  return isHealthy(view, all) && !isRefusing(view) ? 'healthy' : 'unhealthy';
}

/** The member's replica set state, or the state of its process when that says more. */
function shownState(view: MemberView, all: readonly MemberView[]): string | null {
  const { member, database, facts } = view;
  if (facts === null) return null;
  if (isStalePrimary(view, all)) return 'UNKNOWN';
  if (database?.state != null) return database.state;
  if (isStopping(view)) return 'STOPPING';
  if (member.unresponsiveSince !== undefined || isUnobserved(view)) return 'UNKNOWN';
  if (facts.process.kind !== 'running') return 'DOWN';
  if (facts.database?.kind === 'unreachable' && facts.database.stuck) return 'UNKNOWN';
  return isRouter(member) ? 'ROUTER' : 'STARTUP';
}

/** True from the transaction that stores the intent, because admission must know before the service exists. */
const isPlaced = ({ name }: MemberState, state: State, plan: Plan): boolean =>
  pendingOf(state, name)?.action === 'import' ||
  plan.act?.steps.some((s) => (s.kind === 'import' || s.kind === 'adopt') && s.member === name) === true;

/** A pending expansion counts as done, because it may complete at any moment. */
function volumeSize(state: State, { name, volumeId, volumeBytes }: MemberState): Partial<MemberStatus> {
  const growing = pendingOf(state, name)?.volumeBytes ?? 0;
  const size = Math.max(growing, volumeBytes ?? 0);
  return volumeId === null || size === 0 ? {} : { volumeBytes: size };
}

const startedAt = (process: ProcessFacts | undefined): Partial<MemberStatus> =>
  process?.kind === 'running' ? { startedAt: new Date(process.since).toISOString() } : {};

/** The member may get its vote before an observation shows it. Availability checks must account for that. */
function getsVote(member: MemberState, plan: Plan): boolean {
  const votes = (step: Step): boolean =>
    (step.kind === 'reconfig' || step.kind === 'changeMembers') &&
    step.config.members.some((row) => row.host === memberHost(member) && row.votes === 1);
  return member.voteSent === true || (plan.act?.steps.some(votes) ?? false);
}

/** Without a primary, uses the newest configuration that any member reports. */
function shownRow({ member }: MemberView, all: readonly MemberView[]): ConfigMember | undefined {
  const configs = all
    .filter((v) => v.member.replicaSet === member.replicaSet)
    .flatMap((v) => v.database?.config ?? []);
  const newest = configs.reduce<ReplSetConfig | undefined>(
    (best, config) => (best === undefined || config.version > best.version ? config : best),
    undefined,
  );
  return newest?.members.find((m) => m.host === memberHost(member));
}

function memberMessage(view: MemberView, plan: Plan): string | null {
  const wait = plan.waits.find((w) => w.member === view.member.name);
  if (wait) return wait.detail;
  if (view.facts?.configError) return view.facts.configError;
  if (view.facts?.process.kind === 'exited') return view.facts.process.message;
  return view.member.replacement === undefined ? null : `replaces ${view.member.replacement.of}`;
}

export function replicaSetStatus(set: ReplicaSetState, all: readonly MemberView[]): ReplicaSetStatus {
  const { name, stage, role, registered } = set;
  const members = membersIn(all, name);
  const primary = primaryOf(members);
  const q = quorumOf(members);
  const config = primary?.database?.config ?? null;
  return {
    name,
    role: ROLES[role] as Exclude<(typeof ROLES)[keyof typeof ROLES], 'router'>,
    ...(role === 'shardServer' ? { registered } : {}),
    stage: stage === 'ready' ? 'ready' : stage === 'users' ? 'users' : 'planned',
    ...(primary?.database?.term == null ? {} : { term: primary.database.term }),
    ...(config === null ? {} : { configVersion: config.version }),
    ...(primary === null ? {} : { primary: primary.member.name }),
    voters: q.voters,
    healthyVoters: q.healthyVoters,
    majority: q.needed,
    ...liveConfigStatus(members[0], all),
    ...(primary?.database?.featureCompatibilityVersion
      ? { featureCompatibilityVersion: primary.database.featureCompatibilityVersion }
      : {}),
  };
}

/** Empty until the member has an address. */
export function endpoint(
  view: MemberView,
): { kind: 'private'; member: string; host: string; port: number }[] {
  const { member } = view;
  return member.address === null || member.port === null
    ? []
    : [{ kind: 'private', member: member.name, host: member.address, port: member.port }];
}
