import { FLEET, FLEET_FILTER, RELATED_KINDS } from '../../../api/fleet.ts';
import { namespacesWith } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement, parseQuery } from '../../http/route.ts';
import { presentObject } from '../../objects/present.ts';
import { FleetIndex } from './fleetIndex.ts';

export function fleetRoutes(deps: ApiDeps): readonly Endpoint[] {
  let index: FleetIndex | undefined;
  // Built on first use, so that it costs nothing where the console is not used.
  const fleet = (): FleetIndex => {
    index ??= new FleetIndex(deps.informer);
    return index;
  };
  return implement(FLEET, {
    listFleet: (call) =>
      fleet().page(
        { ...parseQuery(FLEET_FILTER, call.request.query), limit: call.query('limit') },
        namespacesWith(call.identity, 'viewer'),
      ),
    listRelated: (call) => {
      const kind = call.query('kind');
      const visible = namespacesWith(call.identity, 'viewer');
      const objects = (kind === undefined ? RELATED_KINDS : [kind])
        .flatMap((each) => fleet().related(each, call.param('ns'), call.param('name')))
        .filter(({ metadata }) => visible?.includes(metadata.namespace) !== false);
      return { items: objects.slice(0, call.query('limit')).map(presentObject), total: objects.length };
    },
  });
}
