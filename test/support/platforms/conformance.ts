/** The contract of src/platforms/platform.ts, checked with real agents and mongod. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { assert, expect, test } from 'vitest';
import { secret } from '../../../src/base/secret.ts';
import { initialState } from '../../../src/mongodb/plan/core/state.ts';
import type { Desired } from '../../../src/mongodb/plan/core/types.ts';
import type { Placement } from '../../../src/mongodb/plan/lifecycle/provisioning/types.ts';
import type { Attempt, Platform, ResourceRef, RuntimeRef, Started } from '../../../src/platforms/platform.ts';
import type { OperationFacts, ServiceFacts } from '../../../src/protocol/facts.ts';
import type { MemberGoalConfig, MemberSpec } from '../../../src/protocol/goalConfig.ts';
import { MONGODB_8 } from '../mongodb.ts';
import { desired, observed } from '../plan/fixtures.ts';
import { finished, type Site, WAIT } from './site.ts';

const MIB = 1024 ** 2;

export const attempt = (epoch = 3): Attempt => ({
  stepId: `step/${randomUUID()}`,
  fence: { lease: 'conformance', epoch },
});

/** The only member of a new database, driven directly through a platform. */
export class TestMember {
  readonly desired: Desired;
  readonly spec: MemberSpec;
  readonly platform: Platform;

  constructor(platform: Platform, fields: Partial<Desired> = {}) {
    const uid = randomUUID();
    this.platform = platform;
    this.desired = desired({ uid, name: `db-${uid.slice(0, 8)}`, version: MONGODB_8, ...fields }, 1);
    const hostname = `${this.desired.name}-0`;
    this.spec = {
      hostname,
      owner: { installation: 'test', clusterUid: uid, member: hostname, hostname, proof: 'proof' },
      product: 'mongod',
      version: this.desired.version,
      environment: {},
      volume: { sizeBytes: MIB, id: null },
      resources: { cpus: null, memoryBytes: null },
    };
  }

  async place(): Promise<Placement | null> {
    const { platform, desired } = this;
    const listing = await platform.listServices({ desired, hosts: [], refresh: new Set() });
    const placing = { reservedPorts: () => [], maintenance: () => null };
    const hosts = platform.hosts({ clusterUid: desired.uid, hosts: [], placing }, listing);
    const state = initialState(desired);
    const placed = platform.place({ observed: observed({ hosts }), desired, state, now: 0 }, state.members);
    assert(placed.ok, JSON.stringify(placed));
    return placed.value.get(this.spec.hostname) ?? null;
  }

  async create(
    placement?: Placement | null,
    volumeId: string | null = null,
  ): Promise<{ readonly runtime: RuntimeRef; readonly volume: ResourceRef }> {
    const spec = { ...this.spec, volume: { ...this.spec.volume, id: volumeId } };
    const result = await this.succeeds(
      this.platform.createMember(spec, placement ?? (await this.place()), attempt()),
    );
    const ref = { host: String(result['host']), clusterUid: this.desired.uid, member: spec.hostname };
    const endpoint = { address: String(result['address']), port: Number(result['port']) };
    return {
      runtime: { ...ref, ...endpoint, id: String(result['serviceId']) },
      volume: { ...ref, id: String(result['volumeId']) },
    };
  }

  async outcome(started: Started): Promise<OperationFacts> {
    const { operationId } = await started;
    return finished(() => this.platform.operation(operationId));
  }

  async succeeds(started: Started): Promise<Readonly<Record<string, string | number>>> {
    const facts = await this.outcome(started);
    assert(facts.kind === 'succeeded', JSON.stringify(facts));
    return facts.result;
  }

  /** The runtime comes before the volume. */
  async services({ host }: { readonly host: string }): Promise<readonly ServiceFacts[]> {
    const query = { desired: this.desired, hosts: [host], refresh: new Set([host]) };
    const { items } = await this.platform.listServices(query);
    return items
      .filter((item) => item.hostname === this.spec.hostname)
      .sort((a, b) => a.kind.localeCompare(b.kind));
  }
}

/** Registers the tests that every platform must pass. `fields` completes the spec of each new database, and volumes grow in multiples of `unit`. */
export function testConformance(
  platform: () => Platform,
  site: () => Site,
  fields = async (): Promise<Partial<Desired>> => ({}),
  unit = MIB,
): void {
  test('A4.3 a new member has an address, and a runtime and volume with its owner marker', async () => {
    const member = new TestMember(platform(), await fields());
    const { runtime, volume } = await member.create();
    const { host, address, port, clusterUid } = runtime;
    const { owner } = member.spec;
    expect(await member.services(runtime)).toMatchObject([
      { kind: 'runtime', id: runtime.id, host, port, owner },
      { kind: 'volume', id: volume.id, host, owner },
    ]);
    await member.succeeds(platform().deleteRuntime(runtime, attempt()));
    const hosts = platform().hosts({ clusterUid, hosts: [host], placing: null }, null);
    expect(
      hosts.find(({ name }) => name === host),
      'the volume stays reachable',
    ).toMatchObject({ address, connected: true });
  });

  test('A4.6 S10 a step is found by its id, and repeating it creates nothing more', async () => {
    const member = new TestMember(platform(), await fields());
    const [placement, step] = [await member.place(), attempt()];
    const find = (): Promise<OperationFacts> => platform().findOperation(placement?.host ?? null, step);
    expect(await find()).toEqual({ kind: 'unknown' });
    const first = platform().createMember(member.spec, placement, step);
    const result = await member.succeeds(first);
    expect(await find()).toEqual({ kind: 'succeeded', result });
    expect(await platform().createMember(member.spec, placement, step)).toEqual(await first);
    const { runtime } = await member.create(placement);
    expect(await member.services(runtime)).toMatchObject([
      { id: result['serviceId'] },
      { id: result['volumeId'] },
    ]);
  });

  test('A4.8 A14.2 mongod serves at the address until its runtime is deleted, and its volume is reused', async () => {
    const member = new TestMember(platform(), await fields());
    const { runtime, volume } = await member.create();
    await member.succeeds(platform().deploy(runtime, member.spec, attempt(), {}));
    const { agents } = site().plane;
    const { host, address, port } = runtime;
    const ref = { host, serviceId: runtime.id };
    await agents.publish(ref, await memberConfig(site(), runtime, member.spec.version), attempt().fence);
    await expect
      .poll(() => agents.member(ref)?.facts, WAIT)
      .toMatchObject({ database: { binaryVersion: member.spec.version } });
    await connectTo(runtime);
    await member.succeeds(platform().deleteRuntime(runtime, attempt()));
    await expect(connectTo(runtime)).rejects.toThrow();
    expect(await member.services(volume)).toMatchObject([{ id: volume.id }]);
    expect(await member.create({ host, address, port, portFixed: true }, volume.id)).toMatchObject({
      runtime: { address, port },
      volume,
    });
  });

  test('A4.4 a missing volume is not replaced by an empty one', async () => {
    const member = new TestMember(platform(), await fields());
    const spec = { ...member.spec, volume: { sizeBytes: null, id: 'vol-0123456789abcdef' } };
    expect((await member.outcome(platform().createMember(spec, await member.place(), attempt()))).kind).toBe(
      'failed',
    );
  });

  test('A6.6 S4 STO-04 a volume grows only for its owner, if the platform supports it, and never shrinks', async ({
    skip,
  }) => {
    if (!platform().capabilities.diskGrowth) skip();
    const member = new TestMember(platform(), await fields());
    const { runtime, volume } = await member.create();
    const grow = (size: number, ref = volume): Started => platform().growVolume(ref, size, attempt());
    await member.succeeds(grow(2 * unit));
    await member.succeeds(platform().deleteRuntime(runtime, attempt()));
    await member.succeeds(grow(3 * unit));
    await member.succeeds(grow(2 * unit));
    expect((await member.outcome(grow(4 * unit, { ...volume, clusterUid: 'other' }))).kind).toBe('failed');
    expect(await member.outcome(grow(2 ** 52))).toMatchObject({ code: 'DiskFull' });
    expect(await member.services(volume)).toMatchObject([{ sizeBytes: 3 * unit }]);
  });

  test('S4 S10 only the owner deletes a runtime or volume, and deleting it again succeeds', async () => {
    const member = new TestMember(platform(), await fields());
    const { runtime, volume } = await member.create();
    const fails = async (started: Started): Promise<void> =>
      expect((await member.outcome(started)).kind).toBe('failed');
    await fails(platform().deleteRuntime({ ...runtime, clusterUid: 'other' }, attempt()));
    await member.succeeds(platform().deleteRuntime(runtime, attempt()));
    await member.succeeds(platform().deleteRuntime(runtime, attempt()));
    await fails(platform().deleteVolume({ ...volume, clusterUid: 'other' }, attempt()));
    await fails(platform().deleteVolume({ ...volume, member: 'other' }, attempt()));
    expect(await member.services(volume)).toHaveLength(1);
    await member.succeeds(platform().deleteVolume(volume, attempt()));
    await member.succeeds(platform().deleteVolume(volume, attempt()));
    expect(await member.services(volume)).toEqual([]);
  });
}

async function connectTo({ address, port }: RuntimeRef): Promise<void> {
  const socket = connect(port, address);
  await once(socket, 'connect').finally(() => socket.destroy());
}

async function memberConfig(
  { plane: { ca } }: Site,
  { clusterUid, member, address, port }: RuntimeRef,
  version: string,
): Promise<MemberGoalConfig> {
  const names = [member, address, 'localhost', '127.0.0.1'];
  const { combinedPem } = await ca.issue({ commonName: member, names, usages: ['server', 'client'] });
  return {
    configVersion: 1,
    hash: '1',
    clusterUid,
    cluster: 'default/test',
    member,
    hostname: member,
    replicaSet: 'test',
    role: 'replicaSet',
    product: 'mongod',
    version,
    run: 'running',
    port,
    bindIp: address === 'localhost' ? [] : ['*'],
    tlsMode: 'requireTLS',
    cacheGb: 0.25,
    userConfig: {},
    limits: { memoryBytes: null, cpus: null },
    caPem: ca.caPem,
    certificatePem: combinedPem,
    keyFile: secret(btoa(randomUUID())),
    monitor: { user: 'clusterMonitor', db: 'admin', password: secret(randomUUID()) },
    nextMonitor: null,
    restartToken: null,
    certificatesOnline: false,
  };
}
