/** Compares what a database requests with the sites, disks and memory of its hosts. */

import { formatBytes } from '../../base/units.ts';
import { sharedHosts } from '../../channel/dedicatedHosts.ts';
import type { StoredObject } from '../../engine/store.ts';
import type { MongoDBSpec, Warning } from '../../model/index.ts';
import { inherited, shardSections } from '../../model/kinds/shards.ts';
import { groupsOf } from '../../mongodb/plan/core/topology.ts';
import { type HostLoad, MEMORY_PATH, memoryWarnings } from '../../mongodb/plan/status/memory.ts';
import { knownStatus } from '../../mongodb/plan/status/status.ts';
import type { MemberRole } from '../../protocol/goalConfig.ts';
import type { ApiDeps } from '../deps.ts';
import { matchesSelector } from './hostSelector.ts';
import { desiredOfNew } from './scene.ts';
import { emptySiteWarnings } from './siteHosts.ts';

/** The spec path and status name of each role. */
const PLACES: Readonly<Partial<Record<MemberRole, readonly [string, string]>>> = {
  replicaSet: ['spec.storage.size', 'replica'],
  shardServer: ['spec.shard.storage.size', 'shard'],
  configServer: ['spec.configSrv.storage.size', 'config'],
};

type Deps = Pick<ApiDeps, 'agents' | 'informer'>;

/** Warns about the hosts' sites, disks and memory. These warnings are transient, and not stored. */
export const capacityWarnings = (
  deps: Deps,
  spec: MongoDBSpec,
  current: StoredObject | null,
): readonly Warning[] =>
  spec.platform === 'hosts'
    ? [emptySiteWarnings, diskWarnings, hostMemoryWarnings].flatMap((check) => check(deps, spec, current))
    : [];

/** Warns if a size exceeds the disk of a member's host, or of every eligible host. */
function diskWarnings(
  { agents, informer }: Deps,
  spec: MongoDBSpec,
  current: StoredObject | null,
): readonly Warning[] {
  const desired = desiredOfNew(spec, current?.metadata);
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

/** Assumes that existing members stay, and that new ones are spread evenly over the eligible hosts. */
function hostMemoryWarnings(
  { agents, informer }: Deps,
  spec: MongoDBSpec,
  current: StoredObject | null,
): readonly Warning[] {
  const desired = desiredOfNew(spec, current?.metadata);
  const hosts = sharedHosts(agents).map(({ facts: { name, memoryBytes, sizedPort } }) => ({
    name,
    memoryBytes,
    sizedPort,
    members: [] as HostLoad['members'][number][],
  }));
  const eligible = hosts
    .filter(({ name }) => (desired.hosts?.includes(name) ?? true) && matchesSelector(informer, spec, name))
    .sort((a, b) => a.memoryBytes - b.memoryBytes);
  const emptiest = () => eligible.toSorted((a, b) => a.members.length - b.members.length)[0];
  const members = knownStatus(current?.status)?.members ?? [];
  for (const group of groupsOf(desired)) {
    const existing = members.filter(({ role, replicaSet }) =>
      group.role === 'router' ? role === 'router' : replicaSet === group.name,
    );
    for (const index of group.component.members.keys())
      (hosts.find(({ name }) => name === existing[index]?.hostName) ?? emptiest())?.members.push({
        ...group,
        port: existing[index]?.port,
      });
  }
  return memoryWarnings(desired, hosts).map((message) => ({ path: MEMORY_PATH, message }));
}
