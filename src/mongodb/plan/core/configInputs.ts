/** Builds a member's config, without secrets, and the fingerprints that detect changes to it. */

import { TLS_MODES, type TlsMode } from '../../../model/index.ts';
import { capabilitiesOf } from '../../../model/kinds/platforms.ts';
import { DEFAULT_TIMING, timingOf } from '../../../model/kinds/timing.ts';
import { cacheGb } from '../../../model/mongodb/cacheSize.ts';
import type { ClusterAuthMode } from '../../../model/mongodb/clusterAuth.ts';
import type { ConfigInputs } from '../../../protocol/goalConfig.ts';
import { isSeeding } from './activity/filling.ts';
import { agentCredentialPhase } from './activity/passwordRotation.ts';
import { expiryGoal } from './activity/restore.ts';
import { standaloneGoalOf } from './activity/standalone.ts';
import { authModeField, clusterAuthModeOf } from './clusterAuth.ts';
import { formatConfigHash, stable } from './configHash.ts';
import { fingerprintKeys, keysOf } from './keyIds.ts';
import { LOCALHOST, localHostOf } from './localhost.ts';
import {
  type ComponentKey,
  componentOf,
  isBeforeInitiate,
  memberHost,
  serviceHostname,
  stayingMembers,
} from './topology.ts';
import type { AssignedCertificate, AssignedConfig, Desired, Goal, MemberState, State } from './types.ts';

export { cacheGb, stable };

/** Excludes the member count, so that scaling restarts no member, and the version, which is rolled out separately. */
export function configFingerprint(
  desired: Pick<Desired, 'tlsMode' | 'mongodConfig' | 'certificateDomains' | 'memoryBytes' | 'cpus'>,
  keys: readonly string[] = keysOf({}),
  configServers?: string,
  clusterAuthMode: ClusterAuthMode = 'keyFile',
  confined = false,
  address?: string,
): string {
  return formatConfigHash({
    listenOn: confined ? 'HostAddress' : undefined,
    address,
    ...authModeField(clusterAuthMode),
    keys: fingerprintKeys(keys),
    tlsMode: desired.tlsMode,
    config: desired.mongodConfig,
    domains: [...desired.certificateDomains].sort(),
    memoryBytes: desired.memoryBytes,
    cpus: desired.cpus,
    configServers,
  });
}

/**
 * The next TLS mode on the way to `wanted`. Members are at most one mode apart, and reach the same mode before the next
 * step, so that any two can always connect.
 */
export function nextTlsMode(current: readonly TlsMode[], wanted: TlsMode): TlsMode {
  if (current.length === 0) return wanted;
  const places = current.map((mode) => TLS_MODES.indexOf(mode));
  const [low, high, goal] = [Math.min(...places), Math.max(...places), TLS_MODES.indexOf(wanted)];
  const next = low !== high ? (goal >= high ? high : low) : goal > low ? low + 1 : goal < low ? low - 1 : low;
  return TLS_MODES[next] ?? wanted;
}

/**
 * The current goal. Before initiation the spec's TLS mode applies directly. Afterwards the next TLS phase waits until
 * no member is restarting or still applying its config (`settling`), unless a restarted member is down and the change
 * may need reverting (`stuck`).
 */
export function goalOf(
  state: Pick<State, 'members' | 'replicaSets' | 'keyfile' | 'clusterAuth' | 'adoption' | 'goal'>,
  desired: Desired,
  stuck = false,
  settling = false,
): Goal {
  // The owner's members have already gone through the TLS phases that a backup member follows.
  const initiated = !state.replicaSets.every(isBeforeInitiate) && state.adoption?.stage !== 'BackupsOnly';
  const current = initiated
    ? state.members.flatMap((m) => (m.activated === null || m.excluded ? [] : [m.activated.tlsMode]))
    : [];
  const underWay = settling || state.members.some((m) => m.stage === 'reloading' || m.stage === 'upgrading');
  const together = current.every((mode) => mode === current[0]);
  // A member that accepts certificates from its peers does not start in a lower TLS mode.
  const wanted = state.clusterAuth && desired.tlsMode !== 'requireTLS' ? 'preferTLS' : desired.tlsMode;
  const tlsMode =
    underWay && together && !stuck && current[0] !== undefined ? current[0] : nextTlsMode(current, wanted);
  const confined = isConfined(state, desired);
  const address =
    state.members.find((m) => m.nextAddress)?.nextAddress ??
    (localHostOf(state) === null ? state.goal?.address : undefined);
  const phase = {
    tlsMode,
    keys: keysOf(state),
    clusterAuthMode: clusterAuthModeOf(state),
    confined,
    address,
  };
  return {
    tlsMode,
    ...(confined && { confined }),
    ...(address && { address }),
    hash: hashOf(desired, { role: 'replicaSet' }, phase),
    ...(desired.sharded === null
      ? {}
      : { roles: roleHashes(state, desired, phase), ...shardHashes(desired, phase) }),
  };
}

/**
 * Whether members listen only on their host's address. Without `spec.listenOn`, a database keeps its
 * setting, so that applying an earlier document cuts off no client.
 */
function isConfined({ goal, members }: Pick<State, 'goal' | 'members'>, desired: Desired): boolean {
  if (capabilitiesOf(desired).schedulesMembers) return false;
  if (desired.listenOn !== undefined) return desired.listenOn === 'HostAddress';
  return goal === null ? members.every(({ activated }) => activated === null) : goal.confined === true;
}

/** The settings that change in several rollouts, so that any two members can always connect. */
interface Phase {
  readonly tlsMode: TlsMode;
  readonly keys: readonly string[];
  readonly clusterAuthMode: ClusterAuthMode;
  readonly confined: boolean;
  readonly address: string | undefined;
}

/** The routers' fingerprint includes the list of config servers. */
function roleHashes(
  state: Pick<State, 'members' | 'replicaSets'>,
  desired: Desired,
  phase: Phase,
): NonNullable<Goal['roles']> {
  return {
    configServer: hashOf(desired, { role: 'configServer' }, phase),
    shardServer: hashOf(desired, { role: 'shardServer' }, phase),
    router: hashOf(desired, { role: 'router' }, phase, configServerList(state) ?? ''),
  };
}

function shardHashes(desired: Desired, phase: Phase): Pick<Goal, 'shards'> {
  const hash = (shardIndex: number | null): string =>
    hashOf(desired, { role: 'shardServer', shardIndex }, phase);
  const different = Object.keys(desired.sharded?.overrides ?? {})
    .map(Number)
    .filter((index) => hash(index) !== hash(null));
  return different.length === 0 ? {} : { shards: Object.fromEntries(different.map((i) => [i, hash(i)])) };
}

/** Memoized, because every reconcile needs it and `desired` is immutable. */
function hashOf(
  desired: Desired,
  of: ComponentKey,
  { tlsMode, keys, clusterAuthMode, confined, address }: Phase,
  configServers?: string,
): string {
  const known = hashes.get(desired) ?? new Map<string, string>();
  hashes.set(desired, known);
  const key = `${of.role} ${of.shardIndex ?? ''} ${tlsMode} ${keys} ${clusterAuthMode} ${confined} ${address} ${configServers}`;
  const there = known.get(key);
  if (there !== undefined) return there;
  const { mongodConfig, memoryBytes, cpus } = componentOf(desired, of) ?? desired;
  const hash = configFingerprint(
    { ...desired, tlsMode, mongodConfig, memoryBytes, cpus },
    keys,
    configServers,
    clusterAuthMode,
    confined,
    address,
  );
  known.set(key, hash);
  return hash;
}
const hashes = new WeakMap<Desired, Map<string, string>>();

export const goalHash = (goal: Goal, { role, shardIndex = null }: ComponentKey): string =>
  (shardIndex === null ? undefined : goal.shards?.[shardIndex]) ??
  (role === 'replicaSet' ? undefined : goal.roles?.[role]) ??
  goal.hash;

/**
 * The routers' `configDB` (`cfg/host:port,…`); null if there are no config servers yet. A replacement member is swapped
 * for the old one in one change, so that routers restart only once.
 */
export function configServerList(state: Pick<State, 'members'>): string | null {
  const servers = stayingMembers(state).filter((m) => m.role === 'configServer');
  const settled = servers.filter(
    (m) =>
      m.place !== undefined ||
      m.resync !== undefined ||
      // A member stays listed while its runtime is recreated on its volume.
      ((m.stage !== 'planned' || m.volumeId !== null) && m.stage !== 'syncing' && !isSeeding(m)),
  );
  const hosts = settled.map(memberHost).filter((h) => h !== null);
  const name = servers[0]?.replicaSet;
  return name === undefined || hosts.length === 0 ? null : `${name}/${hosts.sort().join(',')}`;
}

/** The summary of an accepted config that is persisted in the state. */
export function assignedConfig(
  state: State,
  desired: Desired,
  member: string,
  configVersion: number,
  certificate: AssignedCertificate | null,
): AssignedConfig {
  const goal = state.goal ?? goalOf(state, desired);
  const record = state.members.find((m) => m.name === member) ?? null;
  return {
    configVersion,
    tlsMode: goal.tlsMode,
    configHash: goalHash(goal, record ?? { role: 'replicaSet' }),
    cacheGb: cacheGb(componentOf(desired, record ?? { role: 'replicaSet' }) ?? desired),
    certificate,
    restartToken: restartToken(state, record),
    loginToken: agentCredentialPhase(state)?.token ?? record?.activated?.loginToken ?? null,
  };
}

/** The restart token for the member's next config. Only a Restart or MoveData operation changes it. */
export function restartToken(state: Pick<State, 'operation'>, member: MemberState | null): string | null {
  const { operation } = state;
  const work = operation?.work;
  const restarts = work?.kind === 'Restart' || (work?.kind === 'MoveData' && work.restarts);
  if (restarts && member !== null && operation?.members.includes(member.name)) return operation.uid;
  return member?.activated?.restartToken ?? null;
}

function bindIpOf({ confined }: Goal, address: string | null): readonly string[] {
  if (address === null || address === LOCALHOST) return [];
  return confined ? ['*', address] : ['*'];
}

/** A member's config without secrets. The member must have been placed. */
export function configInputs(
  state: State,
  desired: Desired,
  member: MemberState,
  configVersion: number,
): ConfigInputs {
  const goal = state.goal ?? goalOf(state, desired);
  const component = componentOf(desired, member) ?? desired;
  const expiry = expiryGoal(state, member);
  const { diskTimeout } = timingOf(desired);
  const address = member.nextAddress ?? member.address;
  const servers = member.role === 'router' ? configServerList(state) : null;
  return {
    configVersion,
    clusterUid: state.uid,
    cluster: `${desired.namespace}/${desired.name}`,
    member: member.name,
    replicaSet: member.replicaSet,
    role: member.role,
    product: member.role === 'router' ? 'mongos' : 'mongod',
    ...(servers === null ? {} : { configServers: servers }),
    version: member.deployedVersion ?? desired.version,
    run: 'running',
    hostname: serviceHostname(desired, member.name),
    port: member.port ?? 0,
    ...(goal.address && address && { address }),
    bindIp: bindIpOf(goal, address),
    tlsMode: goal.tlsMode,
    ...authModeField(clusterAuthModeOf(state)),
    cacheGb: cacheGb(component),
    userConfig: component.mongodConfig,
    limits: { memoryBytes: component.memoryBytes, cpus: component.cpus },
    hash: goalHash(goal, member),
    restartToken: restartToken(state, member),
    certificatesOnline: false,
    ...(desired.timing?.shutdownTimeoutSet && { shutdownTimeoutMillis: desired.timing.shutdownTimeout }),
    ...(diskTimeout !== DEFAULT_TIMING.diskTimeout && { diskTimeoutMillis: diskTimeout }),
    ...(member.data === undefined ? {} : { data: member.data }),
    ...(expiry && { expiry }),
    ...standaloneGoalOf(state),
  };
}
