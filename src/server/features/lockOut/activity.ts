/** Finds in the audit log which secrets a token knows, and which credentials it has created. */

import type { Access, KnownSecret, LockedToken } from '../../../api/lockOut.ts';
import { PAGE_LIMIT } from '../../../api/route.ts';
import type { Millis } from '../../../base/units.ts';
import type { AuditQuery, StoredAuditRecord } from '../../../engine/audit.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { Store, StoredObject } from '../../../engine/store.ts';
import { SYSTEM_USERNAMES } from '../../../model/index.ts';
import { passwordSecret } from '../../../mongodb/effects/changes/users/userObjects.ts';
import { systemUsername } from '../../../mongodb/effects/core/systemLogin.ts';
import { STORE_LIMITS } from '../../../store/limits.ts';
import { clean } from '../../auth/auditLog.ts';
import type { ApiDeps } from '../../deps.ts';
import { GENERATED } from '../connections/password.ts';
import { lockOutUser, rolesText } from './list.ts';
import { userIdOf } from './users.ts';

type User = StoredObject<'MongoDBUser'>;

export interface Subject {
  readonly id: string;
  readonly name: string;
  readonly createdAt: Millis;
}

/** The kind of the audit target that names each kind of credential. */
const TARGETS: Partial<Record<Access['kind'], string>> = {
  token: 'Token',
  'join-token': 'Token',
  'api-key': 'ApiKey',
  host: 'Host',
};
const CREATING = new Set(['createToken', 'createJoinToken', 'createApiKey', 'joinHost']);

/** The newest record of each distinct request, newest first. */
async function distinctRecords(
  store: Store,
  query: Omit<AuditQuery, 'limit'>,
): Promise<readonly StoredAuditRecord[]> {
  const found = new Map<string, StoredAuditRecord>();
  for (let beforeSeq: number | undefined; ;) {
    const page = await store.audit({ ...query, beforeSeq, limit: PAGE_LIMIT });
    for (const record of page) {
      const key = JSON.stringify([
        record.credential,
        record.action,
        record.namespace,
        record.target,
        record.detail,
      ]);
      if (!found.has(key)) found.set(key, record);
    }
    if (page.length < PAGE_LIMIT) return [...found.values()];
    beforeSeq = page.at(-1)?.seq;
  }
}

/** The ids of the token and of its sessions. A sign-in from before 0.9.0 does not name its token, so it counts for every token of that name. */
async function credentialsOf(store: Store, { id, name }: Subject): Promise<ReadonlySet<string>> {
  const signIns = await distinctRecords(store, { type: 'sign-in', actor: clean(name) });
  const own = signIns.filter(
    ({ action, regarding }) => action === 'signIn' && (regarding ?? `Token/${id}`) === `Token/${id}`,
  );
  return new Set([id, ...own.flatMap(({ credential }) => credential ?? [])]);
}

/** The time of the oldest record that is kept, if a full log has dropped records from the token's life. */
async function recordedSince(
  store: Store,
  { createdAt }: Subject,
): Promise<Pick<LockedToken, 'recordedSince'>> {
  const offset = STORE_LIMITS.auditPerType - 1;
  const types = ['change', 'secret-read', 'sign-in'] as const;
  const oldest = await Promise.all(types.map((type) => store.audit({ type, offset, limit: 1 })));
  const since = Math.max(...oldest.flat().map(({ at }) => at));
  return since > createdAt ? { recordedSince: new Date(since).toISOString() } : {};
}

const targetOf = ({ target }: StoredAuditRecord): { readonly kind: string; readonly name: string } => {
  const [kind = '', name = ''] = target.split('/');
  return { kind, name };
};

/** The secrets that one request has returned or set, by their present owners. Users that share a password are all affected. */
async function secretsIn(
  deps: ApiDeps,
  record: StoredAuditRecord,
  users: readonly User[],
): Promise<readonly KnownSecret[]> {
  const { kind, name } = targetOf(record);
  const namespace = record.namespace ?? '';
  const known = {
    at: new Date(record.at).toISOString(),
    use: record.type === 'secret-read' ? 'read' : 'set',
  } as const;
  const ofUsers = (owners: readonly User[]): readonly KnownSecret[] => {
    const paths = new Set(owners.flatMap((user) => passwordSecret(user) ?? []));
    return users
      .filter((user) => paths.has(passwordSecret(user) ?? ''))
      .map(({ metadata }) => ({ namespace: metadata.namespace, user: metadata.name, ...known }));
  };
  const local = users.filter(({ metadata }) => metadata.namespace === namespace);
  if (record.action === 'resetPassword')
    return record.detail === GENERATED ? [] : ofUsers(local.filter(({ metadata }) => metadata.name === name));
  if (kind === 'Secret' && record.action !== 'deleteSecret') {
    const owners = ofUsers(local.filter(({ spec }) => spec.passwordSecretKeyRef?.name === name));
    return owners.length > 0 ? owners : [{ namespace, secret: name, ...known }];
  }
  if (record.action !== 'readConnectionWithPassword') return [];
  const asked = record.detail.replace(/^user=/, '');
  const named = local.filter(
    ({ metadata, spec }) =>
      spec.mongodbResourceRef.name === name && [metadata.name, spec.username].includes(asked),
  );
  const database = deps.informer.get({ kind: 'MongoDB', namespace, name });
  if (named.length > 0 || database === null || !SYSTEM_USERNAMES.some((user) => user === asked))
    return ofUsers(named);
  const user = await systemUsername(deps.secrets, database.metadata.uid, asked);
  return [{ namespace, user: userIdOf(database, { db: 'admin', user }), ...known }];
}

const accessOf = ({ metadata: { namespace, name }, spec }: User): Access => ({
  kind: 'user',
  id: name,
  name: spec.username,
  namespace,
  rights: rolesText(spec.roles.map(({ name: role, db }) => ({ role, db }))),
  origin: 'declared',
  command: lockOutUser(namespace, name),
});

/** `stored` is the result of `storedAccess`. Credentials that no longer exist are left out. */
export async function activityOf(
  deps: ApiDeps,
  subject: Subject,
  stored: readonly Access[],
): Promise<Omit<LockedToken, 'id' | 'name' | 'wasRevoked'>> {
  const { store } = deps;
  const credentials = await credentialsOf(store, subject);
  const by = async (type: 'change' | 'secret-read'): Promise<readonly StoredAuditRecord[]> =>
    (await distinctRecords(store, { type, actor: clean(subject.name) })).filter(({ credential }) =>
      credentials.has(credential ?? ''),
    );
  const [reads, changes] = [await by('secret-read'), await by('change')];
  const joins = await distinctRecords(store, { type: 'change', target: `Token/${subject.id}` });
  const targets = new Set(
    [...changes, ...joins.filter(({ action }) => action === 'joinHost')]
      .filter(({ action }) => CREATING.has(action))
      .map(({ target }) => target),
  );
  const users = await listAll(store, 'MongoDBUser');
  const secrets = new Map<string, KnownSecret>();
  for (const record of [...reads, ...changes])
    for (const known of await secretsIn(deps, record, users)) {
      const key = JSON.stringify([known.namespace, known.user, known.secret]);
      if (!secrets.has(key)) secrets.set(key, known);
    }
  const ended = stored.filter(({ kind, createdBy }) => createdBy === subject.id && kind !== 'certificate');
  const isCreated = (entry: Access): boolean =>
    !ended.includes(entry) &&
    (credentials.has(entry.createdBy ?? '') || targets.has(`${TARGETS[entry.kind]}/${entry.id}`));
  const isDeclared = ({ metadata }: User): boolean =>
    changes.some(
      ({ namespace, target, detail }) =>
        namespace === metadata.namespace && target === `MongoDBUser/${metadata.name}` && detail === 'created',
    );
  return {
    ended,
    created: [...stored.filter(isCreated), ...users.filter(isDeclared).map(accessOf)],
    secrets: [...secrets.values()],
    ...(await recordedSince(store, subject)),
  };
}
