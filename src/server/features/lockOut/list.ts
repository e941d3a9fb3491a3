/** The one list of who has access. */

import type { Access, AccessList } from '../../../api/lockOut.ts';
import { belay } from '../../../base/commandLine.ts';
import { inLanes } from '../../../base/lanes.ts';
import { definedFields } from '../../../base/records.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { StoredObject, TokenRow } from '../../../engine/store.ts';
import { EXTERNAL_DB } from '../../../model/index.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { appliedUserOf } from '../../../mongodb/plan/changes/users/undeclared.ts';
import { isDisabled } from '../../../security/tokens.ts';
import { agentKeysOf } from '../../auth/hostKeys.ts';
import type { ApiDeps } from '../../deps.ts';
import { serialOf, validCertificates } from '../certificates/issued.ts';
import { listKeys } from '../projects/keys.ts';
import { PROJECT_KIND } from '../projects/projects.ts';
import { readUsers, userIdOf } from './users.ts';

export const DATABASES_AT_ONCE = 8;

const TOKEN_KINDS = {
  api: 'token',
  session: 'session',
  link: 'sign-in-link',
  join: 'join-token',
} as const satisfies Record<TokenRow['kind'], Access['kind']>;

export const lockOutUser = (namespace: string, id: string): string =>
  belay(namespace, 'lock-out', '--user', id);
const lockOutToken = (id: string): string => belay(null, 'lock-out', '--token', id);

/** The tokens of every kind that can still be used. */
async function tokens({ tokens, clock }: ApiDeps): Promise<readonly Access[]> {
  const rows = await Promise.all(
    Object.keys(TOKEN_KINDS).map((kind) => tokens.list(kind as TokenRow['kind'])),
  );
  return rows
    .flat()
    .filter((row) => (row.usedAt === null || isDisabled(row)) && (row.expiresAt ?? Infinity) > clock.now())
    .map(({ id, kind, name, role, parent, expiresAt, usedAt }) => ({
      kind: TOKEN_KINDS[kind],
      id,
      name,
      namespace: null,
      rights: kind === 'join' ? `join as ${role === '*' ? 'any host' : role}` : role,
      ...(usedAt !== null && { disabled: true }),
      ...(parent !== undefined && { createdBy: parent }),
      ...(expiresAt !== null && { expiresAt: new Date(expiresAt).toISOString() }),
      command: lockOutToken(id),
    }));
}

async function keys({ store, isMetricsToken }: ApiDeps): Promise<readonly Access[]> {
  const metrics: Access = {
    kind: 'metrics-token',
    id: 'metrics',
    name: '--metrics-token-file',
    namespace: null,
    rights: 'read metrics',
  };
  return [
    ...(isMetricsToken ? [metrics] : []),
    ...(await listKeys(store)).map(
      ({ publicKey, description, namespaces, readOnly, disabled }): Access => ({
        kind: 'api-key',
        id: publicKey,
        name: description,
        namespace: null,
        rights: `${readOnly ? 'read' : 'change'} projects in ${namespaces?.join(', ') ?? 'all namespaces'}`,
        ...(disabled && { disabled }),
        command: lockOutToken(publicKey),
      }),
    ),
    ...(await listAll(store, PROJECT_KIND)).flatMap(({ spec: project }) =>
      project.agentKeys.map(
        ({ id, desc }): Access => ({
          kind: 'agent-key',
          id,
          name: desc,
          namespace: null,
          rights: `register the pods of project ${project.name}`,
        }),
      ),
    ),
  ];
}

const hosts = async ({ store, membersOn }: ApiDeps): Promise<readonly Access[]> =>
  (await listAll(store, 'Host'))
    .filter((host) => agentKeysOf(host).length > 0)
    .map(({ metadata: { name } }) => ({
      kind: 'host',
      id: name,
      name,
      namespace: null,
      rights: `agent of ${membersOn(name).join(', ') || 'no member'}`,
      command: belay(null, 'delete', 'host', name),
    }));

const certificates = async (deps: ApiDeps): Promise<readonly Access[]> =>
  (await validCertificates(deps)).map((issued) => {
    const { namespace, database, username, db, notAfter, createdBy } = issued;
    return {
      kind: 'certificate',
      id: serialOf(issued),
      name: username,
      namespace,
      rights: `${db === EXTERNAL_DB ? 'log in' : 'connect'} to ${database}`,
      ...definedFields({ createdBy }),
      expiresAt: notAfter,
      command: lockOutUser(namespace, `${database}/${db}.${username}`),
    };
  });

/** Everything but the users, which only their databases know. */
export const storedAccess = async (deps: ApiDeps): Promise<readonly Access[]> =>
  (await Promise.all([certificates(deps), tokens(deps), keys(deps), hosts(deps)])).flat();

export const rolesText = (roles: readonly { readonly role: string; readonly db: string }[]): string =>
  roles.map(({ role, db }) => `${role}@${db}`).join(', ');

async function usersOf(deps: ApiDeps, database: StoredObject<'MongoDB'>): Promise<AccessList> {
  const { namespace, name } = database.metadata;
  if (isWatched(database))
    return { items: [], unknown: [{ namespace, database: name, reason: 'Belay only watches it' }] };
  const { state, users, missing, omitted } = await readUsers(deps, database);
  const items = users.map(({ origin, administrative, disabled, shard, roles, ...user }): Access => {
    const uid = origin === 'declared' ? appliedUserOf(state, user)?.uid : undefined;
    const document = deps.informer.all('MongoDBUser').find(({ metadata }) => metadata.uid === uid);
    const id = document?.metadata.namespace === namespace ? document.metadata.name : userIdOf(database, user);
    return {
      kind: 'user',
      id,
      name: user.user,
      namespace,
      rights: rolesText(roles),
      origin,
      administrative,
      disabled,
      ...definedFields({ shard }),
      command: lockOutUser(namespace, id),
    };
  });
  const reasons = [
    ...missing.map(({ reason }) => reason),
    ...(omitted > 0 ? [`${omitted} more users are not listed`] : []),
  ];
  return { items, unknown: reasons.map((reason) => ({ namespace, database: name, reason })) };
}

/** Undeclared users come first, and Belay's own last. */
const rankOf = ({ origin }: Access): number => (origin === 'undeclared' ? 0 : origin === 'system' ? 2 : 1);

/** Without `namespaces`, lists the whole installation. */
export async function listAccess(
  deps: ApiDeps,
  namespaces: readonly string[] | undefined,
): Promise<AccessList> {
  const isShown = (namespace: string | null): boolean => namespaces?.includes(namespace ?? '*') ?? true;
  const databases = (await listAll(deps.store, 'MongoDB')).filter(({ metadata }) =>
    isShown(metadata.namespace),
  );
  const lists: AccessList[] = [];
  await inLanes(databases.entries(), DATABASES_AT_ONCE, async ([index, database]) => {
    lists[index] = await usersOf(deps, database);
  });
  return {
    items: [
      ...lists.flatMap(({ items }) => items),
      ...(await storedAccess(deps)).filter(({ namespace }) => isShown(namespace)),
    ].sort((a, b) => rankOf(a) - rankOf(b)),
    unknown: lists.flatMap(({ unknown }) => unknown),
  };
}
