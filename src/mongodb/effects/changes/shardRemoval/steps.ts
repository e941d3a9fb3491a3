import { hasDrainCommands } from '../../../plan/changes/shardRemoval/moves.ts';
import type { ShardRemovalStep } from '../../../plan/changes/shardRemoval/types.ts';
import type { StepOf } from '../../../plan/core/decisions.ts';
import { commandAs } from '../../core/commands.ts';
import type { EffectTable, StepEffect } from '../../core/work.ts';

const changeShard =
  (change: 'drain' | 'keep' | 'remove'): StepEffect<{ readonly via: string; readonly replicaSet: string }> =>
  (work, { via, replicaSet: shard }) =>
    commandAs(work, via, 'clusterAdmin', {
      kind: 'changeShard',
      shard,
      change,
      modern: hasDrainCommands(work.state),
    });

const startMove: StepEffect<StepOf<'moveData'>> = (work, { via, move, to }) =>
  commandAs(work, via, 'clusterAdmin', { kind: 'startMove', move, to });

export const SHARD_REMOVAL_EFFECTS: EffectTable<ShardRemovalStep> = {
  drainShard: changeShard('drain'),
  stopDraining: changeShard('keep'),
  moveData: startMove,
  removeShard: changeShard('remove'),
};
