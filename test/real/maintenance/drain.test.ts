import { afterAll, beforeAll, expect, test } from 'vitest';
import { listAll, objectPath } from '../../../src/cli/core/connection/client.ts';
import { EXIT } from '../../../src/cli/core/exit.ts';
import { Database } from '../../support/database.ts';
import { killChild, processesOn, startHost, storedOn } from '../../support/hosts.ts';
import { addressOfHost } from '../../support/lostHosts.ts';
import { MONGODB_DIR } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;
let live: Database;

const setZone = (host: string, zone: string): Promise<unknown> =>
  stack.server.api.request('PATCH', objectPath('hosts', 'default', host), {
    body: { metadata: { labels: { disk: 'ssd' } }, spec: { failureDomains: { zone } } },
  });
const hosts = async (): Promise<unknown> => (await live.members()).map((member) => member.hostName).sort();
const drain = (...flags: string[]): ReturnType<Stack['belay']> =>
  stack.belay(['host', 'drain', 'db3', ...flags]);
const hostSpec = async (): Promise<unknown> => (await stack.object('hosts', 'db3'))?.spec;

beforeAll(async () => {
  stack = await Stack.start({ agents: [] });
  for (const [host, zone] of Object.entries({ db1: 'a', db2: 'a', db3: 'b', db4: 'c' })) {
    await startHost(stack, host);
    await setZone(host, zone);
  }
  const placement = {
    hostSelector: { matchLabels: { disk: 'ssd' } },
    spread: 'required',
    spreadLabel: 'zone',
  };
  live = await Database.create(stack, 'live', { type: 'ReplicaSet', members: 3, placement });
});
afterAll(() => stack?.stop());

test('A15.1 a drain keeps a member that required spreading has no other host for, and can be undone', async () => {
  expect(await hosts()).toEqual(['db1', 'db3', 'db4']);
  expect(await drain('--yes')).toMatchObject({
    code: EXIT.refused,
    out: expect.stringContaining('add a host in another zone'),
  });
  expect(await hostSpec()).toMatchObject({ unschedulable: true });
  expect(await drain('--undo')).toMatchObject({ code: 0 });
  expect(await hostSpec()).toMatchObject({ unschedulable: false, failureDomains: { zone: 'b' } });
});

test('a plan and an unconfirmed drain change nothing', async () => {
  await setZone('db2', 'b');
  expect(await drain('--plan')).toMatchObject({ code: 10, out: expect.stringContaining('db2') });
  expect((await drain()).err).toContain('add --yes');
  expect(await hostSpec()).toMatchObject({ unschedulable: false });
});

test('A13.7 a move avoids a failure domain, or is refused', async () => {
  const member = (await live.members()).find(({ hostName }) => hostName === 'db3')?.name ?? '';
  const move = (zone: string) => stack.belay(['move', 'live', member, '--avoid-domain', zone, '--plan']);
  expect(await move('zone=a')).toMatchObject({ code: EXIT.changes, out: expect.stringContaining('db2') });
  expect(await move('zone=b')).toMatchObject({ code: EXIT.refused });
  expect((await move('zone=x')).err).toContain('no host is in zone=x; available: zone=a, zone=b, zone=c');
});

test('undo cancels the move, and an interrupted drain continues until the host is empty', async () => {
  const agent = stack.agents.get('db2');
  await live.underWrites(async () => {
    // No move can finish while the target's agent is down.
    await killChild(agent);
    await drain('--yes', '--timeout', '1ms');
    const [cancelled] = JSON.parse((await drain('--undo', '-o', 'json')).out).cancelling;
    await live.untilOperation(cancelled, ({ state }) => state === 'Cancelled');
    expect((await drain('--yes', '--timeout', '1ms')).err).toContain('continues in the background');
    stack.spawn([
      'agent',
      '--data',
      stack.agentDir('db2'),
      '--name',
      'db2',
      '--address',
      addressOfHost('db2'),
      '--bin-dir',
      MONGODB_DIR,
    ]);
    expect(await drain('--yes')).toMatchObject({
      code: 0,
      out: expect.stringContaining('host db3 is drained'),
    });
  });
  expect(await listAll(stack.server.api, 'operations', 'default')).toHaveLength(2);
  expect(await hosts()).toEqual(['db1', 'db2', 'db4']);
  expect([...processesOn(stack, 'db3'), ...storedOn(stack, 'db3', 'volumes')]).toEqual([]);
});
