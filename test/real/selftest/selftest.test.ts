// @module-tag real-periods
/** `belay selftest` on hosts: the command of the production checklist, two faulty installations, and interruptions. */
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { test } from 'vitest';
import { listAll } from '../../../src/cli/core/connection/client.ts';
import { scratch } from '../../support/agent/scratch.ts';
import { startWithoutPbm } from '../../support/archive.ts';
import { documentOf } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { faultyPbm } from '../../support/faultyPbm.ts';
import { killChild } from '../../support/hosts.ts';
import { commandsOf, missingLines } from '../../support/markdown.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { canMount, Mounts } from '../../support/mounts.ts';
import { read } from '../../support/pages.ts';
import { pbmBuild, pbmEnvironment } from '../../support/pbm.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { PASSED, resultsOf } from '../../support/selftest.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import { lineOf, Stack } from '../../support/stack.ts';

const SELFTEST = ['selftest', '--storage', 'disk', '--version', MONGODB];
const HOSTS = ['db1', 'db2', 'db3'];
const timeout = 1_200_000;

function start(stack: Stack, args: readonly string[]): ReturnType<Stack['spawn']> {
  return stack.spawn(args, { BELAY_SERVER: stack.server.url, BELAY_TOKEN: stack.server.token });
}

async function finish(child: ReturnType<typeof start>): Promise<{ code: unknown; out: string }> {
  let out = '';
  for (const stream of [child.stdout, child.stderr])
    stream?.on('data', (chunk) => {
      out += chunk;
    });
  const [code] = await once(child, 'close');
  return { code, out };
}

/** The objects, and the files on the storage other than its marker. */
async function contents(stack: Stack): Promise<readonly string[]> {
  const objects = await Promise.all(
    ['mongodb', 'backups', 'restores', 'operations'].map((plural) => listAll(stack.server.api, plural, null)),
  );
  const files = readdirSync(path.join(stack.dir, 'backups'), { recursive: true, withFileTypes: true }).filter(
    (entry) => entry.isFile() && !entry.name.startsWith('.belay-storage-'),
  );
  return [...objects.flat().map(({ metadata }) => metadata.name), ...files.map(({ name }) => name)];
}

test.for(['without PBM', 'for all types'])(
  'the command of the production checklist passes %s, and leaves nothing',
  { timeout },
  async (mode, { expect, onTestFinished }) => {
    const all = mode === 'for all types';
    const stack = await (all ? startWithPassword : startWithoutPbm)([]);
    onTestFinished(() => stack.stop());
    for (const [index, host] of HOSTS.entries())
      await stack.startAgent(host, { address: os.hostname(), portsFrom: index * 4 });
    const [{ text = '', output = [] } = {}] = commandsOf(read('docs/tutorials/production.md')).slice(-1);
    const file = path.join(stack.dir, 'selftest.json');
    const own: Record<string, string> = { 'orders-backups': 'disk', 'selftest.json': file };
    const args = (all ? text.replace(' --recovery-window', '') : text)
      .split(' ')
      .map((word) => own[word] ?? word);
    const { code, out } = await finish(start(stack, args.slice(1)));
    expect
      .soft(resultsOf(out), out)
      .toEqual(all ? PASSED : { ...PASSED, 'backup-logical': 'skipped', 'restore-logical': 'skipped' });
    expect.soft(code).toBe(0);
    expect.soft(missingLines(output, out)).toEqual([]);
    const report = readFileSync(file, 'utf8');
    const version = expect.stringMatching(/^\d+\.\d+\.\d+/);
    const member = {
      architecture: os.machine(),
      agent: version,
      mongodb: MONGODB,
      mongodbCommit: expect.stringMatching(/^\w+$/),
      pbm: all ? version : null,
      restic: version,
    };
    expect.soft(JSON.parse(report)).toMatchObject({
      result: 'passed',
      builds: { cli: version, controlPlane: version, members: [member, member, member] },
    });
    expect.soft(report + out).not.toMatch(new RegExp(`mongodb://|${stack.server.token}`));
    expect(await contents(stack)).toEqual([]);
    expect(stack.mongods()).toEqual([]);
  },
);

test('it outlasts an election, and names the restore if PBM skips a part of the oplog', { timeout }, async ({
  expect,
  onTestFinished,
}) => {
  const bin = scratch();
  onTestFinished(() => bin.remove());
  const setFault = faultyPbm(await pbmBuild(), bin.path);
  const PATH = [bin.path, process.env['PATH']].join(path.delimiter);
  const stack = await Stack.start({ env: { ...(await pbmEnvironment()), PATH } });
  onTestFinished(() => stack.stop());
  const backups = path.join(stack.dir, 'backups');
  await stack.apply(documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: backups }));
  setFault('skip', backups);
  const child = start(stack, SELFTEST);
  const ended = finish(child);
  const [name = ''] = /selftest-\w+/.exec(await lineOf(child, ' create ')) ?? [];
  await lineOf(child, ' rolling-restart ');
  const client = await stack.connect(name, 'backup');
  await stack.until(async () => (await client.db('crm').collections()).length > 0, 'the workload');
  await client.db('admin').command({ replSetStepDown: 30 });
  await client.close();
  const { code, out } = await ended;
  expect.soft(out).toMatch(/^passed +workload .* repeated after an unplanned election$/m);
  expect.soft(out).toMatch(/^FAILED +restore-logical .* the Restore is Failed/m);
  expect.soft(resultsOf(out), out).toEqual({
    ...PASSED,
    'backup-snapshot': 'skipped',
    'restore-logical': 'FAILED',
    'restore-snapshot': 'skipped',
    undo: 'skipped',
  });
  expect.soft(out).toContain('Self-test failed: restore-logical (');
  expect.soft(code).toBe(1);
  expect(await contents(stack)).toEqual([]);
});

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
