import { once } from 'node:events';
import { expect, test, vi } from 'vitest';
import { PolledWork, WorkGroup } from './work.ts';

test('a stop aborts the work of subgroups, waits for its cleanup and refuses more', async () => {
  const root = new WorkGroup(console);
  const [first, second] = [root.subgroup(), root.subgroup()];
  const cleaned: WorkGroup[] = [];
  for (const group of [first, second])
    group.start('job', async (signal) => {
      await once(signal, 'abort');
      await new Promise(setImmediate);
      cleaned.push(group);
    });
  await first.stop();
  expect(cleaned).toHaveLength(1);
  await root.stop();
  expect(cleaned).toHaveLength(2);
  await expect(root.subgroup().run('late', async () => {})).rejects.toMatchObject({ code: 'AgentStopping' });
});

test('work that hangs is named, and is waited for only once', async () => {
  const log = { warn: vi.fn() };
  const root = new WorkGroup(log);
  const jobs = root.subgroup();
  jobs.start('hanging', () => new Promise(() => {}));
  await jobs.stop(1);
  await root.stop(Number.POSITIVE_INFINITY);
  expect(log.warn).toHaveBeenCalledExactlyOnceWith(expect.anything(), { work: 'hanging' });
});

test('a repeated request joins the running work, and collects its failure once', async () => {
  const polled = new PolledWork(new WorkGroup(console), 'check');
  const { promise, reject } = Promise.withResolvers();
  expect(await polled.poll('a', 1, () => promise)).toBeNull();
  reject(new Error('failed'));
  await expect(polled.poll('a', 1, async () => 2)).rejects.toThrow('failed');
  expect(await polled.poll('a', 1, async () => 3)).toBe(3);
});
