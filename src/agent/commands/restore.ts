/** Commands before and after a restore. They log in with the keyfile, the only credential that a restore does not replace. */
import type { Db, Document } from 'mongodb';
import type { CommandOutcome, MemberCommand } from '../../mongodb/plan/snapshot.ts';
import { internalLogin } from '../mongo.ts';
import { admin, type CommandContext, done, notPrimary, unless } from './context.ts';
import { reconcileUsers } from './users.ts';

type Of<K extends MemberCommand['kind']> = Extract<MemberCommand, { kind: K }>;

const NAMESPACE_NOT_FOUND = 26;
const MAJORITY = { writeConcern: { w: 'majority' } } as const;

/** Throws once the command has timed out, so that it sends nothing after its retry has finished. */
const database = (context: CommandContext, name: string): Db =>
  admin(context, internalLogin(context.snapshot)).client.db(name);

export async function suspendUsers(
  context: CommandContext,
  { except }: Of<'suspendUsers'>,
): Promise<CommandOutcome> {
  const { users } = await database(context, 'admin').command({ usersInfo: { forAllDBs: true } });
  // Dropping a user instead would leave its open connections unauthenticated after the restore.
  for (const { user, db, roles } of users as readonly Document[])
    if (roles.length > 0 && !(db === 'admin' && except.includes(user)))
      await database(context, db).command({ updateUser: user, roles: [], ...MAJORITY });
  return done();
}

export async function dropData(
  context: CommandContext,
  { namespaces }: Of<'dropData'>,
): Promise<CommandOutcome> {
  const refusal = await notPrimary(context);
  if (refusal) return refusal;
  for (const namespace of namespaces.length > 0 ? namespaces : await applicationDatabases(context)) {
    const dot = namespace.indexOf('.');
    const collection = namespace.slice(dot + 1);
    const drop = collection === '*' ? { dropDatabase: 1 } : { drop: collection };
    await unless(
      [NAMESPACE_NOT_FOUND],
      database(context, namespace.slice(0, dot)).command({ ...drop, ...MAJORITY }),
    );
  }
  return done();
}

async function applicationDatabases(context: CommandContext): Promise<readonly string[]> {
  const { databases } = await database(context, 'admin').admin().listDatabases({ nameOnly: true });
  // A router does not list a database without collections, but shards still cache its version.
  const registered =
    context.snapshot.role === 'router'
      ? await database(context, 'config').collection<{ _id: string }>('databases').distinct('_id')
      : [];
  return [...new Set([...databases.map(({ name }) => name), ...registered])]
    .filter((name) => !['admin', 'config', 'local'].includes(name))
    .map((name) => `${name}.*`);
}

export function resetUsers(context: CommandContext, command: Of<'resetUsers'>): Promise<CommandOutcome> {
  // The server logs out the connections of users that were replaced.
  context.clients.clear();
  return reconcileUsers(context, { ...command, kind: 'reconcileUsers', as: internalLogin(context.snapshot) });
}

/** PBM cannot unset its storage, and stores the keys in clear text in its config and its list of backups. */
export async function clearPbmConfig(context: CommandContext): Promise<CommandOutcome> {
  for (const name of ['pbmConfig', 'pbmBackups', 'pbmPITRChunks'])
    await database(context, 'admin').collection(name).deleteMany({}, MAJORITY);
  return done();
}
