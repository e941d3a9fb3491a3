import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../../test/support/agent/scratch.ts';
import { owner, spec } from '../../../../test/support/agent/service.ts';
import { freePort } from '../../../../test/support/engine/freePort.ts';
import { UNINITIATED } from '../../../mongodb/plan/core/prediction/routers.ts';
import { Inventory, type ServiceRecord } from '../../core/host/inventory.ts';
import { openLayout } from '../../core/layout.ts';
import { Reservations } from './reservations.ts';
import { Routes } from './routes.ts';
import { networkOptions, networkWarnings } from './settings.ts';

const REQUEST = { cidrs: ['127.0.0.3/32'], port: null, reservedPorts: [] };

function site() {
  const { path, remove } = scratch();
  onTestFinished(remove);
  const layout = openLayout(path);
  const inventory = new Inventory(layout, 'db1');
  const add = (id: string, volumeId: string, port: number): ServiceRecord => {
    const record = { ...spec({ port }), id, volumeId };
    inventory.createVolume(volumeId, owner(), 0);
    inventory.putService(record);
    return record;
  };
  return { layout, inventory, add };
}

test('A10.1 a public port stays reserved without its runtime and across restarts, until its volume is deleted', async () => {
  const { layout, inventory, add } = site();
  const load = (): Reservations => new Reservations(join(layout.root, 'routes.json'), inventory);
  const first = load().reserve(add('a', 'va', 27_017), { ...REQUEST, reservedPorts: [27_018] }, 27_017);
  expect(first).toBeGreaterThan(27_018);
  await inventory.removeService('a');
  const other = add('b', 'vb', 1);
  const second = load().reserve(other, REQUEST, first);
  expect(second).toBeGreaterThan(first);
  expect(() => load().reserve(other, { ...REQUEST, port: first }, first)).toThrow(
    'belongs to another member',
  );
  expect(load().reserve(add('resumed', 'va', 2), REQUEST, 27_017)).toBe(first);
  await inventory.removeVolume('va');
  expect(load().ports()).toEqual([second]);
});

test('A10.1 the proxy serves only allowed clients, and only a member that has users and no public listener', async () => {
  const { layout, inventory, add } = site();
  const member = createServer((socket) => socket.pipe(socket)).listen(0, '127.0.0.1');
  await once(member, 'listening');
  onTestFinished(() => void member.close());
  add('a', 'va', (member.address() as AddressInfo).port);
  let authenticated = false;
  const ignore = (): void => {};
  const routes = new Routes({
    settings: { address: 'public', ips: ['127.0.0.2'], mode: 'proxy' },
    layout,
    inventory,
    database: () => ({ ...UNINITIATED, binaryVersion: '8.0.0', authenticated }),
    changed: ignore,
    log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  });
  onTestFinished(() => routes.close(false));
  const open = {
    kind: 'openRoute',
    id: '1',
    serviceId: 'a',
    clusterUid: 'uid-1',
    ...REQUEST,
    firstPort: await freePort(),
  } as const;
  await expect(routes.run({ ...open, clusterUid: 'other' })).rejects.toMatchObject({
    code: 'OwnershipConflict',
  });
  const { port = 0 } = await routes.run(open);
  const echo = (localAddress: string): Promise<string> =>
    connect({ host: '127.0.0.2', port, localAddress })
      .end('hello')
      .toArray()
      .then(String, () => '');
  expect(await echo('127.0.0.3')).toBe('');
  authenticated = true;
  expect([await echo('127.0.0.3'), await echo('127.0.0.4')]).toEqual(['hello', '']);
  writeFileSync(layout.service('a').config, 'net:\n  bindIp: 0.0.0.0\n');
  await routes.refresh();
  expect(await echo('127.0.0.3')).toBe('');
});

test.each([
  [{ publicIp: ['192.0.2.1'] }, 'bypass the allowlist'],
  [{ publicIp: ['192.0.2.1'], bindIp: ['10.0.0.1,::0'] }, 'bypass the allowlist'],
  [{ publicIp: ['2001:db8::1'], bindIp: ['2001:DB8:0::1'] }, 'bypass the allowlist'],
  [{ publicIp: ['192.0.2.1'], bindIp: ['::ffff:192.0.2.1'] }, 'not a plain IP address'],
  [{ publicIp: ['192.0.2.1'], bindIp: ['10.0.0.1'], publicAddress: 'DB1' }, 'other than --address'],
  [{ publicAddress: 'db1.example.com' }, 'need --public-ip'],
  [{ privateCidr: ['10.0.0.0/8'] }, 'need --public-ip'],
  [{ publicIp: ['10.0.0.5'], privateCidr: ['0.0.0.0/0'] }, 'excludes external clients'],
  [{ publicIp: ['10.0.0.5'], privateCidr: ['10.1.0.0/16'] }, 'does not contain 10.0.0.5'],
  [{ bindIp: ['eth0'] }, 'not a plain IP address'],
])('the agent refuses %j', (flags, message) => {
  expect(() => networkOptions(flags, 'db1')).toThrow(message);
});

test('an address that the host does not have gets a warning', () => {
  expect(networkWarnings({ bindIp: ['127.0.0.2,0.0.0.0'], publicIp: ['203.0.113.77'] })).toEqual([
    expect.stringContaining('--public-ip 203.0.113.77 is not an address of this host'),
  ]);
});
