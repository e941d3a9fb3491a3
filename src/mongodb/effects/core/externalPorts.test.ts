import { expect, test } from 'vitest';
import { type ExternalPortDeps, externalPorts } from './externalPorts.ts';

const HOSTS = [
  { metadata: { name: 'a' }, spec: { address: 'a.example' } },
  { metadata: { name: 'b' }, spec: {} },
];
const DNS: Readonly<Record<string, readonly string[]>> = {
  'a.example': ['192.0.2.1'],
  'alias.example': ['192.0.2.1'],
};

async function portsOf(status: object, placedUid = 'other'): Promise<Record<string, number[]>> {
  const metadata = { namespace: 'default', name: 'shop', uid: 'shop' };
  const databases = [{ metadata, status: { conditions: [], members: [], ...status } }];
  const deps = {
    informer: { all: (kind: string) => (kind === 'Host' ? HOSTS : databases) },
    agents: { host: (name: string) => (name === 'b' ? { facts: { address: 'b.example' } } : null) },
    resolveHost: async (name: string) => DNS[name] ?? [],
  } as unknown as ExternalPortDeps;
  const byHost = [...(await externalPorts(deps, placedUid))];
  return Object.fromEntries(byHost.map(([host, ports]) => [host, ports.map(({ port }) => port)]));
}

test('the members of a backed-up set are found by name and by DNS, and those elsewhere reserve nothing', async () => {
  const externalMembers = ['alias.example:1', 'B.example:2', 'elsewhere.example:3'];
  expect(await portsOf({ adoption: { externalMembers } }, 'shop')).toEqual({ a: [1], b: [2] });
});

test("a loopback address is on the host of Belay's own member", async () => {
  const status = { members: [{ hostName: 'b', port: 9 }], adoption: { externalMembers: ['127.0.0.1:1'] } };
  expect(await portsOf(status)).toEqual({ a: [], b: [1] });
});

test('a watched member is on the Host that its status names', async () => {
  const members = [{ external: true, host: 'unknown.example', hostName: 'a', port: 1, health: 'unknown' }];
  expect(await portsOf({ members })).toEqual({ a: [1], b: [] });
});

test('a member that was added by hand keeps its port from other databases', async () => {
  const status = { replicaSets: [{ unmanagedMembers: [{ host: 'b.example:1' }] }] };
  expect([await portsOf(status), await portsOf(status, 'shop')]).toEqual([{ a: [], b: [1] }, {}]);
});
