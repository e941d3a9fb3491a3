/** Connection strings with credentials. */
import { type Secret, secret } from '../../../base/secret.ts';
import { EXTERNAL_DB } from '../../../model/index.ts';
import { connectionString } from '../../plan/core/topology.ts';
import type { Desired, State } from '../../plan/core/types.ts';

export interface ConnectionUser {
  readonly username: string;
  readonly db: string;
  readonly password: Secret<string> | null;
}

/** Percent-encodes all but the unreserved characters of RFC 3986. A space is %20, never +. */
export const encodeUserInfo = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`);

/** Null until the members have addresses. `$external` users authenticate with X.509. */
export function userConnectionString(
  state: State,
  desired: Desired,
  user: ConnectionUser,
): Secret<string> | null {
  const plain = connectionString(state, desired);
  return plain === null ? null : withCredentials(plain, user);
}

export function withCredentials(plain: string, user: ConnectionUser): Secret<string> {
  const name = encodeUserInfo(user.username);
  const login = user.password === null ? name : `${name}:${encodeUserInfo(user.password.reveal())}`;
  const source =
    user.db === EXTERNAL_DB
      ? 'authSource=%24external&authMechanism=MONGODB-X509'
      : `authSource=${encodeUserInfo(user.db)}`;
  const uri = plain.replace('mongodb://', `mongodb://${login}@`);
  const joined = uri.endsWith('/') ? `${uri}?` : `${uri}&`;
  return secret(`${joined}${source}`);
}
