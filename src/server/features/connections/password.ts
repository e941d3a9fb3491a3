/** Replaces the password of a MongoDBUser. */

import { z } from 'zod';
import { BelayError } from '../../../base/error.ts';
import type { Secret } from '../../../base/secret.ts';
import { secret } from '../../../base/secret.ts';
import type { Millis } from '../../../base/units.ts';
import { SECOND } from '../../../base/units.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { StoredObject } from '../../../engine/store.ts';
import {
  connectionSecretName,
  passwordSecret,
  UserSecrets,
} from '../../../mongodb/effects/changes/users/userObjects.ts';
import { encodeUserInfo } from '../../../mongodb/effects/core/connection.ts';
import { newPassword } from '../../../mongodb/effects/core/credentials.ts';
import { namedSecret } from '../../../mongodb/effects/core/names.ts';
import { normalize } from '../../../security/scram.ts';
import type { ApiDeps } from '../../deps.ts';
import type { Route } from '../../http/route.ts';
import { jsonBody } from '../../http/route.ts';
import { checkManager } from '../../objects/managed.ts';
import { getObject } from '../../objects/objects.ts';

const CONFIRM_WITHIN: Millis = 15 * SECOND;
const POLL: Millis = 250;

const RESET = z.strictObject({
  password: z
    .string({ error: 'must be text' })
    .max(1024, { error: 'must have at most 1024 characters' })
    .optional()
    .describe('Generated if omitted.'),
});

export const passwordRoute = (deps: ApiDeps): Route => ({
  method: 'POST',
  path: '/api/v1/namespaces/{ns}/mongodbusers/{name}/password',
  id: 'resetPassword',
  tag: 'MongoDBUser',
  summary: 'Replace a user’s password with a given or generated one',
  role: 'operator',
  body: jsonBody(RESET, false),
  answers: { 200: { description: 'It is stored. applied says whether MongoDB has confirmed it yet.' } },
  handle: async (call) => {
    const user = await getObject(deps, {
      kind: 'MongoDBUser',
      namespace: call.param('ns'),
      name: call.param('name'),
    });
    const password = secret((call.body as z.infer<typeof RESET>).password ?? newPassword());
    normalize(password.reveal());
    await deps.secrets.put(await replaceableSecret(deps, user), password);
    return { applied: await isApplied(deps, user, password) };
  },
});

/** Refuses a secret whose change would affect anything but this user. */
async function replaceableSecret(deps: ApiDeps, user: StoredObject<'MongoDBUser'>): Promise<string> {
  const { namespace, name, uid, deletionTimestamp } = user.metadata;
  const refused = (why: string, fix: string): BelayError =>
    new BelayError('Refused', `MongoDBUser ${namespace}/${name} ${why}`, { retry: 'never', fix });
  checkManager(user, undefined, 'secret');
  const path = passwordSecret(user);
  if (deletionTimestamp !== null) throw refused('is being deleted', 'create it again afterwards');
  if (path === null)
    throw refused('has no password that Belay knows', 'replace its certificate or its SCRAM credentials');
  if (!(await new UserSecrets(deps.secrets).ownsConnectionSecret(user)))
    throw refused('does not own its connection string secret', 'change spec.connectionStringSecretName');
  for (const { metadata, spec } of await listAll(deps.store, 'BackupStorage', { namespace })) {
    const reference = spec.encryption?.passwordSecretKeyRef;
    if (reference !== undefined && namedSecret(namespace, reference.name, reference.key) === path)
      throw refused(
        `shares its password with the snapshots on ${metadata.name}`,
        'give the user its own Secret in spec.passwordSecretKeyRef',
      );
  }
  const sharing = (await listAll(deps.store, 'MongoDBUser', { namespace })).find(
    (other) => other.metadata.uid !== uid && passwordSecret(other) === path,
  );
  if (sharing === undefined) return path;
  throw refused(
    `shares its password Secret with ${sharing.metadata.name}`,
    'give each user its own Secret in spec.passwordSecretKeyRef, or apply the Secret to change both',
  );
}

/** The connection string is published only after MongoDB has stored the password. */
async function isApplied(
  { secrets, clock }: ApiDeps,
  user: StoredObject<'MongoDBUser'>,
  password: Secret<string>,
): Promise<boolean> {
  const path = namedSecret(user.metadata.namespace, connectionSecretName(user), 'connectionString.standard');
  const deadline = clock.now() + CONFIRM_WITHIN;
  while (!(await secrets.get(path))?.reveal().includes(`:${encodeUserInfo(password.reveal())}@`)) {
    if (clock.now() >= deadline) return false;
    await new Promise<void>((resolve) => clock.at(clock.now() + POLL, resolve));
  }
  return true;
}
