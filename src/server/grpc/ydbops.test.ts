/** Behaviour that ydbops depends on, through a socket. Like ydbops, these clients send no database header. */
import { timestampMs } from '@bufbuild/protobuf/wkt';
import { expect, onTestFinished, test, vi } from 'vitest';
import { World } from '../../../test/cases/runner/scenario.ts';
import type { MaintenanceClient } from '../../../test/support/grpc/client.ts';
import { openStage, type Stage } from '../../../test/support/grpc/stage.ts';
import { fakeReplicaSet, quiet } from '../../../test/support/maintenance/fakeFleet.ts';
import { DAY, MINUTE, SECOND } from '../../base/units.ts';
import { BELAY_BEHAVIOUR, type FleetSpec } from '../../maintenance/availability/index.ts';
import { type ActionGroupStates, type ActionState, AvailabilityMode } from './gen/maintenance_pb.js';
import type { ServiceDeps } from './service.ts';

function database(name: string, hosts: readonly string[], address?: string): FleetSpec {
  const set = fakeReplicaSet(name, hosts);
  const nodes = set.nodes.map((node, i) => ({
    ...node,
    address: address ?? `${node.host}.example.com`,
    role: i === 0 ? 'PRIMARY' : 'SECONDARY',
  }));
  return { ...set, nodes };
}

/** One topology and two databases. The token `orders` is scoped to that database. */
async function open(options: Partial<ServiceDeps> = {}): Promise<Stage> {
  const databases = {
    orders: [database('orders', ['db1', 'db2', 'db3']), false],
    audit: [database('audit', ['db4', 'db5', 'db6'], 'localhost'), false],
  } as const;
  const scopes = [{ token: 'orders', managed: 'default/orders' }, ...(options.scopes ?? [])];
  const stage = await openStage(new World({ nodes: 8 }), BELAY_BEHAVIOUR, databases, { ...options, scopes });
  onTestFinished(() => stage.close());
  return stage;
}

const lock = (
  client: MaintenanceClient,
  targets: readonly (number | string)[],
  duration = MINUTE,
): ReturnType<MaintenanceClient['create']> =>
  client.create({
    taskOptions: { taskUid: 'roll', availabilityMode: AvailabilityMode.STRONG },
    actionGroups: targets.map((value) => {
      const scope =
        typeof value === 'number' ? { case: 'nodeId' as const, value } : { case: 'host' as const, value };
      return {
        actions: [
          {
            action: {
              case: 'lockAction',
              value: { scope: { scope }, duration: { seconds: BigInt(duration / SECOND) } },
            },
          },
        ],
      };
    }),
  });

type Reply = { readonly result: { readonly actionGroupStates: readonly ActionGroupStates[] } };
const granted = ({ result }: Reply): readonly ActionState[] =>
  result.actionGroupStates
    .flatMap((group) => group.actionStates)
    .filter((state) => state.actionUid !== undefined);
const targets = (reply: Reply): readonly unknown[] =>
  granted(reply).map((state) => state.action?.action.value?.scope?.scope.value);
const complete = (client: MaintenanceClient, reply: Reply): ReturnType<MaintenanceClient['complete']> =>
  client.complete(granted(reply).flatMap((state) => state.actionUid ?? []));

test('an expired lock can be completed, also after a restart, and that releases no later lock', async () => {
  const stage = await open();
  const client = stage.client('eve');
  const first = await lock(client, [1], 4 * SECOND);
  await stage.clock.advance(6 * SECOND);
  await stage.restart();
  expect(await complete(client, first)).toMatchObject({
    status: 'SUCCESS',
    result: { actionStatuses: [{ actionUid: { taskUid: 'roll' } }] },
  });
  await lock(client, [1]);
  await complete(client, first);
  expect(targets(await client.get('roll'))).toEqual([1]);
  expect((await client.complete([{ taskUid: 'roll', actionId: 'eve-p-99' }])).status).toBe('BAD_REQUEST');
});

test('a refresh offers an expired action again until it is completed or its task is dropped', async () => {
  const stage = await open();
  const client = stage.client('eve');
  await lock(client, [1], SECOND);
  await stage.clock.advance(7 * SECOND);
  await stage.restart();
  expect((await stage.client('orders').refresh('roll')).status).toBe('BAD_REQUEST');
  const again = await client.refresh('roll');
  expect([again.status, targets(again)]).toEqual(['SUCCESS', [1]]);
  await stage.clock.advance(7 * SECOND);
  expect((await complete(client, again)).status).toBe('SUCCESS');
  await stage.restart();
  expect((await client.refresh('roll')).status).toBe('BAD_REQUEST');
  await lock(client, [1], SECOND);
  await stage.clock.advance(7 * SECOND);
  await client.drop('roll');
  expect((await client.refresh('roll')).status).toBe('BAD_REQUEST');
});

test('a password that ends in a newline gives a usable token', async () => {
  const client = (await open()).client('eve');
  client.token = (await client.login('eve', `${client.token}\r\n`)).result.token;
  expect((await client.whoAmI()).result.user).toBe('eve');
});

test('the scope of the token comes before that of the listener', async () => {
  const stage = await open({
    scopes: [
      { managed: null },
      { token: 'ydb', topology: 'played' },
      { token: 'typo', managed: 'default/odrers' },
    ],
  });
  const replies = await Promise.all(
    ['eve', 'ydb', 'orders', 'typo'].map((token) => stage.client(token).nodes()),
  );
  expect(replies.map(({ result }) => result.nodes.length)).toEqual([6, 8, 3, 0]);
  expect(replies[3]?.issues[0]).toMatch(/default\/odrers.*--maintenance-scope/);
});

test.each([false, true])(
  'a database is listed only if nodes have it as tenant (tenants: %s)',
  async (tenants) => {
    const client = (await open({ tenants })).client('orders');
    const ofNodes = (await client.nodes()).result.nodes.flatMap(({ type }) =>
      type.case === 'dynamic' ? type.value.tenant : [],
    );
    expect(ofNodes).toEqual(Array(tenants ? 3 : 0).fill('/default/orders'));
    expect((await client.listDatabases()).result.paths).toEqual([...new Set(ofNodes)]);
  },
);

test.each(['nodeId', 'host'] as const)('secondaries are granted before the primary, by %s', async (by) => {
  const stage = await open();
  const client = stage.client('orders');
  const all = (await client.nodes()).result.nodes.map((node) => node[by]);
  let reply = await lock(client, all);
  for (const next of [all[1], all[2], all[0]]) {
    expect(targets(reply)).toEqual([next]);
    await complete(client, reply);
    await stage.clock.advance(10 * SECOND);
    reply = await client.refresh('roll');
  }
});

test('with step-down, the lock on a primary waits for it to step down', async () => {
  const stage = await open({ stepDown: true });
  expect(targets(await lock(stage.client('orders'), ['db1']))).toEqual([]);
  expect(stage.maintenance.stepDownRequests()).toMatchObject([{ node: 'default/orders-0' }]);
});

test('a member has the address and location of its host', async () => {
  const stage = await open({ failureDomains: () => new Map([['db1', { zone: 'a', rack: 'r1' }]]) });
  expect((await stage.client('orders').nodes()).result.nodes[0]).toMatchObject({
    host: 'db1.example.com',
    location: { dataCenter: 'a', rack: 'r1' },
  });
});

test.each(['db2', 'db2.example.com'])('a host locked as %s is reported under that name', async (name) => {
  const stage = await open();
  await lock(stage.client('orders'), [name]);
  await stage.restart();
  expect([...stage.maintenance.heldHosts().keys()]).toEqual(['db2']);
  expect(targets(await stage.client('orders').get('roll'))).toEqual([name]);
});

test('an address that several hosts share is refused', async () => {
  const client = (await open({ scopes: [{ managed: null }] })).client('eve');
  expect((await lock(client, ['localhost'])).issues[0]).toContain('matches the hosts db4, db5, db6');
});

test('a lock of more than 30 days is shortened', async () => {
  const stage = await open();
  const [state] = granted(await lock(stage.client('eve'), [1], 45 * DAY));
  expect(state?.deadline && timestampMs(state.deadline)).toBe(stage.clock.now() + 30 * DAY);
});

test('completing a pending action says that it is not granted yet', async () => {
  const client = (await open()).client('eve');
  await lock(client, [1, 2]);
  expect(await client.complete([{}])).toMatchObject({
    status: 'BAD_REQUEST',
    issues: [expect.stringContaining('not granted yet')],
  });
});

test('denied calls are logged without their token', async () => {
  const warn = vi.fn();
  const viewer = (await open({ log: { ...quiet, warn } })).client('viewer');
  await lock(viewer, [1]);
  await viewer.login('eve', 'belay_api_wrong');
  expect(warn.mock.calls.map(([, fields]) => fields)).toMatchObject([
    { method: expect.stringContaining('CreateMaintenanceTask'), reason: expect.stringContaining("'viewer'") },
    { method: expect.stringContaining('Login'), peer: expect.stringContaining('127.0.0.1') },
  ]);
  expect(JSON.stringify(warn.mock.calls)).not.toContain('belay_api_');
});

test('retry_after is sent only when the call granted nothing', async () => {
  const client = (await open()).client('eve');
  expect((await lock(client, [1, 2])).result.retryAfter).toBeUndefined();
  expect((await client.refresh('roll')).result.retryAfter).toBeDefined();
});
