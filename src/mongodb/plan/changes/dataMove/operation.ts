/** MoveData: the agent copies the member's volume, and the rollout's restart of that member switches to the copy. */

import type { DataMoveReport } from '../../../../protocol/dataMove.ts';
import { lacks, upgradeAdvice } from '../../../../protocol/features.ts';
import { isLost } from '../../core/agentJob.ts';
import { type Cluster, findView } from '../../core/cluster.ts';
import { hasUnacknowledgedConfig } from '../../core/interpret.ts';
import { ended, type OperationRule, type Progress } from '../../core/operations/rule.ts';
import { runningWork } from '../../core/operations/running.ts';
import type { Running } from '../../core/operations/types.ts';
import type { PlannerInput, StateUpdate } from '../../core/planner.ts';
import { withWork } from '../../core/stepDefinition.ts';
import { isRouter } from '../../core/topology.ts';
import { restartRefusal } from '../rollout/restart.ts';

/** The share of the operation's progress that the first pass takes, in percent. */
const FIRST_PASS = 80;

export function reportOf(
  cluster: Cluster,
  { uid, members }: Running<'MoveData'>,
): DataMoveReport | undefined {
  const report = findView(cluster, members[0] ?? '')?.facts?.dataMove;
  return report?.id === uid ? report : undefined;
}

export const MOVE_DATA: OperationRule<'MoveData', 'MoveData'> = {
  refuse: (input, { spec: { member } }) => {
    const view = findView(input, member);
    if (view === undefined) return `member ${member} does not exist`;
    if (isRouter(view.member)) return `${member} is a router, which has no data`;
    const host = input.observed.hosts.find(({ name }) => name === view.member.host);
    if (input.desired.platform !== 'hosts' || host?.sizedPort !== undefined)
      return `${member} has the volume that its platform or container provides; enlarge that, or replace the member`;
    if (lacks(view.facts, 'dataMove')) return upgradeAdvice(view.member.host, 'dataMove');
    return restartRefusal(input, [member]);
  },
  // A member that does not start on its new disk can be moved again.
  kind: (input, { spec }) =>
    findView(input, spec.member)?.facts?.dataMove?.state === 'switched' ? 'MoveDataAgain' : 'MoveData',
  begin: (_, { spec: { member, directory } }) => ({
    members: [member],
    work: { kind: 'MoveData', directory },
  }),
  progress,
  cancel: (input, operation) =>
    isRestarting(input, operation) && reportOf(input, operation)?.state !== 'switched'
      ? `${operation.members[0]} is restarting to complete the move`
      : input.state,
};

function isRestarting(input: PlannerInput, { uid, members, work }: Running<'MoveData'>): boolean {
  const member = findView(input, members[0] ?? '')?.member;
  if (member === undefined || !work.restarts) return false;
  return hasUnacknowledgedConfig(member) || member.activated?.restartToken === uid;
}

function progress(input: PlannerInput, operation: Running<'MoveData'>): Progress {
  const { members, work } = operation;
  const [name = ''] = members;
  const [view, report] = [findView(input, name), reportOf(input, operation)];
  if (view === undefined || view.member.stage === 'removing')
    return ended('Failed', `${name} is being removed`);
  const failed = (cause: string): Progress =>
    ended('Failed', `the data of ${name} on host ${view.member.host} was not moved: ${cause}`);
  if (report?.state === 'failed') return failed(report.message);
  if (report?.state === 'moved')
    return view.member.stage === 'active'
      ? { completed: members, ...ended('Succeeded', `the data of ${name} is in ${report.message}`) }
      : { current: name, percent: 99 };
  if (!report && work.sentAt !== undefined && isLost(work, view.facts, Math.abs(input.now - work.sentAt)))
    return failed('the agent or its host restarted during the copy');
  const percent = report?.percent ?? 0;
  return { current: name, percent: work.restarts ? FIRST_PASS : Math.floor((percent * FIRST_PASS) / 100) };
}

/** Asks for the restart when the copy is ready. The token changes the config, so it needs a new version. */
export const trackDataMove: StateUpdate = (input) => {
  const { state } = input;
  const operation = runningWork(state, 'MoveData');
  if (!operation || operation.work.restarts || reportOf(input, operation)?.state !== 'copied') return state;
  return withWork({ ...state, configVersion: state.configVersion + 1 }, 'MoveData', () => ({
    restarts: true,
  }));
};
