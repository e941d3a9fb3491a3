/** Admission of the Secrets that hold the connection string of a migration's source. */

import type { Problem } from '../../base/error.ts';
import type { Secret } from '../../base/secret.ts';
import { listAll } from '../../engine/listAll.ts';
import { isKind, type Store, type StoredObject } from '../../engine/store.ts';
import { checkSourceString } from '../../migration/source/connectionString.ts';
import { WATCH_KEYS } from '../../model/kinds/watch.ts';
import { namedSecret } from '../../mongodb/effects/core/names.ts';
import { allows, type Identity, requireRole } from '../../security/grants.ts';
import type { ApiDeps } from '../deps.ts';
import type { Admitted } from './admission.ts';
import { newSecretReferences } from './namespaceAccess.ts';

/** A database whose migration uses one of these Secrets. */
async function migrationUsing(
  store: Store,
  namespace: string,
  names: readonly string[],
): Promise<StoredObject<'MongoDB'> | undefined> {
  if (names.length === 0) return undefined;
  const databases = await listAll(store, 'MongoDB', { namespace });
  return databases.find(({ spec }) => spec.migration && names.includes(spec.migration.secretRef.name));
}

/**
 * Throws `Forbidden`. Changing such a Secret makes Belay connect to other servers, and another object that refers to
 * it could reveal or overwrite it, as a user's password for example.
 */
export async function authorizeMigrationSecrets(
  { store }: ApiDeps,
  { by, dryRun }: { readonly by: Identity | null; readonly dryRun: boolean },
  admitted: Exclude<Admitted, { kind: 'nothing' }>,
  current: StoredObject | null,
): Promise<void> {
  const role = dryRun ? 'viewer' : 'operator';
  if (by === null || allows(by, role, null)) return;
  const isSecret = admitted.kind === 'secret';
  const { namespace } = isSecret ? admitted.secret : admitted.key;
  const names = isSecret ? [admitted.secret.name] : newSecretReferences(admitted.object, current);
  const database = await migrationUsing(store, namespace, names);
  if (database === undefined) return;
  const name = database.spec.migration?.secretRef.name;
  requireRole(
    by,
    role,
    null,
    `Secret ${name} names the source of the migration of ${database.metadata.name}`,
  );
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
    return problems.length > 0 && (await migrationUsing(store, namespace, [name])) ? problems : [];
  }
  const { key, object } = admitted;
  const name = object.kind === 'MongoDB' ? object.spec.migration?.secretRef.name : undefined;
  const previous = isKind(current, 'MongoDB') ? current.spec.migration?.secretRef.name : undefined;
  if (name === undefined || name === previous) return [];
  const uri = await secrets.get(namedSecret(key.namespace, name, WATCH_KEYS.uri));
  return stringProblems('spec.migration.secretRef', `the connection string in Secret ${name}`, uri);
}
