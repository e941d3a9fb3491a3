/** `spec.maintenance.maxParallelShards`. */
import { z } from 'zod';
import { wholeNumber } from '../schema/fields.ts';
import { MAX_SHARDS } from './shards.ts';

const error = `must be a whole number from 1 to ${MAX_SHARDS} without quotes, or a percentage from 1% to 100%`;

export const maxParallelShardsSchema = z
  .union([wholeNumber(1, MAX_SHARDS, error), z.string().regex(/^([1-9]\d?|100)%$/, { error })], { error })
  .describe(
    'How many shards may each restart one member at the same time, after a canary shard: a number, or a percentage such as "25%", rounded down to at least 1. Default: 1.',
  );

/** The limit as a number of shards; undefined unless a sharded cluster sets it. */
export function parallelShardsOf(spec: {
  readonly shardCount?: number;
  readonly maintenance: { readonly maxParallelShards?: number | string | undefined };
}): number | undefined {
  const limit = spec.maintenance.maxParallelShards;
  if (limit === undefined || spec.shardCount === undefined) return undefined;
  if (typeof limit === 'number') return limit;
  return Math.max(1, Math.floor((spec.shardCount * Number.parseInt(limit, 10)) / 100));
}
