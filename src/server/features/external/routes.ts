import { EXTERNAL } from '../../../api/external.ts';
import { malformed } from '../../../base/error.ts';
import { isDnsLabel } from '../../../model/index.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement } from '../../http/route.ts';

export const externalRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(EXTERNAL, {
    discoverReplicaSet: async (call) => {
      if (!isDnsLabel(call.param('ns'))) throw malformed('the namespace is not a valid name');
      const { discover } = await import('./discovery.ts');
      return discover(deps, call.param('ns'), call.body);
    },
  });
