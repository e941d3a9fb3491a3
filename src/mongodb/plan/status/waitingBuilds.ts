/** Reports the index builds that wait for a vote which will not come by itself. */
import { formatList } from '../../../base/units.ts';
import { manual, type Remedy } from '../../../model/remedies/remedy.ts';
import type { ConfigMember } from '../../../protocol/facts.ts';
import type { WaitingBuild } from '../../../protocol/stuckWork.ts';
import { isHealthy, type MemberView, primaryOf, stateOf } from '../core/interpret.ts';
import { membersIn } from '../core/memberIndex.ts';
import type { PlannerInput } from '../core/planner.ts';
import type { ProblemDraft } from '../core/problems.ts';
import { memberHost } from '../core/topology.ts';

export function waitingBuildProblems({ state, all }: PlannerInput): readonly ProblemDraft[] {
  return state.replicaSets.flatMap(({ name }) => {
    const members = membersIn(all, name);
    const primary = primaryOf(members);
    if (primary === null) return [];
    return (primary.facts?.stuckWork?.indexBuilds ?? []).flatMap(
      (build) => problemOf(build, primary, members) ?? [],
    );
  });
}

/** Names the member and says why it does not vote; null while it is working on the build. */
function obstacleOf(row: ConfigMember, primary: MemberView, members: readonly MemberView[]): string | null {
  const view = members.find(({ member }) => memberHost(member) === row.host);
  const name = view?.member.name ?? row.host;
  if (!primary.database?.peers.some(({ host, healthy }) => host === row.host && healthy))
    return `${name}, which is unreachable`;
  if (row.secondaryDelaySecs) return `${name}, which is delayed`;
  // Nothing is known about the builds of a member that has no agent.
  if (!view?.database) return null;
  if (view.database.replication?.fsyncLocked) return `${name}, which is under fsyncLock`;
  if (view.database.indexBuilds?.some(({ draining }) => !draining)) return null;
  if (stateOf(view) === 'STARTUP2') return `${name}, which is in initial sync`;
  return `${name}, which ${isHealthy(view, members) ? 'is healthy, but has not voted' : 'is not replicating or has not caught up'}`;
}

function problemOf(
  build: WaitingBuild,
  primary: MemberView,
  members: readonly MemberView[],
): ProblemDraft | null {
  const { namespace, indexes, needsAllVoters, ready } = build;
  const rows = primary.database?.config?.members ?? [];
  const awaited = rows
    .filter((row) => !ready.includes(row.host) && !row.arbiterOnly && row.buildIndexes !== false)
    .filter((row) => row.votes === 1 || !needsAllVoters);
  const obstacles = awaited.flatMap((row) => obstacleOf(row, primary, members) ?? []);
  const working = awaited.length - obstacles.length;
  // With a smaller quorum, the votes of the working members may be enough.
  if (working > 0 && (obstacles.length === 0 || !needsAllVoters)) return null;

  const { replicaSet, role } = primary.member;
  const subject = `${formatList(indexes)} on ${namespace ?? 'a collection'}`;
  const cause =
    awaited.length === 0
      ? 'waits for a member that has left the replica set or lost its vote, which MongoDB does not notice'
      : `waits for ${obstacles.join(', and for ')}`;
  // A member may have left after it voted.
  const votes = rows.filter(({ host }) => ready.includes(host)).length;
  const repair = manual('bring back each member that the index build waits for; the build then finishes');
  return {
    code: 'IndexBuildWaiting',
    subject: `${replicaSet}: ${subject}`,
    message: `the build of ${subject}${role === 'shardServer' ? ` in ${replicaSet}` : ''} ${cause}`,
    remedies: [...(awaited.length === 0 ? [] : [repair]), lowerQuorum(build, votes)],
  };
}

function lowerQuorum(
  { namespace = 'DATABASE.COLLECTION', indexes }: WaitingBuild,
  commitQuorum: number,
): Remedy {
  const [db, ...collection] = namespace.split('.');
  const command = {
    setIndexCommitQuorum: collection.join('.'),
    indexNames: indexes,
    commitQuorum,
  };
  return manual(
    `to finish the build with the members that have voted, run this command in database ${db}: ${JSON.stringify(command)}`,
  );
}
