/** Compares requested volume sizes with host disks. */

import { formatBytes } from '../../base/units.ts';
import { sharedHosts } from '../../channel/dedicatedHosts.ts';
import type { StoredObject } from '../../engine/store.ts';
import type { MongoDBSpec, Warning } from '../../model/index.ts';
import { inherited, shardSections } from '../../model/kinds/shards.ts';
import { groupsOf } from '../../mongodb/plan/core/topology.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import { knownStatus } from '../../mongodb/plan/status/status.ts';
import type { MemberRole } from '../../protocol/goalConfig.ts';
import type { ApiDeps } from '../deps.ts';
import { matchesSelector } from './hostSelector.ts';

/** The spec path and status name of each role. */
const PLACES: Readonly<Partial<Record<MemberRole, readonly [string, string]>>> = {
  replicaSet: ['spec.storage.size', 'replica'],
  shardServer: ['spec.shard.storage.size', 'shard'],
  configServer: ['spec.configSrv.storage.size', 'config'],
};

/** Warns if a size exceeds the disk of a member's host, or of every eligible host. */
export function diskWarnings(
  { agents, informer }: Pick<ApiDeps, 'agents' | 'informer'>,
  spec: MongoDBSpec,
  current: StoredObject | null,
): readonly Warning[] {
  if (spec.platform !== 'hosts') return [];
  const metadata = { uid: '', namespace: '', name: '', generation: 0, deletionTimestamp: null };
  const desired = desiredFrom({ metadata, spec });
  const members = knownStatus(current?.status)?.members ?? [];
  const found = new Map<string, Warning>();
  for (const { name: set, role, shardIndex, component } of groupsOf(desired)) {
    const [shared, name] = PLACES[role] ?? [];
    const own = shardIndex === null ? [] : shardSections(spec, shardIndex).slice(0, 1);
    const path = inherited(own, 'storage', 'size')?.path ?? shared;
    const size = component.volumeBytes ?? 0;
    if (path === undefined || size === 0) continue;
    const carrying = members.flatMap((m) =>
      m.role === name && (path === shared || m.replicaSet === set) && m.hostName ? [m.hostName] : [],
    );
    const could = (host: string): boolean =>
      carrying.length > 0
        ? carrying.includes(host)
        : (desired.hosts ?? [host]).includes(host) && matchesSelector(informer, spec, host);
    const disks = sharedHosts(agents).filter((h) => could(h.facts.name) && h.facts.diskTotalBytes > 0);
    const small = disks.filter((h) => h.facts.diskTotalBytes < size);
    if (small.length === 0 || (carrying.length === 0 && small.length < disks.length)) continue;
    const who = small.map(({ facts }) => `${facts.name} (${formatBytes(facts.diskTotalBytes)})`).join(', ');
    found.set(path, { path, message: `${formatBytes(size)} exceeds the disk size of host ${who}` });
  }
  return [...found.values()];
}
