/** The production page on three agents and S3. test/systemd has the commands that install and set up the services. */
import { exec } from 'node:child_process';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { ProductionReport } from '../../../src/api/production.ts';
import { killChild, killHost } from '../../support/hosts.ts';
import { commandsOf, missingLines } from '../../support/markdown.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { canMount } from '../../support/mounts.ts';
import { read } from '../../support/pages.ts';
import { type Receiver, startReceiver } from '../../support/receiver.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { bucketOptions, startS3, type TestS3 } from '../../support/s3.ts';
import { ROOT, Stack } from '../../support/stack.ts';

let stack: Stack;
let s3: TestS3;
let receiver: Receiver;
let monitor: Receiver;
const at = (name: string): string => path.join(stack.dir, name);

const HOSTS = ['db1', 'db2', 'db3'];

/** Starts a host's agent with a machine id of its own. */
function startMachine(host: string): Promise<unknown> {
  writeFileSync(at(`${host}.id`), host);
  const ownMachine = 'mount -n --bind "$0" /etc/machine-id; exec "$@"';
  const prefix = ['unshare', '--mount', '--propagation', 'private', 'sh', '-c', ownMachine, at(`${host}.id`)];
  return stack.startAgent(host, { address: os.hostname(), portsFrom: HOSTS.indexOf(host) * 4, prefix });
}

function shell(command: string): Promise<{ code: number | null; output: string }> {
  const { url, token } = stack.server;
  const env = {
    ...process.env,
    PATH: `${ROOT}/bin:${process.env['PATH']}`,
    BELAY_SERVER: url,
    BELAY_TOKEN: token,
    SUDO_USER: 'dba',
  };
  return new Promise((resolve) => {
    const child = exec(command, { cwd: stack.dir, env }, (_, out, err) =>
      resolve({ code: child.exitCode, output: `${out}\n${err}` }),
    );
  });
}

async function succeed(command: string): Promise<string> {
  const { code, output } = await shell(command);
  expect(code, `${command}\n${output}`).toBe(0);
  return output;
}

/** The kernel and its limits are those of the machine that runs the test. */
async function failures(): Promise<ProductionReport['checks']> {
  const { checks } = await stack.server.api.get<ProductionReport>('/api/v1/production-checks');
  return checks.filter(({ id, result }) => result === 'failed' && id !== 'kernel');
}

const fixOf = async (check: string): Promise<string> =>
  (await failures()).find(({ id }) => id === check)?.findings[0]?.command ?? `no fix for ${check}`;
const untilPassed = (): Promise<void> =>
  expect.poll(failures, { timeout: 120_000, interval: 500 }).toEqual([]);

describe.runIf(canMount())('production', () => {
  beforeAll(async () => {
    [stack, s3, receiver, monitor] = await Promise.all([
      Stack.start({ agents: [], env: await resticEnvironment() }),
      startS3(),
      startReceiver(),
      startReceiver(),
    ]);
    writeFileSync(at('s3.keys'), `${s3.accessKeyId}:${s3.secretAccessKey}\n`);
    writeFileSync(at('webhook.url'), receiver.url);
    writeFileSync(at('heartbeat.url'), monitor.url);
    await Promise.all(HOSTS.map(startMachine));
  });
  afterAll(() => Promise.all([stack?.stop(), s3?.close(), receiver?.close(), monitor?.close()]));

  test('thirteen commands satisfy the checks', async () => {
    const commands = commandsOf(read('docs/tutorials/production.md')).slice(0, -1);
    expect(commands).toHaveLength(13);
    for (const { text, output } of commands.filter(({ text }) => !/apt |belay setup/.test(text))) {
      const command = text
        .replace('sudo ', '')
        .replace('--bucket shop-backups', `${bucketOptions(s3)} --version ${MONGODB_7}`);
      for (const [words, check] of [
        ['backup drill', 'drill'],
        ['notifications test', 'alerts'],
        ['state schedule', 'state-backup'],
      ] as const)
        if (command.includes(words))
          expect.soft((await fixOf(check)).replace(' -n default', '')).toBe(command);
      const printed = command.includes('doctor') ? (await shell(command)).output : await succeed(command);
      expect
        .soft(missingLines(output, printed), printed)
        .toEqual(printed.includes('✘ kernel') ? ['Production check passed'] : []);
    }
    expect(await failures()).toEqual([]);
  });

  test('writes continue without any one host, and the webhook or the monitor learns of its loss', async () => {
    const client = await stack.connect('orders', 'orders-app');
    onTestFinished(() => client.close());
    const writes = client.db('orders').collection('writes', { writeConcern: { w: 'majority' } });
    const alerts = () => receiver.requests.flatMap(({ body }) => body.alerts);
    await killHost(stack, 'db3');
    await writes.insertOne({ without: 'db3' });
    await expect
      .poll(alerts, { timeout: 180_000, interval: 1_000 })
      .toContainEqual(expect.objectContaining({ type: 'Degraded', state: 'firing' }));
    await startMachine('db3');
    await stack.untilReady('orders');

    // The monitor alerts when its heartbeats stop, so they must have arrived until then.
    await stack.until(() => monitor.requests.length > 1, 'a second heartbeat');
    await Promise.all([killChild(stack.server.process), killHost(stack, 'db1')]);
    await writes.insertOne({ without: 'db1' });
    expect(await writes.distinct('without')).toEqual(['db1', 'db3']);
    stack.server = await stack.startServer('server');
    await startMachine('db1');
    await untilPassed();
  });

  test('a state backup that fails is reported, and deletes nothing', async () => {
    const stateBackups = async (): Promise<readonly string[]> =>
      (await s3.keys('orders-backups/_control-plane/')).filter((key) => key.endsWith('.age'));
    const before = await stateBackups();
    expect(before).toHaveLength(1);
    await succeed(
      `echo wrong:keys | belay init bad --storage-only ${bucketOptions(s3)} --credentials-file - && belay apply -f bad-backups.secrets.yaml -f bad-backups.yaml`,
    );
    expect(await shell('belay state schedule bad-backups')).toMatchObject({
      code: 1,
      output: expect.stringContaining('the last state backup failed: '),
    });
    expect(await failures()).toMatchObject([{ id: 'state-backup' }]);
    await succeed('belay state schedule orders-backups');
    expect(await stateBackups()).toEqual([...before, expect.any(String)]);
  });

  test('the bucket, the files of init and the master key restore the control plane, and no member restarts', async () => {
    const pids = stack.mongods();
    await killChild(stack.server.process);
    renameSync(at('server/master.key'), at('master.key'));
    rmSync(at('server'), { recursive: true });
    const [restore = ''] =
      /belay state restore latest.*/.exec(read('docs/tasks/control-plane-backup.md')) ?? [];
    expect(await succeed(restore.replace(/\/(var\/lib|etc)\/belay\//g, ''))).toContain(
      'paused mongodb default/orders',
    );
    stack.server = await stack.startServer('server', { args: ['--master-key-file', at('master.key')] });
    await succeed('belay apply -f orders.yaml --wait');
    await untilPassed();
    expect(stack.mongods()).toEqual(pids);
  });
});
