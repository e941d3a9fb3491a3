/** What keeps a takeover from starting or continuing, each with its fix. */

import { splitHostPort } from '../../../../base/address.ts';
import { belay } from '../../../../base/commandLine.ts';
import { formatBytes, formatList, MIB } from '../../../../base/units.ts';
import { seriesOf } from '../../../../model/index.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import { isLoopback } from '../../../../model/schema/network.ts';
import type { ExternalMemberFacts, SetDetails } from '../../../../protocol/external.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { enablesMechanism } from '../../changes/users/users.ts';
import { isAdoptionAt } from '../../core/activity/adoption.ts';
import { checkAvailability, majority, type SetMember } from '../../core/availability/check.ts';
import type { Block, Decision, Wait } from '../../core/decisions.ts';
import type { MemberView } from '../../core/interpret.ts';
import {
  blocked,
  blockedAt,
  freeDisk,
  memberBlocked,
  type PlannerInput,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import { memberHost, replicaSetName } from '../../core/topology.ts';
import type { Desired } from '../../core/types.ts';
import { votersOf } from '../../lifecycle/membership/reconfiguration.ts';
import { secretNames } from '../discovery/document.ts';
import { externalRows, fingerprintOf, isDown, reportsOf, type SharedSet } from './sharedSet.ts';

/** Initial sync also needs room for index builds and the oplog. */
const SPACE_MARGIN = 1.2;
/** The journal files that mongod preallocates. */
const JOURNAL_BYTES = 300 * MIB;

export const ABORT: Remedy = { action: 'AbortAdoption', description: 'give the replica set back' };
export const RESOLVE_NAMES = 'make the name resolve there, in DNS or /etc/hosts';
export const FORCE_MANUALLY: Remedy = {
  action: 'ForceReconfigManually',
  description:
    'if the missing members are permanently lost, force a reconfiguration to the survivors in mongosh, which discards their unreplicated writes; then resume the adoption',
};
export const EDIT_SEEDS = editSpec('correct spec.adoption.seeds', 'spec.adoption.seeds');

const cannotAdopt = (detail: string, ...advice: Block['advice']): Block =>
  blocked('CannotAdopt', detail, ...advice);

export const messageOf = ({ database }: ExternalMemberFacts): string =>
  database.kind === 'unreachable' ? database.message : 'it belongs to another replica set';

/** Once the votes may have moved: too few voters respond, and the others' heartbeats confirm it. */
function lostMajority(input: PlannerInput): Block | null {
  const reports = reportsOf(input);
  const databases = [...reports.values()];
  const [config] = databases.flatMap((each) => each.config ?? []).sort((a, b) => b.version - a.version);
  if (config === undefined || isAdoptionAt(input.state, 'Checking')) return null;
  const isReached = (host: string): boolean =>
    reports.has(host) || databases.some(({ peers }) => peers.some((p) => p.host === host && p.healthy));
  const voters = votersOf(config.members);
  const lost = voters.filter(({ host }) => !isReached(host));
  if (voters.length - lost.length >= majority(voters.length)) return null;
  const members = lost.map(
    ({ host }) => input.state.members.find((member) => memberHost(member) === host)?.name ?? host,
  );
  const list = formatList(members);
  return blockedAt(
    { replicaSet: config._id, members },
    'QuorumLost',
    `${config._id} has lost its majority: ${list} unreachable`,
    manual(`bring back ${list}`),
    FORCE_MANUALLY,
  );
}

/** `belay adopt` stores the keyfile under a name that it chooses. Another Secret is the user's own. */
export function storeKeyfile({ namespace, name, adoption }: Desired): Remedy {
  const secret = adoption?.keyFileSecretRef;
  const command = belay(namespace, 'adopt', name, '--backups-only', '--keyfile', 'FILE');
  return manual(
    secret?.name === secretNames(name).keyfile
      ? `store the current keyfile with ${command}`
      : `put the current keyfile into the key ${secret?.key} of Secret ${secret?.name}`,
  );
}

/** Explains an inspection that found no primary. */
export function withoutPrimary(input: PlannerInput): Block | Wait {
  const { members = [], via = null, failure } = input.observed.adoption ?? {};
  const name = replicaSetName(input.desired);
  if (failure?.cause === 'keyfile' && input.desired.adoption?.backupsOnly)
    return cannotAdopt(failure.message, storeKeyfile(input.desired));
  if (failure?.cause === 'secret' || failure?.cause === 'keyfile')
    return cannotAdopt(failure.message, manual('apply or correct that Secret'));
  if (failure !== undefined) return wait('AgentNotConnected', failure.message);
  if (members.length === 0) return waitUntil('ObservationStale', recheck(input), `inspecting ${name}`);
  const refusal = members.flatMap((member) => refusalOf(input, member) ?? [])[0];
  if (refusal !== undefined) return refusal;
  const lost = lostMajority(input);
  if (lost !== null) return lost;
  const failures = members.filter(({ database }) => database.kind === 'unreachable');
  const reasons = failures.map((member) => `${member.host}: ${messageOf(member)}`).join('; ');
  if (failures.length < members.length && !failures.some(({ problem }) => problem === 'unresolved'))
    return waitUntil(
      'WaitingForPrimary',
      recheck(input),
      `${name} has no primary${reasons && ` (${reasons})`}`,
    );
  return blocked(
    'MembersUnreachable',
    `host ${via} cannot connect to the primary of ${name} (${reasons})`,
    manual(
      'check that the members run, that their names resolve on that host, and that no firewall is between',
    ),
    EDIT_SEEDS,
    editSpec('set spec.security.tls to the TLS mode and the CA of the replica set', 'spec.security.tls'),
  );
}

/** What must pass before Belay first changes the replica set, and again before a backups-only adoption moves the votes. */
export function checksOf(input: PlannerInput, set: SharedSet): readonly Decision[] {
  const { via = null, members = [] } = input.observed.adoption ?? {};
  const measuring = members.some((member) => member.measuring)
    ? waitUntil('OperationRunning', recheck(input), `measuring the data of ${set.config._id}`)
    : null;
  return [
    measuring,
    ...mismatches(set),
    endedBackups(set),
    unreachableMember(input, set, via, members),
  ].filter((decision) => decision !== null);
}

/**
 * Blocks a takeover that would end the replica set's own backups. A takeover stops the replica set's
 * own PBM, which needs an agent beside the primary.
 */
export function endedBackups({ state, desired }: Pick<SharedSet, 'state' | 'desired'>): Block | null {
  const { storage, agents = [] } = state.adoption?.record?.pbm ?? {};
  const { backupsOnly, withoutBackups } = desired.adoption ?? {};
  if (agents.length === 0 || desired.backup !== undefined || backupsOnly || withoutBackups) return null;
  const field = 'spec.adoption.withoutBackups';
  return cannotAdopt(
    `the replica set's own PBM stops its backups to ${storage} when the primary moves, and the spec has no backups`,
    editSpec('set spec.backup.storage, so that Belay takes the backups', 'spec.backup'),
    editSpec(`to go without backups, set ${field} to true`, field),
  );
}

/** No event announces a change of an external member. */
export const recheck = ({ now }: PlannerInput): number => now + 500;

function refusalOf(
  { desired, state }: PlannerInput,
  { host, problem, database }: ExternalMemberFacts,
): Block | null {
  switch (problem) {
    case 'keyRejected':
      if (desired.adoption?.keyFileSecretRef === undefined)
        return cannotAdopt(
          `${host} does not accept the certificate of the new members as a member's`,
          manual("supply certificates with the O, OU and DC of the members' own"),
        );
      return cannotAdopt(
        `${host} rejects the key in ${desired.kubernetes ? 'spec.adoption.keyFileSecretRef' : `Secret ${desired.adoption.keyFileSecretRef.name}`}`,
        manual('put the content of the file that security.keyFile names on that member into the Secret'),
      );
    case 'noAuthentication':
      return cannotAdopt(
        `${host} runs without authentication`,
        manual('enable keyfile authentication first; with security.transitionToAuth this needs no downtime'),
      );
    case 'standalone':
      return cannotAdopt(
        `${host} is a standalone server`,
        manual('delete this database, and run belay adopt for that server'),
      );
    case 'sharded':
      return cannotAdopt(
        `${host} belongs to a sharded cluster, which cannot be adopted`,
        manual('copy it into a new database with belay migrate'),
      );
    default: {
      const found = database.kind === 'reachable' ? database.setName : null;
      if (found === null || found === replicaSetName(desired) || state.adoption?.stage !== 'Checking')
        return null;
      return cannotAdopt(
        `${host} belongs to the replica set ${found}, not to ${replicaSetName(desired)}`,
        manual(`delete this database, and apply it again with spec.replicaSetName set to ${found}`),
        EDIT_SEEDS,
      );
    }
  }
}

/** Differences between the spec and the replica set. They are checked before anything is created. */
export function mismatches(set: SharedSet): readonly Block[] {
  const tags = set.desired.adoption?.backupsOnly ? null : missingTags(set);
  return [versionMismatch(set), ...detailMismatches(set), horizons(set), tags].filter(
    (block) => block !== null,
  );
}

function versionMismatch(set: SharedSet): Block | null {
  const versions = externalRows(set).flatMap(({ host }) => set.reports.get(host)?.binaryVersion || []);
  const series = [...new Set(versions.map(seriesOf))];
  if (series.length > 1)
    return cannotAdopt(
      `the members run different release series: ${series.sort().join(', ')}`,
      manual('finish their upgrade first'),
    );
  if (series.every((one) => one === seriesOf(set.desired.version))) return null;
  return cannotAdopt(
    `${set.config._id} runs ${set.database.binaryVersion}, but spec.version is ${set.desired.version}`,
    editSpec(`set spec.version to "${series[0]}", and upgrade after the adoption`, 'spec.version'),
  );
}

export const authenticationMismatches = (desired: Desired, { requiredModes }: SetDetails): readonly Block[] =>
  requiredModes
    .filter(({ mode }) => enablesMechanism(desired, mode === 'X509' ? 'MONGODB-X509' : mode) === false)
    .map(({ mode, user }) =>
      cannotAdopt(
        `user ${user} can log in only with ${mode}, which the new members would not accept`,
        editSpec(`add ${mode} to spec.security.authentication.modes`, 'spec.security.authentication.modes'),
      ),
    );

/** `name` is that of the replica set or server. */
export function tlsMismatch(desired: Desired, name: string, { tlsMode }: SetDetails): Block | null {
  const tls = 'spec.security.tls';
  if (tlsMode !== desired.tlsMode)
    return cannotAdopt(
      `${name} has the TLS mode ${tlsMode}, but ${tls}.mode is ${desired.tlsMode}`,
      editSpec(`set ${tls}.mode to ${tlsMode}, and change it after the adoption`, `${tls}.mode`),
    );
  if (tlsMode === 'disabled' || desired.suppliedCertificates !== undefined) return null;
  return cannotAdopt(
    `the members and clients of ${name} would not trust certificates from Belay's CA`,
    editSpec(`supply certificates from their CA with ${tls}.certsSecretPrefix`, `${tls}.certsSecretPrefix`),
  );
}

function detailMismatches({ observed, desired, primary, config }: SharedSet): readonly Block[] {
  const details = observed.adoption?.members.find(({ host }) => host === primary)?.details;
  if (details === undefined) return [];
  const { dataBytes } = details;
  const found = [
    // No client logs in to a backup member.
    ...(desired.adoption?.backupsOnly ? [] : authenticationMismatches(desired, details)),
    tlsMismatch(desired, config._id, details),
  ].filter((block) => block !== null);
  // Only the operator knows the size of a claim. `joinObstacle` checks the space that a pod reports.
  if (
    desired.kubernetes === undefined &&
    desired.volumeBytes !== null &&
    desired.volumeBytes < dataBytes * SPACE_MARGIN
  )
    found.push(
      cannotAdopt(
        `${config._id} has ${formatBytes(dataBytes)} of data, but spec.storage.size is ${formatBytes(desired.volumeBytes)}`,
        editSpec(
          `raise spec.storage.size above ${formatBytes(dataBytes * SPACE_MARGIN)}`,
          'spec.storage.size',
        ),
      ),
    );
  return found;
}

const horizons = ({ config }: SharedSet): Block | null =>
  config.members.some((row) => Object.keys(row.horizons ?? {}).length > 0)
    ? cannotAdopt(
        `the members of ${config._id} have horizons, which every new member would need too`,
        manual('remove the horizons, and set spec.connectivity.replicaSetHorizons after the adoption'),
      )
    : null;

/** MongoDB refuses a configuration that cannot satisfy one of its custom write concerns. */
function missingTags({ config, desired, database }: SharedSet): Block | null {
  const modes = (config.settings?.['getLastErrorModes'] ?? {}) as Record<string, Record<string, number>>;
  const members = desired.members.map(
    (member, i): SetMember => ({ ...member, name: String(i), healthy: true }),
  );
  const concerns = [...Object.keys(modes), database.replication?.defaultWriteConcern ?? 'majority'];
  const [problem] = concerns.flatMap(
    (w) => checkAvailability({ members, writeConcern: w, writeConcernTags: modes[w] }).writeProblem ?? [],
  );
  return problem === undefined
    ? null
    : cannotAdopt(
        `the new members cannot satisfy a write concern of ${config._id}: ${problem}`,
        editSpec('add the members or tags in spec.members and spec.memberConfig', 'spec.memberConfig'),
      );
}

/** A member that works, but that a host of Belay cannot connect to. */
export function unreachableMember(
  input: PlannerInput,
  set: SharedSet,
  from: string | null,
  reports: readonly ExternalMemberFacts[],
): Decision | null {
  const working = externalRows(set).filter(({ host }) => !isDown(set, host));
  const failed = reports.find(
    ({ host, database }) => database.kind === 'unreachable' && working.some((row) => row.host === host),
  );
  if (failed === undefined) return null;
  const detail = `host ${from} cannot connect to ${failed.host}: ${messageOf(failed)}`;
  // The member may have failed a moment ago.
  return failed.problem === 'unresolved'
    ? blocked('MembersUnreachable', detail, manual(RESOLVE_NAMES), ABORT)
    : (refusalOf(input, failed) ?? waitUntil('WaitingForMembers', input.now + 2000, detail));
}

/** Why a running member must not join. */
export function joinObstacle(
  input: PlannerInput,
  set: SharedSet,
  { member, facts, database }: MemberView,
  { host }: ConfigMember,
): Decision | null {
  const isLocal = (address: string): boolean =>
    address.startsWith('127.') || isLoopback(splitHostPort(address).address);
  if (isLocal(host) !== isLocal(set.primary))
    return memberBlocked(
      member.name,
      'MembersUnreachable',
      `${member.name} has the address ${host}, and MongoDB does not mix localhost with other names such as ${set.primary}`,
      manual(`abort the adoption, and start the agent on host ${member.host} with another --address`),
    );
  const needed = (input.state.adoption?.dataBytes ?? 0) * SPACE_MARGIN + JOURNAL_BYTES;
  // A member that joins again has its copy already.
  if (facts?.volume && facts.volume.freeBytes < needed && database?.usersExist !== true)
    return memberBlocked(
      member.name,
      'DiskFull',
      `${member.name} needs ${formatBytes(needed)} for its copy of the data, more than is free on host ${member.host}`,
      freeDisk(input, member.name),
      ABORT,
    );
  return unreachableMember(
    input,
    set,
    member.host,
    input.observed.adoption?.unreachable?.[member.name] ?? [],
  );
}

/** The configuration is neither the last known one nor one that Belay sent. */
export function conflict({ state, config }: SharedSet): Block | null {
  const known = state.adoption?.known;
  if (known === undefined || known.fingerprint === fingerprintOf(config.members)) return null;
  const detail = `another tool changed the members of ${config._id} after configuration version ${known.version}`;
  const abort = { ...ABORT, description: 'stop that tool, then give the replica set back' };
  if (state.adoption?.stage === 'Aborting') return blocked('ConfigurationConflict', detail, abort);
  const resume = { action: 'ResumeAdoption', description: 'stop that tool, then continue' } as const;
  return blocked('ConfigurationConflict', detail, resume, ABORT);
}
