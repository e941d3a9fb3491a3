/** Keeps the control plane's names out of member certificates that the control-plane CA signs. */

import { belay } from '../../base/commandLine.ts';
import type { Problem } from '../../base/error.ts';
import type { StoredObject } from '../../engine/store.ts';
import { horizonHost } from '../../model/kinds/horizons.ts';
import { listAt, mapAt } from '../../model/schema/paths.ts';
import type { ApiDeps } from '../deps.ts';

const domainsOf = (document: unknown): readonly string[] =>
  listAt(document, 'spec', 'security', 'tls', 'additionalCertificateDomains').map((domain) =>
    typeof domain === 'string' ? domain.toLowerCase() : '',
  );

const horizonHostsOf = (document: unknown): readonly string[] =>
  listAt(document, 'spec', 'connectivity', 'replicaSetHorizons')
    .flatMap((entry) => Object.values(mapAt(entry)))
    .map((address) => (typeof address === 'string' ? horizonHost(address) : ''));

/** Checks only the domains that a change adds, so a stored document can always be applied again. */
export async function reservedDomainProblems(
  deps: Pick<ApiDeps, 'reservedNames'>,
  document: unknown,
  current: StoredObject | null,
): Promise<readonly Problem[]> {
  if (current?.kind !== 'MongoDB') return [];
  const { uid, namespace, name } = current.metadata;
  const stored = new Set([...domainsOf(current), ...horizonHostsOf(current)]);
  const added = [...domainsOf(document), ...horizonHostsOf(document)].filter((domain) => !stored.has(domain));
  if (added.length === 0) return [];
  // A member's certificate has each domain itself and MEMBER.DOMAIN.
  const covered = (await deps.reservedNames(uid)).find((reserved) => {
    const host = reserved.toLowerCase();
    const parent = host.slice(host.indexOf('.') + 1);
    return [host, `*.${parent}`, ...(host.startsWith(`${name}-`) ? [parent] : [])].some((domain) =>
      added.includes(domain),
    );
  });
  if (covered === undefined) return [];
  return [
    {
      path: horizonHostsOf(document).includes(covered.toLowerCase())
        ? 'spec.connectivity.replicaSetHorizons'
        : 'spec.security.tls.additionalCertificateDomains',
      message: `covers ${covered}, a name of the control plane, whose CA this database shares; first give the database its own CA: ${belay(namespace, 'rotate', 'ca', name)}`,
    },
  ];
}
