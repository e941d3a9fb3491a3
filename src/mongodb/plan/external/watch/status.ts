/** The status of a watched replica set. It contains no elapsed times, so that an idle one causes no writes. */

import { hostPort, splitHostPort } from '../../../../base/address.ts';
import type { Millis } from '../../../../base/units.ts';
import type { MemberStatus, MongoDBStatus, ReplicaSetStatus } from '../../../../model/kinds/mongodbStatus.ts';
import type { Timing } from '../../../../model/kinds/timing.ts';
import type { Condition } from '../../../../model/schema/envelope.ts';
import type { Phase } from '../../../../model/schema/meta.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { checkAvailability } from '../../core/availability/check.ts';
import { causeOf } from '../../core/health/faults.ts';
import { type Assessment, assessHealth } from '../../core/health/health.ts';
import { healthProblems } from '../../core/health/problems.ts';
import type { Fault } from '../../core/health/types.ts';
import { lagOf } from '../../core/interpret.ts';
import { lockStatus } from '../../core/maintenanceLocks.ts';
import { settingsOf } from '../../core/memberSettings.ts';
import { problemStatus } from '../../core/problemList.ts';
import { type ProblemDraft, problemsOf } from '../../core/problems.ts';
import type { InMaintenance } from '../../core/types.ts';
import {
  isKnownByHeartbeats,
  isStopped,
  type WatchedHealth,
  type WatchObservation,
  watchedHealth,
  watchedName,
} from './health.ts';

export interface WatchInput {
  readonly namespace: string;
  readonly name: string;
  readonly now: Millis;
  readonly generation: number;
  readonly expected: { readonly members: number; readonly version: string };
  readonly timing: Timing;
  readonly observation: WatchObservation;
  /** Why the Secret cannot be used. */
  readonly problem?: string;
  readonly before: MongoDBStatus | null;
  /** The name under which a member's host is locked. */
  readonly hostOf: (address: string, port: number) => string;
  readonly holderOf: (member: string) => Omit<InMaintenance, 'member'> | null;
}

/** The engine adds the transition times of the conditions. */
export type WatchStatus = Omit<MongoDBStatus, 'conditions'> & {
  readonly conditions: readonly Omit<Condition, 'lastTransitionTime'>[];
};

export function watchedStatus(input: WatchInput): WatchStatus {
  const { name, observation, timing, expected } = input;
  const health = watchedHealth(name, observation, timing);
  if (health === null || observation.config === null) return unobserved(input);
  const { _id: setName, members: rows, version: configVersion } = observation.config;
  const members = rows.map((row) => memberStatus(row, setName, health, input));
  const primary = members.find(({ state, health }) => state === 'PRIMARY' && health === 'healthy');
  const leader = [...health.views.values()].find(({ member }) => member.name === primary?.name)?.database;
  const { voters, availableVoters, majority } = checkAvailability(health.model);
  const { writeConcern, writeConcernTags } = health.model;
  const fcv = leader?.featureCompatibilityVersion ?? input.before?.featureCompatibilityVersion;
  const set: ReplicaSetStatus = {
    name: setName,
    role: 'replica',
    stage: 'ready',
    ...(primary && { primary: primary.name, configVersion }),
    ...(leader?.term != null && { term: leader.term }),
    voters,
    healthyVoters: availableVoters,
    majority,
    ...(writeConcern !== 'majority' && { defaultWriteConcern: writeConcern }),
    ...(writeConcernTags && { writeConcernTags }),
  };
  const assessed = assess(setName, members, health);
  const phase = phaseOf(assessed);
  const ready = members.filter((member) => member.health === 'healthy').length;
  const message = assessed.summary ?? `${ready} of ${members.length} members healthy (watched only)`;
  const [version, ...others] = new Set(members.flatMap((member) => member.version ?? []));
  const visible = rows.filter(({ hidden, arbiterOnly }) => !hidden && !arbiterOnly).map(({ host }) => host);
  const differences = [
    ...(rows.length === expected.members
      ? []
      : [`${setName} has ${rows.length} members, but spec.members is ${expected.members}`]),
    ...(version === undefined || `${version}.`.startsWith(`${expected.version}.`)
      ? []
      : [`${setName} runs ${version}, but spec.version is ${expected.version}`]),
  ];
  return {
    ...header(input, phase, message, null),
    health: assessed.health,
    ...listed(input, [
      ...healthProblems(assessed.health, null, false),
      ...problemsOf('WatchedSpecDiffers', differences),
    ]),
    ...(version !== undefined && others.length === 0 && { version }),
    ...(fcv !== undefined && { featureCompatibilityVersion: fcv }),
    readyMembers: ready,
    totalMembers: members.length,
    ...(primary && { primary: primary.name }),
    members,
    replicaSets: [set],
    endpoints: visible
      .map(splitHostPort)
      .map(({ address, port }) => ({ kind: 'private', host: address, port })),
  };
}

function assess(name: string, members: readonly MemberStatus[], { views, model }: WatchedHealth): Assessment {
  const all = [...views.values()];
  const faults = members.flatMap(({ name: member, health, state, maintenance: lock }): Fault[] => {
    if (health === 'healthy') return [];
    const view = all.find((each) => each.member.name === member);
    const silent = state === 'DOWN' ? 'ProcessExited' : 'Unresponsive';
    // The time matters only for a process that does not answer.
    const cause = view?.database ? causeOf(view, all, all, Number.POSITIVE_INFINITY) : silent;
    if (cause === null) return [];
    return [
      lock ? { member, cause: 'Maintenance', planned: 'stopped', lock } : { member, cause, planned: null },
    ];
  });
  return assessHealth({ sets: [{ name, views: all, model, faults, shared: true }] });
}

const listed = (input: WatchInput, problems: readonly ProblemDraft[]): ReturnType<typeof problemStatus> =>
  problemStatus(problems, { scope: input, before: input.before, now: input.now });

const phaseOf = ({ health: { state, problems } }: Assessment): Phase =>
  state !== 'Healthy' ? 'Degraded' : problems.length === 0 ? 'Ready' : 'Reconciling';

/** The last known members stay listed, so that their hosts are not mistaken for empty ones and locked. */
function unobserved(input: WatchInput): WatchStatus {
  const { before, observation, problem } = input;
  const failures = [...observation.readings].flatMap(([host, reading]) =>
    reading.kind === 'failed' ? `${host}: ${reading.message}` : [],
  );
  const more = failures.length > 1 ? ` (and ${failures.length - 1} more)` : '';
  const cause = problem ?? `${failures[0] ?? 'no data-bearing member is listed'}${more}`;
  const message = `the replica set cannot be observed: ${cause}`;
  const members = (before?.members ?? []).map(
    ({ lagMillis: _, maintenance: __, message: ___, ...member }): MemberStatus => ({
      ...member,
      ...lockOf(member.name, input),
      state: 'UNKNOWN',
      health: 'unknown',
    }),
  );
  const model = { members: [], writeConcern: 'majority' };
  const sets = (before?.replicaSets ?? []).map(({ name }) => ({
    name,
    views: [],
    model,
    faults: [],
    shared: true,
  }));
  const { health } = assessHealth({ sets });
  const block: ProblemDraft = { code: 'WatchFailed', message, details: { members: [] } };
  return {
    ...header(input, members.length === 0 ? 'Failed' : 'Degraded', message, 'WatchFailed'),
    health,
    blocks: [{ reason: 'WatchFailed', members: [], message }],
    ...listed(input, [...healthProblems(health, null, true), block]),
    readyMembers: 0,
    totalMembers: members.length || input.expected.members,
    members,
    replicaSets: (before?.replicaSets ?? []).map(({ primary: _, ...set }) => ({ ...set, healthyVoters: 0 })),
    endpoints: before?.endpoints ?? [],
  };
}

function header(
  { generation: observedGeneration }: WatchInput,
  phase: Phase,
  message: string,
  block: 'WatchFailed' | null,
): Pick<WatchStatus, 'observedGeneration' | 'phase' | 'message' | 'conditions'> {
  const reason = phase === 'Ready' ? 'AllMembersHealthy' : phase === 'Reconciling' ? 'InMaintenance' : phase;
  const conditions: WatchStatus['conditions'] = [
    { type: 'Ready', status: phase === 'Ready' ? 'True' : 'False', reason, message },
    block === null
      ? {
          type: 'Blocked',
          status: 'False',
          reason: 'NothingInTheWay',
          message: 'the members can be observed',
        }
      : { type: 'Blocked', status: 'True', reason: block, message },
  ];
  return {
    observedGeneration,
    phase,
    message,
    conditions: conditions.map((condition) => ({ ...condition, observedGeneration })),
  };
}

function lockOf(member: string, { holderOf }: WatchInput): Pick<MemberStatus, 'maintenance'> {
  const holder = holderOf(member);
  return holder === null ? {} : { maintenance: lockStatus(holder) };
}

function memberStatus(
  row: ConfigMember,
  replicaSet: string,
  health: WatchedHealth,
  input: WatchInput,
): MemberStatus {
  const name = watchedName(input.name, row._id);
  const { address, port } = splitHostPort(row.host);
  const reading = input.observation.readings.get(row.host);
  const traits = health.model.members.find((member) => member.name === name);
  const view = health.views.get(row.host);
  const lagMillis = view?.database ? lagOf(view, [...health.views.values()]) : null;
  const stopped = isStopped(row.host, input.observation, health);
  const heard = isKnownByHeartbeats(row, reading);
  const known = stopped || heard || reading?.kind === 'data';
  const heardAs = row.arbiterOnly ? 'ARBITER' : traits?.healthy ? 'SECONDARY' : 'UNKNOWN';
  const unread = stopped ? 'DOWN' : heard ? heardAs : 'UNKNOWN';
  const delayed = heard
    ? '; a new user reaches this member only after its delay, and heartbeats show its health'
    : '';
  return {
    name,
    index: row._id,
    role: 'replica',
    replicaSet,
    external: true,
    hostName: input.hostOf(address, port),
    host: address,
    port,
    state: view?.database?.state ?? unread,
    health: traits?.healthy ? 'healthy' : known ? 'unhealthy' : 'unknown',
    stage: 'active',
    ...settingsOf(row),
    ...(row.arbiterOnly && { arbiter: true }),
    ...(reading?.kind === 'data' && {
      version: reading.database.binaryVersion,
      startedAt: new Date(reading.startedAt).toISOString(),
    }),
    ...(traits?.newlyAdded && { newlyAdded: true }),
    ...(traits?.frozen && { frozen: true }),
    ...(traits?.fsyncLocked && { fsyncLocked: true }),
    ...(traits?.syncBlocked && { syncBlocked: true }),
    ...(lagMillis !== null && { lagMillis }),
    ...(reading?.kind === 'failed' && { message: reading.message + delayed }),
    ...lockOf(name, input),
  };
}

/** The members of the last status, as `host:port`. */
export const knownHosts = (status: MongoDBStatus | null): readonly string[] =>
  (status?.members ?? []).flatMap(({ host, port }) => (host && port ? hostPort(host, port) : []));
