/** Puts back what a record has besides the database's spec. Nothing that somebody has set or deleted is replaced, so a recovery can be repeated. */

import type { Recovery } from '../../../api/recovery.ts';
import { belay } from '../../../base/commandLine.ts';
import { asBelayError, permanent } from '../../../base/error.ts';
import { judgeAccess, type Revocation, revokedSince } from '../../../base/revocations.ts';
import { secret } from '../../../base/secret.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { ObjectKey, StoredObject } from '../../../engine/store.ts';
import { type Loose, mapAt, textAt } from '../../../model/schema/paths.ts';
import {
  credentialSecret,
  passwordSecret,
  userCredential,
} from '../../../mongodb/effects/changes/users/userObjects.ts';
import type { Inheritance } from '../../../mongodb/effects/core/credentials.ts';
import { NAMED_SECRETS, namedSecret, recoverySecrets } from '../../../mongodb/effects/core/names.ts';
import { pathOf } from '../../../mongodb/effects/core/objectIndex.ts';
import { databaseKeyOf } from '../../../mongodb/effects/protection/backup/catalog/objects.ts';
import { addressesIn } from '../../../mongodb/plan/protection/recovery/applications.ts';
import { type DatabaseRecord, secretNamesIn } from '../../../mongodb/plan/protection/recovery/record.ts';
import { type Identity, requireRole } from '../../../security/grants.ts';
import { findBar, importRevocations, listRevocations } from '../../../security/revocations.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteOrigin, secretOrigin } from '../../objects/secretOrigins.ts';
import { approvalOf, storagePasswordOf } from '../../objects/storageApproval.ts';
import { refuseExposure } from '../../objects/storageCredentials.ts';
import type { StoredRecord } from './recordFile.ts';
import { type Actor, auditSecrets, CONTROL_PLANE } from './secretAudit.ts';
import type { RecoverySource } from './source.ts';

export type Database = Omit<ObjectKey, 'kind'>;

type Deps = Pick<ApiDeps, 'store' | 'secrets' | 'audit'>;

/** The request that asks for a recovery. */
export interface Caller {
  readonly by: Identity;
  readonly actor: Actor;
}

/** The namespace that a record comes from. The record says so itself, because its file may have been copied to another directory. */
const homeOf = (record: DatabaseRecord): string => textAt(record.database, 'metadata', 'namespace') ?? '';

/**
 * The rule for every use of a record: it needs an admin of the namespace that it comes from, and of the one that it goes to.
 * Without a caller, the admin's approval of the storage stands for that, within one namespace. Throws `Forbidden`.
 */
export async function authorizeRecord(
  deps: Pick<Deps, 'secrets'>,
  { record, storage }: RecoverySource,
  caller?: Caller,
): Promise<void> {
  if (typeof record === 'string') return;
  const { namespace, name } = storage.metadata;
  if (caller !== undefined) {
    for (const each of [namespace, homeOf(record)])
      requireRole(caller.by, 'admin', each, 'Use the record of a database');
    return;
  }
  if (homeOf(record) !== namespace)
    throw permanent(
      'Forbidden',
      'its record is from another namespace, so an admin of both must run belay restore recover',
    );
  const approval = await approvalOf(deps, storage, await storagePasswordOf(deps, storage));
  if (approval === 'NotApproved' && secretNamesIn(record).length > 0)
    throw permanent(
      'Forbidden',
      `its record has secrets, so an admin must first run: ${belay(namespace, 'backup', 'approve', name)}`,
    );
}

const secretOf = (key: string): string => key.slice(0, key.indexOf('/'));
const secretsAmong = (keys: readonly string[]): string[] => [...new Set(keys.map(secretOf))];
const pathIn = (namespace: string, key: string): string => `${NAMED_SECRETS}${namespace}/${key}`;

/** A record speaks only for the users of the database that it recovers, which may be in another namespace now. */
const revocationsIn = ({ revocations = [] }: DatabaseRecord, database: Database): readonly Revocation[] =>
  revocations.flatMap((record) =>
    record.database === undefined ? [] : { ...record, database: pathOf(database) },
  );

/** Sorts the recorded keys by what has become of them. Those with the recorded value are left out. */
async function compareSecrets(
  deps: Deps,
  database: Database,
  record: DatabaseRecord,
): Promise<Record<'missing' | 'changed' | 'deleted' | 'barred', readonly string[]>> {
  const { namespace } = database;
  // A MongoDBUser that is applied with its database gets a new password at once, while the applications have the recorded one.
  const generated = (await listAll(deps.store, 'MongoDBUser', { namespace }))
    .filter(
      (user) =>
        user.spec.passwordSecretKeyRef === undefined && pathOf(databaseKeyOf(user)) === pathOf(database),
    )
    .map(passwordSecret);
  const revocations = await listRevocations(deps.store);
  const [missing, changed, deleted, barred]: [string[], string[], string[], string[]] = [[], [], [], []];
  for (const [key, value] of Object.entries(record.secrets)) {
    const path = pathIn(namespace, key);
    const stored = await deps.secrets.get(path);
    if (stored?.reveal() === value) continue;
    const origin = await secretOrigin(deps, path, stored);
    // A password that has been in use has a connection string beside it.
    const isUnused =
      generated.includes(path) &&
      origin === null &&
      (await deps.secrets.get(namedSecret(namespace, secretOf(key), 'connectionString.standard'))) === null;
    // A new installation has applied the user's file before it knew of the reset.
    const isOutdated = stored !== null && (await findBar(revocations, path, stored)) !== undefined;
    if (origin === 'deleted') deleted.push(key);
    else if (stored !== null && !isUnused && !isOutdated) changed.push(key);
    else ((await findBar(revocations, path, secret(value))) ? barred : missing).push(key);
  }
  // The recorded CA must not be added to a Secret that has a new certificate.
  return {
    missing: missing.filter((key) => !changed.includes(`${secretOf(key)}/tls.crt`)),
    changed,
    deleted,
    barred,
  };
}

/** `replace` takes the old ports. A trial needs others, or applications would write to it. A container has a fixed port. */
type Purpose = { readonly caller?: Caller } & (
  | { readonly mode: 'replace' | 'trial' | 'container'; readonly backup: string }
  | { readonly mode: 'takeOver' }
);

type Inherited = Pick<Recovery, 'changedSecrets' | 'restoredSecrets' | 'earlierConnection' | 'notes'>;

/** The only way in which the secrets of a record enter the store. The database takes the CA when it is created from `backup`. */
export async function inherit(
  deps: Deps,
  database: Database,
  source: RecoverySource,
  purpose: Purpose,
): Promise<Inherited> {
  await authorizeRecord(deps, source, purpose.caller);
  const { record } = source;
  const inherited =
    typeof record === 'string'
      ? { changedSecrets: [], notes: [] }
      : await restoreSecrets(deps, database, { ...source, record }, purpose);
  if (purpose.mode !== 'takeOver') {
    const inheritance = JSON.stringify(inheritanceOf(source, purpose.mode));
    await deps.secrets.put(
      recoverySecrets(database.namespace, database.name) + purpose.backup,
      secret(inheritance),
    );
  }
  return inherited;
}

async function restoreSecrets(
  deps: Deps,
  database: Database,
  { record, storage, backup }: RecoverySource & { readonly record: DatabaseRecord },
  { caller, mode }: Purpose,
): Promise<Inherited> {
  const { namespace } = database;
  await importRevocations(
    deps.store,
    revokedSince(revocationsIn(record, database), await listRevocations(deps.store)),
  );
  const { missing, changed, deleted, barred } = await compareSecrets(deps, database, record);
  await refuseExposure(
    deps,
    namespace,
    missing.map((key) => pathIn(namespace, key)),
  );
  const secrets = Object.fromEntries(Object.entries(record.secrets).filter(([key]) => missing.includes(key)));
  for (const each of new Set([namespace, homeOf(record)]))
    await auditSecrets(deps, caller?.actor ?? CONTROL_PLANE, {
      action: 'importSecrets',
      database: { ...database, namespace: each },
      direction: `from BackupStorage ${storage.metadata.name} (${backup.status.destination}) into namespace ${namespace}`,
      names: secretNamesIn({
        secrets,
        ca: record.ca,
        handover: mode === 'takeOver' ? record.handover : undefined,
      }),
    });
  for (const [key, value] of Object.entries(secrets)) {
    if (mode === 'trial') await noteOrigin(deps, pathIn(namespace, key), secret(value), 'trial');
    await deps.secrets.put(pathIn(namespace, key), secret(value));
  }
  return {
    earlierConnection: record.connection,
    changedSecrets: secretsAmong(changed),
    restoredSecrets: secretsAmong(missing),
    notes: [
      ...secretsAmong(deleted).map(
        (name) => `Secret ${name} does not return, because it was deleted; if it is needed, apply it`,
      ),
      ...secretsAmong(barred).map(
        (name) => `Secret ${name} does not return, because its password was replaced since`,
      ),
      ...(record.withheld
        ? ["the record has no secrets, so the users' Secrets and the CA do not return"]
        : []),
    ],
  };
}

function inheritanceOf({ record, storage, backup }: RecoverySource, mode: Purpose['mode']): Inheritance {
  const { ca, connection } = typeof record === 'string' ? {} : record;
  const earlier = addressesIn(connection?.connectionString ?? '');
  if (mode === 'trial') return { ca, addresses: [], avoided: earlier };
  const original = {
    storage: storage.metadata.name,
    directory: backup.status.prefix ?? '',
    connectionString: connection?.connectionString,
    caPem: connection?.tls ? connection.caPem : undefined,
  };
  if (mode === 'replace') return { ca, addresses: earlier, original };
  // The storage of a container's trial is read-only, and its original is meant to run.
  return { ca, addresses: [], ...(!storage.spec.readOnly && { original }) };
}

/** Creates the recorded MongoDBUsers whose names are free. Returns their names, and a note for each that is not managed now. */
export async function restoreUsers(
  { store, secrets }: Pick<Deps, 'store' | 'secrets'>,
  { namespace, name: database }: Database,
  record: StoredRecord,
  create: (document: Loose) => Promise<unknown>,
): Promise<{ readonly users: readonly string[]; readonly notes: readonly string[] }> {
  if (typeof record === 'string') return { users: [], notes: [] };
  const unmanaged = (name: string, cause: string): string =>
    `MongoDBUser ${name} was not created, but its database user keeps its password: ${cause}`;
  const users: string[] = [];
  const notes = record.otherUsers.map((name) => unmanaged(name, 'it was in another namespace'));
  const key = { namespace, name: database };
  const revoked = revokedSince(await listRevocations(store), revocationsIn(record, key));
  const verdictOn = judgeAccess({ current: [], revoked });
  for (const user of record.users) {
    const name = textAt(user, 'metadata', 'name') ?? '';
    const existing = await store.get({ kind: 'MongoDBUser', namespace, name });
    if (existing?.spec.mongodbResourceRef.name === database) continue;
    const metadata = { ...mapAt(user, 'metadata'), namespace };
    const spec = { ...mapAt(user, 'spec'), mongodbResourceRef: { name: database } };
    const document = { metadata, spec } as StoredObject<'MongoDBUser'>;
    if (verdictOn(userCredential('user', key, document.spec)) === 'revoked') {
      notes.push(`MongoDBUser ${name} does not return, because it was deleted; if it is needed, apply it`);
      continue;
    }
    // Without its Secret, the MongoDBUser would never be Ready, or would replace the password that the applications have.
    const path = credentialSecret(document);
    if (path !== null && (await secrets.get(path)) === null) {
      notes.push(unmanaged(name, 'its Secret is missing'));
      continue;
    }
    await create({ ...user, metadata, spec }).then(
      () => users.push(name),
      (error) => notes.push(unmanaged(name, asBelayError(error).message)),
    );
  }
  return { users, notes };
}

const NO_RECORD = {
  absent: 'the backups have no record of the database',
  unreadable: 'the record of the database is damaged, or has another password',
} as const;

export const noRecordText = (cause: Exclude<StoredRecord, DatabaseRecord>): string =>
  `${NO_RECORD[cause]}, so its MongoDBUsers and its CA do not return; the database users keep their passwords`;
