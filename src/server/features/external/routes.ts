import { type DiscoveryRequest, discoveryRequest } from '../../../api/external.ts';
import { BelayError } from '../../../base/error.ts';
import { isDnsLabel } from '../../../model/index.ts';
import type { ApiDeps } from '../../deps.ts';
import { jsonBody, type Route } from '../../http/route.ts';

/** The control plane connects to addresses that the caller names, so a role in one namespace is not enough. */
export const discoveryRoute = (deps: ApiDeps): Route => ({
  method: 'POST',
  path: '/api/v1/namespaces/{ns}/discoveries',
  id: 'discoverReplicaSet',
  tag: 'MongoDB',
  summary: 'Inspect an external replica set',
  role: 'operator',
  scope: 'cluster',
  body: jsonBody(discoveryRequest),
  answers: { 200: { description: 'replicaSet, document, findings, and the names of the stored secrets' } },
  handle: async (call) => {
    if (!isDnsLabel(call.param('ns')))
      throw new BelayError('Malformed', 'the namespace is not a valid name', { retry: 'never' });
    const { discover } = await import('./discovery.ts');
    return discover(deps, call.param('ns'), call.body as DiscoveryRequest);
  },
});
