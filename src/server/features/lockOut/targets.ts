/** Finds the users that a lock-out names, and chooses how each one loses its access. */

import { belay } from '../../../base/commandLine.ts';
import { asBelayError, BelayError, notFound, refused } from '../../../base/error.ts';
import { inLanes } from '../../../base/lanes.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { EXTERNAL_DB, SYSTEM_USERNAMES } from '../../../model/index.ts';
import { isBackupsOnlySpec } from '../../../model/kinds/backupsOnly.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { appliedUserOf } from '../../../mongodb/plan/changes/users/undeclared.ts';
import { ownerManages, systemPrefix } from '../../../mongodb/plan/core/activity/adoption.ts';
import { desiredFrom } from '../../../mongodb/plan/spec/desired.ts';
import type { UserName } from '../../../protocol/access.ts';
import type { ApiDeps } from '../../deps.ts';
import { getObject } from '../../objects/objects.ts';
import { stateOf } from '../../objects/scene.ts';
import { refuseExposure } from '../../objects/storageCredentials.ts';
import { refuseWatched } from '../../objects/watched.ts';
import { databaseWith } from '../connections/logOut.ts';
import { replaceableSecret } from '../connections/password.ts';
import { DATABASES_AT_ONCE } from './list.ts';
import { type FoundUser, readUsers, userIdOf } from './users.ts';

type Database = StoredObject<'MongoDB'>;
type Document = StoredObject<'MongoDBUser'>;

export type Target = {
  readonly namespace: string;
  readonly id: string;
  /** Null if MongoDB has no user that belongs to the MongoDBUser. */
  readonly database: Database | null;
  readonly name: UserName;
} & (
  | { readonly method: 'NewPassword'; readonly document: Document }
  | { readonly method: 'Disable'; readonly document: Document | null; readonly advice: string }
  | { readonly method: 'Rotate'; readonly database: Database; readonly systemUser: string }
);

async function declared(deps: ApiDeps, document: Document): Promise<Target> {
  const { namespace, name: id } = document.metadata;
  const { username: user, db } = document.spec;
  const target = {
    namespace,
    id,
    document,
    database: await databaseWith(deps, document),
    name: { user, db },
  };
  if (db === EXTERNAL_DB)
    return {
      ...target,
      method: 'Disable',
      advice:
        'its certificates cannot be revoked, so give the MongoDBUser another username, and issue a new one',
    };
  const checked = replaceableSecret(deps, document).then((path) => refuseExposure(deps, namespace, [path]));
  return checked.then(
    (): Target => ({ ...target, method: 'NewPassword' }),
    (failure): Target => {
      const { code, message, fix } = asBelayError(failure);
      if (code !== 'Refused') throw failure;
      return {
        ...target,
        method: 'Disable',
        advice: `it gets access again with a new password. ${message}; ${fix}`,
      };
    },
  );
}

/** A user that Belay manages is found without the members, so that its password can be replaced while they are down. */
async function managed(
  deps: ApiDeps,
  database: Database,
  isNamed: (name: UserName) => boolean,
): Promise<readonly Target[]> {
  const state = await stateOf(deps, desiredFrom(database));
  const { namespace } = database.metadata;
  const system = SYSTEM_USERNAMES.flatMap((systemUser): readonly Target[] => {
    const name = { user: systemPrefix(state) + systemUser, db: 'admin' };
    return isNamed(name)
      ? [{ namespace, id: userIdOf(database, name), database, name, method: 'Rotate', systemUser }]
      : [];
  });
  const documents = deps.informer
    .all('MongoDBUser')
    .filter(
      ({ metadata, spec: { username: user, db } }) =>
        isNamed({ user, db }) && appliedUserOf(state, { user, db })?.uid === metadata.uid,
    );
  return [...system, ...(await Promise.all(documents.map((document) => declared(deps, document))))];
}

function undeclared(database: Database, { user, db, origin }: FoundUser): Target {
  const id = userIdOf(database, { user, db });
  if (origin === 'system')
    throw refused(
      `only Belay uses ${id}, and nobody can read its password`,
      'lock out the token that uses it',
    );
  const advice = 'to remove it, run dropUser as userAdmin';
  return {
    namespace: database.metadata.namespace,
    id,
    database,
    name: { user, db },
    method: 'Disable',
    document: null,
    advice,
  };
}

/** `word` is the name of a MongoDBUser, or `[DATABASE/][DB.]USERNAME`. Throws unless it names exactly one user. */
export async function findUser(deps: ApiDeps, namespace: string, word: string): Promise<Target> {
  const document = await deps.store.get({
    kind: 'MongoDBUser',
    namespace,
    name: word.replace(/^mongodbusers?\//i, ''),
  });
  if (document !== null) return declared(deps, document);
  const [, databaseName, username = word] = /^([a-z0-9-]+)\/(.+)$/.exec(word) ?? [];
  const databases =
    databaseName === undefined
      ? await listAll(deps.store, 'MongoDB', { namespace })
      : [await getObject(deps, { kind: 'MongoDB', namespace, name: databaseName })];
  const isNamed = ({ user, db }: UserName): boolean => [user, `${db}.${user}`].includes(username);
  const targets = new Map<string, Target>();
  const silent: string[] = [];
  if (databaseName !== undefined) refuseWatched(databases[0] ?? null);
  await inLanes(
    databases.filter((database) => !isWatched(database)),
    DATABASES_AT_ONCE,
    async (database) => {
      const known = await managed(deps, database, isNamed);
      const { users = [], missing = [] } = known.length > 0 ? {} : await readUsers(deps, database);
      silent.push(...missing.map(({ reason }) => `${database.metadata.name}: ${reason}`));
      for (const target of [...known, ...users.filter(isNamed).map((user) => undeclared(database, user))])
        targets.set(target.id, target);
    },
  );
  const [target, other] = targets.values();
  const list = `see: ${belay(namespace, 'access')}`;
  if (other !== undefined)
    throw refused(`several users are named ${word}`, `name one of ${[...targets.keys()].sort().join(', ')}`);
  if (target === undefined && silent.length > 0)
    throw new BelayError(
      'NotReady',
      `no user ${word} was found, but not all users could be read: ${silent.join('; ')}`,
      { fix: list },
    );
  if (target === undefined) throw notFound(`namespace ${namespace} has no user ${word}`, list);
  if (target.database !== null && isBackupsOnlySpec(target.database.spec))
    throw refused(`${ownerManages(target.database.metadata.name)} and its users`);
  return target;
}
