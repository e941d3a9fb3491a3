/** The decisions that all stages of an adoption share: adding users and members, and commands on the primary. */

import { SECOND } from '../../../../base/units.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import type { ConfigMember } from '../../../../protocol/facts.ts';
import { isAdoptionAt, MONITOR_USER, staysWithOwner } from '../../core/activity/adoption.ts';
import { findView } from '../../core/cluster.ts';
import type { Decision } from '../../core/decisions.ts';
import { runsAssignedConfig } from '../../core/interpret.ts';
import { holderOf, maintenanceText } from '../../core/maintenanceLocks.ts';
import { act, backingOff, memberBlocked, type PlannerInput, wait, waitUntil } from '../../core/planner.ts';
import { pendingOf } from '../../core/state.ts';
import type { Reconfiguration } from '../../lifecycle/membership/reconfiguration.ts';
import { ABORT, joinObstacle, messageOf, RESOLVE_NAMES, recheck } from './checks.ts';
import { implicitWriteConcern, isReady, joining } from './moves.ts';
import { brokenLink, nameOf, rowOf, type SharedSet } from './sharedSet.ts';
import type { PrimaryCommand } from './types.ts';

type Command<S = PrimaryCommand> = S extends unknown ? Omit<S, 'replicaSet' | 'primary'> : never;

/** One member syncs at a time, which bounds the load on the replica set. */
export function addMember(input: PlannerInput, set: SharedSet, incoming: readonly ConfigMember[]): Decision {
  const missing = incoming.filter(({ host }) => rowOf(set, host) === undefined);
  // The next initial sync need not wait until the heartbeats confirm the previous one.
  const mayProceed = (host: string): boolean =>
    isReady(set, host) ||
    (missing.length > 0 && set.reports.get(host)?.state === 'SECONDARY' && !brokenLink(set, host)?.message);
  const syncing = incoming.find(({ host }) => rowOf(set, host) !== undefined && !mayProceed(host));
  if (syncing !== undefined) return awaitMember(input, set, syncing.host);
  const views = missing.flatMap(({ host }) => findView(set, nameOf(set, host)) ?? []);
  const starting = views.some((v) => !runsAssignedConfig(v) || pendingOf(set.state, v.member.name) !== null);
  const [next] = missing;
  const isIncomplete = !staysWithOwner(input) && incoming.length < set.desired.members.length;
  if (next === undefined || starting || isIncomplete)
    return wait('WaitingForMembers', `waiting for the new members of ${set.config._id} to start`);
  const [obstacle] = views.flatMap((view, i) => joinObstacle(input, set, view, missing[i] ?? next) ?? []);
  if (obstacle !== undefined) return obstacle;
  const copies = set.state.adoption?.dataBytes;
  const join = joining(set, { ...next, secondaryDelaySecs: 0 });
  return addUsers(input, set) ?? reconfigure(input, set, join, copies ? { copies } : {});
}

export function addUsers(input: PlannerInput, set: SharedSet): Decision | null {
  if (set.state.adoption?.users === 'created') return null;
  const others = 'existing users are not changed';
  return staysWithOwner(input)
    ? run(
        input,
        set,
        { kind: 'addSystemUsers', backupsOnly: true },
        `create the user ${MONITOR_USER}; ${others}`,
      )
    : run(input, set, { kind: 'addSystemUsers' }, `create the system users; ${others}`);
}

export function awaitMember(input: PlannerInput, set: SharedSet, host: string): Decision {
  const [name, database] = [nameOf(set, host), set.reports.get(host)];
  const member = set.managed.get(host)?.name;
  const holder = holderOf(set.observed, name);
  if (holder !== null) return wait('InMaintenance', `${name} ${maintenanceText(holder)}`, member);
  const link = brokenLink(set, host);
  const detail = `${nameOf(set, link?.from ?? '')} cannot connect to ${link?.to}: ${link?.message}`;
  // The name of a pod does not resolve while the pod is recreated.
  const isAbsentPod =
    set.managed.get(link?.to ?? '')?.process !== undefined && !set.reports.has(link?.to ?? '');
  if (link?.misconfigured && !isAbsentPod) {
    const fix = link.misconfigured === 'name' ? RESOLVE_NAMES : 'check the certificates and the keyfile';
    return memberBlocked(name, 'MembersUnreachable', detail, manual(fix), ABORT);
  }
  if (database?.state === 'STARTUP2') {
    const percent = database.initialSyncPercent === null ? '' : ` ${database.initialSyncPercent} %`;
    return waitUntil('InitialSync', input.now + 2 * SECOND, `${name} initial sync${percent}`, member);
  }
  if (database === undefined) {
    const report = set.observed.adoption?.members.find((one) => one.host === host);
    const why = report === undefined ? '' : `: ${messageOf(report)}`;
    return waitUntil('WaitingForMembers', input.now + 2 * SECOND, `${name} does not respond${why}`, member);
  }
  return waitUntil(
    'WaitingForMembers',
    recheck(input),
    link?.message ? detail : `${name} is catching up`,
    member,
  );
}

/** MongoDB refuses a reconfiguration that changes the implicit default write concern, so that is made explicit first. */
export function reconfigure(
  input: PlannerInput,
  set: SharedSet,
  { members, text }: Reconfiguration,
  extra: { readonly copies?: number } = {},
): Decision {
  const implicit = implicitWriteConcern(set.config.members);
  if (
    !staysWithOwner(input) &&
    set.database.replication?.defaultWriteConcern === undefined &&
    implicitWriteConcern(members) !== implicit
  ) {
    const w = set.desired.adoption?.defaultWriteConcern ?? implicit;
    const why = `the next step would change the implicit default from w: ${implicit} to w: ${implicitWriteConcern(members)}`;
    const detail = `set the default write concern to w: ${w}, because ${why}; spec.adoption.defaultWriteConcern chooses the value`;
    return run(input, set, { kind: 'setWriteConcern', w }, detail);
  }
  const config = { ...set.config, version: set.config.version + 1, members };
  return run(input, set, { kind: 'changeMembers', config, ...extra }, text);
}

export function run(input: PlannerInput, set: SharedSet, command: Command, detail: string): Decision {
  const replicaSet = set.config._id;
  const step = { ...command, replicaSet, primary: set.primary };
  const reason = staysWithOwner(input) ? 'AddingBackupMember' : 'TakingOver';
  const because = isAdoptionAt(set.state, 'Aborting') ? 'AbortingAdoption' : reason;
  return backingOff(input, step.kind, replicaSet) ?? act(because, [step], detail);
}

export const names = (set: SharedSet, rows: readonly ConfigMember[]): string =>
  rows.map(({ host }) => nameOf(set, host)).join(', ');
