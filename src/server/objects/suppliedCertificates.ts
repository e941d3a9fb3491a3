/** Refuses an unusable supplied certificate when its Secret is applied, or when a database starts to use it. */

import { isDeepStrictEqual } from 'node:util';
import { belay } from '../../base/commandLine.ts';
import type { Problem } from '../../base/error.ts';
import { isKind, type ObjectKey, type StoredObject } from '../../engine/store.ts';
import { keptFields } from '../../model/convert/conversion.ts';
import { DEFAULT_NAMESPACE, type SecretDocument } from '../../model/index.ts';
import { mapAt, textAt } from '../../model/schema/paths.ts';
import { checkMemberIdentity, issuedProblem } from '../../mongodb/effects/changes/tls/memberIdentity.ts';
import { type ReadSecret, readChains } from '../../mongodb/effects/changes/tls/sources.ts';
import { isLeaving } from '../../mongodb/effects/changes/tls/supplied.ts';
import { NAMED_SECRETS, namedSecret } from '../../mongodb/effects/core/names.ts';
import type { Desired } from '../../mongodb/plan/core/types.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import type { ApiDeps } from '../deps.ts';
import { type Admitted, type AdmittedObject, keyOf } from './admission.ts';
import { desiredOfNew, stateOf } from './scene.ts';

type Deps = Pick<ApiDeps, 'store' | 'secrets' | 'clock'>;

const PREFIX = 'spec.security.tls.certsSecretPrefix';

/** Whether a document starts to use a certificate prefix for which no Secret exists. */
export async function lacksCertificates(
  { secrets }: Deps,
  document: unknown,
  current: StoredObject | null,
): Promise<boolean> {
  const security = mapAt(document, 'spec', 'security');
  const prefix = textAt(security, 'certsSecretPrefix') ?? textAt(security, 'tls', 'certsSecretPrefix');
  const key = keyOf(document, DEFAULT_NAMESPACE);
  const used = isKind(current, 'MongoDB') && current.spec.security.tls.certsSecretPrefix !== undefined;
  if (!prefix || key === null || used) return false;
  const names = await secrets.list(`${NAMED_SECRETS}${key.namespace}/${prefix}-${key.name}-`);
  return !names.some((name) => name.endsWith('-cert/tls.crt'));
}

/** For a database that requires its Secrets. */
export function missingCertificateWarnings({ key, object }: AdmittedObject): readonly Problem[] {
  if (object.kind !== 'MongoDB') return [];
  const prefix = object.spec.security.tls.certsSecretPrefix;
  if (prefix === undefined || object.spec.platform === 'kubernetes') return [];
  const message = `Secret ${prefix}-${key.name}-cert does not exist yet, and the database waits for it; apply the Secret, or remove this field so that Belay issues the certificates`;
  return [{ path: PREFIX, message }];
}

/** For a Secret that arrives after its database has begun to use Belay's certificates. */
export async function unusedCertificateWarnings(
  { store }: Deps,
  secret: SecretDocument,
): Promise<readonly Problem[]> {
  const warnings: Problem[] = [];
  for (const key of possibleDatabases(secret)) {
    const database = await store.get(key);
    const prefix = textAt(keptFields(database?.metadata.annotations ?? {}), 'security.certsSecretPrefix');
    if (prefix && secret.name.startsWith(`${prefix}-${key.name}-`))
      warnings.push({
        path: 'metadata.name',
        message: `${key.name} does not use this Secret, because it was created without it; to use it, set spec.security.tls.certsSecretPrefix: ${prefix} with ${belay(key.namespace, 'edit', 'mongodb', key.name)}`,
      });
  }
  return warnings;
}

export async function certificateProblems(
  deps: Deps,
  admitted: Admitted,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  if (admitted.kind === 'secret') return secretProblems(deps, admitted.secret);
  if (admitted.kind !== 'object' || admitted.object.kind !== 'MongoDB') return [];
  const { spec } = admitted.object;
  // On Kubernetes the certificates arrive from the pods, after the spec.
  if (spec.platform === 'kubernetes') return [];
  if (spec.security.tls.certsSecretPrefix === undefined)
    return isKind(current, 'MongoDB') && spec.security.tls.mode !== 'disabled'
      ? returnProblems(deps, current)
      : [];
  const desired = current === null ? desiredOfNew(spec, admitted.key) : desiredFrom({ ...current, spec });
  const before = isKind(current, 'MongoDB') ? desiredFrom(current) : undefined;
  const sameSecrets = before && isDeepStrictEqual(before.suppliedCertificates, desired.suppliedCertificates);
  if (sameSecrets && (before.internalCluster === 'X509') === (desired.internalCluster === 'X509')) return [];
  const path = sameSecrets ? 'spec.security.authentication.internalCluster' : PREFIX;
  return (await causes(deps, desired)).map((message) => ({ path, message }));
}

/** For a database that stops using supplied certificates. */
async function returnProblems(deps: Deps, current: StoredObject<'MongoDB'>): Promise<readonly Problem[]> {
  if (current.spec.security.tls.certsSecretPrefix === undefined) return [];
  const message = await issuedProblem(
    deps.secrets,
    await stateOf(deps, desiredFrom(current)),
    deps.clock.now(),
  );
  return message === null ? [] : [{ path: PREFIX, message }];
}

async function secretProblems(deps: Deps, secret: SecretDocument): Promise<readonly Problem[]> {
  const messages: string[] = [];
  for (const key of possibleDatabases(secret)) {
    const database = await deps.store.get(key);
    if (database !== null) messages.push(...(await causes(deps, desiredFrom(database), secret)));
  }
  return messages.map((message) => ({ path: 'data', message }));
}

/** The name is PREFIX-DATABASE[-GROUP][-INDEX]-cert, and the prefix and the database may contain dashes. */
function possibleDatabases({ namespace, name }: SecretDocument): readonly ObjectKey<'MongoDB'>[] {
  const words = name.split('-');
  if (words.pop() !== 'cert') return [];
  const names = words.flatMap((_, i) =>
    [0, 1, 2, 3].map((suffix) => words.slice(i + 1, words.length - suffix).join('-')),
  );
  return [...new Set(names)]
    .filter(Boolean)
    .map((database) => ({ kind: 'MongoDB', namespace, name: database }));
}

/** A Secret that is missing, or does not match the applied one, is no error, because it may be applied next. */
async function causes(deps: Deps, desired: Desired, applied?: SecretDocument): Promise<readonly string[]> {
  const { secrets, clock } = deps;
  const state = await stateOf(deps, desired);
  const read: ReadSecret = async (name, key) =>
    name === applied?.name
      ? (applied.values[key] ?? null)
      : secrets.get(namedSecret(desired.namespace, name, key));
  const members = state.members.filter((member) => !isLeaving(state, member));
  const chains = await readChains(read, desired, members, clock.now());
  const messages = (await checkMemberIdentity(secrets, { desired, state }, chains, clock.now()))
    .filter(({ secret }) => applied === undefined || secret === applied.name)
    .flatMap(({ chain }) =>
      chain.ok || chain.error.reason === 'SecretMissing' || (applied && chain.error.mismatch)
        ? []
        : [chain.error.message],
    );
  return [...new Set(messages)];
}
