/** Puts back what a record has besides the database's spec. Nothing that is in use is replaced, so a recovery can be repeated. */

import { asBelayError } from '../../../base/error.ts';
import { secret } from '../../../base/secret.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { ObjectKey } from '../../../engine/store.ts';
import { type Loose, mapAt, textAt } from '../../../model/schema/paths.ts';
import { passwordSecret } from '../../../mongodb/effects/changes/users/userObjects.ts';
import type { Inheritance } from '../../../mongodb/effects/core/credentials.ts';
import { NAMED_SECRETS, recoverySecrets } from '../../../mongodb/effects/core/names.ts';
import { addressesIn } from '../../../mongodb/plan/protection/recovery/applications.ts';
import type { DatabaseRecord } from '../../../mongodb/plan/protection/recovery/record.ts';
import type { ApiDeps } from '../../deps.ts';
import type { StoredRecord } from './recordFile.ts';

type Database = Omit<ObjectKey, 'kind'>;

/** Returns the names of the Secrets that already have another value. */
export async function restoreSecrets(
  { secrets }: Pick<ApiDeps, 'secrets'>,
  namespace: string,
  record: Pick<DatabaseRecord, 'secrets'>,
): Promise<readonly string[]> {
  const pathOf = (key: string): string => `${NAMED_SECRETS}${namespace}/${key}`;
  const nameOf = (key: string): string => key.slice(0, key.indexOf('/'));
  const missing: [key: string, value: string][] = [];
  const differing: string[] = [];
  for (const [key, value] of Object.entries(record.secrets)) {
    const stored = await secrets.get(pathOf(key));
    if (stored === null) missing.push([key, value]);
    else if (stored.reveal() !== value) differing.push(key);
  }
  // The recorded CA must not be added to a Secret that has a new certificate.
  for (const [key, value] of missing)
    if (!differing.includes(`${nameOf(key)}/tls.crt`)) await secrets.put(pathOf(key), secret(value));
  return [...new Set(differing.map(nameOf))];
}

/** A MongoDBUser that is applied with its database gets a new password at once, while the applications have the recorded one. */
export async function restoreGeneratedPasswords(
  { store, secrets }: Pick<ApiDeps, 'store' | 'secrets'>,
  { namespace, name }: Database,
  record: Pick<DatabaseRecord, 'secrets'>,
): Promise<void> {
  for (const user of await listAll(store, 'MongoDBUser', { namespace })) {
    const path = passwordSecret(user);
    const isGenerated =
      user.spec.passwordSecretKeyRef === undefined && user.spec.mongodbResourceRef.name === name;
    const recorded = path && record.secrets[path.slice(`${NAMED_SECRETS}${namespace}/`.length)];
    if (isGenerated && path && recorded) await secrets.put(path, secret(recorded));
  }
}

/** The database takes the CA when it is created from this backup. A trial needs other ports, or applications would write to it. */
export function prepareInheritance(
  { secrets }: Pick<ApiDeps, 'secrets'>,
  { namespace, name }: Database,
  { backup, ports }: { readonly backup: string; readonly ports: 'same' | 'other' | 'any' },
  { ca, connection }: DatabaseRecord,
): Promise<void> {
  const earlier = addressesIn(connection.connectionString);
  const inheritance: Inheritance = {
    ca,
    addresses: ports === 'same' ? earlier : [],
    ...(ports === 'other' && { avoided: earlier }),
  };
  return secrets.put(recoverySecrets(namespace, name) + backup, secret(JSON.stringify(inheritance)));
}

/** Creates the recorded MongoDBUsers whose names are free. Returns their names, and a note for each that is not managed now. */
export async function restoreUsers(
  { store }: Pick<ApiDeps, 'store'>,
  { namespace, name: database }: Database,
  record: Pick<DatabaseRecord, 'users' | 'otherUsers'>,
  create: (document: Loose) => Promise<unknown>,
): Promise<{ readonly users: readonly string[]; readonly notes: readonly string[] }> {
  const unmanaged = (name: string, cause: string): string =>
    `MongoDBUser ${name} was not created, but its database user keeps its password: ${cause}`;
  const users: string[] = [];
  const notes = record.otherUsers.map((name) => unmanaged(name, 'it was in another namespace'));
  for (const user of record.users) {
    const name = textAt(user, 'metadata', 'name') ?? '';
    const existing = await store.get({ kind: 'MongoDBUser', namespace, name });
    if (existing?.spec.mongodbResourceRef.name === database) continue;
    const metadata = { ...mapAt(user, 'metadata'), namespace };
    const spec = { ...mapAt(user, 'spec'), mongodbResourceRef: { name: database } };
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
