/** Finds name conflicts between a cluster's replica sets and stored databases. */
import type { Problem } from '../../base/error.ts';
import type { ObjectKey, Store } from '../../engine/store.ts';
import { MAX_SHARDS, type MongoDBSpec } from '../../model/index.ts';
import { clusterOfGroup, groupNames, type NamedSpec, nameClash } from '../../mongodb/plan/spec/nameClash.ts';

export interface PlacedSpec extends NamedSpec {
  readonly namespace: string;
}

/** Accepts an unvalidated document. */
export async function clashesWithStored(
  store: Pick<Store, 'get'>,
  one: PlacedSpec,
): Promise<readonly Problem[]> {
  const owner = clusterOfGroup(one.name);
  const names = [...(owner === null ? [] : [owner]), ...groupNames(one)];
  const found = await Promise.all(
    names.map(async (name) => {
      const there = await store.get({ kind: 'MongoDB', namespace: one.namespace, name });
      return there === null ? null : nameClash(one, { name, spec: there.spec });
    }),
  );
  return found.flatMap((message) => (message === null ? [] : [{ path: 'metadata.name', message }]));
}

/** Warns when another MongoDB has the name of a future shard, which limits the shard count. */
export async function shardNamesTaken(
  store: Pick<Store, 'get'>,
  { namespace, name }: ObjectKey,
  spec: MongoDBSpec,
): Promise<readonly Problem[]> {
  if (spec.type !== 'ShardedCluster') return [];
  for (let index = spec.shardCount; index < MAX_SHARDS; index++) {
    const shard = `${name}-s${index}`;
    if ((await store.get({ kind: 'MongoDB', namespace, name: shard })) === null) continue;
    const message = `MongoDB ${shard} has the name of shard ${index + 1}, which limits the shard count to ${index}`;
    return [{ path: 'spec.shardCount', message }];
  }
  return [];
}
