import { expect, onTestFinished, test } from 'vitest';
import { listAll } from '../../../src/cli/core/connection/client.ts';
import { startWithoutPbm } from '../../support/archive.ts';
import { FEATURES_OF_9_0, MONGODB_8, MONGODB_8_3 } from '../../support/mongodb.ts';
import { finish, PASSED, resultsOf, start } from '../../support/selftest.ts';

test('the self-test upgrades, drills and restores viewless time series', { timeout: 1_200_000 }, async () => {
  const stack = await startWithoutPbm();
  onTestFinished(() => stack.stop());
  const args = [
    ...['selftest', '--storage', 'disk', '--recovery-window', '--version', MONGODB_8_3],
    ...['--upgrade-from', MONGODB_8, ...FEATURES_OF_9_0.flatMap((flag) => ['--set-parameter', flag])],
  ];
  const { code, out } = await finish(start(stack, args));
  expect.soft(resultsOf(out), out).toEqual({
    ...PASSED,
    'backup-logical': 'skipped',
    'restore-logical': 'skipped',
    upgrade: 'passed',
    drill: 'passed',
    'restore-series': 'passed',
  });
  expect.soft(code).toBe(0);
  expect
    .soft(out)
    .toMatch(/^passed +upgrade .* [1-9]\d* time series collections now have a single namespace/m);
  expect.soft(out).not.toContain('fell back');
  for (const plural of ['mongodb', 'backups', 'restores', 'restoredrills', 'operations'])
    expect.soft(await listAll(stack.server.api, plural, null)).toEqual([]);
});
