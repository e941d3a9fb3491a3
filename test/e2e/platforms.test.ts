import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { BelayError } from '../../src/base/error.ts';
import { podHostName } from '../../src/channel/dedicatedHosts.ts';
import type { MongoDBStatus } from '../../src/model/index.ts';
import { initialState } from '../../src/mongodb/plan/core/state.ts';
import { preview } from '../../src/mongodb/plan/preview/preview.ts';
import { HostsPlatform } from '../../src/platforms/hosts/platform.ts';
import { KubernetesPlatform } from '../../src/platforms/kubernetes/platform.ts';
import { admitted, clusterKey, conditionOf, create, replicaSet, statusOf } from '../support/effects/rig.ts';
import { freePort } from '../support/engine/freePort.ts';
import { MONGODB } from '../support/mongodb.ts';
import { desired, observed } from '../support/plan/fixtures.ts';
import { attempt, TestMember, testConformance } from '../support/platforms/conformance.ts';
import { podPlatform } from '../support/platforms/pods.ts';
import { finished, openSite, type Site, WAIT } from '../support/platforms/site.ts';

describe('the hosts platform', () => {
  let site: Site;
  let platform: HostsPlatform;

  beforeAll(async () => {
    site = await openSite();
    const spec = { firstPort: await freePort() };
    await site.plane.store.create({ kind: 'Host', namespace: 'default', name: 'db1', spec });
    platform = new HostsPlatform({ ...site.plane, informer: site.plane.engine.informer });
    platform.watch();
    await site.startAgent('db1');
  });
  afterAll(() => site.close());

  testConformance(
    () => platform,
    () => site,
  );

  test('a port in use is skipped, or refused if it is fixed', async () => {
    const { host, address, port } = (await new TestMember(platform).create()).runtime;
    const second = new TestMember(platform);
    const fixed = platform.createMember(second.spec, { host, address, port, portFixed: true }, attempt());
    expect(await second.outcome(fixed)).toMatchObject({ kind: 'failed', code: 'PortTaken' });
    expect((await second.create({ host, address, port, portFixed: false })).runtime.port).toBeGreaterThan(
      port,
    );
  });

  test('S9 an old epoch changes nothing', async () => {
    const member = new TestMember(platform);
    const { runtime } = await member.create();
    await expect(platform.deleteRuntime(runtime, attempt(2))).rejects.toMatchObject({ code: 'StaleEpoch' });
    expect(await member.services(runtime)).toHaveLength(2);
  });

  test('A7.1 an unreachable host does not hide the others', async () => {
    await (await site.startAgent('db2')).close();
    await vi.waitUntil(() => !site.plane.agents.host('db2')?.connected, WAIT);
    const member = new TestMember(platform);
    const listing = await platform.listServices({ desired: member.desired, hosts: [], refresh: new Set() });
    expect([listing.usable, listing.covers('db1'), listing.covers('db2')]).toEqual([true, true, false]);
    const placement = { host: 'db2', address: 'localhost', port: await freePort(), portFixed: false };
    await expect(member.create(placement)).rejects.toMatchObject({ retry: 'later' });
  });
});

describe('the kubernetes platform', () => {
  let site: Site;
  let platform: KubernetesPlatform;
  const inProject = async (project = 'shop') => {
    const groups = [{ processes: [{ hostname: 'localhost', port: await freePort() }] }];
    return { kubernetes: { project, groups, persistent: true, retained: false } };
  };

  beforeAll(async () => {
    site = await openSite();
    platform = new KubernetesPlatform(site.plane);
    platform.watch();
    await site.startAgent(podHostName('shop', 'localhost'));
  });
  afterAll(() => site.close());

  testConformance(
    () => platform,
    () => site,
    inProject,
  );

  test('B4.5 a pod gets no member of another project or platform', async () => {
    await expect(new TestMember(platform, await inProject('other')).place()).rejects.toThrow(
      'waiting for the agent',
    );
    const hosts = new HostsPlatform({ ...site.plane, informer: site.plane.engine.informer });
    await expect(new TestMember(hosts).place()).rejects.toThrow('NoHosts');
  });
});

describe('a pod-like platform', () => {
  let site: Site;
  const pods = podPlatform(() => site);
  const created: string[] = [];

  beforeAll(async () => {
    site = await openSite({
      kubernetes: {
        ...pods,
        // The response for the second member is lost, and the platform has no record of the step.
        createMember: async (spec, placement, step) => {
          created.push(spec.hostname);
          const started = await pods.createMember(spec, placement, step);
          if (spec.hostname !== 'orders-1') return started;
          await finished(() => pods.operation(started.operationId));
          throw new BelayError('NoAnswer', 'response lost', { retry: 'unknown-outcome' });
        },
        findOperation: async () => ({ kind: 'unknown' }),
      },
    });
  });
  afterAll(() => site.close());

  test('a preview needs no hosts or addresses', () => {
    const spec = desired({ platform: 'kubernetes' });
    const kinds = (change = {}): readonly string[] =>
      preview(observed(change), spec, initialState(spec), 0).steps.map((step) => step.verb);
    expect(kinds({ hosts: [], place: pods.place })).toEqual(kinds());
  });

  test('a database becomes Ready without any prior agent, resumes at the same addresses and is deleted', async () => {
    const { store, agents } = site.plane;
    const key = clusterKey('orders');
    const spec = replicaSet({ platform: 'kubernetes', version: MONGODB });
    const status = (): Promise<MongoDBStatus | null> => statusOf(store, 'orders');
    expect(agents.hosts()).toEqual([]);
    await create(store, 'MongoDB', 'orders', spec);
    await expect.poll(status, WAIT).toMatchObject({ phase: 'Ready' });
    const ready = await status();
    expect(new Set(ready?.members.map((m) => m.hostName))).toEqual(
      new Set(agents.hosts().map((h) => h.facts.name)),
    );
    expect(created.toSorted()).toEqual(['orders-0', 'orders-1', 'orders-2']);

    // The platform is chosen per database: this one needs a machine, and there is none.
    await create(store, 'MongoDB', 'other', replicaSet({ version: MONGODB }));
    await expect
      .poll(async () => conditionOf(await statusOf(store, 'other'), 'Blocked')?.reason, WAIT)
      .toBe('NoHosts');

    await store.update(key, { spec: admitted('MongoDB', 'orders', { ...spec, suspend: true }) });
    await expect.poll(status, WAIT).toMatchObject({ phase: 'Suspended' });
    expect(agents.hosts().map((host) => host.connected)).toEqual([false, false, false]);
    await store.update(key, { spec: admitted('MongoDB', 'orders', spec) });
    await expect
      .poll(status, WAIT)
      .toMatchObject({ phase: 'Ready', connectionString: ready?.connectionString });

    await store.update(key, { delete: true });
    await expect.poll(() => store.get(key), WAIT).toBeNull();
    expect((await pods.listServices({ desired: desired(), hosts: [], refresh: new Set() })).items).toEqual(
      [],
    );
  });

  testConformance(
    () => pods,
    () => site,
  );
});
