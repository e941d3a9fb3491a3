/** Compares the sites that a database lists with those of the hosts. */

import { formatList } from '../../base/units.ts';
import { isDedicatedHost } from '../../channel/dedicatedHosts.ts';
import type { StoredObject } from '../../engine/store.ts';
import type { MongoDBSpec, Warning } from '../../model/index.ts';
import { siteOf } from '../../model/kinds/sites.ts';
import type { ApiDeps } from '../deps.ts';

export const siteOfHost = ({ metadata, spec }: StoredObject<'Host'>): string | undefined =>
  siteOf({ labels: metadata.labels, failureDomains: spec.failureDomains });

/** Warns about each site without a host. The document is still accepted, because the hosts may join later. */
export function emptySiteWarnings(
  { informer }: Pick<ApiDeps, 'informer'>,
  spec: MongoDBSpec,
): readonly Warning[] {
  if (spec.type === 'Standalone' || spec.sites === undefined) return [];
  const hosts = informer.all('Host').filter(({ metadata }) => !isDedicatedHost(metadata.name));
  const known = [...new Set(hosts.flatMap((host) => siteOfHost(host) ?? []))].sort();
  const others = known.length === 0 ? 'no host names a site' : `the hosts are in ${formatList(known)}`;
  return spec.sites.flatMap(({ name }, index) =>
    known.includes(name)
      ? []
      : {
          path: `spec.sites[${index}].name`,
          message: `no host is in the site ${name}, so its members cannot be created; ${others}. Correct the name, or set spec.failureDomains.site of a Host`,
        },
  );
}
