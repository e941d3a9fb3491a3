/** Inputs for the operator's pure functions. */
import type { MongoDB } from '../../src/model/index.ts';
import type { Loose } from '../../src/model/schema/paths.ts';
import { type Database, describeDatabase } from '../../src/operator/plan/database.ts';
import { merge } from '../../src/operator/plan/merge.ts';
import { type Kind, type KubeObject, RESOURCES } from '../../src/operator/plan/objects.ts';
import { check, describeProblem } from '../../src/operator/plan/validate.ts';

export const object = (kind: Kind, name: string, ...fields: readonly Loose[]): KubeObject =>
  merge(
    {
      apiVersion: RESOURCES[kind][0],
      kind,
      metadata: {
        name,
        namespace: 'shop',
        uid: `${kind}-${name}`,
        resourceVersion: '1',
        generation: 1,
        creationTimestamp: '2026-01-01T00:00:00Z',
      },
    },
    ...fields,
  );

const REPLICA_SET: Loose = {
  type: 'ReplicaSet',
  members: 3,
  version: '8.0.23',
  credentials: 'key',
  opsManager: { configMapRef: { name: 'project' } },
  security: { tls: { enabled: false }, authentication: { enabled: true, modes: ['SCRAM'] } },
};

export const SHARDED: Loose = {
  type: 'ShardedCluster',
  members: null,
  shardCount: 2,
  mongodsPerShardCount: 3,
  configServerCount: 3,
  mongosCount: 2,
};

export const resourceOf = (spec: Loose = {}): KubeObject =>
  object('MongoDB', 'db', { spec: REPLICA_SET }, { spec });

export function database(spec: Loose = {}, status: Loose = {}): Database {
  const resource = { ...resourceOf(spec), status };
  const checked = check(resource);
  if (checked.problems.length > 0) throw new Error(checked.problems.map(describeProblem).join('\n'));
  return describeDatabase(resource, (checked.object as MongoDB).spec, 'cluster.local');
}
