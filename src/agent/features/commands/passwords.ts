/** Compares a password with a user's stored credentials. A login would depend on the user's restrictions. */
import { createHash, createHmac, pbkdf2 } from 'node:crypto';
import { promisify } from 'node:util';
import type { Db } from 'mongodb';
import type { Secret } from '../../../base/secret.ts';
import { SCRAM, type ScramCredentials } from '../../../model/mongodb/scram.ts';

/** False if the user does not exist. Generated passwords are ASCII, so SASLprep does not change them. */
export async function hasPassword(
  admin: Db,
  { user, db }: { readonly user: string; readonly db: string },
  password: Secret<string> | null,
): Promise<boolean> {
  const { users } = await admin.command({ usersInfo: { user, db }, showCredentials: true });
  const all: Readonly<Record<string, ScramCredentials>> = users[0]?.credentials ?? {};
  const mechanism = 'SCRAM-SHA-256' in all ? 'SCRAM-SHA-256' : 'SCRAM-SHA-1';
  const stored = all[mechanism];
  if (stored === undefined || password === null) return false;
  const { hash, keyBytes } = SCRAM[mechanism];
  const prepared =
    mechanism === 'SCRAM-SHA-1'
      ? createHash('md5').update(`${user}:mongo:${password.reveal()}`).digest('hex')
      : password.reveal();
  const salt = Buffer.from(stored.salt, 'base64');
  const salted = await promisify(pbkdf2)(prepared, salt, stored.iterationCount, keyBytes, hash);
  return createHmac(hash, salted).update('Server Key').digest('base64') === stored.serverKey;
}
