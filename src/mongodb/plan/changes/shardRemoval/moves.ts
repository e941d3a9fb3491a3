/** How unsharded data leaves a shard, and where it goes. */

import { backoff } from '../../../../base/backoff.ts';
import { type Bytes, DAY, formatDuration, HOUR, MIB, type Millis, SECOND } from '../../../../base/units.ts';
import { compareSeries } from '../../../../model/index.ts';
import { editSpec, manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import type { DrainFacts, Move, UnshardedCollection } from '../../../../protocol/shardRemoval.ts';
import { leavingShards, moveText } from '../../core/activity/shardRemoval.ts';
import { type Cluster, viewsOfSet } from '../../core/cluster.ts';
import { primaryOf } from '../../core/interpret.ts';
import type { PlannerInput } from '../../core/planner.ts';
import type { State } from '../../core/types.ts';

/** `moveCollection` takes five minutes even for an empty collection. Above this many, only the large ones use it. */
const FEW_COLLECTIONS = 24;
const LARGE_COLLECTION: Bytes = 256 * MIB;

const hasFcv = ({ replicaSets }: State, series: string): boolean =>
  compareSeries(replicaSets.find(({ role }) => role === 'configServer')?.fcv ?? '0.0', series) >= 0;

/** Whether MongoDB has the drain commands of FCV 8.3, one of which cancels a drain. */
export const hasDrainCommands = (state: State): boolean => hasFcv(state, '8.3');

/** The collections that move while they accept writes. `movePrimary` copies the others. */
export const onlineMoves = (
  state: State,
  { collections, collectionCount }: DrainFacts,
): readonly UnshardedCollection[] =>
  hasFcv(state, '8.0')
    ? collections.filter(
        ({ tracked, bytes }) => tracked || collectionCount <= FEW_COLLECTIONS || bytes >= LARGE_COLLECTION,
      )
    : [];

export function nextMove(state: State, facts: DrainFacts): (Move & { readonly bytes: Bytes }) | null {
  const [[collection], [database]] = [onlineMoves(state, facts), facts.databases];
  if (collection !== undefined)
    return { command: 'moveCollection', name: collection.name, bytes: collection.bytes };
  return database === undefined ? null : { command: 'movePrimary', ...database };
}

type Failure = NonNullable<DrainFacts['failure']>;

/** An election or a restart explains this many failures. */
const QUICK_RETRIES = 2;

/** `moveCollection` applies the writes to different documents in parallel, and so out of order. */
const isKeyConflict = ({ move, duplicateKey }: Failure): boolean =>
  move.command === 'moveCollection' && duplicateKey === true;
const APPLIER_TASKS = 'spec.shard.additionalMongodConfig.setParameter.reshardingOplogBatchTaskCount';

export const isPersistent = (failure: Failure): boolean =>
  failure.count > QUICK_RETRIES || isKeyConflict(failure);

/** Even a failed `moveCollection` ends the restorable range. */
export const retryDelay = (failure: Failure): Millis =>
  isPersistent(failure)
    ? backoff(Math.max(1, failure.count - QUICK_RETRIES), HOUR, DAY)
    : failure.count * 15 * SECOND;

export const failureText = (failure: Failure): string =>
  `the move of ${moveText(failure.move)} failed${isKeyConflict(failure) ? ', because applications pass a unique key from one document to another' : ''}: ${failure.message}`;

export function moveRemedies(failure: Failure): readonly [Remedy, ...Remedy[]] {
  const retry = `then run ${failure.move.command} yourself or wait up to ${formatDuration(retryDelay(failure))} for the next attempt`;
  return isKeyConflict(failure)
    ? [
        editSpec(`set ${APPLIER_TASKS} to 1, which repeats the move with the writes in order`, APPLIER_TASKS),
        manual(`pause those writes, ${retry}`),
      ]
    : [manual(`correct the cause, ${retry}`)];
}

export const primariesOf = (
  cluster: Cluster,
  shards: readonly { readonly name: string }[],
): readonly string[] => shards.flatMap(({ name }) => primaryOf(viewsOfSet(cluster, name))?.member.name ?? []);

export const isEmpty = ({ chunks, collectionCount, databaseCount }: DrainFacts): boolean =>
  chunks + collectionCount + databaseCount === 0;

export interface Recipient {
  readonly name: string;
  /** On its fullest member; null if none has reported. */
  readonly freeBytes: Bytes | null;
}

/** The shards that stay, the one with the most free space first. Members on one host are taken to share a disk. */
export function recipients(input: PlannerInput, { shards }: DrainFacts): readonly Recipient[] {
  const leaving = leavingShards(input);
  const names = input.state.replicaSets
    .filter(
      (set) => !leaving.includes(set) && shards.some(({ name, draining }) => name === set.name && !draining),
    )
    .map(({ name }) => name);
  const members = input.all.filter(({ member }) => names.includes(member.replicaSet));
  const byHost = Map.groupBy(members, ({ member }) => member.host);
  return names
    .map((name) => {
      const shares = members.flatMap(({ member, facts }) =>
        member.replicaSet === name && facts?.volume
          ? facts.volume.freeBytes / (byHost.get(member.host)?.length ?? 1)
          : [],
      );
      return { name, freeBytes: shares.length === 0 ? null : Math.min(...shares) };
    })
    .sort((a, b) => (b.freeBytes ?? 0) - (a.freeBytes ?? 0));
}
