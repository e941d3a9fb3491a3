/** Checks supplied certificates and names their files by content, so that a renewal changes the automation config. */
import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { horizonHost } from '../../model/kinds/horizons.ts';
import { type Database, type Group, horizonsOf, hostnameOf } from './database.ts';
import { range, type StringMap } from './objects.ts';

export const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 32);

/** The PEM texts that the pods mount. */
export interface Certificates {
  readonly ca: string;
  /** Certificate chain and key, by group name. */
  readonly byGroup: StringMap;
}

export function certificateSecret({ spec }: Database, group: Group): string {
  const prefix = spec.security?.certsSecretPrefix;
  return `${prefix ? `${prefix}-` : ''}${group.name}-cert`;
}

function requiredNames(database: Database, group: Group): readonly string[] {
  return range(group.size).flatMap((ordinal) => [
    hostnameOf(group, ordinal),
    ...database.model.security.tls.additionalCertificateDomains.map(
      (domain) => `${group.name}-${ordinal}.${domain.replace(/^\*\./, '')}`,
    ),
    ...Object.values(horizonsOf(database, ordinal) ?? {}).map(horizonHost),
  ]);
}

/** Why the Secret cannot be used, if it cannot. The control plane checks validity dates and the chain. */
export function certificateProblem(
  database: Database,
  group: Group,
  data: StringMap | undefined,
): string | undefined {
  const names = requiredNames(database, group);
  const problem = (detail: string): string =>
    `The secret object '${certificateSecret(database, group)}' does not contain all the valid certificates needed: ${detail}`;
  if (data === undefined)
    return problem(`it does not exist; create it with a certificate for ${names.join(', ')}`);
  try {
    const certificate = new X509Certificate(data['tls.crt'] ?? '');
    if (!certificate.checkPrivateKey(createPrivateKey(data['tls.key'] ?? '')))
      return problem('tls.key does not match tls.crt');
    const missing = names.filter((name) => certificate.checkHost(name) === undefined);
    return missing.length === 0
      ? undefined
      : problem(`the certificate lacks the host names ${missing.join(', ')}`);
  } catch {
    return problem('tls.crt must be a PEM certificate and tls.key its unencrypted PEM key');
  }
}

export function filesOf(certificates: Certificates | undefined, group: Group): StringMap {
  const texts = certificates === undefined ? [] : [certificates.ca, certificates.byGroup[group.name] ?? ''];
  return Object.fromEntries(texts.map((text) => [hashOf(text), text]));
}
