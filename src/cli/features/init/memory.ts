import type { ApiObject } from '../../../api/objects.ts';
import { usage } from '../../../base/error.ts';
import { type Bytes, formatCount, GIB } from '../../../base/units.ts';
import { isDedicatedHost } from '../../../channel/dedicatedHosts.ts';
import { parseBytes } from '../../../model/index.ts';
import { textAt } from '../../../model/schema/paths.ts';
import { memorySize, USABLE_SHARE } from '../../../mongodb/plan/status/memory.ts';

const SECTIONS = { replica: '', shard: 'shard', config: 'configSrv', router: 'mongos' };
/** A drill's default. On a small host, it gets a third. */
const DRILL_MEMORY: Bytes = 2 * GIB;

/** Placement ignores memory, so the size must fit every host, beside its members and a drill. */
export function memoryFor(
  hosts: readonly ApiObject<'Host'>[],
  databases: readonly ApiObject<'MongoDB'>[],
): string {
  const taken = new Map<string | undefined, Bytes>();
  for (const { spec, status } of databases)
    for (const { hostName, role = 'replica' } of status?.members ?? []) {
      const size = parseBytes(
        textAt(spec, SECTIONS[role], 'resources', 'memory') ?? spec.resources.memory ?? '512Mi',
      );
      taken.set(hostName, (taken.get(hostName) ?? 0) + (size.ok ? size.value : 0));
    }
  const free = hosts
    .filter(
      ({ metadata, spec, status }) =>
        status?.connected && !spec.unschedulable && !spec.lost && !isDedicatedHost(metadata.name),
    )
    .map(({ metadata, status }) => {
      const usable = USABLE_SHARE * (status?.memoryBytes ?? 0);
      return usable - Math.min(DRILL_MEMORY, usable / 3) - (taken.get(metadata.name) ?? 0);
    });
  if (free.length < 3)
    throw usage(
      `the database needs three hosts, and can use ${formatCount(free.length, 'host')}`,
      'add hosts with belay host token --setup, or pass --memory to write the file first',
    );
  const size = memorySize(Math.min(...free));
  if (size !== null) return size;
  throw usage('a host has less than 512Mi of memory left for another member', 'choose a size with --memory');
}
