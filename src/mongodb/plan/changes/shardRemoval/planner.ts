/**
 * Removes the last shards: checks, drains the chunks, moves the unsharded data, and commits. Chunks go first, because they can
 * take days and leave point-in-time recovery intact. Each decision follows from what MongoDB reports now.
 */

import { formatCount, formatList, formatMoment } from '../../../../base/units.ts';
import { manual } from '../../../../model/remedies/remedy.ts';
import { FAMILIES, isOperation } from '../../../../protocol/concurrency.ts';
import type { DrainFacts, Move } from '../../../../protocol/shardRemoval.ts';
import { archiveBehind } from '../../core/activity/backup.ts';
import { holdsNewShards, isSurplus, leavingShards, moveText } from '../../core/activity/shardRemoval.ts';
import { meetingOf } from '../../core/activity/underWay.ts';
import type { Decision } from '../../core/decisions.ts';
import {
  act,
  backingOff,
  type Planner,
  type PlannerInput,
  verdict,
  wait,
  waitUntil,
} from '../../core/planner.ts';
import type { ReplicaSetState } from '../../core/replicaSetState.ts';
import { groupsOf } from '../../core/topology.ts';
import { closedWindow } from '../../core/windows.ts';
import { workingRouter } from '../../lifecycle/sharding/routers.ts';
import { needsSettings } from '../rollout/settingsNeed.ts';
import {
  failureText,
  hasDrainCommands,
  isEmpty,
  isPersistent,
  moveRemedies,
  nextMove,
  primariesOf,
  recipients,
  retryDelay,
} from './moves.ts';
import {
  cannotRemove,
  chunkWait,
  leavingText,
  migrationBlocks,
  settingBlocks,
  spaceBlock,
} from './obstacles.ts';
import type { ShardRemovalStep } from './types.ts';

export const planShardRemoval: Planner = (input) =>
  input.desired.deleting !== null || input.desired.suspend
    ? null
    : verdict([...removalDecisions(input), newShardWait(input)]);

export function removalDecisions(input: PlannerInput): readonly Decision[] {
  const { desired, state, observed } = input;
  const leaving = leavingShards(input);
  const [last] = leaving;
  if (last === undefined) return [];
  const { facts, problem = 'waiting for a router' } = observed.drain ?? {};
  const via = workingRouter(input.all)?.member.name;
  if (facts === undefined || via === undefined)
    return [wait('ShardDraining', `the contents of ${leavingText(input)} are not known yet: ${problem}`)];
  const send = (
    kind: Exclude<ShardRemovalStep['kind'], 'moveData'>,
    { name }: ReplicaSetState,
    text: string,
  ): Decision =>
    backingOff(input, kind, name) ?? act('ShardRemoval', [{ kind, replicaSet: name, via }], text);
  /** Undefined if it is no shard. */
  const drains = (set: ReplicaSetState): boolean | undefined =>
    facts.shards.find(({ name }) => name === set.name)?.draining;

  const kept = leaving.findLast(
    (set) => !isSurplus(desired, set) && (drains(set) === false || (drains(set) && hasDrainCommands(state))),
  );
  if (kept !== undefined) return [send('stopDraining', kept, `cancel the removal of ${kept.name}`)];
  // Config servers that have lost their data list no shard, which must not pass for a finished removal.
  const staying = recipients(input, facts);
  const [to] = staying;
  if (to === undefined)
    return [
      cannotRemove(
        input,
        'MongoDB lists no other shard that can take the data',
        manual('check the shards with sh.status()'),
      ),
    ];
  const unfinished =
    otherWorkWait(input, 'ShardDrain', `the removal of ${leavingText(input)}`) ?? laterShardWait(input, last);
  if (unfinished !== null) return [unfinished];
  const next = leaving.find(
    (set) => drains(set) === false || (drains(set) && !state.drainingShards?.includes(set.name)),
  );
  // Only before a drain, because files do not shrink when their documents leave.
  const noSpace = next && !drains(next) && spaceBlock(input, 'the data', facts.diskBytes, staying);
  const blocks = [
    ...settingBlocks(input, facts),
    ...migrationBlocks(input, facts),
    ...(noSpace ? [noSpace] : []),
  ];
  if (blocks.length > 0) return blocks;
  // A move can hang, or leave inconsistent metadata, if its destination starts to drain.
  if (facts.moving !== undefined) {
    const left = `${formatCount(facts.collectionCount, 'unsharded collection')} and ${formatCount(facts.databaseCount, 'database')} left`;
    return [wait('MovingData', `draining ${leavingText(input)}: moving ${moveText(facts.moving)}; ${left}`)];
  }
  if (next !== undefined)
    return [send('drainShard', next, `let the balancer move the chunks off ${next.name}`)];
  if (facts.chunks > 0) return [chunkWait(input, facts)];
  const move = nextMove(state, facts);
  const shards = [...leaving, to];
  const primaries = primariesOf(input, shards);
  if (move !== null)
    return [
      spaceBlock(input, moveText(move), move.bytes, [to]) ??
        moveWait(input, facts, move, shards) ??
        act(
          'ShardRemoval',
          [{ kind: 'moveData', via, move, to: to.name, primaries, generation: desired.generation }],
          `move ${moveText(move)} to ${to.name}`,
        ),
    ];
  return [
    commitWait(input, facts) ??
      send('removeShard', last, `remove the empty shard ${last.name} from the cluster`),
  ];
}

/** The wait of a part of the removal for other work. */
function otherWorkWait(
  input: PlannerInput,
  part: 'ShardDrain' | 'ShardMove' | 'ShardCommit',
  what: string,
): Decision | null {
  const other = meetingOf(input, part).waitsFor;
  if (other === undefined) return null;
  const isRestore = ['Restore', 'QueuedRestore'].includes(FAMILIES[other.kind]);
  const reason = isOperation(other.kind) ? 'OperationInProgress' : 'DisruptionInProgress';
  return isRestore
    ? wait('RestoreInProgress', `${what} waits for a restore`)
    : wait(reason, `${what} waits for ${other.name}`);
}

/** Shards leave from the end, so one that is still being added goes first. */
function laterShardWait(input: PlannerInput, last: ReplicaSetState): Decision | null {
  const later = input.state.replicaSets.find(
    ({ shardIndex, registered }) => !registered && (shardIndex ?? 0) > (last.shardIndex ?? 0),
  );
  return later ? wait('WaitingForMembers', `${last.name} will be removed after ${later.name}`) : null;
}

/** Applications notice these steps. The balancer stays stopped between the restarts of a rolling change. */
function disruptionWait(input: PlannerInput, what: string): Decision | null {
  const { desired, state, now } = input;
  const closed = closedWindow(desired, state, now);
  if (closed !== null)
    return waitUntil(
      'MaintenanceWindow',
      closed.opensAt,
      `${what} waits for the maintenance window (${closed.text}), which opens at ${formatMoment(closed.opensAt)}`,
    );
  return state.balancer === null
    ? null
    : wait('DisruptionInProgress', `${what} waits for the rolling change`);
}

function moveWait(
  input: PlannerInput,
  { failure }: DrainFacts,
  move: Move,
  shards: readonly { readonly name: string }[],
): Decision | null {
  const what = `the move of ${moveText(move)}`;
  // A new spec may correct the cause.
  const sameSpec = input.state.lastMove?.generation === input.desired.generation;
  if (sameSpec && failure?.move.name === move.name && failure.ageMillis < retryDelay(failure)) {
    const cause = failureText(failure);
    return isPersistent(failure)
      ? cannotRemove(input, cause, ...moveRemedies(failure))
      : wait('Backoff', cause);
  }
  // A move can lose an index that is being built.
  const build = input.all
    .flatMap(({ database }) => database?.indexBuilds ?? [])
    .find(({ namespace }) => namespace.split('.')[0] === move.name.split('.')[0]);
  if (build !== undefined)
    return wait('MovingData', `${what} waits for an index build on ${build.namespace}`);
  const unknown = shards.find((shard) => primariesOf(input, [shard]).length === 0);
  if (unknown !== undefined)
    return wait('ShardDraining', `${what} waits for a report from the primary of ${unknown.name}`);
  if (input.all.some((view) => view.database?.writablePrimary && needsSettings(input, view)))
    return wait('ShardDraining', `${what} waits for the new settings`);
  return (
    disruptionWait(input, what) ??
    otherWorkWait(input, 'ShardMove', what) ??
    backingOff(input, 'moveData', 'cluster')
  );
}

function commitWait(input: PlannerInput, facts: DrainFacts): Decision | null {
  const what = `the removal of ${leavingText(input)}`;
  if (!isEmpty(facts)) return wait('ShardDraining', `${what} waits for its last collections to move`);
  if (facts.coordinator !== undefined)
    return wait(
      'ShardDraining',
      `${facts.coordinator} still coordinates a transaction, a migration or a DDL command`,
    );
  const other = otherWorkWait(input, 'ShardCommit', what);
  if (other !== null) return other;
  // The removal ends the restorable range, and oplog that is not archived by then would be deleted with the shard.
  const behind = archiveBehind(input.state);
  if (behind !== undefined)
    return wait('WaitingForArchive', `${what} waits for the oplog archive: ${behind}`);
  const kept = input.state.restore?.kept?.find(({ expired }) => !expired);
  return kept === undefined
    ? disruptionWait(input, what)
    : wait(
        'UndoAvailable',
        `${what} would prevent an undo of restore ${kept.name}, and waits until ${formatMoment(kept.until)} or until that Restore is deleted`,
      );
}

function newShardWait(input: PlannerInput): Decision | null {
  const { desired, state } = input;
  if (!holdsNewShards(state)) return null;
  const missing = groupsOf(desired).filter(
    ({ name, role }) => role === 'shardServer' && !state.replicaSets.some((set) => set.name === name),
  );
  if (missing.length === 0) return null;
  const old = state.retired?.find(({ replicaSet }) => state.drainingShards?.includes(replicaSet));
  const detail = `${formatList(missing.map(({ name }) => name))} will be added when ${old?.name ?? formatList(state.drainingShards ?? [])} has been removed`;
  return wait(old ? 'AgentNotConnected' : 'MovingData', detail, old?.name);
}
