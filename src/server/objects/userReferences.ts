/** Warns about a MongoDBUser that refers to something missing. It is not an error: objects can be applied in any order. */
import type { MongoDBUser, Warning } from '../../model/index.ts';
import { namedSecret } from '../../mongodb/effects/core/names.ts';
import type { ApiDeps } from '../deps.ts';

/** One warning for a missing MongoDB and one for a missing password. They are returned to the client, not stored. */
export async function missingReferences(
  { store, secrets }: Pick<ApiDeps, 'store' | 'secrets'>,
  namespace: string,
  { mongodbResourceRef: database, passwordSecretKeyRef: password }: MongoDBUser['spec'],
): Promise<readonly Warning[]> {
  const warnings: Warning[] = [];
  const key = { kind: 'MongoDB', namespace: database.namespace ?? namespace, name: database.name };
  if ((await store.get(key)) === null)
    warnings.push({
      path: 'spec.mongodbResourceRef',
      missing: key,
      message: `MongoDB ${key.namespace}/${key.name} does not exist; the user is not Ready until you apply it`,
    });
  if (
    password !== undefined &&
    (await secrets.get(namedSecret(namespace, password.name, password.key))) === null
  )
    warnings.push({
      path: 'spec.passwordSecretKeyRef',
      missing: { kind: 'Secret', namespace, name: password.name, key: password.key },
      message: `Secret ${namespace}/${password.name} with key ${password.key} does not exist; the user is not Ready until you apply it`,
    });
  return warnings;
}
