/** Lost containers and services, drills and routers on the fake Zerops. The control plane runs from the packed package. */

import { execFileSync } from 'node:child_process';
import { cpSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { runtimeName } from '../../../src/platforms/zerops/names.ts';
import { applyS3Storage, Backups, documentOf, untilStatus } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { isolated } from '../../support/namespaces.ts';
import { pbmBuild } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { installWeed, startS3 } from '../../support/s3.ts';
import { ROOT } from '../../support/stack.ts';
import { useZerops } from '../../support/zerops/site.ts';

// The isolated run cannot download.
beforeAll(() => Promise.all([pbmBuild(), installWeed()]).then(() => {}));

/** Packs a copy of the checkout, because other tests rebuild its dist/. */
function unpackPackage(directory: string): string {
  const cwd = join(directory, 'checkout');
  cpSync(ROOT, cwd, { recursive: true, filter: (file) => !/\/(node_modules|dist|\.git)$/.test(file) });
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
  const [{ filename }] = JSON.parse(
    execFileSync('npm', ['pack', '--json', '--pack-destination', directory], { cwd, encoding: 'utf8' }),
  );
  execFileSync('tar', ['-xzf', filename], { cwd: directory });
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'package/node_modules'));
  return join(directory, 'package/bin/belay');
}

isolated('recovery on Zerops', import.meta.filename, () => {
  const site = useZerops(unpackPackage);
  const common = { platform: 'zerops', version: MONGODB };
  const service = (suffix = '') =>
    site.fake.service(site.fake.find(runtimeName('orders-0') + suffix)?.id ?? '');
  const write = (target: Database) =>
    target.withClient((client) =>
      client
        .db('live')
        .collection('writes')
        .insertOne({}, { writeConcern: { w: 'majority' } }),
    );
  let database: Database;

  test('A4.8 a killed container starts its member again, and a deleted runtime is recreated on its volume', async () => {
    const { fake, stack, containers } = site;
    database = await Database.create(stack, 'orders', { ...common, type: 'ReplicaSet', members: 1 });
    await write(database);
    await containers.crash(service());
    expect(await database.countWrites()).toBe(1);
    await database.ready();
    await fake.remove(service());
    await stack.until(() => fake.find(runtimeName('orders-0'))?.active !== undefined, 'a new runtime');
    await database.ready();
    expect(await database.countWrites()).toBe(1);
  });

  test('A3.1 A14.2 a suspension that failed halfway can be reverted', async () => {
    const { fake, stack } = site;
    const { id } = service();
    fake.processFaults.push([/delete/, 'error']);
    await database.apply({ suspend: true });
    await stack.until(() => fake.processFaults.length === 0, 'the failed deletion');
    await database.change({ suspend: false });
    expect([service().id, await database.countWrites()]).toEqual([id, 1]);
  });

  test('A11.5 a restore drill runs in services of its own', async () => {
    const { fake, stack } = site;
    const s3 = await startS3({ address: '192.0.2.1' });
    onTestFinished(() => s3.close());
    await applyS3Storage(stack, s3, 'bucket');
    await database.change({ backup: { storage: 'bucket', schedules: PBM_SCHEDULES } });
    await new Backups(database).take('first');
    await stack.apply(documentOf('RestoreDrill', 'drill', { mongodbResourceRef: { name: 'orders' } }));
    const status = await untilStatus<{ finishedAt?: string }>(
      stack,
      'restoredrills',
      'drill',
      (s) => s.finishedAt !== undefined,
    );
    expect(status).toMatchObject({ state: 'Succeeded' });
    await stack.until(() => fake.services.size === 2, 'the deletion of the scratch services');
  });

  test('a database that is created again starts no member until its earlier data is chosen', async () => {
    const { stack } = site;
    const s3 = await startS3({ address: '192.0.2.1' });
    onTestFinished(() => s3.close());
    await applyS3Storage(stack, s3, 'earlier');
    const backup = { storage: 'earlier', schedules: PBM_SCHEDULES };
    const again = await Database.create(stack, 'again', {
      ...common,
      type: 'ReplicaSet',
      members: 1,
      backup,
    });
    await write(again);
    await new Backups(again).take('earlier');
    await stack.run('delete', 'mongodb', 'again', '--yes');
    await again.apply({});
    expect(await again.blocked('DataSourceUnavailable')).toContain('has earlier data');
    const { remedies = [], members } = (await again.status()) as MongoDBStatus;
    expect(members.flatMap(({ state }) => state ?? [])).not.toContain('PRIMARY');
    const { command = '' } = remedies.find(({ action }) => action === 'RestoreBackup') ?? {};
    await stack.run(...command.split(' ').slice(1), '--yes');
    await again.ready();
    await stack.untilPhase('again-app', 'Ready', 'default', 'mongodbusers');
    expect(await again.countWrites()).toBe(1);
    await again.delete();
  });

  test('A4.4 a member does not resume on a volume that has lost its data', async () => {
    await database.apply({ suspend: true });
    await site.stack.untilPhase('orders', 'Suspended');
    await site.containers.remove(service('v'));
    await database.apply({ suspend: false });
    expect(await database.blocked('VolumeLost')).toContain(service('v').id);
  });

  test('A6.6 A10.1 a sharded cluster scales and exposes its routers only', async () => {
    const { fake, stack } = site;
    const counts = { shardCount: 1, mongodsPerShardCount: 1, configServerCount: 1, mongosCount: 1 };
    const shop = await Database.create(stack, 'shop', {
      ...common,
      type: 'ShardedCluster',
      maintenance: { interruption: 'Allowed' },
      ...counts,
      exposure: { cidrs: ['192.0.2.1/32'] },
    });
    await shop.change({ mongosCount: 2 });
    expect(await write(shop)).toMatchObject({ acknowledged: true });
    const routers = (await shop.members({ role: 'router' })).map(({ name }) => runtimeName(name));
    expect(fake.published.map((route) => fake.service(route.serviceStackId).name)).toEqual(routers);
    await shop.delete();
    expect(fake.services.size).toBe(2);
  });
});
