/** The gRPC maintenance endpoint, configured by its flags, in front of a real replica set. */
import { expect, onTestFinished, test } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { AvailabilityMode } from '../../../src/server/grpc/gen/maintenance_pb.js';
import { replicaSet } from '../../support/documents.ts';
import { MaintenanceClient } from '../../support/grpc/client.ts';
import { freePorts, Stack } from '../../support/stack.ts';

test('members have an id, address, location and tenant, and the primary is granted last, after a step-down', async () => {
  const [port = 0] = await freePorts(1);
  const args = [
    `--maintenance-listen=127.0.0.1:${port}`,
    '--maintenance-scope=mongodb/default/orders',
    '--maintenance-step-down',
    '--maintenance-tenants',
  ];
  const stack = await Stack.start({ server: { args } });
  onTestFinished(() => stack.stop());
  stack.patience = 180_000;
  const client = new MaintenanceClient(port, stack.server.token);
  onTestFinished(() => client.close());
  const apiVersion = 'belay.dev/v1';
  const spec = { ...((await stack.object('hosts', 'local'))?.spec as object), failureDomains: { zone: 'a' } };
  await stack.server.api.request('PUT', objectPath('hosts', 'default', 'local'), {
    body: { apiVersion, kind: 'Host', metadata: { name: 'local' }, spec },
  });
  await stack.apply({
    apiVersion,
    kind: 'Topology',
    metadata: { name: 'ydb' },
    spec: { nodes: [{ id: 1, host: 'y1' }] },
  });
  await stack.apply(replicaSet('orders'));
  await stack.untilReady('orders');

  const { nodes } = (await client.nodes()).result;
  expect(nodes).toMatchObject(
    Array(3).fill({
      host: 'localhost',
      location: { dataCenter: 'a' },
      type: { value: { tenant: '/default/orders' } },
    }),
  );
  const { members = [], primary } = await stack.status('orders');
  const names = new Map(nodes.map((node) => [node.nodeId, members.find((m) => m.port === node.port)?.name]));
  const { out } = await stack.belay(['maintenance', 'nodes']);
  for (const [id, name] of names) expect(out).toMatch(new RegExp(`${name} .* ${id} `));

  await client.create({
    taskOptions: { taskUid: 'roll', availabilityMode: AvailabilityMode.STRONG },
    actionGroups: nodes.map(({ nodeId: value }) => ({
      actions: [{ action: { case: 'lockAction', value: { scope: { scope: { case: 'nodeId', value } } } } }],
    })),
  });
  const order: (string | undefined)[] = [];
  await stack.until(async () => {
    const state = (await client.refresh('roll')).result.actionGroupStates[0]?.actionStates[0];
    if (state?.actionUid === undefined) return false;
    const name = names.get(Number(state.action?.action.value?.scope?.scope.value));
    expect((await stack.status('orders')).primary).not.toBe(name);
    order.push(name);
    await client.complete([state.actionUid]);
    return order.length === 3;
  }, 'all members granted');
  expect(order[2]).toBe(primary);
});
