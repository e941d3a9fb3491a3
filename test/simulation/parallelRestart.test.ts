import { expect, test } from 'vitest';
import { restartShards } from './parallelRestart.ts';

test('S13 the shard that recovers last gets its lock for the next wave', async () => {
  expect((await restartShards(4)).waves).toEqual([1, 1, 1, 1, 1, 1, 3, 3, 3, 1, 1]);
});
