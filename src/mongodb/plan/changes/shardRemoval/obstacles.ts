/** What keeps a drain from starting or from advancing. */
import {
  type Bytes,
  formatBytes,
  formatCount,
  formatDuration,
  formatList,
  SECOND,
} from '../../../../base/units.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { DrainFacts } from '../../../../protocol/shardRemoval.ts';
import type { FailingMigration } from '../../../../protocol/stuckWork.ts';
import { runningBackup } from '../../core/activity/backup.ts';
import { leavingShards } from '../../core/activity/shardRemoval.ts';
import type { Block, Wait } from '../../core/decisions.ts';
import { BALANCER_PROPAGATION } from '../../core/limits.ts';
import { blocked, type PlannerInput, wait } from '../../core/planner.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';
import {
  describeFailure,
  explainMissingIndexes,
  explainShardKeyIndex,
  failingMigrations,
  needsUser,
} from '../balancer/failingMigrations.ts';
import { hasDrainCommands, type Recipient } from './moves.ts';

/** Copied data is at first less compact than its source. */
const SPACE_FACTOR = 1.2;

export const leavingText = (input: PlannerInput): string =>
  formatList(
    leavingShards(input)
      .map(({ name }) => name)
      .toReversed(),
  );

export function cannotRemove(
  input: PlannerInput,
  cause: string,
  ...remedies: readonly [Remedy, ...Remedy[]]
): Block {
  const reversible = input.state.drainingShards === undefined || hasDrainCommands(input.state);
  const revert = reversible ? [editSpec('raise spec.shardCount again', 'spec.shardCount')] : [];
  return blocked(
    'CannotRemoveShard',
    `${leavingText(input)} cannot be removed: ${cause}`,
    ...remedies,
    ...revert,
  );
}

const isBalancerOff = ({ all }: PlannerInput): boolean =>
  workingRouter(all)?.database?.router?.balancer === 'off';

/** Belay changes none of these settings, because each is a decision of the user. */
export function settingBlocks(
  input: PlannerInput,
  { zones, jumbo, unbalanced, unregistered, chunks }: DrainFacts,
): readonly Block[] {
  const { state } = input;
  const about = (names: readonly string[], cause: string, fix: string): readonly Block[] =>
    names.length === 0 ? [] : [cannotRemove(input, `${cause} ${formatList(names)}`, manual(fix))];
  // A rollout and a logical backup start the balancer again when they end.
  const resumes = state.balancer?.wasEnabled ?? (runningBackup(state) !== null || wasJustStarted(input));
  const start: Remedy = { action: 'StartBalancer', description: 'start the balancer' };
  return [
    ...about(
      zones,
      'no remaining shard is in zone',
      'add a remaining shard to each zone with sh.addShardToZone()',
    ),
    ...about(
      jumbo,
      'the balancer skips the jumbo chunks of',
      'split those chunks, or clear their flag with clearJumboFlag',
    ),
    ...about(
      unbalanced,
      'balancing is disabled for',
      'enable it with sh.enableBalancing() and setAllowMigrations',
    ),
    ...about(
      unregistered,
      'MongoDB would leave behind the directly written collections',
      'connect to the shard, copy what you need, and drop them',
    ),
    ...(chunks > 0 && isBalancerOff(input) && !resumes
      ? [cannotRemove(input, 'the balancer is stopped', start)]
      : []),
  ];
}

const MAX_INDEX_BLOCKS = 5;

/** The migrations off the leaving shards that keep aborting. */
function failingInDrain(input: PlannerInput): readonly FailingMigration[] {
  const leaving = leavingShards(input).map(({ name }) => name);
  return failingMigrations(input).filter(({ from }) => leaving.includes(from));
}

/** The migrations that `migrationBlocks` reports. */
export const blockingMigrations = (input: PlannerInput): readonly FailingMigration[] =>
  input.observed.drain?.facts?.chunks ? failingInDrain(input).filter(needsUser) : [];

/** Before a drain, the migrations that would fail. During it, those that do. */
export function migrationBlocks(
  input: PlannerInput,
  { missingIndexes = [], withoutShardKeyIndex = [] }: DrainFacts,
): readonly Block[] {
  const foreseen = [
    ...withoutShardKeyIndex.map(explainShardKeyIndex),
    ...missingIndexes.map(explainMissingIndexes),
  ];
  const failing = blockingMigrations(input).map((migration) => describeFailure(input, migration));
  const blocks = (foreseen.length > 0 ? foreseen : failing)
    .slice(0, MAX_INDEX_BLOCKS)
    .map(({ cause, remedies }) => cannotRemove(input, cause, ...remedies));
  const others = [...withoutShardKeyIndex, ...missingIndexes.map(({ collection }) => collection)].slice(
    MAX_INDEX_BLOCKS,
  );
  if (others.length === 0) return blocks;
  const cause = `the indexes of more collections would stop their migrations: ${formatList([...new Set(others)])}`;
  return [
    ...blocks,
    cannotRemove(input, cause, manual('give each collection the same indexes on all shards')),
  ];
}

/** Routers report a start of the balancer with a delay. */
const wasJustStarted = ({ state: { balancerSet, backup }, now }: PlannerInput): boolean =>
  [balancerSet?.on && balancerSet.at, backup?.idleSince].some(
    (at) => at && Math.abs(now - at) < BALANCER_PROPAGATION,
  );

export function spaceBlock(
  input: PlannerInput,
  what: string,
  bytes: Bytes,
  to: readonly Recipient[],
): Block | null {
  const needed = SPACE_FACTOR * bytes;
  const free = to.reduce((sum, { freeBytes }) => sum + (freeBytes ?? needed), 0);
  if (free >= needed) return null;
  const names = formatList(to.map(({ name }) => name));
  const cause = `${what} needs about ${formatBytes(needed)}, and ${formatBytes(free)} is free on ${names}`;
  return cannotRemove(input, cause, manual(`add disk space to ${names}`));
}

export const orphanText = ({ shard, collection, delaySeconds }: NonNullable<DrainFacts['orphans']>): string =>
  `${shard} accepts a range of ${collection} only after deleting its old copy, which orphanCleanupDelaySecs delays by ${formatDuration(delaySeconds * SECOND)}`;

export const windowText = (window: string): string => `the balancer runs only from ${window}`;

export function chunkWait(input: PlannerInput, facts: DrainFacts): Wait {
  const { chunks, chunkBytes, balancerWindow, orphans } = facts;
  const [failing] = failingInDrain(input);
  const size = chunkBytes === undefined ? '' : ` with ${formatBytes(chunkBytes)}`;
  const backup = runningBackup(input.state);
  const detail = [
    `draining ${leavingText(input)}: ${formatCount(chunks, 'chunk')}${size} left`,
    input.state.balancer !== null && 'the balancer is stopped until the rolling change has finished',
    backup !== null && isBalancerOff(input) && `the balancer is stopped during backup ${backup}`,
    balancerWindow && windowText(balancerWindow),
    orphans ? orphanText(orphans) : failing && describeFailure(input, failing).cause,
  ];
  return {
    ...wait(balancerWindow ? 'BalancerWindow' : 'ShardDraining', detail.filter(Boolean).join('; ')),
    ...(orphans && {
      remedy: manual(
        `wait, or lower setParameter.orphanCleanupDelaySecs and then restart the primary of ${orphans.shard}`,
      ),
    }),
  };
}
