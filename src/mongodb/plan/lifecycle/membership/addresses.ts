/**
 * Moves a database from localhost to its host's address:
 * 1. The members get a `nextAddress`. That changes the goal, so the rollout restarts them with a certificate and a socket for it.
 * 2. One reconfiguration renames all members of a replica set. Their ids and votes stay, so there is no election.
 * 3. `address` follows the observed configuration. New members wait until a majority has it.
 * The members keep listening on loopback, where a driver with the old connection string learns the new names.
 */

import { renamedHost } from '../../../../base/address.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import type { ReplSetConfig } from '../../../../protocol/facts.ts';
import { lacks, upgradeAdvice } from '../../../../protocol/features.ts';
import { certificateRejection } from '../../core/certificates/missing.ts';
import { parseConfigHash } from '../../core/configHash.ts';
import type { Decision, Step } from '../../core/decisions.ts';
import {
  configOf,
  configRowOf,
  isConfigStale,
  isHealthy,
  type MemberView,
  majority,
  primaryOf,
} from '../../core/interpret.ts';
import {
  isChangingAddress,
  isOnLocalhost,
  LOCALHOST,
  localHostOf,
  nextHost,
  routableAddress,
  staysOnLocalhost,
} from '../../core/localhost.ts';
import { membersIn } from '../../core/memberIndex.ts';
import { isEnded } from '../../core/operations/ended.ts';
import { hasPendingChange, isStale, isUnderWay } from '../../core/pendingChange.ts';
import {
  act,
  backingOff,
  blocked,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
} from '../../core/planner.ts';
import { groupsOf, isBeforeInitiate, memberHost } from '../../core/topology.ts';
import type { MemberState, State } from '../../core/types.ts';
import { votersOf } from './reconfiguration.ts';

/** Sets, changes or drops the `nextAddress` of the members on localhost. */
export function chooseAddresses(input: PlannerInput): State {
  const { state, observed } = input;
  const local = state.members.filter(isOnLocalhost);
  // Without a report, the host's address is unknown. After the first rename, the address is final.
  const isReported = observed.hosts.some(({ name, connected }) => connected && name === localHostOf(state));
  if (!isReported || state.phase !== 'running') return state;
  const taken = state.members.find((m) => m.address !== null && !isOnLocalhost(m))?.address;
  // A change that has restarted a member is completed, so that reverting the spec causes no further restart.
  const hasBegun = local.some(({ activated }) => parseConfigHash(activated?.configHash)?.address);
  const offered = hasBegun || needsAddress(input) ? routableAddress(input) : null;
  const nextAddress = (isChangingAddress(state) ? taken : undefined) ?? offered ?? undefined;
  if (local.every((member) => member.nextAddress === nextAddress)) return state;
  return { ...state, members: state.members.map((m) => (isOnLocalhost(m) ? { ...m, nextAddress } : m)) };
}

/** Only a request changes the address. A host's new address alone restarts no member, and opens no database to the network. */
function needsAddress({ state, desired, observed }: PlannerInput): boolean {
  const placed = state.members.filter((m) => m.host !== null || staysOnLocalhost(m));
  return (
    desired.listenOn !== undefined ||
    groupsOf(desired).some(
      ({ name, component }) => component.members.length > placed.filter((m) => m.replicaSet === name).length,
    ) ||
    observed.requests.some(
      ({ uid, spec, cancelRequested }) => spec.type === 'Move' && !cancelRequested && !isEnded(state, uid),
    )
  );
}

/** Gives members the address that their primary's configuration has. A configuration without a majority can still be lost. */
export function followAddresses({ state, all }: PlannerInput): State {
  if (!isChangingAddress(state)) return state;
  const sets = state.replicaSets.filter((set) => !isBeforeInitiate(set)).map(({ name }) => name);
  const isFinal = sets.every((name) => hasRenamedMajority(membersIn(all, name)));
  const members = state.members.map((member): MemberState => {
    const { nextAddress, ...rest } = member;
    if (nextAddress === undefined) return member;
    if (isFinal) return { ...rest, address: nextAddress };
    const config = configOf(membersIn(all, member.replicaSet));
    const address = isRenamed(config) ? nextAddress : LOCALHOST;
    return config === null || address === member.address ? member : { ...member, address };
  });
  return members.every((member, i) => member === state.members[i]) ? state : { ...state, members };
}

const isRenamed = (config: ReplSetConfig | null | undefined): boolean =>
  config?.members.every(({ host }) => !host.startsWith(`${LOCALHOST}:`)) === true;

function hasRenamedMajority(views: readonly MemberView[]): boolean {
  const config = configOf(views);
  const voters = votersOf(config?.members ?? []);
  const renamed = views.filter(
    ({ member, database }) =>
      isRenamed(database?.config) && voters.some(({ host }) => host === nextHost(member)),
  );
  return isRenamed(config) && renamed.length >= majority(voters.length);
}

/** Renames one replica set at a time, after the rollout has prepared every member of the database. */
export const planAddresses: Planner = (input) => {
  const changing = input.all.filter(({ member }) => member.nextAddress !== undefined);
  const [first] = changing;
  if (first === undefined) return null;
  if (lacks(first.facts, 'newAddress')) {
    const detail = upgradeAdvice(first.member.host, 'newAddress');
    return verdict([blocked('NoHosts', detail, manual('upgrade Belay on that host'))], true);
  }
  const rejected = changing.flatMap(({ member }) => certificateRejection(input, member) ?? []);
  if (rejected.length > 0) return verdict(rejected);
  const isPrepared = ({ member }: MemberView): boolean =>
    !isStale(input.state, member) && !hasPendingChange(input, member) && !isUnderWay(input, member);
  // The rollout reports what it waits for.
  if (!changing.every(isPrepared)) return null;
  const decision = rename(input);
  const detail = `the members will advertise ${first.member.nextAddress} when all of them are healthy`;
  return verdict([decision ?? wait('WaitingForMembers', detail)], decision?.kind === 'act');
};

function rename(input: PlannerInput): Decision | null {
  const set = input.state.replicaSets.find(
    (each) => !isBeforeInitiate(each) && membersIn(input.all, each.name).some((v) => isOnLocalhost(v.member)),
  );
  if (set === undefined) return null;
  const views = membersIn(input.all, set.name);
  const [config, primary] = [configOf(views), primaryOf(views)];
  if (config === null || primary === null || isConfigStale(set, views)) return null;
  if (views.some((view) => configRowOf(view, views) !== null && !isHealthy(view, views))) return null;
  const address = primary.member.nextAddress ?? LOCALHOST;
  const stranger = config.members.find(({ host }) =>
    views.every(({ member }) => memberHost(member) !== host),
  );
  if (stranger !== undefined)
    return blocked(
      'NoHosts',
      `${set.name} cannot advertise ${address}, because Belay does not manage its member ${stranger.host}`,
      manual('remove that member with rs.remove()'),
    );
  const members = config.members.map((row) => ({ ...row, host: renamedHost(row.host, address) }));
  const change = `rename the members from ${LOCALHOST} to ${address}; drivers follow by themselves`;
  const step: Step = {
    kind: 'reconfig',
    replicaSet: set.name,
    via: primary.member.name,
    config: { ...config, version: config.version + 1, members },
    change,
  };
  return backingOff(input, 'reconfig', set.name) ?? act('AddressChanged', [step], change);
}
