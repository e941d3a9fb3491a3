/** What an abort puts back beside the members, and what it leaves. */

import { formatList } from '../../../../base/units.ts';
import { isDataAccessUser } from '../../changes/users/dataAccess.ts';
import { ownsPbm } from '../../core/activity/adoption.ts';
import type { Cluster } from '../../core/cluster.ts';
import { replicaSetName } from '../../core/topology.ts';
import { wayBack } from '../discovery/standaloneProcess.ts';
import { leftoversText } from './backupsOnly.ts';
import type { SharedSet } from './sharedSet.ts';
import type { StandaloneState } from './types.ts';

/** The `w` to set again; null unless the default is still one that Belay has changed. */
export function formerWriteConcern({ state, database }: SharedSet): string | number | null {
  const { original, set } = state.adoption?.writeConcern ?? {};
  return original !== undefined &&
    set !== original &&
    set !== undefined &&
    set === database.replication?.defaultWriteConcern
    ? original
    : null;
}

function standaloneNotes(
  { server, returned }: StandaloneState,
  name: string,
  isLost: boolean,
): readonly string[] {
  if (server === undefined) return [];
  const start = `if the standalone server does not run, ${wayBack(server)}`;
  const leftovers = isLost ? 'its host is lost' : returned?.leftovers;
  return leftovers === undefined
    ? [`${server.dataPath} keeps all writes`, start]
    : [
        `${server.dataPath} still has the member's oplog, and its last writes may be only there (${leftovers})`,
        `first run mongod on it once with --replSet ${name} --setParameter takeUnstableCheckpointOnShutdown=true; later, drop the database local and the users belay-*`,
        start,
      ];
}

/** How the replica set differs from before the adoption once it has been given back. */
export function abortNotes({ state, desired }: Cluster): readonly string[] {
  if (state.adoption === undefined) return [];
  const { writeConcern, pbm, record, original, standalone } = state.adoption;
  if (standalone !== undefined)
    return standaloneNotes(
      standalone,
      replicaSetName(desired),
      state.members.some(({ lost }) => lost),
    );
  if (state.adoption.backupsOnly !== undefined)
    return state.adoption.backupsOnly.noPrimarySince === undefined
      ? []
      : [`no primary was reached, so Belay's member and user were not removed; ${leftoversText(state)}`];
  const setsConcern =
    desired.adoption?.defaultWriteConcern !== undefined || original.some((row) => row.arbiterOnly);
  // Applications may log in with them by now.
  const accounts = [
    ...state.users
      .filter((user) => !isDataAccessUser(user) && !user.unproven?.other)
      .map(({ db, username }) => `user ${db}.${username}`),
    ...(state.replicaSets[0]?.usersHash ? desired.roles.map(({ db, role }) => `role ${db}.${role}`) : []),
  ];
  return [
    writeConcern?.implicit &&
      writeConcern.set !== undefined &&
      `the default write concern w: ${writeConcern.original} stays explicit, because MongoDB cannot unset it`,
    writeConcern === undefined &&
      setsConcern &&
      original.length > 0 &&
      'a default write concern that Belay has set stays, because the release that began the adoption did not record the former one',
    accounts.length > 0 &&
      `the users and roles that you declared are kept, with the passwords and privileges that Belay gave them: ${formatList(accounts)}`,
    pbm === undefined &&
      ownsPbm(state) &&
      "PBM keeps Belay's configuration, which an earlier release set without saving the former one; if you had your own, set it again with pbm config",
    record?.pbm !== undefined &&
      (pbm === undefined
        ? "PBM's configuration is unchanged; restart your pbm-agents, and check pbm status"
        : `PBM gets back its own configuration, for ${record.pbm.storage}; afterwards, start the pbm-agents that you stopped`),
  ].filter((note) => typeof note === 'string');
}
