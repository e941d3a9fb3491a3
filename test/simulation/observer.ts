/** A model of the agent's observer, which reads the facts of a simulated mongod. */

import { NO_TERM, type ReplicaSetConfig } from '../../simulator/src/member/config.ts';
import type { OpTime } from '../../simulator/src/member/optime.ts';
import { peerOf } from '../../simulator/src/member/turn.ts';
import { STATES } from '../../simulator/src/member/types.ts';
import { type Millis, SECOND } from '../../src/base/units.ts';
import { type LagMemory, settleLag } from '../../src/driver/lag.ts';
import type {
  DatabaseFacts,
  MemberStateName,
  PeerFacts,
  ReplicationFacts,
  ReplSetConfig,
} from '../../src/protocol/facts.ts';
import type { Login, MemberGoalConfig } from '../../src/protocol/goalConfig.ts';
import type { Mongod } from './mongod.ts';

/** The lags of earlier observations, which suppress the noise of an idle set. */
export type Lags = Map<number, LagMemory>;

/** One observation of a listening process. */
export function readDatabase(
  mongod: Mongod,
  goalConfig: MemberGoalConfig,
  lags: Lags,
  now: Millis,
  withReplication = false,
): Extract<DatabaseFacts, { kind: 'reachable' }> {
  const { machine, data } = mongod;
  const { config } = machine;
  const usersExist = data.users.size > 0;
  const credentials = [
    goalConfig.monitor,
    ...(goalConfig.nextMonitor === null ? [] : [goalConfig.nextMonitor]),
  ];
  const fits = ({ user, db, password }: Login): boolean =>
    data.users.get(`${db}.${user}`)?.password === password.reveal();
  const authenticated = usersExist ? credentials.some(fits) : null;
  const initiated = config !== null;
  const mayRead = authenticated ?? true;
  return {
    kind: 'reachable',
    binaryVersion: mongod.options.version,
    featureCompatibilityVersion: authenticated ? data.fcv : null,
    initiated,
    setName: config?.setName ?? null,
    replicaSetId: authenticated ? (config?.settings.replicaSetId ?? null) : null,
    state: stateFact(mongod, mayRead),
    term: mayRead && initiated ? machine.term : null,
    writablePrimary: mongod.writable,
    primary: primaryHost(mongod),
    // replSetGetStatus fails on a member that its configuration does not list.
    peers: mayRead && config !== null && mongod.state !== 'REMOVED' ? peers(mongod, config, lags, now) : [],
    config: authenticated && config !== null ? plainConfig(config) : null,
    ...(primaryHost(mongod) === null && data.last.op !== null && { lastAppliedAt: data.last.wall }),
    initialSyncPercent: machine.initialSync === null ? null : 50,
    authenticated,
    usersExist,
    ...(withReplication && authenticated && { replication: replicationFacts(mongod) }),
  };
}

function replicationFacts(mongod: Mongod): ReplicationFacts {
  const { fsyncLocked, syncSource } = mongod;
  return {
    ...(fsyncLocked && { fsyncLocked }),
    ...(syncSource !== null && syncSource !== primaryHost(mongod) && { syncSource }),
  };
}

/** A hello alone cannot tell recovering, syncing or rolling back. */
function stateFact(mongod: Mongod, mayRead: boolean): MemberStateName | null {
  const { state } = mongod;
  if (mayRead || state === 'SECONDARY' || state === 'REMOVED' || state === 'STARTUP') return state;
  return state === 'PRIMARY' && mongod.writable ? state : null;
}

function primaryHost({ machine, host }: Mongod): string | null {
  if (machine.leader !== null) return host;
  return peerOf(machine, machine.primaryId)?.host ?? null;
}

interface PeerState {
  readonly member: ReplicaSetConfig['members'][number];
  readonly state: MemberStateName;
  readonly healthy: boolean;
  readonly op: OpTime | null;
}

/** The members as this one's heartbeats show them. */
export function peerStates(mongod: Mongod, config: ReplicaSetConfig): readonly PeerState[] {
  const { machine } = mongod;
  return config.members.map((member, index) => {
    if (index === machine.self)
      return { member, state: mongod.state as MemberStateName, healthy: true, op: machine.applied.op };
    const peer = peerOf(machine, member.id);
    const healthy = peer?.up === true;
    const state = healthy ? stateName(peer.state) : peer?.up === false ? 'DOWN' : 'UNKNOWN';
    return { member, state, healthy, op: peer?.position.op ?? null };
  });
}

function peers(mongod: Mongod, config: ReplicaSetConfig, lags: Lags, now: Millis): readonly PeerFacts[] {
  const rows = peerStates(mongod, config);
  const ahead = rows.find((row) => row.state === 'PRIMARY')?.op ?? null;
  return rows.map(({ member, state, healthy, op }): PeerFacts => {
    const memory = settleLag(lags.get(member.id) ?? { shown: null, doubtSince: null }, lag(ahead, op), now);
    lags.set(member.id, memory);
    return { id: member.id, host: member.host, state, healthy, lagMillis: memory.shown, message: null };
  });
}

const lag = (ahead: OpTime | null, own: OpTime | null): Millis | null =>
  ahead === null || own === null ? null : Math.max(0, ahead.s - own.s) * SECOND;

/** Whether a lag needs confirmation by an early observation. */
export const inDoubt = (lags: Lags): boolean => [...lags.values()].some((l) => l.doubtSince !== null);

/** All members are healthy, or the set is not initiated yet. */
export function isQuiet(facts: Extract<DatabaseFacts, { kind: 'reachable' }>): boolean {
  if (facts.initiated === false) return true;
  if (facts.authenticated !== true || facts.primary === null) return false;
  return facts.peers.every(({ healthy, state }) => healthy && /^(PRIMARY|SECONDARY|ARBITER)$/.test(state));
}

const NAMES = new Map<number, MemberStateName>(
  Object.entries(STATES).map(([name, number]) => [number, name as MemberStateName]),
);
const stateName = (number: number): MemberStateName => NAMES.get(number) ?? 'UNKNOWN';

// ── configurations ─────────────────────────────────────────────────────────────────────────────────────────────────

const PLAIN = new WeakMap<ReplicaSetConfig, ReplSetConfig>();

/** The configuration as replSetGetConfig gives it, in plain JSON. */
export function plainConfig(config: ReplicaSetConfig): ReplSetConfig {
  const known = PLAIN.get(config);
  if (known !== undefined) return known;
  const { setName, version, term, members, settings } = config;
  const plain: ReplSetConfig = {
    _id: setName,
    version,
    ...(term === NO_TERM ? {} : { term }),
    // The server does not show `newlyAdded`.
    members: members.map(({ id, newlyAdded: _, horizons, votes, tags, ...rest }) => ({
      _id: id,
      ...rest,
      tags,
      votes: votes > 0 ? 1 : 0,
      ...(horizons === null ? {} : { horizons }),
    })),
    ...(config.configsvr ? { configsvr: true } : {}),
    protocolVersion: 1,
    writeConcernMajorityJournalDefault: config.writeConcernMajorityJournalDefault,
    settings: { ...settings, replicaSetId: { $oid: settings.replicaSetId } },
  };
  PLAIN.set(config, plain);
  return plain;
}

/** The inverse of `plainConfig`, for the state machine's commands. */
export function machineConfig(config: ReplSetConfig): Readonly<Record<string, unknown>> {
  const { settings } = config;
  if (settings === undefined) return config;
  const id = settings['replicaSetId'] as { readonly $oid?: unknown } | undefined;
  return { ...config, settings: { ...settings, ...(id === undefined ? {} : { replicaSetId: id.$oid }) } };
}
