/** Commands before and after a restore. Afterwards, the member's own credentials are the only ones known to work. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Db, Document } from 'mongodb';
import { formatCount, type Millis, SECOND } from '../../../base/units.ts';
import { publicName } from '../../../collections/collectionKind.ts';
import { applicationDatabases } from '../../../collections/liveCatalog.ts';
import { isApplicationDatabase, splitNamespace } from '../../../collections/namespace.ts';
import { MAJORITY, NAMESPACE_NOT_FOUND, unless, WHOLE_DEFINITIONS } from '../../../driver/command.ts';
import { STILL_DROPPING } from '../../../protocol/dataDirectory.ts';
import type { CommandOf, CommandOutcome, Login } from '../../../protocol/goalConfig.ts';
import {
  admin,
  type CommandContext,
  type Connection,
  done,
  notPrimary,
} from '../../core/database/commandContext.ts';
import { internalLogin } from '../../core/database/mongo.ts';
import { returnLogins, returnRoles, withholdRoles } from '../../core/database/withheldAccess.ts';
import { refusedHere } from './localRefusals.ts';
import { reconcileUsers } from './users.ts';

const [INDEX_NOT_FOUND, DATABASE_DROP_PENDING] = [27, 215];
/** Below the time limit of a command. The server continues a drop that it has begun. */
const REPLY_WITHIN: Millis = 8 * SECOND;

/** Throws once the command has timed out, so that it sends nothing after its retry has finished. */
const database = (context: CommandContext, as: Login, name: string): Db => admin(context, as).client.db(name);

export async function checkSelection(
  context: CommandContext,
  { as, collections, since }: CommandOf<'checkSelection'>,
): Promise<CommandOutcome> {
  for (const db of new Set(Object.keys(collections).map((name) => name.slice(0, name.indexOf('.'))))) {
    const moved =
      context.config.role === 'router' && (await mayHaveMoved(database(context, as, 'config'), db, since));
    const conflict = moved
      ? `database ${db} may have another primary shard than in the backup`
      : await findRenamed(database(context, as, db), collections);
    if (conflict !== null)
      return done({
        conflict: `${conflict}; restore ${db}.* as a whole, or clone the backup and copy the collection`,
      });
  }
  return done();
}

/** With a collection, a logical restore also restores its database's primary shard. That would hide the other unsharded collections. */
async function mayHaveMoved(config: Db, _id: string, since: number): Promise<boolean> {
  const entry = await config.collection<{ _id: string; version: Document }>('databases').findOne({ _id });
  // movePrimary increments lastMod, and does not record when it ran.
  return entry !== null && (entry.version['lastMod'] > 1 || entry.version['timestamp'].t * SECOND > since);
}

/** A logical restore recreates a collection with its old UUID, which a renamed collection still has. */
async function findRenamed(db: Db, selected: Readonly<Record<string, string>>): Promise<string | null> {
  for await (const { name, info } of db.listCollections({}, WHOLE_DEFINITIONS)) {
    const current = `${db.databaseName}.${name}`;
    const uuid = info?.uuid && Buffer.from(info.uuid.buffer).toString('hex');
    const former = Object.keys(selected).find((namespace) => selected[namespace] === uuid);
    if (former !== undefined && !(current in selected) && !name.startsWith('system.'))
      return `${former} has been renamed to ${current}`;
  }
  return null;
}

export async function setWriteBlock(
  context: CommandContext,
  { as, blocked, reads }: CommandOf<'setWriteBlock'>,
): Promise<CommandOutcome> {
  await admin(context, as).command({ setUserWriteBlockMode: 1, global: blocked });
  if (reads) await withholdRoles(admin(context, as).client, reads.databases, reads.except);
  if (blocked) return done();
  await returnRoles(admin(context, as).client);
  if (context.config.role === 'replicaSet') await returnLogins(admin(context, as).client);
  return done();
}

export async function setDefaultConcerns(
  context: Connection,
  { as, concerns }: CommandOf<'setDefaultConcerns'>,
): Promise<CommandOutcome> {
  // Explicit, because the default may need a member that is down.
  const writeConcern = { w: 'majority', wtimeout: 5 * SECOND };
  await admin(context, as).command({ setDefaultRWConcern: 1, ...concerns, writeConcern });
  return done();
}

export async function suspendUsers(
  context: CommandContext,
  { as, except }: CommandOf<'suspendUsers'>,
): Promise<CommandOutcome> {
  const { users } = await admin(context, as).command({ usersInfo: { forAllDBs: true } });
  // Dropping a user instead would leave its open connections unauthenticated after the restore.
  for (const { user, db, roles } of users as readonly Document[])
    if (roles.length > 0 && !(db === 'admin' && except.includes(user)))
      await database(context, as, db).command({ updateUser: user, roles: [], ...MAJORITY });
  return done();
}

export async function dropData(
  context: CommandContext,
  { as, namespaces }: CommandOf<'dropData'>,
): Promise<CommandOutcome> {
  const refusal = await notPrimary(context);
  if (refusal) return refusal;
  const late = sleep(REPLY_WITHIN, null, { ref: false });
  const all = namespaces.length > 0 ? namespaces : await allNamespaces(context, as);
  for (const [index, namespace] of all.entries()) {
    const [name, collection] = splitNamespace(namespace);
    const db = database(context, as, name);
    const drop = collection === '*' ? { dropDatabase: 1 } : { drop: collection };
    const dropping = unless([NAMESPACE_NOT_FOUND], db.command({ ...drop, ...MAJORITY })).then(() => ({}));
    if ((await Promise.race([unless([DATABASE_DROP_PENDING], dropping), late])) !== null) continue;
    await late;
    const { length } = await db.listCollections({}, { nameOnly: true }).toArray();
    const message = `${formatCount(all.length - index, 'namespace')} left; ${name} still has ${formatCount(length, 'collection')}`;
    return refusedHere(STILL_DROPPING, message, 'transient');
  }
  return done();
}

export async function dropIndexes(
  context: CommandContext,
  { as, indexes }: CommandOf<'dropIndexes'>,
): Promise<CommandOutcome> {
  for (const { namespace, index } of indexes) {
    const [db, collection] = splitNamespace(namespace);
    await unless(
      [NAMESPACE_NOT_FOUND, INDEX_NOT_FOUND],
      database(context, as, db).command({ dropIndexes: publicName(collection), index, ...MAJORITY }),
    );
  }
  return done();
}

async function allNamespaces(context: CommandContext, as: Login): Promise<readonly string[]> {
  const listed = await applicationDatabases(admin(context, as).client);
  // A router does not list a database without collections, but shards still cache its version.
  const registered =
    context.config.role === 'router'
      ? await database(context, as, 'config').collection<{ _id: string }>('databases').distinct('_id')
      : [];
  return [...new Set([...listed, ...registered.filter(isApplicationDatabase)])].map((name) => `${name}.*`);
}

export async function resetUsers(
  context: CommandContext,
  command: CommandOf<'resetUsers'>,
): Promise<CommandOutcome> {
  // The server logs out the connections of users that were replaced.
  context.clients.clear();
  const as = internalLogin(context.config);
  const { drop, dropAllBut } = command;
  const all = drop.length === 0 && dropAllBut === undefined ? [] : await listUsers(admin(context, as));
  // Most of the revoked users that a restore names are not in its data.
  const unwanted = all.filter(
    ({ user, db }) =>
      drop.some((named) => named.user === user && named.db === db) ||
      (dropAllBut !== undefined && !(db === 'admin' && dropAllBut.includes(user))),
  );
  return reconcileUsers(context, { ...command, kind: 'reconcileUsers', as, drop: unwanted });
}

async function listUsers(adminDb: Db): Promise<readonly { readonly user: string; readonly db: string }[]> {
  const { users } = await adminDb.command({ usersInfo: { forAllDBs: true } });
  return users.map(({ user, db }: Document) => ({ user, db }));
}
