/** The adoption's part of the status. */

import type { MongoDBStatus } from '../../../../model/kinds/mongodbStatus.ts';
import type { ReplSetConfig } from '../../../../protocol/facts.ts';
import { isAdoptionAt } from '../../core/activity/adoption.ts';
import type { Cluster } from '../../core/cluster.ts';
import { configOf, views } from '../../core/interpret.ts';
import { type StatusWarning, warning } from '../../core/notices.ts';
import { everyMember } from '../../core/state.ts';
import { memberHost } from '../../core/topology.ts';
import type { State } from '../../core/types.ts';
import { sharedSetOf } from './sharedSet.ts';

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
  const clients = adoption.stage === 'AwaitingFinish' ? observed.adoption?.clients : undefined;
  const config = sharedSetOf(cluster)?.config ?? configOf(views(state, observed));
  const externalMembers = adoption.stage === 'Finished' ? [] : externalHosts(state, config);
  return {
    adoption: { stage: adoption.stage, externalMembers, ...(clients && { clients }) },
  };
}

export const adoptionWarnings = ({ state }: Cluster): readonly StatusWarning[] =>
  isAdoptionAt(state, 'AwaitingFinish')
    ? [
        warning('AwaitingFinish', 'the adoption is not finished and can still be aborted', {
          action: 'FinishAdoption',
          description: 'when all applications use the new connection string, finish the adoption',
        }),
      ]
    : [];
