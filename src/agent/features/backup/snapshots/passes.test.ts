import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ResticRun } from '../../../../backup/snapshots/cli.ts';
import { type Bytes, MINUTE, SECOND } from '../../../../base/units.ts';
import { Passes } from './passes.ts';

type Run = ResticRun & { readonly onWait?: (message: string) => void };

/** Whether a pass with a limit of two minutes lasts for five, while a child of its process moves bytes every ten seconds. */
async function lasts(bytes: Bytes, each: (run: Run, second: number) => void = () => {}): Promise<boolean> {
  const child = spawn('sh', ['-c', 'cat; exit'], { stdio: ['pipe', 'pipe', 'ignore'] });
  vi.useFakeTimers();
  onTestFinished(() => {
    vi.useRealTimers();
    child.stdin.end();
  });
  const ended = new AbortController();
  const passes = new Passes({ progress: () => {} }, { rate: undefined, yields: () => false });
  const run = passes.reporting(ended.signal);
  let hasFailed = false;
  passes.watch('copying', ended.signal, 2 * MINUTE, new Promise(() => {})).catch(() => {
    hasFailed = true;
  });
  run.onSpawn?.(child.pid!);
  for (let second = 0; second < 300; second += 10) {
    each(run, second);
    child.stdin.write(Buffer.alloc(bytes));
    for (let echoed = 0; echoed < bytes;) echoed += (await once(child.stdout, 'data'))[0].length;
    await vi.advanceTimersByTimeAsync(10 * SECOND);
  }
  ended.abort();
  return !hasFailed;
}

test('bytes on a slow link are progress, also after one failed request', async () => {
  expect(await lasts(50_000, (run, second) => second === 30 && run.onRetry?.('503'))).toBe(true);
});

test.each<[string, Bytes, (run: Run) => void]>([
  ["restic's status", 5_000, () => {}],
  ['packs that the storage keeps refusing', 50_000, (run) => run.onRetry?.('500')],
  ['the attempts to lock a repository', 50_000, (run) => run.onWait?.('waiting')],
])('%s: no progress', async (_, bytes, each) => {
  expect(await lasts(bytes, each)).toBe(false);
});
