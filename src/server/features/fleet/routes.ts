import { FLEET, FLEET_FILTER, type FleetRow, RELATED_KINDS } from '../../../api/fleet.ts';
import { protectionOf } from '../../../model/display/protection.ts';
import { SHIPPED_CATALOG } from '../../../model/mongodb/advisories.ts';
import { namespacesWith } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement, parseQuery } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { presentObject } from '../../objects/present.ts';
import { DatabaseMetrics } from '../metrics/databases.ts';
import { advisoriesOf } from './advisories.ts';
import { FleetIndex } from './fleetIndex.ts';
import { usageOf } from './usage.ts';

export function fleetRoutes(deps: ApiDeps): readonly Endpoint[] {
  let index: FleetIndex | undefined;
  // Built on first use, so that it costs nothing where the console is not used.
  const fleet = (): FleetIndex => {
    index ??= new FleetIndex(deps.informer);
    return index;
  };
  const metrics = new DatabaseMetrics(deps);
  return implement(FLEET, {
    listFleet: (call) => {
      const page = fleet().page(
        { ...parseQuery(FLEET_FILTER, call.request.query), limit: call.query('limit') },
        namespacesWith(call.identity, 'viewer'),
      );
      return { ...page, items: page.items.map((row) => withCurrentEnd(deps, row)) };
    },
    // A request of its own, so that an agent that does not answer does not hold up the list.
    listFleetUsage: async (call) => {
      const visible = namespacesWith(call.identity, 'viewer');
      const databases = call.query('databases').flatMap((key) => {
        const [namespace = '', name = ''] = key.split('/');
        if (visible?.includes(namespace) === false) return [];
        return deps.informer.get({ kind: 'MongoDB', namespace, name }) ?? [];
      });
      const rows = await metrics.rows(databases);
      return {
        items: databases.map(({ metadata: { namespace, name } }, i) => ({
          namespace,
          name,
          ...usageOf(rows[i]?.members ?? []),
        })),
      };
    },
    listAdvisories: async (call) => {
      const database = await getObject(deps, call.key('MongoDB'));
      const catalog = deps.releases?.known.catalog ?? SHIPPED_CATALOG;
      return { items: advisoriesOf(database, catalog), catalogDate: catalog.date };
    },
    listRelated: (call) => {
      const kind = call.query('kind');
      const visible = namespacesWith(call.identity, 'viewer');
      const objects = (kind === undefined ? RELATED_KINDS : [kind])
        .flatMap((each) => fleet().related(each, call.param('ns'), call.param('name')))
        .filter(({ metadata }) => visible?.includes(metadata.namespace) !== false);
      return {
        items: objects.slice(0, call.query('limit')).map(deps.archiveEnds.current).map(presentObject),
        total: objects.length,
      };
    },
  });
}

function withCurrentEnd({ informer, archiveEnds }: ApiDeps, row: FleetRow): FleetRow {
  const database = archiveEnds.current(informer.get({ ...row, kind: 'MongoDB' }));
  return database?.status && archiveEnds.isExtended(database)
    ? { ...row, protection: protectionOf(database.status) }
    : row;
}
