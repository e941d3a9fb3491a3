/** Organisations and programmatic API keys. */

import { randomInt, randomUUID } from 'node:crypto';
import type { ApiKey } from '../../../api/projects.ts';
import { ignoring } from '../../../base/error.ts';
import { type Secret, secret } from '../../../base/secret.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { Store } from '../../../engine/store.ts';
import { recordRevocation } from '../../../security/revocations.ts';
import { derivedId, isId, recordKey } from '../../core/records.ts';
import type { ApiDeps } from '../../deps.ts';
import { keyDigest } from './digest.ts';

const ORGANIZATION = 'OpsManagerOrganization';
const KEY = 'OpsManagerKey';

type KeyDeps = Pick<ApiDeps, 'store' | 'secrets'>;

export interface Organization {
  readonly id: string;
  readonly name: string;
}

declare module '../../../base/objectTypes.ts' {
  interface ObjectTypes {
    [ORGANIZATION]: { spec: Organization; status: never };
    [KEY]: { spec: ApiKey; status: never };
  }
}

export const isPublicKey = (text: string): boolean => /^[\w.-]{4,64}$/.test(text);
export const allowsOrganization = (key: ApiKey, orgId: string): boolean => (key.orgId ?? orgId) === orgId;
export const allowsProject = (
  key: ApiKey,
  { orgId, namespace }: { readonly orgId: string; readonly namespace: string },
): boolean => allowsOrganization(key, orgId) && (key.namespaces?.includes(namespace) ?? true);

export async function readOrganization(store: Store, id: string): Promise<Organization | null> {
  const object = isId(id) ? await store.get(recordKey(ORGANIZATION, id)) : null;
  return object?.spec ?? null;
}

export const listOrganizations = async (store: Store): Promise<readonly Organization[]> =>
  (await listAll(store, ORGANIZATION)).map(({ spec }) => spec);

export async function createOrganization(store: Store, spec: Organization): Promise<Organization> {
  await store.create({ ...recordKey(ORGANIZATION, spec.id), spec }).catch(ignoring('AlreadyExists'));
  return spec;
}

/** Finds an organisation by id or name, or creates it. Concurrent callers derive the same id. */
export async function ensureOrganization(store: Store, name: string): Promise<Organization> {
  const found =
    (await readOrganization(store, name)) ??
    (await listOrganizations(store)).find((org) => org.name === name);
  return found ?? createOrganization(store, { id: derivedId(ORGANIZATION, name), name });
}

const digestSecret = (publicKey: string): string => `opsmanager/keys/${publicKey}/digest`;

export async function readKey(
  { store, secrets }: KeyDeps,
  publicKey: string,
): Promise<{ readonly key: ApiKey; readonly digest: Secret<string> } | null> {
  if (!isPublicKey(publicKey)) return null;
  const object = await store.get(recordKey(KEY, publicKey));
  const digest = await secrets.get(digestSecret(publicKey));
  return object && digest && { key: object.spec, digest };
}

export const listKeys = async (store: Store): Promise<readonly (ApiKey & { readonly createdAt: string })[]> =>
  (await listAll(store, KEY)).map(({ spec, metadata }) => ({
    ...spec,
    createdAt: metadata.creationTimestamp,
  }));

/** Creates or replaces a key. */
export async function saveKey({ store, secrets }: KeyDeps, spec: ApiKey, privateKey: string): Promise<void> {
  const record = recordKey(KEY, spec.publicKey);
  await secrets.put(digestSecret(spec.publicKey), secret(keyDigest(spec.publicKey, privateKey)));
  const created = await store.create({ ...record, spec }).catch(ignoring('AlreadyExists'));
  if (created === undefined) await store.update(record, { spec });
}

export async function createKey(
  deps: KeyDeps,
  settings: Omit<ApiKey, 'publicKey'>,
): Promise<ApiKey & { readonly privateKey: string }> {
  const publicKey = String.fromCharCode(...Array.from({ length: 12 }, () => randomInt(97, 123)));
  const privateKey = randomUUID();
  await saveKey(deps, { publicKey, ...settings }, privateKey);
  return { publicKey, privateKey, ...settings };
}

/** A disabled key is refused until an admin confirms it. */
export async function setKeyDisabled(
  store: Store,
  { disabled: _, ...key }: ApiKey,
  disabled: boolean,
): Promise<void> {
  await store.update(recordKey(KEY, key.publicKey), { spec: { ...key, ...(disabled && { disabled }) } });
}

export async function revokeKey(deps: KeyDeps & Pick<ApiDeps, 'clock'>, publicKey: string): Promise<void> {
  await recordRevocation(deps.store, { kind: 'apiKey', name: publicKey }, deps.clock.now());
  await removeKey(deps.store, publicKey);
}

export async function removeKey(store: Store, publicKey: string): Promise<void> {
  await store.update(recordKey(KEY, publicKey), { delete: true }).catch(ignoring('NotFound'));
  await store.deleteSealed(digestSecret(publicKey));
}
