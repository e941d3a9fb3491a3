/** `v1` Secrets. Each value is encrypted separately; the API returns only names and keys. */

import type { SecretKeys } from '../../api/secrets.ts';
import { notFound, type Problem, refused } from '../../base/error.ts';
import type { Secret } from '../../base/secret.ts';
import { isDnsLabel, type SecretDocument } from '../../model/index.ts';
import { PUBLISHED_PASSWORDS, REPLACE_PASSWORD_ANNOTATION } from '../../model/kinds/storagePassword.ts';
import { namedSecret, namedSecretPrefix } from '../../mongodb/effects/core/names.ts';
import { allows, type Identity } from '../../security/grants.ts';
import { findBar, listRevocations } from '../../security/revocations.ts';
import type { ApiDeps } from '../deps.ts';
import { refuseNeededSecret } from './backupDeletions.ts';
import { passwordWarnings } from './backups.ts';
import { refuseManagedSecret } from './managed.ts';
import { noteDeletion, noteOrigin } from './secretOrigins.ts';
import { refuseExposure } from './storageCredentials.ts';
import { type PasswordDeps, refuseLostPassword } from './storagePasswords.ts';

export type Outcome = 'created' | 'configured' | 'unchanged';

type SecretDeps = Pick<ApiDeps, 'secrets' | 'store'>;

const ALL = 'users/';
/** Hidden key that names the MongoDBUser owning a connection secret. */
const OWNER_KEY = '.owner';
/** Keys that Belay writes to a connection secret. */
const PUBLISHED_KEYS: readonly string[] = [OWNER_KEY, 'username', 'connectionString.standard'];

/** Names become store paths, so they must not escape their prefix. */
export function secretProblems(secret: SecretDocument): readonly Problem[] {
  const problems: Problem[] = [];
  if (!isDnsLabel(secret.namespace))
    problems.push({
      path: 'metadata.namespace',
      message: 'must be lower-case letters, digits and dashes, at most 63',
    });
  const keys = Object.keys(secret.values);
  if (keys.length === 0) problems.push({ path: 'stringData', message: 'is required: at least one value' });
  for (const key of keys)
    if (!/^[A-Za-z0-9_-][A-Za-z0-9._-]*$/.test(key))
      problems.push({
        path: `stringData.${key}`,
        message:
          'a key must contain only letters, digits, dots, dashes and underscores, and not start with a dot',
      });
  return problems;
}

interface Conditions {
  readonly dryRun: boolean;
  readonly by: Identity | null;
  /** The caller has chosen the values. Those of another server or program are what they are. */
  readonly isChosen?: boolean;
}

/** A value that is stored already stays, and existing backups can need a published password. */
function refusePublished(
  { name, values, replacesPassword }: SecretDocument,
  changed: readonly string[],
): void {
  const key = changed.find((each) => PUBLISHED_PASSWORDS.has(values[each]?.reveal().trim() ?? ''));
  if (key === undefined || replacesPassword) return;
  throw refused(
    `the key ${key} of Secret ${name} has the password of an example, which anyone can look up`,
    `replace it with your own, such as the output of openssl rand -hex 16, and keep a copy. Only if existing backups need it, annotate the Secret with ${REPLACE_PASSWORD_ANNOTATION}: "true"`,
  );
}

/** Stores changed values and removes omitted keys. Throws `Refused` for a managed secret, or if backups would lose their password. */
export async function applySecret(
  deps: PasswordDeps,
  given: SecretDocument,
  { dryRun, by, isChosen = by !== null }: Conditions,
): Promise<{ readonly outcome: Outcome; readonly warnings: readonly Problem[] }> {
  const { namespace, name } = given;
  const known = await keysOf(deps, namespace, name);
  if (by !== null) await refuseManagedSecret(deps.store, namespace, name);
  await refuseOwned(deps, namespace, name, known, 'written');
  // A comparison would let the caller test guesses of a value that it cannot read.
  if (dryRun && known.length > 0 && by !== null && !allows(by, 'admin', namespace)) {
    const message = 'may be unchanged: a dry run compares the values of a Secret only for the role admin';
    return { outcome: 'configured', warnings: [{ path: 'data', message }] };
  }
  const { secret, warnings: barred } = await withoutBarredPasswords(deps, given);
  const { values } = secret;
  const changed = await changedKeys(deps, secret);
  if (isChosen) refusePublished(secret, changed);
  const published = known.includes(OWNER_KEY) ? PUBLISHED_KEYS : [];
  const dropped = known.filter((key) => !Object.hasOwn(values, key) && !published.includes(key));
  const outcome =
    known.length === 0 ? 'created' : changed.length + dropped.length > 0 ? 'configured' : 'unchanged';
  const pathOf = (key: string): string => namedSecret(namespace, name, key);
  const changes = new Map([...changed, ...dropped].map((key) => [pathOf(key), values[key] ?? null]));
  if (!secret.replacesPassword) await refuseLostPassword(deps, namespace, changes);
  const warnings = [...barred, ...(await passwordWarnings(deps.store, secret))];
  if (dryRun || outcome === 'unchanged') return { outcome, warnings };
  if (by !== null) {
    await noteValues(deps, namespace, new Map(changed.map((key) => [pathOf(key), values[key] ?? null])), by);
    for (const key of dropped) await noteDeletion(deps, pathOf(key));
  }
  // Deletion is by prefix and may remove a longer key, so recheck the remaining keys.
  for (const key of dropped) await deps.secrets.delete(namedSecret(namespace, name, key));
  for (const key of dropped.length === 0 ? changed : await changedKeys(deps, secret)) {
    const value = values[key];
    if (value !== undefined) await deps.secrets.put(namedSecret(namespace, name, key), value);
  }
  return { outcome, warnings };
}

/** Keeps the stored value in place of a password that a reset has replaced, which the user's own file may still have. */
async function withoutBarredPasswords(
  deps: SecretDeps,
  secret: SecretDocument,
): Promise<{ readonly secret: SecretDocument; readonly warnings: readonly Problem[] }> {
  const values = { ...secret.values };
  const warnings: Problem[] = [];
  const changed = await changedKeys(deps, secret);
  const records = changed.length === 0 ? [] : await listRevocations(deps.store);
  for (const [key, value] of Object.entries(secret.values).filter(([key]) => changed.includes(key))) {
    const path = namedSecret(secret.namespace, secret.name, key);
    const record = await findBar(records, path, value);
    if (record === undefined) continue;
    const stored = await deps.secrets.get(path);
    const cause = `is a password of ${record.name} that a reset has replaced`;
    if (stored === null)
      throw refused(
        `key ${key} of Secret ${secret.namespace}/${secret.name} ${cause}`,
        'write a new password into the file',
      );
    values[key] = stored;
    warnings.push({
      path: `stringData.${key}`,
      message: `${cause}, so the current one stays; update the file, or set the old password with belay reset-password --password-file`,
    });
  }
  return { secret: { ...secret, values }, warnings };
}

/**
 * Records who sets a Secret's values; call it before they are stored. Throws `Refused` if storing them
 * would send an admin's value to an operator's server.
 */
export async function noteValues(
  deps: SecretDeps,
  namespace: string,
  values: ReadonlyMap<string, Secret<string> | null>,
  by: Identity,
): Promise<void> {
  const origin = allows(by, 'admin', namespace) ? 'admin' : 'operator';
  if (origin === 'admin') await refuseExposure(deps, namespace, [...values.keys()]);
  for (const [path, value] of values) await noteOrigin(deps, path, value, origin);
}

async function changedKeys(deps: SecretDeps, secret: SecretDocument): Promise<readonly string[]> {
  const changed: string[] = [];
  for (const [key, value] of Object.entries(secret.values)) {
    const before = await deps.secrets.get(namedSecret(secret.namespace, secret.name, key));
    if (before === null || before.reveal() !== value.reveal()) changed.push(key);
  }
  return changed;
}

/** Names and keys of the secrets of a namespace, or of all. */
export async function listSecrets(
  deps: SecretDeps,
  namespace: string | undefined,
): Promise<readonly SecretKeys[]> {
  const paths = await deps.secrets.list(namespace === undefined ? ALL : `${ALL}${namespace}/`);
  const found = new Map<string, { namespace: string; name: string; keys: string[] }>();
  for (const path of paths) {
    const [, place = '', name = '', key = ''] = path.split('/');
    const entry = found.get(`${place}/${name}`) ?? { namespace: place, name, keys: [] };
    if (key !== OWNER_KEY) entry.keys.push(key);
    found.set(`${place}/${name}`, entry);
  }
  return [...found.values()].map(view);
}

/** One secret's keys. `NotFound`. */
export async function readSecret(deps: SecretDeps, namespace: string, name: string): Promise<SecretKeys> {
  const keys = await keysOf(deps, namespace, name);
  if (keys.length === 0) throw notFound(`secrets ${namespace}/${name} does not exist`);
  return view({ namespace, name, keys: keys.filter((key) => key !== OWNER_KEY) });
}

/** Throws `NotFound`, or `Refused` for a managed secret. */
export async function removeSecret(deps: SecretDeps, namespace: string, name: string): Promise<void> {
  await readSecret(deps, namespace, name);
  await refuseManagedSecret(deps.store, namespace, name);
  await refuseOwned(deps, namespace, name, await keysOf(deps, namespace, name), 'deleted');
  const prefix = namedSecretPrefix(namespace, name);
  await refuseNeededSecret(deps.store, { namespace, name }, (path) => path.startsWith(prefix));
  for (const path of await deps.secrets.list(prefix)) await noteDeletion(deps, path);
  await deps.secrets.delete(prefix);
}

async function keysOf(deps: SecretDeps, namespace: string, name: string): Promise<readonly string[]> {
  const prefix = namedSecretPrefix(namespace, name);
  return (await deps.secrets.list(prefix)).map((path) => path.slice(prefix.length));
}

/** Connection secrets are read-only, unless the user's password is read from the same secret. */
async function refuseOwned(
  deps: SecretDeps,
  namespace: string,
  name: string,
  keys: readonly string[],
  what: string,
): Promise<void> {
  if (!keys.includes(OWNER_KEY)) return;
  const uid = (await deps.secrets.get(namedSecret(namespace, name, OWNER_KEY)))?.reveal();
  const { items } = await deps.store.list({ kind: 'MongoDBUser', namespace });
  const owner = items.find((user) => user.metadata.uid === uid);
  if (owner === undefined || owner.spec.passwordSecretKeyRef?.name === name) return;
  throw refused(
    `secret ${namespace}/${name} is managed for MongoDBUser ${owner.metadata.name} and cannot be ${what}`,
    'store the password in another secret and reference it in spec.passwordSecretKeyRef',
  );
}

const view = (secret: { namespace: string; name: string; keys: readonly string[] }): SecretKeys => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { namespace: secret.namespace, name: secret.name },
  spec: { keys: secret.keys },
});
