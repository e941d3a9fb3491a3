/**
 * Keeps applications from reading data that a logical restore has not completed. MongoDB can block only writes, so the users
 * are changed. What they lose is kept with them in the database, so any agent can give it back after a crash or an election.
 */
import type { Document, MongoClient } from 'mongodb';
import { MAJORITY, ROLE_EXISTS, unless } from '../../../driver/command.ts';
import { NOWHERE } from '../../../model/kinds/role.ts';

/** The prefix of a role in `admin` that holds the roles of one user, whose `db.name` follows. */
const HOLDER = 'belayWithheld:';

/**
 * Whether a privilege reads one of the databases. A view can read any collection of its database, so
 * the collection in a privilege does not matter.
 */
const canRead = ({ resource, actions }: Document, databases: readonly string[]): boolean =>
  (actions.includes('find') || actions.includes('anyAction')) &&
  !resource['cluster'] &&
  (!resource['db'] || databases.includes(resource['db']));

/** Revokes all roles of the users who can read one of `databases`. `except` are users of `admin`. */
export async function withholdRoles(
  client: MongoClient,
  databases: readonly string[],
  except: readonly string[],
): Promise<void> {
  const admin = client.db('admin');
  const { users } = await admin.command({ usersInfo: { forAllDBs: true } });
  for (const { user, db, roles } of users as readonly Document[]) {
    if (roles.length === 0 || (db === 'admin' && except.includes(user))) continue;
    const details = await admin.command({ usersInfo: { user, db }, showPrivileges: true });
    const privileges: readonly Document[] = details['users'][0]?.inheritedPrivileges ?? [];
    if (!privileges.some((privilege) => canRead(privilege, databases))) continue;
    const holder = `${HOLDER}${db}.${user}`;
    await unless(
      [ROLE_EXISTS],
      admin.command({ createRole: holder, privileges: [], roles: [], ...MAJORITY }),
    );
    await admin.command({ grantRolesToRole: holder, roles, ...MAJORITY });
    await client.db(db).command({ updateUser: user, roles: [], ...MAJORITY });
  }
}

/** Reverses `withholdRoles`. A user who has been given roles since keeps only those. */
export async function returnRoles(client: MongoClient): Promise<void> {
  const admin = client.db('admin');
  const all: readonly Document[] = (await admin.command({ rolesInfo: 1 }))['roles'];
  for (const { role, roles } of all) {
    if (!role.startsWith(HOLDER)) continue;
    const [db = '', ...name] = role.slice(HOLDER.length).split('.');
    const user = name.join('.');
    const { users } = await admin.command({ usersInfo: { user, db } });
    if (users[0]?.roles.length === 0) await client.db(db).command({ updateUser: user, roles, ...MAJORITY });
    await admin.command({ dropRole: role, ...MAJORITY });
  }
}

const KEPT = 'belayWithheldRestrictions';

/**
 * Refuses the logins of all users but those of `admin` in `except`. It edits their documents, so it also works on a
 * `collection` from which they have yet to be copied, and leaves their roles for the oplog to be replayed on.
 */
export const withholdLogins = (
  client: MongoClient,
  except: readonly string[],
  collection: string,
): Promise<unknown> =>
  client
    .db('admin')
    .collection<{ _id: string }>(collection)
    .updateMany(
      { _id: { $nin: except.map((user) => `admin.${user}`) }, authenticationRestrictions: { $ne: NOWHERE } },
      [
        {
          $set: {
            [KEPT]: { $ifNull: ['$authenticationRestrictions', null] },
            authenticationRestrictions: { $literal: NOWHERE },
          },
        },
      ],
      { writeConcern: { w: 1 } },
    );

/** Reverses `withholdLogins`, on a primary. */
export async function returnLogins(client: MongoClient): Promise<void> {
  const users = client.db('admin').collection('system.users');
  const isWithheld = { $eq: ['$authenticationRestrictions', { $literal: NOWHERE }] };
  // The replayed oplog may have set other restrictions since.
  const restrictions = {
    $cond: [isWithheld, { $ifNull: [`$${KEPT}`, '$$REMOVE'] }, '$authenticationRestrictions'],
  };
  await users.updateMany(
    { [KEPT]: { $exists: true } },
    [{ $set: { authenticationRestrictions: restrictions } }, { $unset: KEPT }],
    MAJORITY,
  );
}
