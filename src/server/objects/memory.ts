/** Checks the memory that a document declares. */
import type { Problem } from '../../base/error.ts';
import { formatBytes, MIB } from '../../base/units.ts';
import { sharedHosts } from '../../channel/dedicatedHosts.ts';
import type { StoredObject } from '../../engine/store.ts';
import { type MongoDBSpec, parseBytes, type Warning } from '../../model/index.ts';
import { overrideSections } from '../../model/kinds/shards.ts';
import { type Loose, mapAt, textAt } from '../../model/schema/paths.ts';
import type { ComponentKey } from '../../mongodb/plan/core/topology.ts';
import { groupsOf } from '../../mongodb/plan/core/topology.ts';
import { desiredFrom } from '../../mongodb/plan/spec/desired.ts';
import { MEMORY_PATH, memoryWarnings } from '../../mongodb/plan/status/memory.ts';
import { knownStatus } from '../../mongodb/plan/status/status.ts';
import type { ApiDeps } from '../deps.ts';
import { matchesSelector } from './hostSelector.ts';

/** No server starts with less. */
const MINIMUM = 64 * MIB;
const SECTIONS = [
  'spec.resources',
  'spec.shard.resources',
  'spec.configSrv.resources',
  'spec.mongos.resources',
  'spec.backup.drill',
  'spec',
];

const memoryFields = (document: unknown): ReadonlyMap<string, string | undefined> =>
  new Map([
    ...SECTIONS.map((path) => [`${path}.memory`, textAt(document, ...path.split('.'), 'memory')] as const),
    ...overrideSections(mapAt(document, 'spec')).map(
      ({ path, value }) => [`${path}.resources.memory`, textAt(value, 'resources', 'memory')] as const,
    ),
  ]);

/** A stored value is not checked again, so that its object can still be changed. */
export function memoryProblems(document: Loose, current: StoredObject | null): readonly Problem[] {
  const stored = memoryFields(current);
  return [...memoryFields(document)].flatMap(([path, text]) => {
    if (text === undefined || text === stored.get(path)) return [];
    const size = parseBytes(text);
    if (!size.ok || size.value >= MINIMUM) return [];
    const number = Number.parseFloat(text) || 4;
    const example = `${number}${number < 512 ? 'Gi' : 'Mi'}`;
    return {
      path,
      message: `${text} means ${formatBytes(size.value)}, and the minimum is 64Mi; use a size such as ${example}`,
    };
  });
}

/** Assumes that existing members stay, and that new ones are spread evenly over the eligible hosts. */
export function hostMemoryWarnings(
  { agents, informer }: Pick<ApiDeps, 'agents' | 'informer'>,
  spec: MongoDBSpec,
  current: StoredObject | null,
): readonly Warning[] {
  if (spec.platform !== 'hosts') return [];
  const metadata = {
    uid: '',
    namespace: '',
    name: current?.metadata.name ?? '',
    generation: 0,
    deletionTimestamp: null,
  };
  const desired = desiredFrom({ metadata, spec });
  const hosts = sharedHosts(agents).map(({ facts: { name, memoryBytes } }) => ({
    name,
    memoryBytes,
    members: [] as ComponentKey[],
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
      (hosts.find(({ name }) => name === existing[index]?.hostName) ?? emptiest())?.members.push(group);
  }
  return memoryWarnings(desired, hosts).map((message) => ({ path: MEMORY_PATH, message }));
}
