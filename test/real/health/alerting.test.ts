/** Webhooks, e-mail, PagerDuty events and heartbeats about a real replica set, all on loopback. The tests build on each other. */

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Destination } from '../../../src/api/notifications.ts';
import { MINUTE } from '../../../src/base/units.ts';
import type { Alert } from '../../../src/protocol/notifications.ts';
import { makeCertificate } from '../../support/certificates.ts';
import { Database } from '../../support/database.ts';
import { killChild } from '../../support/hosts.ts';
import { type Mailpit, SMTP_LOGIN, startMailpit } from '../../support/mailpit.ts';
import { PAGERDUTY_EVENT, ROUTING_KEY } from '../../support/pagerduty.ts';
import { type Receiver, startReceiver } from '../../support/receiver.ts';
import { LONG, Stack } from '../../support/stack.ts';

const scratch = mkdtempSync(path.join(os.tmpdir(), 'belay-alerting-'));
let stack: Stack;
let orders: Database;
let mailpit: Mailpit;
let pagerDuty: Receiver;
let monitor: Receiver;
let receiver: Receiver;

function file(name: string, text: string): string {
  writeFileSync(path.join(scratch, name), text);
  return path.join(scratch, name);
}

const mailWith = (text: string): Promise<void> =>
  stack.until(
    async () => (await mailpit.mails()).some(({ Text }) => Text.includes(text)),
    `an e-mail with "${text}"`,
  );

const events = (type: string) =>
  pagerDuty.requests
    .map(({ body }) => PAGERDUTY_EVENT.parse(body))
    .filter(({ dedup_key }) => dedup_key.includes(type));

const destination = async (): Promise<Destination> =>
  (await stack.server.api.get<{ items: Destination[] }>('/api/v1/notification-destinations')).items.find(
    ({ name }) => name === 'oncall',
  )!;
const accepted = (): readonly (readonly Alert[])[] =>
  receiver.requests.filter(({ status }) => status === 200).map(({ body }) => body.alerts);

beforeAll(async () => {
  const ca = await makeCertificate('mail CA');
  [stack, mailpit, pagerDuty, monitor, receiver] = await Promise.all([
    Stack.start({ env: { NODE_EXTRA_CA_CERTS: file('ca.pem', ca.cert) } }),
    startMailpit({ mode: 'starttls', ca }),
    startReceiver(),
    startReceiver(),
    startReceiver(),
  ]);
  stack.patience = 5 * MINUTE;
  pagerDuty.answer = { status: 202 };
  const set = (name: string, url: string, ...flags: string[]) =>
    stack.run('notifications', 'set', name, '--url-file', file(name, url), ...flags);
  const lag = ['--threshold', 'replicationLag=15s'];
  const addresses = ['--from', 'belay@example.com', '--to', 'dba@example.com'];
  await set('dbas', `smtp://${SMTP_LOGIN}@${mailpit.address}`, ...addresses, ...lag);
  await set('pager', pagerDuty.url, '--routing-key-file', file('key', ROUTING_KEY), ...lag);
  await set('oncall', receiver.url);
  await set('alive', monitor.url, '--format', 'heartbeat', '--interval', '10s');
  orders = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3 });
}, LONG);

afterAll(async () => {
  mailpit?.close();
  await Promise.all([stack?.stop(), pagerDuty?.close(), monitor?.close(), receiver?.close()]);
  rmSync(scratch, { recursive: true, force: true });
});

test('killing a member sends one notification and one resolution, across a crash of the control plane', {
  timeout: LONG,
}, async () => {
  const member = await orders.member({ state: 'SECONDARY' });
  receiver.answer = { status: 503 };
  await orders.crash(member);
  await stack.until(async () => (await destination()).status.failure !== undefined, 'a failed attempt');
  await killChild(stack.server.process);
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

test('a lagging member is reported, and resolves', { timeout: 2 * LONG }, async () => {
  const member = await orders.member({ state: 'SECONDARY' });
  await orders.commandOn(member, { fsync: 1, lock: true });
  await mailWith(`${member.name} lags by`);
  await orders.commandOn(member, { fsyncUnlock: 1 });
  const type = 'ReplicationLag';
  await mailWith(`Resolved ${type}: default/orders`);
  await expect.poll(() => events(type).at(-1)?.event_action).toBe('resolve');
  expect(events(type)[0]).toMatchObject({ routing_key: ROUTING_KEY, payload: { class: type } });
  expect(new Set(events(type).map(({ dedup_key }) => dedup_key)).size).toBe(1);
});

test('no secret is in an output, a log or a stored file', async () => {
  expect(monitor.requests).not.toEqual([]);
  expect(await stack.run('notifications', 'list')).toMatch(/alive +heartbeat .* ago: heartbeat/);
  const files = [stack.dir, path.join(stack.dir, 'server')].flatMap((dir) =>
    readdirSync(dir, { withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ name }) => path.join(dir, name)),
  );
  expect(files.length).toBeGreaterThan(3);
  expect(files.filter((name) => readFileSync(name).includes('canary'))).toEqual([]);
});
