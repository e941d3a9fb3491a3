/** The platform against the fake API, without agents. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { silentLog } from '../../../test/support/engine/bench.ts';
import { attempt, TestMember } from '../../../test/support/platforms/conformance.ts';
import { FakeZerops } from '../../../test/support/zerops/fake.ts';
import type { FakeService } from '../../../test/support/zerops/model.ts';
import type { Clock } from '../../base/clock.ts';
import { secret } from '../../base/secret.ts';
import { GIB, MINUTE } from '../../base/units.ts';
import type { Agents } from '../../channel/agents.ts';
import type { RuntimeRef } from '../platform.ts';
import { runtimeName } from './names.ts';
import { type ZeropsDeps, ZeropsPlatform } from './platform.ts';

let fake: FakeZerops;
let platform: ZeropsPlatform;
let member: TestMember;
let now: number;

/** Skips short delays. Timeouts of 4 s and the expiry of jobs never fire. */
const clock: Clock = {
  now: () => now,
  at: (time, call) => {
    if (time - now === 4000 || time - now > 10 * MINUTE) return () => {};
    const timer = setTimeout(() => {
      now = Math.max(now, time);
      call();
    }, 5);
    return () => clearTimeout(timer);
  },
};

const agents = {
  host: () => ({ connected: true, facts: { agentVersion: '0.8.0' } }),
  member: () => null,
  services: async () => [],
  startOperation: async () => {},
  operation: async () => ({ kind: 'succeeded', result: {} }),
} as unknown as Agents;

function open(change: Partial<ZeropsDeps> = {}): void {
  platform = new ZeropsPlatform({
    url: fake.url,
    project: fake.id,
    token: async () => secret(fake.token),
    artifact: async () => new Blob(['archive']),
    enrollment: {
      controlPlane: () => ({ urls: ['https://control:7718'], caFingerprint: 'sha256:0' }),
      invite: async () => secret('belay_join_1.x'),
      hasJoined: async () => true,
      revoke: async () => {},
    },
    reservedPorts: () => [27018],
    holds: () => true,
    version: '0.8.0',
    log: silentLog,
    agents,
    clock,
    ...change,
  });
  member = new TestMember(platform, { version: '8.0.32-14' });
}

beforeEach(async () => {
  now = 0;
  fake = await FakeZerops.start();
  open();
});
afterEach(() => {
  platform.close();
  return fake.close();
});

const create = (id: string | null = null) =>
  member.outcome(platform.createMember({ ...member.spec, volume: { sizeBytes: GIB, id } }, null, attempt()));
const deploy = (runtime: RuntimeRef) => member.outcome(platform.deploy(runtime, member.spec, attempt(), {}));
const route = (runtime: RuntimeRef, cidrs: readonly string[], port: number | null = null) =>
  member.outcome(platform.routes.open(runtime, { cidrs, port, reservedPorts: [] }, attempt()));
const foreign = (hostname: string): FakeService => fake.add({ hostname, type: 'ubuntu@24.04' });
const failed = (text: string) => ({ kind: 'failed', message: expect.stringContaining(text) });
const SUCCEEDED = { kind: 'succeeded' };
const OFFICE = ['198.51.100.0/24'];

async function deployed(one = member): ReturnType<TestMember['create']> {
  const refs = await one.create();
  await one.succeeds(platform.deploy(refs.runtime, one.spec, attempt(), {}));
  return refs;
}

/** Every operation, in an order in which each has an effect, with the process and the request that carry it out. */
async function* lifecycle() {
  yield [/create .*[^v]$/, /import$/, create] as const;
  const { runtime, volume } = await member.create();
  yield [/deploy/, /deploy$/, () => deploy(runtime)] as const;
  yield [
    /Autoscaling/,
    /autoscaling$/,
    () => member.outcome(platform.resize(runtime, { cpus: 3, memoryBytes: 4 * GIB }, attempt())),
  ] as const;
  yield [
    /Autoscaling/,
    /autoscaling$/,
    () => member.outcome(platform.growVolume(volume, 7.2 * GIB, attempt())),
  ] as const;
  yield [/sync/, /POST .*routing$/, () => route(runtime, OFFICE)] as const;
  expect(fake.service(runtime.id).vertical.minResource).toEqual({
    cpuCoreCount: 3,
    memoryGBytes: 4,
    diskGBytes: 5,
  });
  expect(fake.service(volume.id).vertical).toMatchObject({
    minResource: { diskGBytes: 7.5 },
    maxResource: { diskGBytes: 7.5 },
  });
  expect([fake.services.size, fake.published]).toMatchObject([
    2,
    [{ publicPort: 27017, firewallIpRanges: OFFICE }],
  ]);
  yield [/sync/, /sync-/, () => member.outcome(platform.routes.close(runtime, attempt()))] as const;
  expect(fake.published).toEqual([]);
  yield [/delete/, /DELETE/, () => member.outcome(platform.deleteRuntime(runtime, attempt()))] as const;
  yield [/delete/, /DELETE/, () => member.outcome(platform.deleteVolume(volume, attempt()))] as const;
  expect([fake.services.size, fake.processFaults, fake.httpFaults]).toEqual([0, [], []]);
}

test.each([
  ['error', failed('no capacity')],
  ['failReason', failed('no capacity')],
  ['cancelled', { kind: 'cancelled' }],
  ['lost', { kind: 'failed' }],
  ['forgotten', SUCCEEDED],
] as const)(
  'A2.4 A3.1 A4.6 A6.6 every operation reports a process with the fault %s, and can be repeated',
  async (fault, outcome) => {
    for await (const [process, , run] of lifecycle()) {
      fake.processFaults.push([process, fault]);
      expect(await run(), String(process)).toMatchObject(outcome);
      expect(await run(), String(process)).toMatchObject(SUCCEEDED);
    }
  },
);

test.each([429, 502, 404, 200, 'dropped'] as const)(
  'A2.7 every operation succeeds although a read and a write get the response %s',
  async (fault) => {
    for await (const [, request, run] of lifecycle()) {
      fake.httpFaults.push([request, fault], [/GET \/service-stack/, fault]);
      expect(await run(), String(request)).toMatchObject(SUCCEEDED);
    }
    expect(
      [...fake.processes.values()].filter(({ actionName }) => actionName === 'stack.deploy'),
    ).toHaveLength(1);
  },
);

test('a 429 delays the next request by Retry-After', async () => {
  fake.retryAfter = '90';
  fake.httpFaults.push([/GET/, 429]);
  await platform.project.info();
  expect([now, fake.requests.length]).toEqual([90_000, 2]);
});

test('A3.4 a repeated import creates only the missing service', async () => {
  fake.processFaults.push([/create .*v$/, 'lost']);
  expect(await create()).toMatchObject(failed('its volume is missing'));
  const [serviceId] = fake.services.keys();
  expect(await create()).toMatchObject({ result: { serviceId } });
});

test('A1.4 A1.5 A4.8 members of one version get the same pinned preparation, and the join token stays sensitive', async () => {
  const refs = [await deployed(), await deployed(new TestMember(platform, { version: '8.0.32-14' }))];
  const [first, second] = refs.map(({ runtime }) => fake.service(runtime.id));
  const commands = first?.active?.setup?.run.prepareCommands ?? [];
  expect(commands).toEqual(second?.active?.setup?.run.prepareCommands);
  expect(commands.join('\n')).toMatch(
    /enable psmdb-80 release --scheme https.*percona-server-mongodb-server=8.0.32-14.noble/s,
  );
  expect(commands.filter((line) => !line.includes('PERCONA_TELEMETRY_DISABLE=1'))).toEqual([
    expect.stringContaining('mongod.service'),
    expect.stringContaining('percona-telemetry-agent.service'),
  ]);
  expect(first?.variables.filter(({ sensitive }) => sensitive)).toMatchObject([
    { content: 'belay_join_1.x' },
  ]);
  expect(JSON.stringify(first?.active?.setup)).not.toContain('belay_join');
});

test.each(['', 'v'])('A4.3 A4.5 a foreign service named NAME%s is never touched', async (suffix) => {
  foreign(runtimeName(member.spec.hostname) + suffix);
  expect(await create()).toMatchObject({ code: 'OwnershipConflict' });
  expect(fake.writes).toEqual([]);
});

test('A4.4 a service that took the name of a recorded one is neither used nor deleted', async () => {
  const { runtime, volume } = await member.create();
  for (const service of [...fake.services.values()])
    await fake.remove(service).then(() => foreign(service.name));
  fake.requests.length = 0;
  expect(await create(volume.id)).toMatchObject({ code: 'OwnershipConflict' });
  expect(await deploy(runtime)).toMatchObject({ code: 'OwnershipConflict' });
  await member.succeeds(platform.deleteRuntime(runtime, attempt()));
  await member.succeeds(platform.deleteVolume(volume, attempt()));
  expect(fake.writes).toEqual([]);
});

test('A4.4 an unmarked volume needs a verified runtime that mounts it, and is marked before that runtime is deleted', async () => {
  const { runtime, volume } = await deployed();
  const [service, { active }] = [fake.service(runtime.id), fake.service(runtime.id)];
  fake.service(volume.id).variables = [];
  service.active = undefined;
  expect(await create()).toMatchObject({ code: 'OwnershipConflict' });
  service.active = active;
  await member.succeeds(platform.deleteRuntime(runtime, attempt()));
  expect(await member.services(volume)).toMatchObject([{ owner: member.spec.owner }]);
});

test('A4.7 a masked marker is refused until one pass with a token that can read secrets', async () => {
  const { runtime } = await member.create();
  for (const variable of fake.service(runtime.id).variables) variable.sensitive = true;
  expect(await create()).toMatchObject({
    message: expect.stringMatching(/delete the service.*token that can read secrets/),
  });
  for (const sudo of [true, false]) {
    fake.sudo = sudo;
    expect(await create()).toMatchObject({ result: { serviceId: runtime.id } });
  }
});

test('a deletion between two pages hides no service', async () => {
  const [first, ...rest] = Array.from({ length: 12 }, (_, index) => foreign(`app${index}`).id);
  fake.httpFaults.push([/GET/, () => {}], [/GET/, () => fake.services.delete(first ?? '')]);
  expect((await platform.project.services()).map(({ id }) => id)).toEqual(rest);
});

test('A7.2 listing a suspended database again costs the same for one member as for seven', async () => {
  const refs = await Promise.all(Array.from({ length: 7 }, () => new TestMember(platform).create()));
  const calls = async (members: number): Promise<number> => {
    now += MINUTE;
    fake.requests.length = 0;
    const hosts = refs.slice(0, members).map(({ volume }) => volume.host);
    const { items } = await platform.listServices({ desired: member.desired, hosts, refresh: new Set() });
    expect(items).toHaveLength(2 * members);
    return fake.requests.length;
  };
  await calls(7);
  expect(await calls(7)).toBe(await calls(1));
});

test('A10.1 concurrent routes skip reserved ports and those that the search does not show yet', async () => {
  const refs = await Promise.all([deployed(), deployed(new TestMember(platform))]);
  fake.searchLagMillis = Number.POSITIVE_INFINITY;
  await Promise.all(refs.map(({ runtime }) => route(runtime, OFFICE)));
  expect(fake.published.map(({ publicPort }) => publicPort)).toEqual([27017, 27019]);
  expect(await route((await deployed(new TestMember(platform))).runtime, OFFICE, 27019)).toMatchObject({
    code: 'PortTaken',
  });
});

test('A10.1 each IP family gets only its own CIDRs, and an unusable allowlist still revokes the old one', async () => {
  const { runtime } = await deployed();
  await route(runtime, [...OFFICE, '2001:db8::/32']);
  expect(fake.published.map((rule) => [rule.publicIpType, rule.firewallIpRanges])).toEqual([
    ['IP_V4', OFFICE],
    ['IP_V6', ['2001:db8::/32']],
  ]);
  fake.addresses.publicIpV4Shared = true;
  expect(await route(runtime, OFFICE)).toMatchObject(failed('IPv4 needs a dedicated address'));
  expect(fake.published).toEqual([]);
});

test("A10.1 a new route does not publish another service's staged edit", async () => {
  const [{ runtime }, other] = [await deployed(), await deployed(new TestMember(platform))];
  await route(other.runtime, OFFICE);
  for (const staged of fake.routes.values())
    Object.assign(staged, { serviceStackId: foreign('web').id, isSynced: false, created: 0 });
  fake.requests.length = 0;
  expect(await route(runtime, OFFICE)).toMatchObject(failed('web has unpublished changes'));
  expect(fake.writes).toEqual([]);
});

test('S9 a job stops when the lease is lost', async () => {
  const holds = vi.fn(() => true);
  open({ holds });
  fake.httpFaults.push([/by-name/, () => holds.mockReturnValue(false)]);
  expect([await create(), fake.writes]).toEqual([{ kind: 'unknown' }, []]);
});

test("another project's listing does not prove that a member is gone", async () => {
  const { runtime } = await member.create();
  open({ project: 'other' });
  const listing = await platform.listServices({
    desired: member.desired,
    hosts: [runtime.host],
    refresh: new Set(),
  });
  expect(listing).toMatchObject({ usable: false, error: expect.stringContaining('another Zerops project') });
});

test('a volume that is FAILED after a refused deletion is used again, and never deleted', async () => {
  const { runtime, volume } = await deployed();
  expect(await member.outcome(platform.deleteVolume(volume, attempt()))).toMatchObject(failed('mounted'));
  await member.succeeds(platform.deleteRuntime(runtime, attempt()));
  const reused = { result: { volumeId: volume.id } };
  expect(await create()).toMatchObject(reused);
  fake.processes.clear();
  expect(await create()).toMatchObject(failed('may hold data'));
  expect(await create(volume.id)).toMatchObject(reused);
  expect(fake.service(volume.id).status).toBe('SERVICE_FAILED');
});

test('a volume whose creation failed is created again', async () => {
  fake.processFaults.push([/create .*v$/, 'error']);
  expect(await create()).toMatchObject(failed('no capacity'));
  const { volume } = await member.create();
  expect(fake.service(volume.id).status).toBe('ACTIVE');
});

/** From now on, the members' agents are outdated, and connected while `isConnected` says so. */
function withOutdatedAgents(isConnected: () => boolean): void {
  const host = () => ({ connected: isConnected(), facts: { agentVersion: '0.7.0' } });
  const { spec } = member;
  platform.close();
  open({ agents: { ...agents, host, member: () => ({}) } as unknown as Agents });
  Object.assign(member, { spec });
}

test.each([
  ['keeps the runtime whose container still runs', true],
  ['deletes the runtime that it has left without a container', false],
])('a failed deployment of a new agent %s', async (_, survives) => {
  const { runtime, volume } = await deployed();
  fake.processFaults.push([/deploy/, 'error']);
  withOutdatedAgents(() => survives || fake.processFaults.length > 0);
  expect(await deploy(runtime)).toMatchObject(failed('no capacity'));
  expect([runtime, volume].map(({ id }) => fake.services.has(id))).toEqual([survives, true]);
});

test('no agent is replaced while Zerops still deploys another member of the database', async () => {
  const { runtime } = await deployed();
  const hostname = `${member.desired.name}-1`;
  const spec = { ...member.spec, hostname, owner: { ...member.spec.owner, member: hostname, hostname } };
  await member.succeeds(platform.createMember(spec, null, attempt()));
  fake.start('stack.deploy', fake.find(runtimeName(hostname)) ?? null, () => new Promise(() => {}));
  withOutdatedAgents(() => true);
  expect(await deploy(runtime)).toMatchObject(failed(`still deploying service ${runtimeName(hostname)}`));
});
