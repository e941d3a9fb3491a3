/** Discovery for the operator, before it creates the pods of a database with `spec.adoption`. */

import { type DiscoveryReport, discoveryRequest } from '../../api/external.ts';
import { warning } from '../../mongodb/plan/external/discovery/types.ts';
import { parse } from '../features/projects/errors.ts';
import type { ProjectRoute } from './route.ts';

export const DISCOVERY_ROUTE: ProjectRoute = {
  method: 'POST',
  path: '/belay/discoveries',
  action: 'discoverReplicaSet',
  polled: true,
  handle: async ({ deps, project, key, body, audit }): Promise<DiscoveryReport> => {
    const request = parse(discoveryRequest, body);
    audit.changed = false;
    // The control plane also reaches the servers of other namespaces. The pods make the essential checks themselves.
    if (key.namespaces !== null) {
      const finding = warning(
        'NotDiscovered',
        `the settings of the replica set were not read, because API key ${key.publicKey} is limited to namespaces`,
        'ask an administrator for the resource that belay adopt prints with --kubernetes',
      );
      return { replicaSet: null, document: null, findings: [finding], secrets: [] };
    }
    const { discover } = await import('../features/external/discovery.ts');
    return discover(deps, project.namespace, { ...request, watch: false, kubernetes: true });
  },
};
