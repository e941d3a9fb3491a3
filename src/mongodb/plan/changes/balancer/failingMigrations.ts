/** Explains chunk migrations that keep aborting. The removal of a shard uses the same causes and remedies. */
import { formatList } from '../../../../base/units.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { IndexDifference } from '../../../../protocol/shardRemoval.ts';
import type { FailingMigration } from '../../../../protocol/stuckWork.ts';
import { viewsOfSet } from '../../core/cluster.ts';
import { primaryOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { ProblemDraft } from '../../core/problems.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';

interface Explanation {
  readonly cause: string;
  readonly remedies: readonly [Remedy, ...Remedy[]];
}

export function failingMigrations({ all, state }: PlannerInput): readonly FailingMigration[] {
  if (workingRouter(all)?.database?.router?.balancer === 'off') return [];
  const primary = primaryOf(all.filter(({ member }) => member.role === 'configServer'));
  return (primary?.facts?.stuckWork?.migrations ?? []).filter(({ from }) =>
    state.replicaSets.some(({ name }) => name === from),
  );
}

/** Further attempts cannot succeed until a user corrects the cause. */
export const needsUser = ({ cause }: FailingMigration): boolean =>
  ['missingIndexes', 'shardKeyIndex', 'duplicateKey'].includes(cause);

export function explainMissingIndexes({ collection, to, indexes }: IndexDifference): Explanation {
  const named = `${indexes.length === 1 ? 'index' : 'indexes'} ${formatList(indexes)}`;
  return {
    cause: `${to} lacks the ${named} of ${collection}, or has other options there`,
    remedies: [
      manual(
        `create the ${named} of ${collection} again through a router, after removing any duplicate keys or a conflicting index`,
      ),
      manual(
        `if applications do not need the ${named} of ${collection}, use dropIndex through a router, which works even if it answers "index not found"`,
      ),
    ],
  };
}

export const explainShardKeyIndex = (collection: string): Explanation => ({
  cause: `${collection} has no index on its shard key`,
  remedies: [manual(`create an index on the shard key of ${collection} through a router`)],
});

function explain(input: PlannerInput, migration: FailingMigration): Explanation {
  const { collection, from, to, indexes = [], error } = migration;
  switch (migration.cause) {
    case 'missingIndexes':
      return explainMissingIndexes({ collection, to, indexes });
    case 'shardKeyIndex':
      return explainShardKeyIndex(collection);
    case 'duplicateKey':
      return {
        cause: 'documents on both shards have the same _id or unique key',
        remedies: [
          manual(
            `group ${collection} by _id, or by the unique key, through a router, and give each duplicate another value; MongoDB enforces uniqueness only within a shard`,
          ),
        ],
      };
    case 'orphans':
      return {
        cause: `${to} has not deleted its old copy of the range`,
        remedies: [
          manual(
            `check that orphanCleanupDelaySecs is not too long on ${to} and that no cursor stays open there, or restart its primary`,
          ),
        ],
      };
    default: {
      const readLog = [to, from]
        .flatMap((shard) => primaryOf(viewsOfSet(input, shard))?.member.name ?? [])
        .map(
          (member): Remedy => ({
            action: 'ReadLogs',
            member,
            description: `look for the cause in the log of ${member}`,
          }),
        );
      return {
        cause: error ?? 'MongoDB did not record the cause',
        remedies: [manual(`check that ${from} and ${to} are healthy; the balancer keeps trying`), ...readLog],
      };
    }
  }
}

export function describeFailure(input: PlannerInput, migration: FailingMigration): Explanation {
  const { collection, from, to, aborts } = migration;
  const { cause, remedies } = explain(input, migration);
  const times = aborts > 1 ? ` at least ${aborts} times` : '';
  return {
    cause: `chunk migrations of ${collection} from ${from} to ${to} have aborted${times}: ${cause}`,
    remedies,
  };
}

export function migrationProblem(input: PlannerInput, migration: FailingMigration): ProblemDraft {
  const { cause: message, remedies } = describeFailure(input, migration);
  return { code: 'MigrationsFailing', subject: migration.collection, message, remedies };
}
