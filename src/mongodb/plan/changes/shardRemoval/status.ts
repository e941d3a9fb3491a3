/** The progress of a removal, and what applications and backups will notice. */
import { formatCount, formatList } from '../../../../base/units.ts';
import type { MongoDBStatus } from '../../../../model/index.ts';
import { awaitsArchive } from '../../core/activity/backup.ts';
import { isSurplus, leavingShards } from '../../core/activity/shardRemoval.ts';
import type { Cluster } from '../../core/cluster.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { ProblemDraft } from '../../core/problems.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';
import { failingMigrations, migrationProblem } from '../balancer/failingMigrations.ts';
import { hasDrainCommands, onlineMoves } from './moves.ts';
import { blockingMigrations, orphanText, windowText } from './obstacles.ts';
import { removalDecisions } from './planner.ts';

const shardsInRemoval = (cluster: Cluster): readonly string[] =>
  [
    ...new Set([...leavingShards(cluster).map(({ name }) => name), ...(cluster.state.drainingShards ?? [])]),
  ].sort();

export function shardRemovalStatus(cluster: PlannerInput): Pick<MongoDBStatus, 'shardRemoval'> {
  const shards = shardsInRemoval(cluster);
  const facts = cluster.observed.drain?.facts;
  if (shards.length === 0) return {};
  const [next] = removalDecisions(cluster);
  const archiving = shards.some((shard) => awaitsArchive(cluster.state, shard));
  const cleanup = `${archiving ? 'archiving the last oplog' : 'deleting the members'} of ${formatList(shards)}`;
  const message = next && 'detail' in next ? next.detail : cleanup;
  if (facts === undefined) return { shardRemoval: { shards, message } };
  const {
    chunks,
    chunkBytes,
    collectionCount: collections,
    databaseCount: databases,
    lastMigrationAt,
  } = facts;
  return {
    shardRemoval: {
      shards,
      message,
      remaining: { chunks, ...(chunkBytes !== undefined && { chunkBytes }), collections, databases },
      ...(lastMigrationAt !== undefined && { lastMigrationAt: new Date(lastMigrationAt).toISOString() }),
    },
  };
}

/** False if every drain is about to be cancelled. */
const removesShards = (cluster: Cluster): boolean =>
  leavingShards(cluster).some((set) => isSurplus(cluster.desired, set) || !hasDrainCommands(cluster.state));

function backupWarnings(cluster: Cluster): readonly string[] {
  const { desired, state, observed } = cluster;
  if (desired.backup === undefined || !removesShards(cluster)) return [];
  const facts = observed.drain?.facts;
  const end =
    facts && onlineMoves(state, facts).length > 0
      ? 'each move of a collection and at the removal'
      : 'the removal';
  const lastOplog = desired.backup.continuous
    ? 'the removal waits while the oplog archive is behind, and the members stay until their oplog is archived'
    : 'the range can end up to spec.backup.pitr.oplogSpan before the removal, with the last oplog that was saved';
  return [
    'backups continue while chunks drain, and wait while a collection or database moves; after the removal, earlier backups restore only as clones',
    ...(desired.backup.pitr
      ? [
          `the restorable range ends at ${end}; later writes are protected once the next base backup has finished, and the times in between cannot be restored`,
          lastOplog,
        ]
      : []),
  ];
}

const uncancelledWarnings = (cluster: Cluster): readonly string[] =>
  leavingShards(cluster)
    .filter((set) => !isSurplus(cluster.desired, set) && !hasDrainCommands(cluster.state))
    .map(
      ({ name }) =>
        `a drain cannot be cancelled before MongoDB 8.3, so ${name} is removed and then added as a new shard`,
    );

export function shardRemovalWarnings(input: PlannerInput): readonly string[] {
  const own = shardsInRemoval(input);
  const foreign = (workingRouter(input.all)?.database?.router?.shards ?? []).filter(
    ({ name, draining }) => draining && !own.includes(name),
  );
  return [
    ...uncancelledWarnings(input),
    ...backupWarnings(input),
    ...foreign.map(({ name }) => `MongoDB is draining ${name}, although spec.shardCount includes it`),
  ];
}

/** The failing migrations that do not already block a removal. */
export function migrationProblems(input: PlannerInput): readonly ProblemDraft[] {
  const blocking = blockingMigrations(input);
  return failingMigrations(input)
    .filter((migration) => !blocking.includes(migration))
    .map((migration) => migrationProblem(input, migration));
}

/** For `belay plan`. */
export function shardRemovalPlanWarnings(cluster: Cluster): readonly string[] {
  const facts = cluster.observed.drain?.facts;
  if (facts === undefined || !removesShards(cluster)) return [];
  const { chunks, balancerWindow, orphans, collectionCount } = facts;
  const online = onlineMoves(cluster.state, facts).length;
  return [
    ...uncancelledWarnings(cluster),
    chunks > 0 && balancerWindow && windowText(balancerWindow),
    orphans && orphanText(orphans),
    online > 0 &&
      `moveCollection moves ${formatCount(online, 'unsharded collection')}, for at least five minutes each; do not change their indexes meanwhile`,
    collectionCount > online &&
      `movePrimary copies ${formatCount(collectionCount - online, 'unsharded collection')}; writes to them fail, and are not retried, until their database has moved`,
    'open change streams end when the shard is removed, and may not be resumable',
    ...backupWarnings(cluster),
  ].flatMap((text) => text || []);
}
