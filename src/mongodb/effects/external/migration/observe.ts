/** The planner gets only a keyed fingerprint of the source's Secret. */

import { WATCH_KEYS } from '../../../../model/kinds/watch.ts';
import type { Desired, Observed } from '../../../plan/core/types.ts';
import type { UserSecrets } from '../../changes/users/userObjects.ts';
import { namedSecret } from '../../core/names.ts';

/** The stored names of the connection string, the CA and the client certificate. */
export const secretNames = ({ namespace, migration }: Desired): readonly string[] =>
  [WATCH_KEYS.uri, WATCH_KEYS.caPem, WATCH_KEYS.clientPem].map((key) =>
    namedSecret(namespace, migration?.secretRef.name ?? '', key),
  );

export async function observeMigration(
  secrets: UserSecrets,
  desired: Desired,
): Promise<Pick<Observed, 'migrationSecret'>> {
  if (desired.migration === undefined) return {};
  const fingerprints = await Promise.all(secretNames(desired).map((name) => secrets.fingerprint(name)));
  return { migrationSecret: fingerprints.join() };
}
