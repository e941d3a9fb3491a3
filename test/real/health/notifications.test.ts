/** Notifications about a real replica set, to a receiver on loopback. The tests build on each other. */
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Destination } from '../../../src/api/notifications.ts';
import type { Alert } from '../../../src/protocol/notifications.ts';
import { Database } from '../../support/database.ts';
import { type Receiver, startReceiver, URL_SECRET } from '../../support/receiver.ts';
import { LONG, Stack } from '../../support/stack.ts';

let stack: Stack;
let orders: Database;
let receiver: Receiver;

const destination = async (): Promise<Destination> =>
  (await stack.server.api.get<{ items: Destination[] }>('/api/v1/notification-destinations')).items[0]!;
const accepted = (): readonly (readonly Alert[])[] =>
  receiver.requests.filter(({ status }) => status === 200).map(({ body }) => body.alerts);

beforeAll(async () => {
  [stack, receiver] = await Promise.all([Stack.start(), startReceiver()]);
  const set = await stack.belay(['notifications', 'set', 'oncall', '--url-file', '-'], `${receiver.url}\n`);
  expect(set).toMatchObject({ code: 0 });
  orders = new Database(stack, 'orders', { type: 'ReplicaSet', members: 3 });
  await orders.change({});
}, LONG);
afterAll(() => Promise.all([stack?.stop(), receiver?.close()]));

test('creation and a rolling restart send nothing', { timeout: 2 * LONG }, async () => {
  const before = stack.mongods();
  await stack.run('restart', 'orders', '--timeout', '7m');
  await orders.ready();
  expect(stack.mongods().filter((pid) => before.includes(pid))).toEqual([]);
  expect((await destination()).status).toEqual({ firing: 0, queued: 0, delivered: [] });
  expect(receiver.requests).toEqual([]);
});

test('killing a member sends one notification and one resolution, across a crash of the control plane', {
  timeout: LONG,
}, async () => {
  const member = await orders.member({ state: 'SECONDARY' });
  receiver.answer = { status: 503 };
  await orders.crash(member);
  await stack.until(async () => (await destination()).status.failure !== undefined, 'a failed attempt');
  stack.server.process.kill('SIGKILL');
  await once(stack.server.process, 'exit');
  receiver.answer = { status: 200 };
  stack.server = await stack.startServer('server');
  await stack.until(async () => {
    const { firing, queued } = (await destination()).status;
    return firing + queued === 0;
  }, 'the resolution is delivered');

  const key = 'Degraded/MongoDB/default/orders';
  expect(accepted()).toMatchObject([
    [{ key, state: 'firing', message: expect.stringContaining(`${member.name} stopped unexpectedly`) }],
    [{ key, state: 'resolved' }],
  ]);
  expect(new Set(receiver.requests.map(({ body }) => body.id)).size).toBe(2);
  const command = accepted()[0]?.[0]?.remedies[0]?.command ?? '';
  expect(command).toMatch(
    new RegExp(`^belay logs orders ${member.name} --since \\S+ --until \\S+ -n default$`),
  );
  expect(await stack.run(...command.split(' ').slice(1))).not.toBe('');
});

test('the URL is in no output, log or stored file', async () => {
  expect(await stack.run('notifications', 'list')).toContain('Resolved Degraded: default/orders');
  const files = [stack.dir, path.join(stack.dir, 'server')].flatMap((dir) =>
    readdirSync(dir, { withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ name }) => path.join(dir, name)),
  );
  expect(files.length).toBeGreaterThan(3);
  expect(files.filter((file) => readFileSync(file).includes(URL_SECRET))).toEqual([]);
});
