/** Admission of the Secrets that hold the connection string of a migration's source. */

import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import type { Secret } from '../../base/secret.ts';
import { listAll } from '../../engine/listAll.ts';
import { isKind, type Store, type StoredObject } from '../../engine/store.ts';
import { checkSourceString } from '../../migration/source/connectionString.ts';
import { SOURCE_SECRET_SUFFIX } from '../../model/kinds/migration.ts';
import { WATCH_KEYS } from '../../model/kinds/watch.ts';
import { mapAt, textAt } from '../../model/schema/paths.ts';
import { namedSecret } from '../../mongodb/effects/core/names.ts';
import { allows, type Identity, requireRole } from '../../security/grants.ts';
import type { ApiDeps } from '../deps.ts';
import type { Admitted } from './admission.ts';
import { newSecretReferences } from './namespaceAccess.ts';

/** A database whose migration uses this Secret. */
async function migrationUsing(
  store: Store,
  namespace: string,
  name: string,
): Promise<StoredObject<'MongoDB'> | undefined> {
  const databases = await listAll(store, 'MongoDB', { namespace });
  return databases.find(({ spec }) => spec.migration?.secretRef.name === name);
}

/** Whether a migration uses the Secret, or `belay migrate` has stored it, even if no database names it at present. */
async function isSourceSecret(deps: ApiDeps, namespace: string, name: string): Promise<boolean> {
  const uri = namedSecret(namespace, name, WATCH_KEYS.uri);
  if (name.endsWith(SOURCE_SECRET_SUFFIX) && (await deps.secrets.get(uri))) return true;
  return (await migrationUsing(deps.store, namespace, name)) !== undefined;
}

/** The Secrets from which a user newly takes a key of a source. They need not exist yet. */
function sourceKeyReferences(object: unknown, current: StoredObject | null): readonly string[] {
  return ['passwordSecretKeyRef', 'scramSecretKeyRef'].flatMap((field) => {
    const reference = mapAt(object, 'spec', field);
    const isSourceKey = Object.values(WATCH_KEYS).some((key) => key === reference['key']);
    const isNew = !equalValues(reference, mapAt(current, 'spec', field));
    return isSourceKey && isNew ? [textAt(reference, 'name') ?? ''] : [];
  });
}

/**
 * Throws `Forbidden`. Changing such a Secret makes Belay connect to other servers, and another object that refers to
 * it could reveal or overwrite it, as a user's password for example.
 */
export async function authorizeMigrationSecrets(
  deps: ApiDeps,
  { by, dryRun }: { readonly by: Identity | null; readonly dryRun: boolean },
  admitted: Exclude<Admitted, { kind: 'nothing' }>,
  current: StoredObject | null,
): Promise<void> {
  const role = dryRun ? 'viewer' : 'operator';
  if (by === null || allows(by, role, null)) return;
  const isSecret = admitted.kind === 'secret';
  const { namespace } = isSecret ? admitted.secret : admitted.key;
  const names = isSecret ? [admitted.secret.name] : newSecretReferences(admitted.object, current);
  const keyed = isSecret ? [] : sourceKeyReferences(admitted.object, current);
  for (const name of new Set([...names, ...keyed])) {
    const isReserved = keyed.includes(name) && name.endsWith(SOURCE_SECRET_SUFFIX);
    if (isReserved || (await isSourceSecret(deps, namespace, name)))
      requireRole(by, role, null, `Secret ${name} is for the source of a migration`);
  }
}

function stringProblems(
  path: string,
  subject: string,
  uri: Secret<string> | null | undefined,
): readonly Problem[] {
  const checked = uri && checkSourceString(uri);
  return checked?.ok === false ? [{ path, message: `${subject} ${checked.error}` }] : [];
}

/** Checks the connection string with whichever comes second, the Secret or the database. The agent checks it again. */
export async function migrationSecretProblems(
  { store, secrets }: ApiDeps,
  admitted: Exclude<Admitted, { kind: 'nothing' }>,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  if (admitted.kind === 'secret') {
    const { namespace, name, values } = admitted.secret;
    const problems = stringProblems(
      `stringData.${WATCH_KEYS.uri}`,
      'the connection string',
      values[WATCH_KEYS.uri],
    );
    return problems.length > 0 && (await migrationUsing(store, namespace, name)) ? problems : [];
  }
  const { key, object } = admitted;
  const name = object.kind === 'MongoDB' ? object.spec.migration?.secretRef.name : undefined;
  const previous = isKind(current, 'MongoDB') ? current.spec.migration?.secretRef.name : undefined;
  if (name === undefined || name === previous) return [];
  const uri = await secrets.get(namedSecret(key.namespace, name, WATCH_KEYS.uri));
  return stringProblems('spec.migration.secretRef', `the connection string in Secret ${name}`, uri);
}
