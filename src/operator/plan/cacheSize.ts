/** Passes the memory of the database container to its agent, which sizes the WiredTiger cache from it. */

import { DATABASE_CONTAINER } from '../../model/convert/podSpec.ts';
import { MEMORY_VARIABLE } from '../../model/mongodb/cacheSize.ts';
import { type Loose, listAt, textAt, valueAt } from '../../model/schema/paths.ts';
import { merge } from './merge.ts';

/** Takes the merged pod template. The kubelet fills in the value, so a pod that is not replaced yet keeps a cache that fits it. */
export function withCacheSize(template: Loose): Loose {
  const container = listAt(template, 'spec', 'containers').find(
    (item) => textAt(item, 'name') === DATABASE_CONTAINER,
  );
  // Without a limit, limits.memory would be the memory of the node.
  const bound = valueAt(container, ['resources', 'limits', 'memory']) === undefined ? 'requests' : 'limits';
  const valueFrom = { resourceFieldRef: { resource: `${bound}.memory`, divisor: '1' } };
  return merge(template, {
    spec: { containers: [{ name: DATABASE_CONTAINER, env: [{ name: MEMORY_VARIABLE, valueFrom }] }] },
  });
}
