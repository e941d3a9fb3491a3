/** Decides at admission whether a MongoDB moves to the current spec revision (see model/kinds/specRevision.ts). */

import { equalValues } from '../../base/equal.ts';
import { valueOr } from '../../base/result.ts';
import type { StoredObject } from '../../engine/store.ts';
import { type MongoDBSpec, parseBytes, type Warning } from '../../model/index.ts';
import { mongodbSpecSchema } from '../../model/kinds/mongodb.ts';
import {
  CURRENT_REVISION,
  DEFAULT_VOLUME_SIZE,
  hasCurrentRevision,
  REVISION_ANNOTATION,
} from '../../model/kinds/specRevision.ts';
import { groupsOf } from '../../mongodb/plan/core/topology.ts';
import { desiredOfNew } from './scene.ts';

interface Revised {
  readonly spec: MongoDBSpec;
  readonly annotations: Readonly<Record<string, string>>;
  readonly warnings: readonly Warning[];
}

const NOW_ENFORCED: Warning = {
  path: 'spec.security.authentication.modes',
  message:
    'is enforced from this change on: each member restarts once and then refuses mechanisms that are not listed',
  once: true,
};

/** The spec and annotations to store. Re-applying a document, pausing and suspending do not count as changes. */
export function revise(given: MongoDBSpec, current: StoredObject<'MongoDB'> | null): Revised {
  const annotations = { [REVISION_ANNOTATION]: CURRENT_REVISION };
  if (current === null) return { spec: given, annotations, warnings: [] };
  const stored = current.spec;
  const sized = withStoredSizes(given, stored);
  // Volumes that were created with the stored default cannot shrink to a smaller inherited size.
  const spec = bytes(given.storage.size) < bytes(DEFAULT_VOLUME_SIZE) ? sized : given;
  if (hasCurrentRevision(current.metadata)) return { spec, annotations, warnings: [] };
  if (equalValues(comparable(sized), comparable(stored)))
    return { spec: sized, annotations: {}, warnings: [] };
  // A restart that is not permitted would block the database, and reverting the change would not unblock it.
  return canRestart(spec)
    ? { spec, annotations, warnings: [NOW_ENFORCED] }
    : { spec, annotations: {}, warnings: [] };
}

/** Parsing fills in the defaults of fields that were added after the spec was stored. */
const comparable = (spec: MongoDBSpec): unknown => ({
  ...(mongodbSpecSchema.safeParse(spec).data ?? spec),
  suspend: false,
  paused: false,
});

const bytes = (size: string): number => valueOr(parseBytes(size), 0);

function withStoredSizes(given: MongoDBSpec, stored: MongoDBSpec): MongoDBSpec {
  if (given.type !== 'ShardedCluster' || stored.type !== 'ShardedCluster') return given;
  const component = (name: 'shard' | 'configSrv'): typeof given.shard =>
    given[name].storage.size === undefined && stored[name].storage.size === DEFAULT_VOLUME_SIZE
      ? { ...given[name], storage: { size: DEFAULT_VOLUME_SIZE, ...given[name].storage } }
      : given[name];
  return { ...given, shard: component('shard'), configSrv: component('configSrv') };
}

function canRestart(spec: MongoDBSpec): boolean {
  if (spec.maintenance.interruption === 'Allowed') return true;
  return groupsOf(desiredOfNew(spec)).every(
    ({ component }) => component.members.filter(({ priority }) => priority > 0).length > 1,
  );
}
