// @module-tag real-periods
/** An exposed replica set on three hosts. The agent of db2 lacks CAP_NET_ADMIN and uses the proxy; the others use nftables. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MongoDBStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { Database } from '../../support/database.ts';
import {
  type Client,
  endpointsOf,
  exposedOf,
  INSIDE_CIDRS,
  ipFlags,
  OUTSIDE_CIDRS,
  printedString,
  publicName,
  reached,
  runOn,
  startClient,
  startWithPublicNetwork,
} from '../../support/exposure/network.ts';
import { killChild, processesOn } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { HOSTS, isolated, onHost } from '../../support/namespaces.ts';
import { changeAsPlanned } from '../../support/plan.ts';
import { kill, type Stack } from '../../support/stack.ts';

const ALL = Array(6).fill(true);
const NONE = Array(6).fill(false);

let stack: Stack;
let orders: Database;
let inside: Client;
let outside: Client;
let uri: string;
let routes: MongoDBStatus['endpoints'];

const startHost = (host: string): Promise<unknown> =>
  stack.startAgent(host, {
    address: host,
    flags: [...ipFlags(host), '--public-address', publicName(host)],
    prefix: [
      ...onHost(host),
      ...(host === 'db2' ? ['setpriv', '--bounding-set=-net_admin', '--inh-caps=-net_admin'] : []),
    ],
  });

async function expectAllowlist(): Promise<void> {
  expect(await endpointsOf(orders, 'public')).toEqual(routes);
  expect(await inside('write', uri)).toMatch(/\.example\.test:/);
  expect(await reached(inside, routes, (await orders.login()).caPem)).toEqual(ALL);
  expect(await reached(outside, routes)).toEqual(NONE);
  expect(await reached(outside, await endpointsOf(orders, 'private'))).toEqual(NONE);
}

async function expectFailover(): Promise<void> {
  const before = await inside('write', uri);
  for (const pid of processesOn(stack, before.split('.')[0] as string)) kill(pid, 'SIGTERM');
  await stack.until(
    async () => (await inside('write', uri).catch(() => before)) !== before,
    'a write to another primary',
  );
  await stack.until(async () => !(await reached(inside, routes)).includes(false), 'the restarted member');
  await orders.ready();
}

const untilDisconnected = (client: Client): Promise<void> =>
  stack.until(async () => (await client('openConnections')) === 0, 'all connections closed');

isolated('A10.1 external clients reach a replica set only from its allowlist', import.meta.filename, () => {
  beforeAll(async () => {
    stack = await startWithPublicNetwork();
    stack.patience = 50_000;
    [inside, outside] = [startClient('inside'), startClient('outside')];
    await Promise.all(HOSTS.map(startHost));
    orders = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3, version: MONGODB });
  });
  afterAll(() => stack?.stop());

  test('A9.7 DNS-01 exposing follows the plan, restarts no member and changes no replication address', async () => {
    const unchanged = async (): Promise<unknown> => [
      stack.mongods(),
      (await orders.replicaSetConfig()).members.map((m) => m['host']),
    ];
    const before = await unchanged();
    expect((await stack.belay(['connect', 'orders', '--public', '--print'])).err).toContain(
      'orders has no public address',
    );
    await changeAsPlanned(orders, { exposure: { cidrs: INSIDE_CIDRS } });
    expect(await unchanged()).toEqual(before);
    expect(await exposedOf(orders)).toMatchObject({
      status: 'True',
      message: expect.stringContaining('(nftables, proxy)'),
    });
    [uri, routes] = [await printedString(orders), await endpointsOf(orders, 'public')];
    await expectAllowlist();
  });

  test('A10.3 DNS-05 the client follows a failover', expectFailover);

  test('A10.1 a narrower allowlist disconnects clients, and an IPv6 range admits no IPv4 client', async () => {
    await orders.change({ exposure: { cidrs: [...INSIDE_CIDRS, '::/0'] } });
    expect(await reached(outside, routes)).toEqual([false, true, false, true, false, true]);
    const kept = await inside('openConnections');
    await orders.change({ exposure: { cidrs: INSIDE_CIDRS } });
    await untilDisconnected(outside);
    expect(await inside('openConnections')).toBe(kept);
  });

  test('A10.2 routes fail closed without their agent or rules, and return when the agents restart', async () => {
    const pids = stack.mongods();
    for (const host of HOSTS) await killChild(stack.agents.get(host));
    runOn('db3', ['nft', 'flush', 'ruleset']);
    expect(await reached(inside, routes)).toEqual([true, true, false, false, false, false]);
    expect(await reached(outside, [...routes, ...(await endpointsOf(orders, 'private'))])).toEqual([
      ...NONE,
      ...NONE,
    ]);
    await Promise.all(HOSTS.map(startHost));
    await orders.ready();
    expect(stack.mongods()).toEqual(pids);
    await expectAllowlist();
    await expectFailover();
  });

  test('A10.2 a closed window defers a new allowlist, and resuming restores the admitted one', async () => {
    const start = new Date(Date.now() + 12 * 3_600_000).getUTCHours();
    const windows = [{ cron: `0 ${start} * * *`, duration: '1h', timeZone: 'UTC' }];
    await orders.apply({ exposure: { cidrs: OUTSIDE_CIDRS }, maintenance: { windows } });
    await orders.operate({ type: 'Suspend' });
    expect(await reached(inside, routes)).toEqual(NONE);
    await orders.operate({ type: 'Resume' });
    await expect
      .poll(() => exposedOf(orders), { timeout: stack.patience })
      .toMatchObject({ status: 'True', reason: 'MaintenanceWindow' });
    await expectAllowlist();
    await orders.change({ exposure: { cidrs: INSIDE_CIDRS } });
    await expectFailover();
  });

  test('A10.1 disabling exposure closes routes and connections, and removes the horizon', async () => {
    await changeAsPlanned(orders, { exposure: { enabled: false }, maintenance: {} });
    await untilDisconnected(inside);
    expect(await reached(inside, routes)).toEqual(NONE);
    expect((await orders.replicaSetConfig()).members.filter((m) => 'horizons' in m)).toEqual([]);
    expect(await exposedOf(orders)).toMatchObject({ status: 'False', reason: 'Private' });
  });
});
