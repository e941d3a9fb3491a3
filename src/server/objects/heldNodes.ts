/** A locked node cannot move or leave its Topology: it would count as available during maintenance. */

import { belay } from '../../base/commandLine.ts';
import type { Problem } from '../../base/error.ts';
import { formatMoment } from '../../base/units.ts';
import { listAt, mapAt, numberAt, textAt } from '../../model/schema/paths.ts';
import type { ApiDeps } from '../deps.ts';

/** One error per locked node that the document moves or removes. */
export async function heldNodeProblems(
  { maintenance }: Pick<ApiDeps, 'maintenance'>,
  topology: string,
  document: unknown,
): Promise<readonly Problem[]> {
  const wanted = listAt(mapAt(document, 'spec'), 'nodes');
  const holders = await maintenance.topologyHolders(topology);
  return holders.flatMap(({ task, owner, until, nodes }) =>
    nodes.flatMap(({ id, host }): readonly Problem[] => {
      const place = wanted.findIndex((node) => numberAt(node, 'id') === id);
      if (place >= 0 && textAt(wanted[place], 'host') === host) return [];
      const path = place < 0 ? 'spec.nodes' : `spec.nodes[${place}].host`;
      const end = until === null ? '' : ` until ${formatMoment(until)}`;
      const held = `node ${id} on host ${host} is held by maintenance task ${task} (owner ${owner})${end}`;
      const message = `${held} and cannot move; wait, or release it: ${belay(null, 'maintenance', 'drop', task)}`;
      return [{ path, message }];
    }),
  );
}
