/**
 * Ends a user's connections. No command closes a client's connection, and a new password does not affect it. But a server logs a
 * connection out at its next request if the user's id has changed, so the primary changes the id, and each server kills the running work.
 */
import { hash } from 'node:crypto';
import { Binary, type Collection, type Document, type MongoClient, UUID } from 'mongodb';
import { type Clock, pause } from '../../../base/clock.ts';
import { BelayError } from '../../../base/error.ts';
import type { Millis } from '../../../base/units.ts';
import { unless } from '../../../driver/command.ts';
import { NOWHERE } from '../../../model/kinds/role.ts';
import type { LoggedOutUser, LogOutRequest, UserName } from '../../../protocol/access.ts';
import { disablePasswords } from '../../core/database/disabledPasswords.ts';
import type { Server } from './currentOps.ts';

const INTERRUPTED = 11601;
const REPLICATION_POLL: Millis = 50;
/** A lost majority must not keep the primary from logging a user out. Each member confirms the change in `endSessions`. */
const LOCAL = { writeConcern: { w: 1 } };

const usersOf = (client: MongoClient): Collection => client.db('admin').collection('system.users');

const findUser = (client: MongoClient, { user, db }: UserName): Promise<Document | null> =>
  usersOf(client).findOne({ user, db }, { readPreference: 'primaryPreferred' });

/** Runs on a primary. The credentials change before the id, so that a client that was logged out cannot log in again. */
export async function logOut(
  client: MongoClient,
  requests: readonly LogOutRequest[],
): Promise<readonly LoggedOutUser[]> {
  const { isWritablePrimary } = await client.db('admin').command({ hello: 1 });
  if (isWritablePrimary !== true) throw new BelayError('NotReady', 'the member is not the primary');
  return Promise.all(requests.map((request) => logOutUser(client, request)));
}

async function logOutUser(client: MongoClient, request: LogOutRequest): Promise<LoggedOutUser> {
  const { user, db, password, disable } = request;
  const found = await findUser(client, request);
  if (found === null) return { user, db, userId: null };
  const mechanisms = Object.keys(found['credentials']).filter((name) => name.startsWith('SCRAM-'));
  if (password)
    await client.db(db).command({ updateUser: user, pwd: password.reveal(), mechanisms, ...LOCAL });
  if (disable && mechanisms.length > 0) await disablePasswords(client, { replacedPasswords: [found['_id']] });
  const userId = new UUID();
  // A certificate cannot be disabled, so its user is allowed no address.
  const restriction = disable && mechanisms.length === 0 && { authenticationRestrictions: NOWHERE };
  await usersOf(client).updateOne({ user, db }, { $set: { userId, ...restriction } }, LOCAL);
  return { user, db, userId: userId.toHexString() };
}

/** Waits until `deadline` for the server to have the new ids, and kills the users' cursors, transactions and operations. */
export async function endSessions(
  { client, isRouter }: Server,
  users: readonly LoggedOutUser[],
  clock: Clock,
  deadline: Millis,
): Promise<void> {
  const admin = client.db('admin');
  if (isRouter) await admin.command({ invalidateUserCache: 1 });
  const isCurrent = isRouter || (await awaitIds(client, users, clock, deadline));
  await killOperations(client, users);
  // The command with names fails for a user that this replica set does not have, such as a router's user on a shard.
  const patterns = users.map(({ user, db }) => ({
    uid: new Binary(hash('sha256', `${user}@${db}`, 'buffer')),
  }));
  // On a router, the command can run as one of these users, and then interrupts itself.
  await unless([INTERRUPTED], admin.command({ killAllSessionsByPattern: patterns }));
  if (!isCurrent) throw new BelayError('NotReady', 'the member has not replicated the change yet');
}

async function awaitIds(
  client: MongoClient,
  users: readonly LoggedOutUser[],
  clock: Clock,
  deadline: Millis,
): Promise<boolean> {
  for (const user of users.filter(({ userId }) => userId !== null))
    while (String((await findUser(client, user))?.['userId']) !== user.userId) {
      if (clock.now() >= deadline) return false;
      await pause(clock, REPLICATION_POLL);
    }
  return true;
}

/** Also reaches the operations of a client that uses no sessions. */
async function killOperations(client: MongoClient, users: readonly UserName[]): Promise<void> {
  const admin = client.db('admin');
  const $or = users.map(({ user, db }) => ({ effectiveUsers: { $elemMatch: { user, db } } }));
  const running = await admin
    .aggregate([
      { $currentOp: { allUsers: true, localOps: true } },
      { $match: { opid: { $exists: true }, $or } },
      { $project: { opid: 1 } },
    ])
    .toArray();
  await Promise.all(running.map(({ opid }) => admin.command({ killOp: 1, op: opid })));
}
