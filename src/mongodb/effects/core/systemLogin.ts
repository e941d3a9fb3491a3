import type { Login } from '../../../protocol/goalConfig.ts';
import type { Secrets } from '../../../security/types.ts';
import { systemPasswordSecret, userPrefixSecret } from './names.ts';
import type { SystemUsername } from './systemUsers.ts';

/** A system user's name in the database with this uid, which has the database's prefix. */
export const systemUsername = async (
  secrets: Pick<Secrets, 'get'>,
  uid: string,
  user: string,
): Promise<string> => ((await secrets.get(userPrefixSecret(uid)))?.reveal() ?? '') + user;

/** Null if the database has no password for that user. */
export async function findSystemLogin(
  secrets: Pick<Secrets, 'get'>,
  uid: string,
  user: SystemUsername,
): Promise<Login | null> {
  const password = await secrets.get(systemPasswordSecret(uid, user));
  return password && { user: await systemUsername(secrets, uid, user), db: 'admin', password };
}
