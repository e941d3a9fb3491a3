import type { DrainFacts, Move } from '../../../../protocol/shardRemoval.ts';

interface OnShard {
  readonly replicaSet: string;
  readonly via: string;
}

export type ShardRemovalStep =
  | ({ readonly kind: 'drainShard' } & OnShard)
  | ({ readonly kind: 'stopDraining' } & OnShard)
  | {
      readonly kind: 'moveData';
      readonly via: string;
      readonly move: Move;
      readonly to: string;
      readonly primaries: readonly string[];
      readonly generation: number;
    }
  /** Succeeds when a majority of the config servers no longer list the shard. */
  | ({ readonly kind: 'removeShard' } & OnShard);

export interface ObservedDrain {
  readonly facts?: DrainFacts;
  /** Why there are no facts. */
  readonly problem?: string;
}
