/** The life of a database on a fake Zerops that runs the uploaded agent and real MongoDB. */
import { once } from 'node:events';
import { globSync, readFileSync } from 'node:fs';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runtimeName } from '../../../src/platforms/zerops/names.ts';
import { applyS3Storage, Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { isolated } from '../../support/namespaces.ts';
import { pbmBuild } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { installWeed, startS3, type TestS3 } from '../../support/s3.ts';
import { useZerops } from '../../support/zerops/site.ts';

// The isolated run cannot download.
beforeAll(() => Promise.all([pbmBuild(), installWeed()]).then(() => {}));

isolated('a database on Zerops', import.meta.filename, () => {
  const site = useZerops();
  const names = (): readonly string[] => [...site.fake.services.values()].map(({ name }) => name).sort();
  let database: Database;
  let s3: TestS3;
  afterAll(() => s3?.close());

  async function countFromOutside(localAddress: string): Promise<number> {
    const login = (await database.login('orders-app')) as { caPem: string; publicConnectionString?: string };
    const serverSelectionTimeoutMS = localAddress === '192.0.2.1' ? 60_000 : 500;
    const client = new MongoClient(login.publicConnectionString ?? '', {
      ca: login.caPem,
      localAddress,
      serverSelectionTimeoutMS,
    });
    return client
      .db('live')
      .collection('writes')
      .countDocuments()
      .finally(() => client.close());
  }

  test('A4.2 A4.6 is created through forgotten processes, lost responses, 429s and error pages', async () => {
    const { fake, stack } = site;
    fake.add({ hostname: runtimeName('foreign-0'), type: 'ubuntu@24.04' });
    fake.processFaults.push([/create/, 'forgotten'], [/deploy/, 'forgotten']);
    fake.httpFaults.push(
      [/service-stack$/, 502],
      [/import$/, 429],
      [/upload/, 503],
      [/deploy$/, 'dropped'],
      [/GET \/process/, 404],
    );
    const spec = {
      type: 'ReplicaSet',
      platform: 'zerops',
      version: MONGODB_7,
      members: 1,
      exposure: { cidrs: ['192.0.2.1/32'] },
    };
    database = await Database.create(stack, 'orders', spec);
    expect([...fake.processFaults, ...fake.httpFaults]).toEqual([]);
    expect(await database.members()).toMatchObject([
      { host: `${runtimeName('orders-0')}.zerops`, port: 27017 },
    ]);
  });

  test('A3.1 A3.3 A6.3 scales up through a failed import, a cancelled deployment and a killed control plane', async () => {
    const { fake, stack } = site;
    fake.processFaults.push([/create dborders1x\w{8}$/, 'failReason'], [/deploy dborders2/, 'cancelled']);
    await database.apply({ members: 3 });
    await expect
      .poll(async () => JSON.stringify(await stack.server.api.get('/api/v1/events')), {
        timeout: 90_000,
        interval: 500,
      })
      .toMatch(/(?=.*no capacity in the region)(?=.*was cancelled)/s);
    const { process: server } = stack.server;
    fake.httpFaults.push([/deploy$/, () => server.kill('SIGKILL')]);
    await once(server, 'exit');
    stack.server = await stack.startServer('server', site.server);
    await database.ready();
    expect((await database.replicaSetConfig()).members.map(({ votes }) => votes)).toEqual([1, 1, 1]);
    expect(names()).toHaveLength(7);
  });

  test('A6.6 A8.1 A10.1 upgrades, resizes and grows under writes, and admits only the allowlist', async () => {
    const { fake } = site;
    fake.processFaults.push([/Autoscaling/, 'forgotten']);
    await database.underWrites(() =>
      database.change({
        version: MONGODB_8,
        resources: { cpu: '2', memory: '3Gi' },
        storage: { size: '40Gi' },
      }),
    );
    expect((await database.commandOnEach({ buildInfo: 1 })).map(({ version }) => version)).toEqual(
      Array(3).fill(MONGODB_8),
    );
    for (const name of [0, 1, 2].map((index) => runtimeName(`orders-${index}`))) {
      expect(fake.find(name)?.vertical.maxResource).toEqual({
        cpuCoreCount: 2,
        memoryGBytes: 3,
        diskGBytes: 20,
      });
      expect(fake.find(`${name}v`)?.vertical.maxResource.diskGBytes).toBe(40);
    }
    expect(await countFromOutside('192.0.2.1')).toBeGreaterThan(0);
    await expect(countFromOutside('127.0.0.1')).rejects.toThrow();
  });

  test('A7.2 reconciling an idle database makes no call for its members', async () => {
    const before = site.fake.requests.length;
    for (const interruption of ['Allowed', undefined, 'Allowed'])
      await database.change({ maintenance: { interruption } });
    expect(
      site.fake.requests.slice(before).filter((line) => line !== `GET /project/${site.fake.id}`),
    ).toEqual([]);
  });

  test('A14.2 A10.2 suspends to its volumes, and resumes with its data and public ports', async () => {
    const { fake, stack } = site;
    const ports = (): readonly string[] =>
      fake.published.map((route) => `${fake.service(route.serviceStackId).name}:${route.publicPort}`).sort();
    const [count, published] = [await database.countWrites(), ports()];
    fake.processFaults.push([/delete/, 'forgotten']);
    fake.httpFaults.push([/DELETE \/service-stack/, 429]);
    await database.apply({ suspend: true });
    await stack.untilPhase('orders', 'Suspended');
    expect(names().slice(1)).toEqual([0, 1, 2].map((index) => `${runtimeName(`orders-${index}`)}v`));
    expect(ports()).toEqual([]);
    await database.change({ suspend: false });
    expect(ports()).toEqual(published);
    expect(await countFromOutside('192.0.2.1')).toBe(count);
  });

  test('A6.4 A11.2 scales down and backs up', async () => {
    await database.change({ members: 1 });
    expect(names()).toHaveLength(3);
    s3 = await startS3({ address: '192.0.2.1' });
    await applyS3Storage(site.stack, s3, 'bucket');
    await database.change({ backup: { storage: 'bucket', schedules: PBM_SCHEDULES } });
    const { pbmName } = await new Backups(database).take('first');
    expect((await s3.keys()).join()).toContain(`${pbmName}/orders/live.writes`);
  });

  test('A14.1 A14.3 A2.6 is deleted with its backups, routes, services and Hosts, and no log has a token', async () => {
    const { fake, stack } = site;
    fake.httpFaults.push([/DELETE \/service-stack/, 'dropped'], [/DELETE \/service-stack/, 404]);
    await database.delete();
    expect(names()).toEqual([runtimeName('foreign-0')]);
    expect([fake.published, await s3.keys()]).toEqual([[], []]);
    expect(await stack.run('get', 'hosts')).not.toContain('zerops');
    const logs = globSync(`${stack.dir}/*.log`)
      .map((file) => readFileSync(file, 'utf8'))
      .join();
    expect(logs).toContain('control plane ready');
    expect(logs + (await stack.run('events'))).not.toMatch(new RegExp(`${fake.token}|belay_join_|presigned`));
  });
});
