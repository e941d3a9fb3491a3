/** The adoption's part of the status. */

import type { MongoDBStatus } from '../../../../model/kinds/mongodbStatus.ts';
import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import type { DirectClient } from '../../../../protocol/clients.ts';
import type { ReplSetConfig } from '../../../../protocol/facts.ts';
import {
  isAdoptionAt,
  isTakingOver,
  replacesStandalone,
  staysWithOwner,
} from '../../core/activity/adoption.ts';
import type { Cluster } from '../../core/cluster.ts';
import { configOf, views } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';
import { ownRemedies } from '../../core/remedyScope.ts';
import { everyMember } from '../../core/state.ts';
import { memberHost } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { directClientsText, FOLLOW_THE_SET } from '../discovery/clients.ts';
import { settingsDifferences } from '../discovery/comparison.ts';
import { lastingFinishObstacle } from './finish.ts';
import { WINDOW_FIELD } from './oplogWindow.ts';
import { hasManagedVoter, type SharedSet, sharedSetOf } from './sharedSet.ts';

/** The external members in `config`, or the original ones if it is unknown. */
export function externalHosts(state: State, config: ReplSetConfig | null): readonly string[] {
  const own = everyMember(state).map(memberHost);
  const rows = config?.members ?? state.adoption?.original ?? [];
  return rows.map(({ host }) => host).filter((host) => !own.includes(host));
}

export function adoptionStatus(cluster: Cluster): Pick<MongoDBStatus, 'adoption'> {
  const { state, observed } = cluster;
  const { adoption } = state;
  if (adoption === undefined) return {};
  if (adoption.standalone !== undefined) {
    const dataPath = adoption.standalone.server?.dataPath;
    return { adoption: { stage: adoption.stage, externalMembers: [], ...(dataPath && { dataPath }) } };
  }
  const clients = adoption.stage === 'AwaitingFinish' ? observed.adoption?.clients : undefined;
  const differences = settingsDifferences(cluster);
  const config = sharedSetOf(cluster)?.config ?? configOf(views(state, observed));
  const externalMembers = adoption.stage === 'Finished' ? [] : externalHosts(state, config);
  const directClients = directClientsOf(beforeFirstVote(cluster));
  return {
    adoption: {
      stage: adoption.stage,
      externalMembers,
      ...(clients && { clients }),
      ...(directClients.length > 0 && { directClients }),
      ...(differences && { differences }),
    },
  };
}

/** The replica set while its applications are not affected yet; otherwise null. */
function beforeFirstVote(cluster: Cluster): SharedSet | null {
  const set = isTakingOver(cluster.state) && !staysWithOwner(cluster) ? sharedSetOf(cluster) : null;
  return set === null || hasManagedVoter(set) ? null : set;
}

const directClientsOf = (set: SharedSet | null): readonly DirectClient[] =>
  set?.observed.adoption?.members.flatMap(({ directClients = [] }) => directClients) ?? [];

export const OPLOG_HISTORY = problem(
  'OplogHistory',
  'the oplog of a new member starts with its initial sync, so after the adoption change streams cannot resume from an earlier time',
  editSpec(`set ${WINDOW_FIELD} to the time that they may fall behind, such as 1h, or to 0s`, WINDOW_FIELD),
);

export function clientWarnings(cluster: Cluster): readonly ProblemDraft[] {
  const set = beforeFirstVote(cluster);
  const members = cluster.observed.adoption?.members ?? [];
  const read = members.flatMap(({ host, directClients }) => (directClients ? host : []));
  const text = set && directClientsText(set.rows, read, directClientsOf(set));
  return text === null ? [] : [problem('DirectClients', text, manual(FOLLOW_THE_SET))];
}

/** What has to change before the adoption can be finished. */
export function finishWarnings(input: PlannerInput): readonly ProblemDraft[] {
  const block =
    isAdoptionAt(input.state, 'AwaitingFinish') && !replacesStandalone(input.state)
      ? lastingFinishObstacle(input)
      : null;
  if (block === null) return [];
  return [
    problem(
      'FinishInterrupts',
      `the adoption cannot be finished with this spec: ${block.detail}`,
      ...ownRemedies(block),
    ),
  ];
}

const awaitingFinish = (state: State): ProblemDraft =>
  problem('AwaitingFinish', 'the adoption is not finished and can still be aborted', {
    action: 'FinishAdoption',
    description: `when all applications ${replacesStandalone(state) ? 'work' : 'use the new connection string'}, finish the adoption`,
  });

export const adoptionWarnings = (input: PlannerInput): readonly ProblemDraft[] => [
  ...(input.desired.adoption?.minOplogWindow === undefined && beforeFirstVote(input) ? [OPLOG_HISTORY] : []),
  ...clientWarnings(input),
  ...finishWarnings(input),
  ...(isAdoptionAt(input.state, 'AwaitingFinish') ? [awaitingFinish(input.state)] : []),
];
