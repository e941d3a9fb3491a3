/** The credentials with which an agent connects to a replica set under adoption. */
import { err, ok, type Result } from '../../../../base/result.ts';
import { Secret } from '../../../../base/secret.ts';
import type { Millis } from '../../../../base/units.ts';
import { podHostName } from '../../../../channel/dedicatedHosts.ts';
import { parseKeyfile } from '../../../../model/mongodb/keyfile.ts';
import type { ExternalAccess } from '../../../../protocol/external.ts';
import type { Configured } from '../../../plan/core/cluster.ts';
import type { Desired, MemberState } from '../../../plan/core/types.ts';
import type { ObservedAdoption } from '../../../plan/external/adoption/types.ts';
import type { Chain } from '../../changes/tls/chain.ts';
import { type PodFiles, readPodChains, usesPodFiles } from '../../changes/tls/podFiles.ts';
import { readChains } from '../../changes/tls/sources.ts';
import type { Credentials } from '../../core/credentials.ts';
import { namedSecret } from '../../core/names.ts';

interface Subject extends Configured {
  readonly credentials: Credentials;
  readonly agents: PodFiles;
}

/** Reads a stored secret by its full name. */
export type ReadNamed = (name: string) => Promise<Secret<string> | null>;

export async function readKeyfile(desired: Desired, read: ReadNamed): Promise<Secret<string> | null> {
  const ref = desired.adoption?.keyFileSecretRef;
  return ref === undefined ? null : read(namedSecret(desired.namespace, ref.name, ref.key));
}

type Failure = NonNullable<ObservedAdoption['failure']>;

/** The Host of a member's pod, also before the member has been placed. */
export const podOf = ({ kubernetes }: Desired, { process }: MemberState): string =>
  podHostName(kubernetes?.project ?? '', process?.hostname ?? '');

/** The error says which Secret is wrong. */
export async function externalAccess(
  subject: Subject,
  read: ReadNamed,
  now: Millis,
): Promise<Result<ExternalAccess, Failure>> {
  const found = await readCertificate(subject, read, now);
  if (found?.ok === false) return found;
  const clientPem = found && (found.value.cluster ?? found.value).pem;
  const tls = found && clientPem && { tls: { caPem: found.value.trusted.join(''), clientPem } };
  const standalone = subject.desired.adoption?.standalone;
  if (standalone !== undefined) {
    const {
      username: user,
      db,
      passwordSecretKeyRef: { name, key },
    } = standalone;
    const password = await read(namedSecret(subject.desired.namespace, name, key));
    return password === null
      ? err({ cause: 'secret', message: `Secret ${name} does not exist or has no key ${key}` })
      : ok({ login: { user, db, password }, ...tls });
  }
  if (subject.desired.adoption?.keyFileSecretRef === undefined) {
    const message =
      'X.509 needs certificates from the CA of the members: set spec.security.tls.certsSecretPrefix';
    return clientPem === undefined
      ? err({ cause: 'secret', message })
      : ok({ login: { user: '__system', db: '$external', password: clientPem }, ...tls });
  }
  const key = await readKey(subject, read);
  if (!key.ok) return err({ cause: 'keyfile', message: key.error });
  return ok({ login: { user: '__system', db: 'local', password: key.value }, ...tls });
}

/** Reads the certificate of any one new member. Undefined unless the user supplies the certificates. */
async function readCertificate(
  { desired, state, agents }: Subject,
  read: ReadNamed,
  now: Millis,
): Promise<Result<Chain, Failure> | undefined> {
  if (usesPodFiles(desired)) {
    let failure: Failure = {
      cause: 'agent',
      message: 'no pod is connected that could inspect the replica set',
    };
    for (const member of state.members.map((one) => ({ ...one, host: podOf(desired, one) }))) {
      if (!agents.host(member.host)?.connected) continue;
      const chain = (await readPodChains(agents, desired, [member], now))[0]?.chain;
      if (chain?.ok) return chain;
      // A file that the kubelet has yet to mount is only waited for.
      if (chain)
        failure = {
          cause: chain.error.reason === 'SecretMissing' ? 'agent' : 'secret',
          message: chain.error.message,
        };
    }
    return err(failure);
  }
  const chains = await readChains(
    (name, field) => read(namedSecret(desired.namespace, name, field)),
    desired,
    state.members,
    now,
  );
  const chain = (chains.find((one) => one.chain.ok) ?? chains[0])?.chain;
  return chain?.ok === false ? err({ cause: 'secret', message: chain.error.message }) : chain;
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
