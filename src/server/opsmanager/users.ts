/** The users of an automation config. */
import type { Problem } from '../../base/error.ts';
import { hasCode } from '../../base/error.ts';
import { type Secret, secret } from '../../base/secret.ts';
import { API_VERSION, EXTERNAL_DB } from '../../model/index.ts';
import { type Loose, mapAt } from '../../model/schema/paths.ts';
import { scramCredentials } from '../../security/scram.ts';
import { derivedId } from '../core/records.ts';
import { type ConfigUser, mapsAt } from '../features/projects/config.ts';
import { invalidConfig } from '../features/projects/errors.ts';
import { duplicates } from './deployment.ts';
import { metadataFor, type Owner } from './objects.ts';

export interface TranslatedUser {
  /** The name of the MongoDBUser and of its Secret. */
  readonly name: string;
  readonly path: string;
  readonly document: Loose;
  readonly secretValues: Readonly<Record<string, Secret<string>>>;
}

const FIELDS = { 'SCRAM-SHA-256': 'scramSha256Creds', 'SCRAM-SHA-1': 'scramSha1Creds' } as const;

const mechanismsOf = ({ mechanisms }: ConfigUser): ConfigUser['mechanisms'] =>
  mechanisms.length > 0 ? mechanisms : ['SCRAM-SHA-256', 'SCRAM-SHA-1'];

/** Replaces each `initPwd` with credentials, so that no user's password is stored. */
export async function withHashedPasswords(
  document: Loose,
  users: readonly ConfigUser[],
  stored: readonly ConfigUser[],
): Promise<Loose> {
  if (!users.some(({ initPwd }) => initPwd)) return document;
  const usersWanted = [...mapsAt(document, 'auth', 'usersWanted')];
  for (const [i, user] of users.entries()) {
    if (!user.initPwd) continue;
    const before = stored.find((other) => other.user === user.user && other.db === user.db);
    const { initPwd: _, scramSha1Creds: __, scramSha256Creds: ___, ...rest } = usersWanted[i] ?? {};
    try {
      usersWanted[i] = { ...rest, ...(await hashPassword(user, user.initPwd, before)) };
    } catch (error) {
      if (!hasCode(error, 'PasswordRejected')) throw error;
      throw invalidConfig([{ path: `auth.usersWanted[${i}].initPwd`, message: error.message }]);
    }
  }
  return { ...document, auth: { ...mapAt(document, 'auth'), usersWanted } };
}

async function hashPassword(
  user: ConfigUser,
  password: string,
  before: ConfigUser | undefined,
): Promise<Loose> {
  const fields: Record<string, unknown> = {};
  for (const mechanism of new Set(mechanismsOf(user)))
    fields[FIELDS[mechanism]] = await scramCredentials(
      mechanism,
      user.user,
      password,
      before?.[FIELDS[mechanism]],
    );
  return fields;
}

export function translateUsers(
  users: readonly ConfigUser[],
  owner: Owner,
  database: string,
  problems: Problem[],
): readonly TranslatedUser[] {
  problems.push(...duplicates(users.map(({ user, db }, i) => [`auth.usersWanted[${i}]`, `${db}.${user}`])));
  return users.map((user, i) => {
    const path = `auth.usersWanted[${i}]`;
    const secretValues = secretValuesOf(user);
    const [key] = Object.keys(secretValues);
    if (user.db === EXTERNAL_DB && key !== undefined)
      problems.push({ path, message: `a user of ${EXTERNAL_DB} has no password; remove its credentials` });
    if (user.db !== EXTERNAL_DB && key === undefined)
      problems.push({ path, message: `needs initPwd or ${FIELDS[mechanismsOf(user)[0]!]}` });
    const readable = user.user.toLowerCase().replace(/[^a-z0-9]/g, '');
    const name = `${`${database}-${readable}`.slice(0, 50)}-${derivedId(owner.id, database, user.db, user.user).slice(0, 10)}`;
    const { authenticationRestrictions, customData } = user;
    const spec = {
      username: user.user,
      db: user.db,
      mongodbResourceRef: { name: database },
      roles: user.roles.map(({ role, db }) => ({ name: role, db })),
      ...(key !== undefined && { scramSecretKeyRef: { name, key } }),
      ...(authenticationRestrictions.length > 0 && { authenticationRestrictions }),
      ...(customData !== undefined && { customData }),
    };
    const document = {
      apiVersion: API_VERSION,
      kind: 'MongoDBUser',
      metadata: metadataFor(owner, name),
      spec,
    };
    return { name, path, document, secretValues };
  });
}

/** The key depends on the credentials, so a new password is a new generation, which the user's status must confirm. */
function secretValuesOf(user: ConfigUser): TranslatedUser['secretValues'] {
  const text = JSON.stringify(
    Object.fromEntries(mechanismsOf(user).map((name) => [name, user[FIELDS[name]]])),
  );
  return text === '{}' ? {} : { [derivedId(text)]: secret(text) };
}
