/** Stores the records of revocations, as objects of an internal kind. There is one for each credential. */

import { hash, scrypt } from 'node:crypto';
import { promisify } from 'node:util';
import { retryingOn } from '../base/error.ts';
import {
  type BarredPassword,
  identityOf,
  REVOCATION_KIND,
  type Revocable,
  type Revocation,
} from '../base/revocations.ts';
import type { Secret } from '../base/secret.ts';
import type { Millis } from '../base/units.ts';
import { listAll } from '../engine/listAll.ts';
import type { ObjectKey, Store } from '../engine/store.ts';

export type RevocationRows = Pick<Store, 'get' | 'list' | 'create' | 'update'>;

const WRITE_ATTEMPTS = 10;

export const revocationKey = (credential: Revocable): ObjectKey<typeof REVOCATION_KIND> => ({
  kind: REVOCATION_KIND,
  namespace: 'default',
  name: hash('sha256', identityOf(credential)).slice(0, 40),
});

function write(
  store: RevocationRows,
  record: Omit<Revocation, 'revision'> & Revocable,
  revisionAfter: (stored: number) => number,
): Promise<unknown> {
  const key = revocationKey(record);
  const attempt = async (): Promise<unknown> => {
    const stored = await store.get(key);
    const all = [...(stored?.spec.barred ?? []), ...(record.barred ?? [])];
    const barred = [...new Map(all.map((password) => [password.digest, password])).values()];
    const revision = revisionAfter(stored?.spec.revision ?? 0);
    const spec = { ...stored?.spec, ...record, revision, ...(barred.length > 0 && { barred }) };
    return stored === null
      ? store.create({ ...key, spec })
      : store.update(key, { spec }, stored.metadata.resourceVersion);
  };
  return retryingOn('Conflict', WRITE_ATTEMPTS, () => retryingOn('AlreadyExists', WRITE_ATTEMPTS, attempt));
}

/** Records that a credential is revoked. Call it before the credential is removed, so that a crash loses no record. */
export async function recordRevocation(
  store: RevocationRows,
  credential: Revocable & Pick<Revocation, 'lockedOut'>,
  at: Millis,
  barred?: BarredPassword,
): Promise<void> {
  await write(store, { ...credential, at, ...(barred && { barred: [barred] }) }, (stored) => stored + 1);
}

/** Adds records that were kept outside this store. */
export async function importRevocations(
  store: RevocationRows,
  records: readonly Revocation[],
): Promise<void> {
  for (const record of records) await write(store, record, (stored) => Math.max(stored, record.revision));
}

export const listRevocations = async (store: Pick<Store, 'list'>): Promise<readonly Revocation[]> =>
  (await listAll(store, REVOCATION_KIND)).map(({ spec }) => spec);

const derive = promisify<string, string, number, Buffer>(scrypt);

/** The digest is slow to compute and needs no key, because the records also travel to other installations. */
export const barredPassword = async (secret: string, value: Secret<string>): Promise<BarredPassword> => ({
  secret,
  digest: (await derive(value.reveal(), secret, 16)).toString('hex'),
});

/** The record that bars this value of a Secret's key, if there is one. */
export async function findBar(
  records: readonly Revocation[],
  secret: string,
  value: Secret<string>,
): Promise<Revocation | undefined> {
  const related = records.filter(({ barred }) => barred?.some((password) => password.secret === secret));
  if (related.length === 0) return undefined;
  const { digest } = await barredPassword(secret, value);
  return related.find(({ barred }) => barred?.some((password) => password.digest === digest));
}
