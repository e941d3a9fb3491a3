import { test } from 'vitest';
import { listAll } from '../../../src/cli/core/connection/client.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { canMount, Mounts } from '../../support/mounts.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { contents, finish, resultsOf, start } from '../../support/selftest.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import { lineOf } from '../../support/stack.ts';

const SELFTEST = ['selftest', '--storage', 'disk', '--version', MONGODB];
const HOSTS = ['db1', 'db2', 'db3'];
const timeout = 1_200_000;

test.runIf(canMount())(
  'it names the host without the mount, and cleans up after SIGTERM',
  { timeout },
  async ({ expect, onTestFinished }) => {
    const stack = await startWithPassword([]);
    onTestFinished(() => stack.stop());
    const mounts = new Mounts(stack);
    for (const host of HOSTS) await mounts.startHost(host, { mounted: host !== 'db3' });
    const child = start(stack, SELFTEST);
    const ended = finish(child);
    const line = await lineOf(child, ' storage ');
    child.kill('SIGTERM');
    const { code, out } = await ended;
    expect.soft(line).toMatch(/^FAILED .* host db3 does not see/);
    expect.soft(resultsOf(out), out).toMatchObject({ 'backup-logical': 'skipped', delete: 'passed' });
    expect.soft(code).toBe(1);
    expect.soft(mounts.localFiles('db3')).toEqual([]);
    expect(await contents(stack)).toEqual([]);
  },
);

test('it fails if a chosen host is down', { timeout }, async ({ expect, onTestFinished }) => {
  const stack = await startWithPassword([]);
  onTestFinished(() => stack.stop());
  await stack.startAgent('db1');
  await killChild(await stack.startAgent('db2', { portsFrom: 4 }));
  await stack.until(
    async () => (await stack.object('hosts', 'db2'))?.status?.['connected'] === false,
    'db2 down',
  );
  const { code, out } = await finish(start(stack, [...SELFTEST, '--host', 'db1', '--host', 'db2']));
  expect.soft(out).toMatch(/^FAILED +create .* host db2 got no member/m);
  expect.soft(code).toBe(1);
  expect(await contents(stack)).toEqual([]);
});

test('--clean-up deletes what a killed run left, and no database of a similar name', {
  timeout,
}, async ({ expect, onTestFinished }) => {
  const stack = await startWithPassword();
  onTestFinished(() => stack.stop());
  const child = start(stack, SELFTEST);
  const [line] = await Promise.all([
    lineOf(child, ' create '),
    Database.create(stack, 'selftest-abcdef', ONE_MEMBER),
  ]);
  const [name = ''] = /selftest-\w+/.exec(line) ?? [];
  const metrics = await fetch(`${stack.server.url}/api/v1/metrics`, {
    headers: { authorization: `Bearer ${stack.server.token}` },
  }).then((response) => response.text());
  expect.soft(metrics).toContain('selftest-abcdef');
  expect.soft(metrics).not.toContain(name);
  const pids = stack.mongods();
  child.kill('SIGKILL');

  const second = start(stack, SELFTEST);
  const ended = finish(second);
  await stack.until(async () => (await listAll(stack.server.api, 'mongodb', null)).length === 3, 'a third');
  // As with `2>&1 | tee`, whose reader ends too.
  second.stderr?.destroy();
  second.kill('SIGINT');
  const { code, out } = await ended;
  expect.soft(out).toContain(`${name} belongs to another self-test`);
  expect.soft(out).toContain('Self-test interrupted (1 passed');
  expect.soft(code).toBe(130);
  expect.soft(stack.mongods()).toEqual(pids);

  expect(await stack.run('selftest', '--clean-up')).toContain(`deleted ${name}`);
  expect(await contents(stack)).toEqual(['selftest-abcdef']);
  expect(pids).toEqual(expect.arrayContaining([...stack.mongods()]));
  expect(stack.mongods()).toHaveLength(1);
});
