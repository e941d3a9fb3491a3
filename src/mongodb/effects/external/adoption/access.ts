/** The credentials with which an agent connects to a replica set under adoption. */
import { err, ok, type Result } from '../../../../base/result.ts';
import { Secret } from '../../../../base/secret.ts';
import type { Millis } from '../../../../base/units.ts';
import { parseKeyfile } from '../../../../model/keyfile.ts';
import type { ExternalAccess } from '../../../../protocol/external.ts';
import type { Desired, State } from '../../../plan/index.ts';
import { readChains } from '../../changes/tls/sources.ts';
import type { Credentials } from '../../core/credentials.ts';
import { namedSecret } from '../../core/names.ts';

interface Subject {
  readonly desired: Desired;
  readonly state: State;
  readonly credentials: Credentials;
}

/** Reads a stored secret by its full name. */
export type ReadNamed = (name: string) => Promise<Secret<string> | null>;

export async function readKeyfile(desired: Desired, read: ReadNamed): Promise<Secret<string> | null> {
  const ref = desired.adoption?.keyFileSecretRef;
  return ref === undefined ? null : read(namedSecret(desired.namespace, ref.name, ref.key));
}

/** The error says which Secret is wrong. */
export async function externalAccess(
  subject: Subject,
  read: ReadNamed,
  now: Millis,
): Promise<Result<ExternalAccess, string>> {
  const { desired, state } = subject;
  const key = await readKey(subject, read);
  if (!key.ok) return key;
  const login = { user: '__system', db: 'local', password: key.value };
  const chains = await readChains(
    (name, field) => read(namedSecret(desired.namespace, name, field)),
    desired,
    state.members,
    now,
  );
  const chain = (chains.find((one) => one.chain.ok) ?? chains[0])?.chain;
  if (chain === undefined) return ok({ login });
  if (!chain.ok) return err(chain.error.message);
  return ok({ login, tls: { caPem: chain.value.trusted.join(''), clientPem: chain.value.pem } });
}

/** The Secret comes first, so that a user can correct it at any time. */
async function readKey(
  { desired, state, credentials }: Subject,
  read: ReadNamed,
): Promise<Result<Secret<string>, string>> {
  const keyfile = await readKeyfile(desired, read);
  const { name, key } = desired.adoption?.keyFileSecretRef ?? {};
  if (keyfile === null)
    return state.credentialsReady
      ? ok(await credentials.importedKey(state.uid))
      : err(`Secret ${name} does not exist or has no key ${key}`);
  const keys = parseKeyfile(keyfile.reveal());
  return keys.ok
    ? ok(new Secret(keys.value.at(-1) ?? keys.value[0]))
    : err(`${key} in Secret ${name} ${keys.error}`);
}
