/** Drains and removes the last shard. */
import type { Change } from '../../event.ts';
import { changeShardCount } from '../../requests.ts';

export default {
  needs: ({ shards }) => shards > 1,
  leaves: (shape) => ({ ...shape, shards: shape.shards - 1 }),
  run: changeShardCount,
} satisfies Change;
