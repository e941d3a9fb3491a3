/** Users in the automation config, and their connection strings. */
import { withHorizonPort } from '../../model/kinds/horizons.ts';
import { type Loose, textAt } from '../../model/schema/paths.ts';
import { idOf, isDeleting, type StringMap } from './objects.ts';
import type { AutomationConfig, Json, Resource } from './shapes.ts';

export const ALLOW_USERS_ANNOTATION = 'belay.dev/allow-users-from';

export interface Identity {
  readonly username: string;
  readonly db: string;
}

/** NAMESPACE/NAME of the MongoDB that a resource refers to. */
export const databaseOf = ({ spec, metadata }: Resource): string =>
  `${spec?.mongodbResourceRef?.namespace || metadata.namespace}/${spec?.mongodbResourceRef?.name}`;

/** From a spec or a status. */
export function identityOf(section: Loose | undefined): Identity | undefined {
  const username = textAt(section, 'username');
  return username === undefined ? undefined : { username, db: textAt(section, 'db') || 'admin' };
}

export const sameIdentity = (a: Identity | undefined, b: Identity | undefined): boolean =>
  a?.username === b?.username && a?.db === b?.db;

/** Without the database's consent, any namespace could give itself a root user. */
export function acceptsUser({ metadata }: Resource, user: Resource): boolean {
  const allowed = [
    metadata.namespace,
    ...(metadata.annotations?.[ALLOW_USERS_ANNOTATION] ?? '').split(/\s*,\s*/),
  ];
  return allowed.includes('*') || allowed.includes(user.metadata.namespace);
}

const records = ({ status }: Resource, database: Resource, identity: Identity): boolean =>
  status?.mongodb === idOf(database) && sameIdentity(identityOf(status), identity);

/** The resource that owns a user name: the one whose status records it, or else the oldest that asks for it. */
export function holderOf(
  identity: Identity,
  database: Resource,
  users: readonly Resource[],
): Resource | undefined {
  const age = (user: Resource): string => `${user.metadata.creationTimestamp} ${idOf(user)}`;
  const sorted = users.toSorted((a, b) => (age(a) < age(b) ? -1 : 1));
  return (
    sorted.find((user) => records(user, database, identity)) ??
    sorted.find(
      (user) =>
        !isDeleting(user) && acceptsUser(database, user) && sameIdentity(identityOf(user.spec), identity),
    )
  );
}

export const findUser = <T extends Json<{ user: string; db: string }>>(
  users: readonly T[],
  { username, db }: Identity,
): T | undefined => users.find((user) => user.user === username && user.db === db);

/** Adds, replaces or, without an entry, removes a user. */
export function withUser(config: AutomationConfig, identity: Identity, entry?: Loose): Loose {
  const users = config.auth?.usersWanted ?? [];
  const existing = findUser(users, identity);
  const added = entry === undefined ? [] : [entry];
  const usersWanted =
    existing === undefined ? [...users, ...added] : users.toSpliced(users.indexOf(existing), 1, ...added);
  return { ...config, auth: { ...config.auth, usersWanted } };
}

/** The entries to keep while the MongoDB is deleted. A user that is dropped and created again loses its connections. */
export const retainedUsers = (config: AutomationConfig): readonly Loose[] =>
  (config.auth?.usersWanted ?? []).map((entry) => ({
    ...entry,
    belayRetained: true,
  }));

/** A retained user returns with its database only if its MongoDBUser has not been deleted in the meantime. */
export function withDeclaredUsers(
  config: AutomationConfig,
  database: Resource,
  users: readonly Resource[],
): Loose {
  const { auth } = config;
  if (!auth?.usersWanted?.some(({ belayRetained }) => belayRetained)) return config;
  const declared = users.filter((user) => !isDeleting(user) && acceptsUser(database, user));
  const usersWanted = auth.usersWanted.flatMap(({ belayRetained, ...entry }) =>
    !belayRetained ||
    declared.some((user) => records(user, database, { username: entry.user ?? '', db: entry.db ?? '' }))
      ? [entry]
      : [],
  );
  return { ...config, auth: { ...auth, usersWanted } };
}

export const defaultSecretName = (database: string, user: string, db: string): string =>
  `${database}-${user}-${db.replace('$', '')}`
    .toLowerCase()
    .replace(/[^a-z0-9.-]+/g, '-')
    .slice(0, 253)
    .replace(/[.-]+$/, '');

/** Taken from the published config, so that an invalid MongoDB spec does not affect users. */
export function connectionData(
  config: AutomationConfig,
  srvHost: string,
  { username, db }: Identity,
  password: string | undefined,
  {
    copyPassword = true,
    caPem,
  }: { readonly copyPassword?: boolean | undefined; readonly caPem?: string | undefined } = {},
): StringMap {
  const all = config.processes ?? [];
  const routers = all.filter((process) => process.processType === 'mongos');
  const processes = routers.length > 0 ? routers : all;
  const options = processes[0]?.args2_6 ?? {};
  const replicaSet = options.replication?.replSetName;
  const mode = options.net?.tls?.mode;
  // Without a mode, the control plane chooses one, and names a CA if that has TLS.
  const tls = mode === undefined ? caPem !== undefined : mode !== 'disabled';
  const query = new URLSearchParams({
    authSource: db,
    ...(password === undefined ? { authMechanism: 'MONGODB-X509' } : {}),
    ...(replicaSet === undefined ? {} : { replicaSet }),
    tls: String(tls),
  });
  const copied = copyPassword ? password : undefined;
  const credentials =
    copied === undefined ? '' : `${encodeURIComponent(username)}:${encodeURIComponent(copied)}@`;
  const uri = (hosts: readonly string[]): string => `mongodb://${credentials}${hosts.join(',')}/?${query}`;
  const hosts = processes.map((process) => `${process.hostname}:${process.args2_6?.net?.port}`);
  const horizons = (config.replicaSets?.[0]?.members ?? []).map((member) => member.horizons ?? {});
  const external = Object.keys(horizons[0] ?? {}).map((name) => [
    `connectionString.horizon.${name}`,
    uri(horizons.flatMap((horizon) => horizon[name] ?? []).map(withHorizonPort)),
  ]);
  return {
    'connectionString.standard': uri(hosts),
    'connectionString.standardSrv': `mongodb+srv://${credentials}${srvHost}/?${query}`,
    ...Object.fromEntries(external),
    ...(tls && caPem !== undefined && { 'ca.crt': caPem }),
    username,
    ...(copied === undefined ? {} : { password: copied }),
  };
}
