/** What an abort puts back beside the members, and what it leaves. */
import { formatList } from '../../../../base/units.ts';
import { isDataAccessUser } from '../../changes/users/dataAccess.ts';
import type { Cluster } from '../../core/cluster.ts';
import type { SharedSet } from './sharedSet.ts';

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

/** How the replica set differs from before the adoption once it has been given back. */
export function abortNotes({ state, desired }: Cluster): readonly string[] {
  const { writeConcern, pbm, record } = state.adoption ?? {};
  // Applications may log in with them by now.
  const accounts = [
    ...state.users
      .filter((user) => !isDataAccessUser(user))
      .map(({ db, username }) => `user ${db}.${username}`),
    ...(state.replicaSets[0]?.usersHash ? desired.roles.map(({ db, role }) => `role ${db}.${role}`) : []),
  ];
  return [
    writeConcern?.implicit &&
      writeConcern.set !== undefined &&
      `the default write concern w: ${writeConcern.original} stays explicit, because MongoDB cannot unset it`,
    accounts.length > 0 && `the accounts that you declared stay as they are: ${formatList(accounts)}`,
    record?.pbm !== undefined &&
      (pbm === undefined
        ? "PBM's configuration is unchanged; restart your pbm-agents, and check pbm status"
        : `PBM gets back its own configuration, for ${record.pbm.storage}; afterwards, start the pbm-agents that you stopped`),
  ].filter((note) => typeof note === 'string');
}
