import { EXTERNAL } from '../../../api/external.ts';
import { malformed } from '../../../base/error.ts';
import { isDnsLabel } from '../../../model/index.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Call, type Endpoint, implement } from '../../http/route.ts';

function namespaceOf(call: Call): string {
  if (!isDnsLabel(call.param('ns'))) throw malformed('the namespace is not a valid name');
  return call.param('ns');
}

export const externalRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(EXTERNAL, {
    discoverReplicaSet: async (call) => {
      const { discover } = await import('./discovery.ts');
      return discover(deps, namespaceOf(call), call.body);
    },
    inspectSource: async (call) => {
      const { inspect } = await import('./migration/inspection.ts');
      return inspect(deps, namespaceOf(call), call.body);
    },
  });
