// @module-tag archive
/** The control plane is lost with its state and its master key, while the members keep running. */
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { decryptWithPassword } from '../../../src/backup/archive/age.ts';
import { MINUTE } from '../../../src/base/units.ts';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { expectRestorableNow } from '../../support/application.ts';
import { startWithoutPbm, windowPolicy } from '../../support/archive.ts';
import { Backups, documentOf } from '../../support/backups.ts';
import { makeCertificate, tlsFiles } from '../../support/certificates.ts';
import { Database } from '../../support/database.ts';
import { killChild, killHost, startHost } from '../../support/hosts.ts';
import { addressOfHost } from '../../support/lostHosts.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { read } from '../../support/pages.ts';
import { insert, ONE_MEMBER } from '../../support/restores.ts';
import { nextBackup } from '../../support/snapshotRestores.ts';
import { ENCRYPTION, PASSWORD } from '../../support/snapshots.ts';
import type { Stack } from '../../support/stack.ts';
import { secretOf } from '../../support/suppliedCertificates.ts';

const PAGE = read('docs/tasks/control-plane-backup.md')
  .split('\n## ')
  .find((section) => section.startsWith('Take running databases over'))!;
const SPEC = {
  ...ONE_MEMBER,
  version: MONGODB_7,
  maintenance: { interruption: 'Allowed' },
  ...windowPolicy(),
};
const TIME = { timeout: 15 * MINUTE };

async function install(hosts: readonly string[], spec: object, secret?: object): Promise<Database> {
  const stack = await startWithoutPbm([]);
  onTestFinished(() => stack.stop());
  await Promise.all(hosts.map((host) => startHost(stack, host)));
  if (secret) await stack.apply(secret);
  const orders = await Database.create(stack, 'orders', { ...SPEC, ...spec });
  await new Backups(orders).finished(await nextBackup(orders));
  return orders;
}

async function loseControlPlane(stack: Stack): Promise<void> {
  await killChild(stack.server.process);
  rmSync(join(stack.dir, 'server'), { recursive: true });
  stack.server = await stack.startServer('server');
}

async function rejoin(stack: Stack, host: string): Promise<void> {
  await killChild(stack.agents.get(host));
  stack.forgetJoin(host);
  await startHost(stack, host);
}

/** Runs the command of the page, with these flags in place of its last one. */
function recover(stack: Stack, ...flags: string[]): ReturnType<Stack['belay']> {
  const documents = [
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: 'snapshot-password' },
      stringData: { password: PASSWORD },
    },
    documentOf('BackupStorage', 'disk', { type: 'Filesystem', path: `${stack.dir}/backups`, ...ENCRYPTION }),
  ];
  const words = /belay (restore recover .*) --take-over/
    .exec(PAGE)![1]!
    .replace('storage.yaml', '-')
    .split(' ');
  return stack.belay(
    [...words, '--timeout', '4m', ...flags],
    documents.map((each) => JSON.stringify(each)).join('\n---\n'),
  );
}

const recordFile = (stack: Stack): string => globSync(`${stack.dir}/backups/*/*/database.json.age`)[0]!;

test('three hosts with TLS keep every write, their processes and their backups', TIME, async () => {
  const hosts = ['db1', 'db2', 'db3'];
  const orders = await install(hosts, { members: 3, security: { tls: { mode: 'requireTLS' } } });
  const { stack } = orders;
  const backups = new Backups(orders);
  const writer = await MajorityWriter.start(await stack.connect('orders', 'orders-app'), 100);
  onTestFinished(() => writer.close());

  const file = recordFile(stack);
  writeFileSync(file, readFileSync(file).subarray(0, 500));
  await backups.take('before', { type: 'snapshot' });
  const record = () => decryptWithPassword(PASSWORD, readFileSync(file));
  await expect.poll(record, { timeout: MINUTE }).toContain('handover');
  const { password } = new URL(
    (await stack.run('connect', 'orders', '--user', 'databaseAdmin', '--print')).replace(/,.*/s, ''),
  );
  const { proof } = /"proof": ?"(?<proof>[^"]+)/.exec(
    readFileSync(globSync(`${stack.agentDir('db1')}/volumes/*/owner.json`)[0]!, 'utf8'),
  )!.groups!;
  const journal = await stack.server.api.get('/api/v1/namespaces/default/mongodb/orders/operations');
  expect(JSON.stringify([await record(), await orders.status(), journal])).not.toMatch(
    new RegExp(`${password}|${proof}`),
  );
  const [processes, from] = [stack.mongods(), (await orders.status()).backup?.restorable[0]?.from];

  await loseControlPlane(stack);
  await Promise.all(hosts.map((host) => rejoin(stack, host)));
  expect((await recover(stack)).err).toMatch(/host db1 has its member.*--take-over.*--set-is-lost/s);
  const { out, err } = await recover(stack, '--take-over');
  for (const line of PAGE.match(/(mongodb\/orders Ready|Applications need).*/g)!)
    expect(out, err).toContain(line);
  await stack.run('wait', 'mongodb', 'orders', '--for', 'BackupReady');
  expect(await backups.take('after', { type: 'snapshot' })).toMatchObject({ state: 'Succeeded' });
  expect(stack.mongods()).toEqual(expect.arrayContaining(processes.slice(0, 3)));
  expect(await writer.stop()).toMatchObject({ lost: 0, errors: 0 });

  await expectRestorableNow(() => orders.status());
  expect((await orders.status()).backup?.restorable).toMatchObject([{ from }]);
  await stack.run(
    ...'restore create orders --backup before --time latest --collection live.writes --as live.copy'.split(
      ' ',
    ),
  );
  const restored = await orders.withClient((client) => client.db('live').collection('copy').distinct('_id'));
  expect(restored.toSorted()).toEqual(writer.acknowledged.toSorted());
});

test('a sharded cluster with a supplied certificate is taken over', TIME, async () => {
  const hosts = ['db1', 'db2'];
  const files = await tlsFiles(await makeCertificate('CA'), {
    names: [...hosts.map(addressOfHost), 'localhost'],
  });
  const counts = {
    members: undefined,
    shardCount: 1,
    mongodsPerShardCount: 1,
    configServerCount: 1,
    mongosCount: 1,
  };
  const security = { tls: { mode: 'requireTLS', certsSecretPrefix: 'prod' } };
  const orders = await install(
    hosts,
    { type: 'ShardedCluster', ...counts, security },
    secretOf('prod-orders-cert', files),
  );
  const { stack } = orders;
  await orders.underWrites(async () => {
    await loseControlPlane(stack);
    await Promise.all(hosts.map((host) => rejoin(stack, host)));
    const { out, err } = await recover(stack, '--take-over');
    expect(out, err).toContain('Applications need no change');
  });
  await stack.run('reset-password', 'orders-app');
  await expectRestorableNow(() => orders.status());
  expect((await orders.login()).caPem).toBe(files['ca.crt']);
});

test(
  'a rotated keyfile and an undo survive take-overs, and an outdated record undoes no change',
  TIME,
  async () => {
    const orders = await install(['db1'], {});
    const { stack } = orders;
    const keyfile = () => readFileSync(globSync(`${stack.agentDir('db1')}/services/*/keyfile`)[0]!, 'utf8');
    await orders.operate({ type: 'RotateKeyfile' });
    await insert(orders, 'live.items', [1]);
    await new Backups(orders).take('rotated', { type: 'snapshot' });
    await insert(orders, 'live.items', [2]);
    await stack.run(
      ...'restore create orders --backup rotated --collection live.items --replace --name swap --yes'.split(
        ' ',
      ),
    );
    await new Backups(orders).take('swapped', { type: 'snapshot' });
    const key = keyfile();
    await loseControlPlane(stack);
    await rejoin(stack, 'db1');
    expect(await recover(stack, '--take-over')).toMatchObject({ code: 0 });
    await new Backups(orders).take('between', { type: 'snapshot' });
    await stack.run('restore', 'undo', 'swap', '--yes');
    expect(
      await orders.withClient((client) => client.db('live').collection('items').distinct('_id')),
    ).toEqual([1, 2]);

    const outdated = readFileSync(recordFile(stack));
    await orders.change({ additionalMongodConfig: { net: { maxIncomingConnections: 900 } } });
    expect(keyfile()).toBe(key);
    await loseControlPlane(stack);
    writeFileSync(recordFile(stack), outdated);
    await rejoin(stack, 'db1');
    expect((await recover(stack, '--take-over')).out).toContain('is paused, because its record is outdated');
    const [process] = stack.mongods();
    await orders.change({});
    await expectRestorableNow(() => orders.status());
    expect(stack.mongods()).toContain(process);
    await stack.run('delete', 'mongodb', 'orders', '--yes');
    expect(stack.mongods()).toEqual([]);
  },
);

test(
  'an original on other hosts stops a recovery, and is reported if it returns after one',
  TIME,
  async () => {
    const orders = await install(['db1'], {});
    const { stack } = orders;
    await loseControlPlane(stack);
    await startHost(stack, 'db2');
    expect((await recover(stack)).err).toContain('accepts connections');
    expect((await recover(stack, '--take-over')).err).toContain('no connected host has a member');
    await orders.apply({ dataSource: { storage: 'disk', optional: true } });
    expect(await orders.blocked('DataSourceUnavailable')).toContain('its original seems to be running');
    await stack.run('delete', 'mongodb', 'orders', '--yes');

    // Without the record, the addresses are unknown.
    const [file, record] = [recordFile(stack), readFileSync(recordFile(stack))];
    rmSync(file);
    expect((await recover(stack)).err).toContain('its oplog archive is still growing');
    writeFileSync(file, record);
    expect(await recover(stack, '--set-is-lost')).toMatchObject({ code: 0 });
    const problem = async () =>
      (await orders.status()).problems?.find(({ code }) => code === 'OriginalRunning');
    const POLL = { timeout: 4 * MINUTE, interval: 1000 };
    await expect
      .poll(problem, POLL)
      .toMatchObject({ message: expect.stringMatching(/growing and .* answers/) });
    await killHost(stack, 'db1');
    await expect.poll(async () => (await problem())?.message ?? '', POLL).not.toContain('answers');
  },
);
