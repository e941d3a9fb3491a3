import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

test.each([
  ['leaves a timer', 'async () => setInterval(() => {}, 1000)', 0, /^$/],
  ['hangs', '() => new Promise(() => {})', 1, /did not finish/],
])('the process exits when closing %s', (_, close, code, message) => {
  const script = `import { shutDown } from '${new URL('lifetime.ts', import.meta.url)}'; await shutDown({ close: ${close} }, 10, 10);`;
  const { status, stderr } = spawnSync(
    process.execPath,
    ['--no-warnings', '--input-type=module', '-e', script],
    { encoding: 'utf8', timeout: 60_000 },
  );
  expect([status, stderr]).toEqual([code, expect.stringMatching(message)]);
});
