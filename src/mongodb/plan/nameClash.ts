/**
 * The components of a sharded cluster have derived names: `events-cfg`, `events-s0`, `events-mongos`. Another database
 * with such a name would need the same service names and block, so admission rejects the later one.
 */
import { MAX_SHARDS } from '../../model/index.ts';
import { type Loose, numberAt, textAt } from '../../model/paths.ts';

/** The spec may be invalid. Only databases in the same namespace are compared. */
export interface NamedSpec {
  readonly name: string;
  readonly spec: Loose;
}

/** Matches a component name and captures the cluster name. */
const GROUP = /^(.+)-(?:cfg|mongos|s(?:0|[1-9]\d*))$/;

const isSharded = (spec: Loose): boolean => textAt(spec, 'type') === 'ShardedCluster';

/** The sharded cluster that would have a component with this name, or null. */
export const clusterOfGroup = (name: string): string | null => GROUP.exec(name)?.[1] ?? null;

/** Empty unless the cluster is sharded. */
export function groupNames({ name, spec }: NamedSpec): readonly string[] {
  if (!isSharded(spec)) return [];
  const count = numberAt(spec, 'shardCount') ?? 0;
  const shards = Number.isInteger(count) && count >= 0 && count <= MAX_SHARDS ? count : 0;
  return [`${name}-cfg`, ...Array.from({ length: shards }, (_, i) => `${name}-s${i}`), `${name}-mongos`];
}

/** Describes the conflict with the existing database `there`; null if there is none. */
export function nameClash(one: NamedSpec, there: NamedSpec): string | null {
  if (isSharded(there.spec) && clusterOfGroup(one.name) === there.name)
    return `${one.name} is already used by a component of sharded cluster ${there.name}; choose another name`;
  if (groupNames(one).includes(there.name))
    return `a component of this sharded cluster would have the same name as MongoDB ${there.name}; choose another name`;
  return null;
}
