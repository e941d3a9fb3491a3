/**
 * Keeps a backup's users and roles out of a replica set until its data is complete. PBM loads them into staging collections with
 * the data, and would put them in place before it replays the oplog. For a backup of selected namespaces it does not, so the
 * backup's alias has a selection that includes everything.
 */

import { Readable } from 'node:stream';
import type { Db, MongoClient } from 'mongodb';
import { NotRestorable } from '../../../../backup/pbm/replay/inspect.ts';
import { STAGED_ACCOUNTS } from '../../../../backup/pbm/replay/limits.ts';
import { rawDocuments } from '../../../../collections/cursor.ts';
import { insertRaw } from '../../../../collections/oplog/insert.ts';
import { MAJORITY, NAMESPACE_NOT_FOUND, unless } from '../../../../driver/command.ts';
import { BACKUP_ROLE } from '../../../../model/kinds/roleRules.ts';
import type { DisabledUsers } from '../../../../protocol/dataDirectory.ts';
import { UNRELATED } from '../../../../protocol/restoreCause.ts';
import { disablePasswords } from '../../../core/database/disabledPasswords.ts';

export const EVERYTHING_SELECTED: readonly string[] = ['*.*', `admin.${STAGED_ACCOUNTS['system.users']}`];

type Accounts = keyof typeof STAGED_ACCOUNTS;

/** The staging collections may be left from a failed restore, and PBM replaces only those that the backup has. */
export async function emptyStaging(client: MongoClient): Promise<void> {
  await dropStaging(client);
  for (const create of Object.values(STAGED_ACCOUNTS))
    await client.db('admin').command({ create, ...MAJORITY });
}

export async function dropStaging(client: MongoClient): Promise<void> {
  for (const drop of Object.values(STAGED_ACCOUNTS))
    await unless([NAMESPACE_NOT_FOUND], client.db('admin').command({ drop, ...MAJORITY }));
}

async function replaceWithStaged(admin: Db, collection: Accounts, spared: readonly string[]): Promise<void> {
  const filter = { _id: { $nin: spared } };
  const staged = await rawDocuments(admin, { find: STAGED_ACCOUNTS[collection], filter });
  await admin.collection<{ _id: string }>(collection).deleteMany(filter, MAJORITY);
  await insertRaw(
    admin,
    { insert: collection, ...MAJORITY },
    Readable.from(staged.map(({ bytes }) => bytes)),
  );
}

/** Puts the staged roles and users in place. The users of `admin` in `own` stay as they are. Can be repeated. */
export async function admitStagedAccounts(
  client: MongoClient,
  own: readonly string[],
  disabled: DisabledUsers,
): Promise<void> {
  const admin = client.db('admin');
  if (!(await admin.listCollections({ name: STAGED_ACCOUNTS['system.users'] }, { nameOnly: true }).hasNext()))
    throw new NotRestorable(
      'PBM did not leave the users to Belay, so restore with another release of PBM',
      UNRELATED,
    );
  const ids = own.map((user) => `admin.${user}`);
  const roles: readonly string[] = await admin
    .collection<{ _id: string }>('system.users')
    .distinct('roles.role', { _id: { $in: ids } });
  const backupRoles = roles.filter((role) => role.endsWith(BACKUP_ROLE)).map((role) => `admin.${role}`);
  await disablePasswords(client, disabled, STAGED_ACCOUNTS['system.users']);
  await replaceWithStaged(admin, 'system.roles', backupRoles);
  await replaceWithStaged(admin, 'system.users', ids);
}
