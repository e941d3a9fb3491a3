/** Explains a stalled majority commit point. The archive reads only committed entries, so it stalls too. */

import { commandLine } from '../../../../../base/commandLine.ts';
import { formatList, formatMoment, type Millis, SECOND } from '../../../../../base/units.ts';
import { manual } from '../../../../../model/remedies/remedy.ts';
import type { ConfigMember, PeerFacts } from '../../../../../protocol/facts.ts';
import { isBackupsOnly } from '../../../core/activity/adoption.ts';
import { writeMajority } from '../../../core/availability/check.ts';
import { viewsOfSet } from '../../../core/cluster.ts';
import { measuredWrites } from '../../../core/health/measured.ts';
import { type MemberView, primaryReportOf } from '../../../core/interpret.ts';
import type { PlannerInput } from '../../../core/planner.ts';
import { type ProblemDraft, problem } from '../../../core/problems.ts';
import { memberHost } from '../../../core/topology.ts';

/** A smaller lag cannot make the archive late. */
const STALLING_LAG: Millis = 30 * SECOND;

/** Why a member does not acknowledge writes; null if it does. */
function faultOf(heartbeat: PeerFacts | undefined): string | null {
  if (!heartbeat?.healthy) return 'is unreachable';
  if (heartbeat.state !== 'PRIMARY' && heartbeat.state !== 'SECONDARY')
    return `is in the state ${heartbeat.state}`;
  return (heartbeat.lagMillis ?? 0) > STALLING_LAG ? 'lags behind the primary' : null;
}

/**
 * Why a replica set's commit point does not advance. Null unless a stall was measured, or the heartbeats
 * show too few data-bearing voters for a majority. An arbiter keeps a primary elected meanwhile.
 */
export function commitStall(input: PlannerInput, replicaSet: string): string | null {
  const views = viewsOfSet(input, replicaSet);
  const primary = primaryReportOf(views);
  const witness = primary ?? views.find(({ database }) => database?.state === 'SECONDARY')?.database;
  if (!witness?.config) return null;
  const voters = witness.config.members.filter(({ votes }) => votes === 1);
  const dataVoters = voters.filter(({ arbiterOnly }) => !arbiterOnly);
  const memberNameOf = ({ host }: ConfigMember): string =>
    views.find(({ member }) => memberHost(member) === host)?.member.name ?? host;
  const faulty = dataVoters.flatMap((row) => {
    const fault = faultOf(witness.peers.find(({ host }) => host === row.host));
    return fault === null ? [] : { name: memberNameOf(row), fault };
  });
  if (dataVoters.length - faulty.length >= writeMajority(voters.length, dataVoters.length))
    return measuredWrites(views)?.kind === 'stalled' ? 'majority writes have stalled' : null;

  const faults = formatList(faulty.map(({ name, fault }) => `${name} ${fault}`));
  const cause = `the majority commit point has stalled, because ${faults}`;
  // Belay's own members get their remedies from the repairs.
  const ownerCanReconfigure = isBackupsOnly(input.state) && primary !== null && faulty.length === 1;
  return ownerCanReconfigure
    ? `${cause}; bring it back, or set its votes and priority to 0 with rs.reconfig()`
    : cause;
}

const isOnlyCopy = ({ member, database }: MemberView): boolean =>
  database?.state === 'SECONDARY' &&
  database.peers.every(
    ({ host, healthy, state }) => host === memberHost(member) || !healthy || state === 'ARBITER',
  );

/** The hidden member of a backups-only adoption also replicates the writes that were never committed. */
export function backupMemberAhead(
  { state, desired, all }: PlannerInput,
  archivedUntil: Millis,
): ProblemDraft | null {
  const view = isBackupsOnly(state) && primaryReportOf(all) === null ? all.find(isOnlyCopy) : undefined;
  const lastAppliedAt = view?.database?.lastAppliedAt;
  if (view === undefined || lastAppliedAt === undefined || lastAppliedAt < archivedUntil) return null;
  const { name } = view.member;
  const uri = `mongodb://${memberHost(view.member)}/?directConnection=true&readPreference=secondary`;
  const login = ['--username', 'USER', '--authenticationDatabase', 'admin'];
  const dump = commandLine('mongodump', '--uri', uri, ...login, `--archive=${desired.name}.archive`);
  const options = desired.tlsMode === 'disabled' ? 'a user' : 'a user and the TLS options';
  return problem(
    'BackupMemberAhead',
    `${name} reaches no other member with data, and may have the only copy of the latest writes: its oplog ends at ${formatMoment(lastAppliedAt)}, after the archive`,
    manual(
      `if the other members are lost, do not delete or resync ${name}; save its data with ${options} of your replica set: ${dump}`,
    ),
  );
}
