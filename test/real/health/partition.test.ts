// @module-tag core
/** A replica set on three hosts under a majority writer, while the network between the hosts fails. */

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { TaskRow } from '../../../src/api/maintenance.ts';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { ActionState_ActionStatus, AvailabilityMode } from '../../../src/server/grpc/gen/maintenance_pb.js';
import { Database } from '../../support/database.ts';
import { MaintenanceClient } from '../../support/grpc/client.ts';
import { killHost } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import {
  CONTROL,
  createNetwork,
  cut,
  cutOutgoing,
  HOSTS,
  heal,
  isolated,
  onHost,
} from '../../support/namespaces.ts';
import { Stack } from '../../support/stack.ts';

const TASKS = '/api/v1/maintenance/tasks';
const GRPC_PORT = 2135;
const WAITING = { state: 'pending', reason: 'WouldLoseMajority' };
const FORCE = ['force-reconfig', 'orders', '--acknowledge', 'LoseUnreplicatedWrites'];

let stack: Stack;
let orders: Database;

const startHost = (host: string): Promise<unknown> =>
  stack.startAgent(host, { address: host, prefix: onHost(host) });

/** The hosts of the Ready replica set: the primary's, then the secondaries'. */
async function hostsByRole(): Promise<readonly [string, string, string]> {
  const { members = [] } = await orders.ready();
  const hosts = ['PRIMARY', 'SECONDARY'].flatMap((state) => members.filter((m) => m.state === state));
  return hosts.map((m) => m.hostName) as [string, string, string];
}

/** Posts to the maintenance API and returns the task's only action. */
async function post(path: string, body?: object): Promise<TaskRow['groups'][number][number] | undefined> {
  return (await stack.server.api.request<TaskRow>('POST', path, body ? { body } : {})).groups[0]?.[0];
}
const lock = (name: string, host: string, more = {}) =>
  post(TASKS, { name, hosts: [host], reason: 'kernel', ...more });
const refresh = (name: string) => post(`${TASKS}/${name}/refresh`);
const drop = (name: string) => stack.server.api.request('DELETE', `${TASKS}/${name}`);
const untilGranted = (name: string): Promise<void> =>
  stack.until(async () => (await refresh(name))?.state !== 'pending', `task ${name} granted`);

/** Waits until a refresh would grant the task, without granting it. */
const untilGrantable = (name: string): Promise<void> =>
  stack.until(
    async () =>
      (await stack.server.api.get<TaskRow>(`${TASKS}/${name}`)).groups[0]?.[0]?.reason === 'AskAgain',
    `task ${name} grantable`,
  );

async function lockOverGrpc(taskUid: string, host: string): Promise<ActionState_ActionStatus | undefined> {
  const client = new MaintenanceClient(GRPC_PORT, stack.server.token);
  onTestFinished(() => client.close());
  const value = { scope: { scope: { case: 'host', value: host } }, duration: { seconds: 60n } } as const;
  const { result } = await client.create({
    taskOptions: { taskUid, availabilityMode: AvailabilityMode.STRONG },
    actionGroups: [{ actions: [{ action: { case: 'lockAction', value } }] }],
  });
  return result.actionGroupStates[0]?.actionStates[0]?.status;
}

async function warnings(): Promise<readonly unknown[]> {
  const { items } = await stack.server.api.get<{ items: readonly { spec: { type: string } }[] }>(
    `${objectPath('mongodb', 'default', 'orders')}/events`,
  );
  expect(items.map((event) => event.spec.type)).toContain('Normal');
  return items.filter((event) => event.spec.type === 'Warning');
}

isolated('a replica set on three hosts survives network partitions', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork();
    const args = [
      ...['--agent-listen', '0.0.0.0:7718', '--public-url', `https://${CONTROL}:7718`],
      ...['--maintenance-listen', `127.0.0.1:${GRPC_PORT}`],
    ];
    stack = await Stack.start({ agents: [], server: { args } });
    await Promise.all(HOSTS.map(startHost));
    orders = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3, version: MONGODB });
  });
  afterAll(() => stack?.stop());

  test('A13.1 suspend and resume raise no warning, and resume ends with healthy members', async () => {
    const before = await warnings();
    await orders.operate({ type: 'Suspend' });
    // The pause must exceed the lag limit, because it shows as lag after the first write.
    await sleep(20_000);
    await orders.operate({ type: 'Resume' });
    expect(await orders.members({ health: 'healthy' })).toHaveLength(3);
    await orders.underWrites(() => orders.ready());
    expect(await warnings()).toEqual(before);
  });

  test('S13 a secondary that cannot connect to its peers can be locked for repair, and they cannot', async () => {
    const [, other, broken] = await hostsByRole();
    const explain = (host: string) => post('/api/v1/maintenance/explain', { hosts: [host] });
    cutOutgoing(broken, [...new Set((await orders.members()).flatMap(({ port }) => port ?? []))]);
    for (const phase of ['Ready', 'Degraded']) {
      await stack.untilPhase('orders', phase);
      expect(await explain(broken)).toMatchObject({ state: 'performed' });
      expect(await explain(other)).toMatchObject(WAITING);
    }
    // The inspection of a migration connects from each host, as its copy would.
    const { connectionString, caPem } = await orders.login('backup');
    const body = { name: 'copy', connectionString, caPem, saveSecrets: false };
    expect(
      await stack.server.api.request('POST', '/api/v1/namespaces/default/inspections', { body }),
    ).toMatchObject({
      findings: expect.arrayContaining([
        expect.objectContaining({
          code: 'UnreachableFromHosts',
          message: expect.stringContaining(`but ${broken} cannot`),
        }),
      ]),
    });
    heal(broken);
    await orders.ready();
  });

  test('C6.1 the primary steps down before its host is granted, and a second host waits', () =>
    orders.underWrites(async () => {
      const [primary, secondary] = await hostsByRole();
      expect(await lock('first', primary, { stepDown: true })).toMatchObject({ reason: 'PrimaryStepsDown' });
      await untilGranted('first');
      const hello = await orders.commandOn(await orders.member({ hostName: primary }), { hello: 1 });
      expect(hello['isWritablePrimary']).toBe(false);
      expect(await lock('second', secondary)).toMatchObject(WAITING);
      await drop('second');
    }));

  test('S13 a waiting task is not granted when a member has just lost its peers but not the control plane', () =>
    orders.underWrites(async () => {
      const [primary, lost] = await hostsByRole();
      expect(await lock('waiting', primary)).toMatchObject(WAITING);
      await drop('first');
      await untilGrantable('waiting');
      cut(lost, HOSTS);
      expect(await refresh('waiting')).toMatchObject(WAITING);
      heal(lost);
      await drop('waiting');
    }));

  test('S13 maintenance and restarts wait from the first second of a partition until it ends', () =>
    orders.underWrites(async (writer) => {
      const [, wanted, lost] = await hostsByRole();
      const processes = stack.mongods();
      cut(lost);
      const [rest, grpc, restart] = await Promise.all([
        lock('rest', wanted),
        lockOverGrpc('grpc', wanted),
        stack.operate({ type: 'Restart' }, 'orders'),
      ]);
      expect(rest).toMatchObject(WAITING);
      expect(grpc).toBe(ActionState_ActionStatus.PENDING);
      await drop('grpc');
      await stack.untilPhase('orders', 'Degraded');
      expect(await refresh('rest')).toMatchObject({ state: 'pending' });
      await drop('rest');
      await writer.proceeds();
      expect(stack.mongods()).toEqual(processes);

      heal(lost);
      await orders.succeeded(restart);
      expect(stack.mongods().filter((pid) => processes.includes(pid))).toEqual([]);
    }));

  test('S15 the status never shows two primaries while the primary’s host is cut off', () =>
    orders.underWrites(async (writer) => {
      const [lost] = await hostsByRole();
      cut(lost);
      await stack.until(async () => {
        const primaries = await orders.members({ state: 'PRIMARY' });
        expect(primaries.length).toBeLessThan(2);
        return primaries.some((m) => m.hostName !== lost && m.health === 'healthy');
      }, 'a new primary');
      expect((await orders.status()).phase).toBe('Degraded');
      expect((await orders.member({ hostName: lost })).health).not.toBe('healthy');
      heal(lost);
      await writer.proceeds();
      await orders.ready();
    }));

  test('A13.1 QRM-01 QRM-03 S5 force-reconfig restores writes after two hosts are lost, and the hosts rejoin', () =>
    orders.underWrites(async (writer) => {
      const [survivor, ...lost] = await hostsByRole();
      const { name } = await orders.member({ hostName: survivor });
      await expect(stack.run(...FORCE)).rejects.toThrow('lost its majority');
      for (const host of lost) await killHost(stack, host);
      expect(await orders.blocked('QuorumLost')).toContain(name);
      expect((await orders.status()).phase).toBe('Degraded');
      await stack.run(...FORCE);
      await writer.proceeds();
      await Promise.all(lost.map(startHost));
      await orders.ready();
      expect((await orders.replicaSetConfig()).members).toMatchObject(
        Array(3).fill({ votes: 1, priority: 1 }),
      );
    }));
});
