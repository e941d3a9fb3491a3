/** Puts back what a record has besides the database's spec. Nothing that exists is replaced, so a recovery can be repeated. */

import { secret } from '../../../base/secret.ts';
import { formatList } from '../../../base/units.ts';
import type { ObjectKey } from '../../../engine/store.ts';
import { type Loose, mapAt, textAt } from '../../../model/schema/paths.ts';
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
  record: DatabaseRecord,
): Promise<readonly string[]> {
  const differing = new Set<string>();
  for (const [key, value] of Object.entries(record.secrets)) {
    const path = `${NAMED_SECRETS}${namespace}/${key}`;
    const stored = await secrets.get(path);
    if (stored === null) await secrets.put(path, secret(value));
    else if (stored.reveal() !== value) differing.add(key.slice(0, key.indexOf('/')));
  }
  return [...differing];
}

/** The database takes the CA, and with `keepsPorts` the addresses, when it is created from this backup. */
export function prepareInheritance(
  { secrets }: Pick<ApiDeps, 'secrets'>,
  { namespace, name }: Database,
  { backup, keepsPorts }: { readonly backup: string; readonly keepsPorts: boolean },
  { ca, connection }: DatabaseRecord,
): Promise<void> {
  const inheritance: Inheritance = {
    ca,
    addresses: keepsPorts ? addressesIn(connection.connectionString) : [],
  };
  return secrets.put(recoverySecrets(namespace, name) + backup, secret(JSON.stringify(inheritance)));
}

/** The documents of the recorded MongoDBUsers whose names are free, and notes about the others. */
export async function missingUsers(
  { store }: Pick<ApiDeps, 'store'>,
  { namespace, name }: Database,
  record: DatabaseRecord,
): Promise<{ readonly users: readonly Loose[]; readonly notes: readonly string[] }> {
  const users: Loose[] = [];
  const unmanaged = [...record.otherUsers];
  for (const user of record.users) {
    const key = { kind: 'MongoDBUser', namespace, name: textAt(user, 'metadata', 'name') ?? '' } as const;
    const existing = await store.get(key);
    const metadata = { ...mapAt(user, 'metadata'), namespace };
    if (existing === null)
      users.push({ ...user, metadata, spec: { ...mapAt(user, 'spec'), mongodbResourceRef: { name } } });
    else if (existing.spec.mongodbResourceRef.name !== name) unmanaged.push(`${namespace}/${key.name}`);
  }
  const note = `the MongoDBUser of ${formatList(unmanaged)} is in another namespace, or its name is taken; the database user keeps its password, but is not managed until you apply one`;
  return { users, notes: unmanaged.length === 0 ? [] : [note] };
}

export const noRecordText = (record: Exclude<StoredRecord, DatabaseRecord>): string =>
  `${record === 'absent' ? 'the backups have no record of the database' : 'the record of the database is damaged, or has another password'}, so its MongoDBUsers and its CA do not return; the database users keep their passwords`;
