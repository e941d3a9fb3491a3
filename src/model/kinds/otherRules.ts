import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import { isLoopback } from '../schema/network.ts';
import { booleanAt, isMap, type Loose, listAt, mapAt, numberAt, textAt } from '../schema/paths.ts';
import { inFlightProblem } from './maintenance.ts';

type Found = { problems: Problem[]; warnings: Problem[] };

/** Rules about several fields of a MaintenanceTask. */
export function taskRules(document: Loose): Found {
  const found: Found = { problems: [], warnings: [] };
  const groups = listAt(document, 'spec', 'groups');
  const sizes = groups.map((group) => listAt(group, 'actions').length);
  const cap = inFlightProblem(numberAt(document, 'spec', 'maxInFlight') ?? 0, sizes);
  // The original does not look at it for a group.
  if (cap !== null && booleanAt(document, 'spec', 'compat') !== true)
    found.problems.push({ path: 'spec.maxInFlight', message: cap });
  for (const [g, group] of groups.entries()) {
    for (const [a, action] of listAt(group, 'actions').entries()) {
      const scope = mapAt(action, 'scope');
      const path = `spec.groups[${g}].actions[${a}].scope`;
      if (scope['address'] !== undefined && scope['host'] === undefined)
        found.problems.push({
          path: `${path}.address`,
          message: 'applies only together with host; remove it',
        });
      const named = ['host', 'node', 'disk'].filter((key) => scope[key] !== undefined);
      if (isMap(action) && named.length !== 1) {
        found.problems.push({ path, message: 'must specify exactly one of host, node, disk' });
      }
      found.warnings.push(...unusedDiskFields(mapAt(scope, 'disk'), `${path}.disk`));
      const type = textAt(action, 'type') ?? 'lock';
      if (type !== 'lock' && named.length === 1 && named[0] !== 'node') {
        found.problems.push({ path, message: `${type} applies only to a node` });
      }
    }
  }
  return found;
}

const unusedDiskFields = (disk: Loose, path: string): readonly Problem[] =>
  (disk['path'] === undefined ? ['host'] : ['node', 'id'])
    .filter((field) => disk[field] !== undefined)
    .map((field) => ({
      path: `${path}.${field}`,
      message: 'has no effect: specify a disk by node and id, or by host and path',
    }));

/** Linux gives these to connections unless `net.ipv4.ip_local_port_range` says otherwise. */
const OUTGOING = { first: 32_768, last: 60_999 };

/** Rules about several fields of a Host. */
export function hostRules(document: Loose): Found {
  const found: Found = { problems: [], warnings: [] };
  const address = textAt(document, 'spec', 'address');
  if (address !== undefined && isLoopback(address)) {
    const message = `${address} is reachable only from this machine, so all members of a replica set must run on it`;
    found.warnings.push({ path: 'spec.address', message });
  }
  const port = numberAt(document, 'spec', 'firstPort') ?? 0;
  if (port >= OUTGOING.first && port <= OUTGOING.last) {
    const message = `is in the ephemeral port range (${OUTGOING.first} to ${OUTGOING.last}), so an outgoing connection may be using the port when a member starts`;
    found.warnings.push({ path: 'spec.firstPort', message });
  }
  return found;
}

/** A spec that may not change once it was created: these kinds are requests, and a changed request is a new one. */
export function fixedSpec(before: Loose, after: Loose): Found {
  if (equalValues(before['spec'], after['spec'])) return { problems: [], warnings: [] };
  const message = 'cannot be changed once created; create another object';
  return { problems: [{ path: 'spec', message }], warnings: [] };
}

/** A user moves neither to another database server nor into another object. */
export function userChanges(before: Loose, after: Loose): Found {
  const ref = (document: Loose): string => {
    const at = mapAt(document, 'spec', 'mongodbResourceRef');
    return `${textAt(at, 'namespace') ?? textAt(document, 'metadata', 'namespace') ?? ''}/${textAt(at, 'name') ?? ''}`;
  };
  if (ref(before) === ref(after)) return { problems: [], warnings: [] };
  const message = 'cannot be changed once created; create another MongoDBUser';
  return { problems: [{ path: 'spec.mongodbResourceRef', message }], warnings: [] };
}
