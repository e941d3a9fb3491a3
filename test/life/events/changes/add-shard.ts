/** Adds a shard. */
import type { Change } from '../../event.ts';
import { changeShardCount } from '../../requests.ts';

export default {
  needs: ({ shards }) => shards === 1 || shards === 2,
  leaves: (shape) => ({ ...shape, shards: shape.shards + 1 }),
  run: changeShardCount,
} satisfies Change;
