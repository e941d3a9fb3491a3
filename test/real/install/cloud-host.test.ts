/** A host with one address behind one-to-one NAT, on which the preferred build lacks a library. */
import { globSync, readdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { DEFAULT_VERSION } from '../../../src/model/index.ts';
import { checksumLine, releaseArchive } from '../../support/agent/site.ts';
import { Database } from '../../support/database.ts';
import {
  endpointsOf,
  exposedOf,
  INSIDE_CIDRS,
  printedString,
  privateIps,
  publicIps,
  publicName,
  runOn,
  startClient,
  startWithPublicNetwork,
} from '../../support/exposure/network.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB_8 } from '../../support/mongodb.ts';
import { isolated, onHost } from '../../support/namespaces.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { commandOf, type Stack } from '../../support/stack.ts';

const [PUBLIC] = publicIps('db1');
const [PRIVATE] = privateIps('db1');
let stack: Stack;
let orders: Database;

/** The test's own network namespace takes over the public address and forwards all of its ports. */
function addNat() {
  runOn('db1', ['ip', '-batch', '-'], 'link delete eth1\nroute add default via 192.0.2.1\n');
  runOn(null, ['ip', 'address', 'add', `${PUBLIC}/24`, 'dev', 'br1']);
  writeFileSync('/proc/sys/net/ipv4/ip_forward', '1');
  runOn(
    null,
    ['nft', '-f', '-'],
    `table ip cloud { chain in { type nat hook prerouting priority -100; ip daddr ${PUBLIC} dnat to ${PRIVATE}; }; }\n`,
  );
}

const startHost = async (...prefix: string[]) =>
  stack.startAgent('db1', {
    address: 'db1',
    prefix: [
      ...onHost('db1'),
      'env',
      `BELAY_PBM_DIR=${(await pbmEnvironment())['BELAY_PBM_DIR']}`,
      ...prefix,
    ],
    flags: [
      ...['--public-ip', PRIVATE, '--public-address', publicName('db1'), '--private-cidr', '192.0.2.0/24'],
      ...['--install-sources', 'mirror', '--install-mirror', stack.dir],
    ],
  });

isolated('a cloud host with one address', import.meta.filename, () => {
  beforeAll(async () => {
    stack = await startWithPublicNetwork();
    addNat();
    const name = `percona-server-mongodb-${DEFAULT_VERSION}.tgz`;
    const archive = await releaseArchive(() => 'echo no libsasl2 >&2; exit 127');
    writeFileSync(path.join(stack.dir, name), archive);
    writeFileSync(path.join(stack.dir, 'SHA256SUMS'), checksumLine(name, archive));
    await startHost();
    orders = await Database.create(stack, 'orders', {
      type: 'Standalone',
      version: '8.0',
      exposure: { cidrs: INSIDE_CIDRS },
    });
  });
  afterAll(() => stack?.stop());

  test('a build that does not run gives way to the next, and doctor says why', async () => {
    expect(await orders.status()).toMatchObject({ version: MONGODB_8 });
    expect(await stack.run('doctor')).toMatch(/libsasl2.*mongod +db1: .*root user/s);
  });

  test('the status suggests a memory size', async () => {
    expect(await stack.run('describe', 'mongodb', 'orders')).toMatch(
      /memory: is not set.*set it to \d+[GM]i/s,
    );
  });

  test("a clone's pbm-agent sees the source's backups only during the restore", async () => {
    const root = path.join(stack.dir, 'backups');
    const file = path.join(stack.dir, 'storage.json');
    writeFileSync(
      file,
      JSON.stringify({
        apiVersion: 'belay.dev/v1',
        kind: 'BackupStorage',
        metadata: { name: 'local' },
        spec: { type: 'Filesystem', path: root },
      }),
    );
    await stack.run('apply', '-f', file);
    const backup = { storage: 'local', schedules: PBM_SCHEDULES };
    await orders.change({ backup });
    await stack.run('backup', 'create', 'orders', '--type', 'logical', '--name', 'first', '--timeout', '2m');
    await Database.create(stack, 'copy', {
      type: 'Standalone',
      version: MONGODB_8,
      backup,
      dataSource: { backup: 'first' },
    });
    const visible = () =>
      readdirSync('/proc')
        .filter((pid) => commandOf(Number(pid))[0]?.endsWith('/pbm-agent'))
        .map((pid) =>
          globSync('*', { cwd: `/proc/${pid}/root${root}/default` }).map((name) => name.split('-')[0]),
        )
        .sort();
    await expect.poll(visible).toEqual([['copy'], ['orders']]);
  });

  test("only allowed clients reach the route, and only private ones the member's port, with or without the agent", async () => {
    const [inside, outside, peer] = [startClient('inside'), startClient('outside'), startClient('db2')];
    await expect.poll(() => exposedOf(orders)).toMatchObject({ status: 'True' });
    const [route = 0, own = 0] = [
      ...(await endpointsOf(orders, 'public')),
      ...(await endpointsOf(orders, 'private')),
    ].map(({ port }) => port);
    expect(await inside('write', await printedString(orders))).toBe(`${publicName('db1')}:${route}`);
    await killChild(stack.agents.get('db1'));
    expect([await inside('reaches', PUBLIC, route), await outside('reaches', PUBLIC, route)]).toEqual([
      true,
      false,
    ]);
    expect([await inside('reaches', PUBLIC, own), await outside('reaches', PUBLIC, own)]).toEqual([
      false,
      false,
    ]);
    expect(await peer('reaches', PRIVATE, own)).toBe(true);
  });

  test('an agent that cannot filter says so', async () => {
    await startHost('setpriv', '--bounding-set=-net_admin', '--inh-caps=-net_admin');
    await expect
      .poll(() => exposedOf(orders))
      .toMatchObject({
        status: 'Unknown',
        message: expect.stringContaining('--private-cidr is not enforced'),
      });
  });
});
