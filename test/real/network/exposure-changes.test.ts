/** Exposure while hosts and members change, and of other topologies. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import {
  type Client,
  endpointsOf,
  exposedOf,
  INSIDE_CIDRS,
  ipFlags,
  printedString,
  privateIps,
  publicIps,
  publicName,
  reached,
  runOn,
  startClient,
  startWithPublicNetwork,
} from '../../support/exposure/network.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { isolated, onHost } from '../../support/namespaces.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let orders: Database;
let inside: Client;
let outside: Client;

const exposedOn = (host: string) => ({
  version: MONGODB,
  exposure: { cidrs: INSIDE_CIDRS },
  placement: { hosts: [host] },
});
const named = (host: string): readonly string[] => [...ipFlags(host), '--public-address', publicName(host)];

async function startHost(host: string, flags: readonly string[], address = host): Promise<void> {
  await killChild(stack.agents.get(host));
  await stack.startAgent(host, { address, flags, prefix: onHost(host) });
}

isolated('A10.1 exposure follows changes of hosts and members', import.meta.filename, () => {
  beforeAll(async () => {
    stack = await startWithPublicNetwork();
    stack.patience = 70_000;
    [inside, outside] = [startClient('inside'), startClient('outside')];
  });
  afterAll(() => stack?.stop());

  test('A10.1 a member that listens on all addresses gets its route only after a requested restart', async () => {
    await startHost('db1', []);
    const spec = {
      type: 'ReplicaSet',
      members: 1,
      port: 27_017,
      listenOn: 'AllAddresses',
      version: MONGODB,
      maintenance: { interruption: 'Allowed' },
    };
    orders = await Database.create(stack, 'orders', spec);
    const pids = stack.mongods();
    await orders.apply(exposedOn('db1'));
    expect(await orders.blocked('ExposureUnavailable')).toContain('host db1 has no public address');
    await startHost('db1', named('db1'));
    await stack.apply({ apiVersion: 'belay.dev/v1', kind: 'Host', metadata: { name: 'db1' }, spec: {} });
    await expect
      .poll(() => orders.blocked('ExposureUnavailable'), { timeout: stack.patience })
      .toContain('belay restart orders');
    expect([stack.mongods(), await endpointsOf(orders, 'public')]).toEqual([pids, []]);
    await stack.run('restart', 'orders');
    await orders.ready();
    expect(await inside('write', await printedString(orders))).toBe(`${publicName('db1')}:27018`);
    expect(await reached(outside, await endpointsOf(orders, 'private'))).toEqual([false, false]);
  });

  test('A6.4 new members get routes and horizons, and removed members lose them', async () => {
    await orders.change({ members: 3 });
    const routes = await endpointsOf(orders, 'public');
    const { members } = await orders.replicaSetConfig();
    expect(members.map((m) => m['horizons']['belay-public']).sort()).toEqual(
      routes.map(({ host, port }) => `${host}:${port}`).sort(),
    );
    expect(await reached(inside, routes)).toEqual(Array(6).fill(true));
    await orders.change({ members: 1 });
    const rules = runOn('db1', ['nft', 'list', 'ruleset']);
    expect(routes.map(({ port }) => rules.includes(`dport ${port} `))).toEqual([true, false, false]);
  });

  test('DNS-05 an explicit horizon works without routes, and passes to a replacement member', async () => {
    const { port = 0 } = await orders.member({});
    const horizons = { vpn: `db1.vpn.test:${port}` };
    await orders.change({ exposure: undefined, connectivity: { replicaSetHorizons: [horizons] } });
    const neighbour = startClient('db2');
    expect(await neighbour('write', await printedString(orders))).toBe(horizons.vpn);
    expect(await neighbour('reaches', privateIps('db1')[1], port)).toBe(true);
    await stack.run('replace', 'orders', 'orders-0');
    await orders.ready();
    expect((await orders.replicaSetConfig()).members).toMatchObject([{ _id: 3, horizons }]);
    await orders.delete();
    expect(runOn('db1', ['nft', 'list', 'ruleset'])).not.toContain('dnat ip');
  });

  test('A10.3 a host with only a public IPv6 address serves direct connections to its loopback members', async () => {
    const [, ip] = publicIps('db2');
    await startHost('db2', ['--public-ip', ip], 'localhost');
    const single = await Database.create(stack, 'single', { type: 'Standalone', ...exposedOn('db2') });
    expect(await exposedOf(single)).toMatchObject({ status: 'True', reason: 'DirectConnectionOnly' });
    const uri = await printedString(single);
    expect(uri).toContain(`@[${ip}]:`);
    expect(await inside('write', uri)).toMatch(/^localhost:/);
    await single.delete();
  });

  test('A10.1 A14.1 a sharded cluster exposes only its router, in either mode, and its deletion leaves no route', async () => {
    const counts = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
    const shop = await Database.create(stack, 'shop', {
      type: 'ShardedCluster',
      ...counts,
      maintenance: { interruption: 'Allowed' },
      ...exposedOn('db1'),
    });
    const routes = await endpointsOf(shop, 'public');
    expect(routes.map(({ member }) => member)).toEqual(['shop-mongos-0']);
    expect(await inside('write', await printedString(shop))).toBe('isdbgrid');
    expect(await reached(outside, routes)).toEqual([false, false]);
    for (const { port = 0 } of await shop.members())
      expect(await inside('reaches', publicName('db1'), port)).toBe(false);
    await startHost('db1', [...named('db1'), '--route-mode', 'proxy']);
    await stack.until(() => runOn('db1', ['nft', 'list', 'ruleset']) === '', 'the table removed');
    expect([...(await reached(inside, routes)), ...(await reached(outside, routes))]).toEqual([
      true,
      true,
      false,
      false,
    ]);
    await shop.delete();
    expect(runOn('db1', ['ss', '-Hltn'])).toBe('');
  });
});
