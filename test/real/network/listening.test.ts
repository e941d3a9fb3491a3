/** The addresses that members listen on, on hosts with a private and a public network. */
import { appendFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MongoDBStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { Database } from '../../support/database.ts';
import {
  exposedOf,
  privateIps,
  publicIps,
  runOn,
  startClient,
  startWithPublicNetwork,
} from '../../support/exposure/network.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { HOSTS, isolated, onHost } from '../../support/namespaces.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;

async function startHost(host: string, address: string, flags: readonly string[] = []): Promise<void> {
  await killChild(stack.agents.get(host));
  await stack.startAgent(host, { address, flags, prefix: onHost(host) });
}

/** The addresses of the host's listening TCP sockets. */
const listening = (host: string): readonly string[] =>
  [...runOn(host, ['ss', '-Hltn']).matchAll(/^LISTEN +\d+ +\d+ +\[?([^\s\]]+?)\]?:\d+ /gm)]
    .map(([, address = '']) => address)
    .sort();

const patiently = <T>(read: () => T) => expect.poll(read, { timeout: stack.patience, interval: 500 });

const create = (name: string, hosts: readonly string[], more: object = {}): Promise<Database> =>
  Database.create(stack, name, {
    type: 'ReplicaSet',
    members: hosts.length,
    version: MONGODB,
    placement: { hosts },
    ...more,
  });

isolated('members listen on their declared addresses', import.meta.filename, () => {
  beforeAll(async () => {
    stack = await startWithPublicNetwork();
    stack.patience = 120_000;
    for (const host of HOSTS) await startHost(host, host);
  });
  afterAll(() => stack?.stop());

  test('a new database is unreachable at the public addresses, until its spec asks for all', async () => {
    const orders = await create('orders', ['db1'], { maintenance: { interruption: 'Allowed' } });
    const outside = startClient('outside');
    const { port = 0 } = await orders.member({ hostName: 'db1' });
    const isReached = (): Promise<boolean> => outside('reaches', publicIps('db1')[0], port);
    expect(listening('db1')).toEqual(['127.0.0.1', privateIps('db1')[0]]);
    expect([await isReached(), await exposedOf(orders)]).toMatchObject([false, { reason: 'Private' }]);

    await orders.change({ listenOn: 'AllAddresses' });
    expect([await isReached(), await exposedOf(orders)]).toMatchObject([true, { reason: 'AllAddresses' }]);

    // Without the field, the database is like one of an earlier release.
    const pids = stack.mongods();
    await orders.change({ listenOn: undefined });
    await startHost('db1', 'db1');
    await orders.ready();
    expect(stack.mongods()).toEqual(pids);
    await orders.crash(await orders.member({ hostName: 'db1' }));
    await patiently(isReached).toBe(true);
    await orders.ready();
    const problem = async () =>
      ((await orders.status()) as unknown as MongoDBStatus).problems?.find(
        ({ code }) => code === 'ListensOnAllAddresses',
      );
    await patiently(async () => (await problem())?.message).toContain(`listens on ${publicIps('db1')[0]}`);
    const [, ...command] = (await problem())?.remedies?.[0]?.command?.replaceAll("'", '').split(' ') ?? [];
    await orders.underWrites(async () => {
      await stack.run(...command);
      await patiently(problem).toBeUndefined();
      await orders.ready();
    });
    expect([await isReached(), await exposedOf(orders)]).toMatchObject([false, { reason: 'Private' }]);
    await orders.delete();
  });

  test('a member follows its name to another address of its host', async () => {
    appendFileSync('/run/hosts', '192.0.2.77 late.test\n');
    runOn('db1', ['ip', 'address', 'add', '10.9.0.1/24', 'dev', 'eth0']);
    await startHost('db1', 'late.test');
    const spec = { type: 'ReplicaSet', members: 1, version: MONGODB, placement: { hosts: ['db1'] } };
    const late = new Database(stack, 'late', spec);
    await late.apply({});
    await patiently(() => listening('db1')).toEqual(['10.9.0.1', '127.0.0.1']);
    await patiently(async () => JSON.stringify(await late.status())).toContain('as --bind-ip');
    runOn('db1', ['ip', 'address', 'add', '192.0.2.77/24', 'dev', 'eth0']);
    await late.ready();
    expect(listening('db1')).toEqual(['127.0.0.1', '192.0.2.77']);
    await stack.run('delete', 'mongodb', 'late', '--yes');
    await stack.untilGone('late');
  });

  test('behind NAT, a member that guessed wrong takes --bind-ip before its replica set exists', async () => {
    appendFileSync('/run/hosts', '203.0.113.9 elastic.test\n');
    const nat = 'type nat hook HOOK priority -100; ip daddr 203.0.113.9 dnat to 192.0.2.3;';
    for (const host of ['db2', null]) {
      runOn(host, ['ip', 'route', 'add', '203.0.113.9', 'dev', host === null ? 'br0' : 'eth0']);
      runOn(
        host,
        ['nft', '-f', '-'],
        `table ip elastic { chain out { ${nat.replace('HOOK', 'output')} }; }\n`,
      );
    }
    await startHost('db2', 'elastic.test');
    const spec = { type: 'ReplicaSet', members: 1, version: MONGODB, placement: { hosts: ['db2'] } };
    const elastic = new Database(stack, 'elastic', spec);
    await elastic.apply({});
    await patiently(() => exposedOf(elastic)).toMatchObject({
      message: expect.stringContaining('listens on loopback only'),
    });
    await startHost('db2', 'elastic.test', ['--bind-ip', privateIps('db2')[0]]);
    await elastic.ready();
    expect(listening('db2')).toEqual(['127.0.0.1', privateIps('db2')[0]]);
    await stack.run('delete', 'mongodb', 'elastic', '--yes');
    await stack.untilGone('elastic');
  });

  test('hosts with only IPv6 run a replica set, by name and by address', async () => {
    runOn(null, ['ip', 'address', 'add', 'fd00::1/64', 'dev', 'br0', 'nodad']);
    appendFileSync(
      '/run/hosts',
      `fd00::1 control\n${privateIps('db1')[1]} db1.six.test\n${privateIps('db2')[1]} db2.six.test\n`,
    );
    for (const host of HOSTS) {
      await killChild(stack.agents.get(host));
      for (const device of ['eth0', 'eth1']) runOn(host, ['ip', '-4', 'address', 'flush', 'dev', device]);
    }
    for (const host of HOSTS)
      await startHost(host, host === 'db3' ? privateIps(host)[1] : `${host}.six.test`);
    const six = await create('six', HOSTS);
    expect(HOSTS.map(listening)).toEqual(HOSTS.map((host) => ['127.0.0.1', '::1', privateIps(host)[1]]));
    await six.underWrites(() => six.operate({ type: 'Restart' }));
  });
});
