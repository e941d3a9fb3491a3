/** Disables passwords that restored data would bring back. The control plane then sets the current ones. */
import { isDeepStrictEqual } from 'node:util';
import type { Document, MongoClient } from 'mongodb';
import { NOWHERE } from '../../../model/kinds/role.ts';

const KEY_BYTES = { 'SCRAM-SHA-1': 20, 'SCRAM-SHA-256': 32 };
const zeros = (bytes: number): string => Buffer.alloc(bytes).toString('base64');

/**
 * No known password has these keys. The users keep their ids and roles, and each member arrives at the same document.
 * `users` are like `db.name`.
 */
export const disablePasswords = (
  client: MongoClient,
  users: readonly string[],
  collection = 'system.users',
): Promise<unknown> =>
  client
    .db('admin')
    .collection<{ _id: string }>(collection)
    .bulkWrite(
      Object.entries(KEY_BYTES).map(([mechanism, bytes]) => {
        const [field, key] = [`credentials.${mechanism}`, zeros(bytes)];
        const filter = { _id: { $in: users }, [`${field}.storedKey`]: { $exists: true, $ne: key } };
        const $set = {
          [`${field}.salt`]: zeros(bytes - 4),
          [`${field}.storedKey`]: key,
          [`${field}.serverKey`]: key,
        };
        return { updateMany: { filter, update: { $set } } };
      }),
      { writeConcern: { w: 1 } },
    );

/** Whether a document of `admin.system.users` allows no login. */
export const isDisabled = ({ credentials = {}, authenticationRestrictions }: Document): boolean =>
  isDeepStrictEqual(authenticationRestrictions, NOWHERE) ||
  (credentials.external !== true &&
    Object.entries(KEY_BYTES).every(
      ([mechanism, bytes]) => (credentials[mechanism]?.storedKey ?? zeros(bytes)) === zeros(bytes),
    ));
