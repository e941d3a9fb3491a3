import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { readSpace } from '../core/host/space.ts';
import { withSpace } from './space.ts';

test('jobs on one disk cannot claim the same space', async () => {
  const share = (readSpace(tmpdir())?.freeBytes ?? 0) * 0.3;
  const job = (work = async () => 'done'): Promise<string> =>
    withSpace(tmpdir(), { filesBytes: share, replayBytes: share }, work);
  await expect(job(job)).rejects.toThrow('to replay the oplog');
  expect(await job()).toBe('done');
});
