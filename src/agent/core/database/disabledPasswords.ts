/** Disables the logins that restored data would bring back. The control plane then sets the current passwords, or drops the users. */
import { isDeepStrictEqual } from 'node:util';
import type { Document, MongoClient } from 'mongodb';
import { NOWHERE } from '../../../model/kinds/role.ts';
import { EXTERNAL_DB } from '../../../model/kinds/user.ts';
import type { DisabledUsers } from '../../../protocol/dataDirectory.ts';

const KEY_BYTES = { 'SCRAM-SHA-1': 20, 'SCRAM-SHA-256': 32 };
const zeros = (bytes: number): string => Buffer.alloc(bytes).toString('base64');

export const disablesUsers = ({ replacedPasswords, keptPasswords }: DisabledUsers): boolean =>
  (replacedPasswords ?? keptPasswords) !== undefined;

export const isDisabledUser = ({ replacedPasswords, keptPasswords }: DisabledUsers, user: string): boolean =>
  replacedPasswords?.includes(user) === true || keptPasswords?.includes(user) === false;

/**
 * No known password has these keys. The users keep their ids and roles, and each member arrives at the same document. A user
 * with a certificate has no password, and loses its roles instead.
 */
export async function disablePasswords(
  client: MongoClient,
  users: DisabledUsers,
  collection = 'system.users',
): Promise<void> {
  if (!disablesUsers(users)) return;
  const { replacedPasswords = [], keptPasswords } = users;
  const $or = [
    { _id: { $in: replacedPasswords } },
    ...(keptPasswords ? [{ _id: { $nin: keptPasswords } }] : []),
  ];
  const passwords = Object.entries(KEY_BYTES).map(([mechanism, bytes]) => {
    const [field, key] = [`credentials.${mechanism}`, zeros(bytes)];
    const filter = { $or, [`${field}.storedKey`]: { $exists: true, $ne: key } };
    const $set = {
      [`${field}.salt`]: zeros(bytes - 4),
      [`${field}.storedKey`]: key,
      [`${field}.serverKey`]: key,
    };
    return { updateMany: { filter, update: { $set } } };
  });
  const certificates = { updateMany: { filter: { $or, db: EXTERNAL_DB }, update: { $set: { roles: [] } } } };
  await client
    .db('admin')
    .collection<{ _id: string }>(collection)
    .bulkWrite([...passwords, certificates], { writeConcern: { w: 1 } });
}

/** Whether a document of `admin.system.users` allows no login. */
export const isDisabled = ({ credentials = {}, authenticationRestrictions }: Document): boolean =>
  isDeepStrictEqual(authenticationRestrictions, NOWHERE) ||
  (credentials.external !== true &&
    Object.entries(KEY_BYTES).every(
      ([mechanism, bytes]) => (credentials[mechanism]?.storedKey ?? zeros(bytes)) === zeros(bytes),
    ));
