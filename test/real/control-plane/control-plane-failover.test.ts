// @module-tag real-periods
/** Two control planes on PostgreSQL, whose clocks are a minute fast and a minute slow. */

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { TaskRow } from '../../../src/api/maintenance.ts';
import { Database } from '../../support/database.ts';
import { CONTROL, createNetwork, HOSTS, isolated, onHost } from '../../support/namespaces.ts';
import { LONG, type Server, Stack } from '../../support/stack.ts';
import { startPostgres, type TestPostgres } from '../../support/store/postgres.ts';

const TASKS = '/api/v1/maintenance/tasks';
const PORTS = [7718, 7728];
let postgres: TestPostgres;
let stack: Stack;
let orders: Database;
let planes: Server[];

const options = (i: number, ...args: string[]) => ({
  args: [
    '--agent-listen',
    `0.0.0.0:${PORTS[i]}`,
    '--public-url',
    ...PORTS.map((port) => `https://${CONTROL}:${port}`),
    ...args,
  ],
  env: {
    NODE_OPTIONS: `--import=data:text/javascript,Date.now=(now=>()=>now()${i === 0 ? '+' : '-'}60000)(Date.now)`,
  },
});
const metrics = async (i: number) => (await fetch(`${planes[i]?.url}/metrics`)).text();
const metric = async (i: number, name: string) =>
  Number(new RegExp(`^${name} (.*)`, 'm').exec(await metrics(i))?.[1]);
const leases = async (i: number) => (await metrics(i)).match(/^belay_lease_held.* 1$/gm)?.length ?? 0;
const balanced = () =>
  stack.until(async () => (await leases(0)) === 8 && (await leases(1)) === 8, '8 leases each');
const nft = (input: string) => execFileSync('nft', ['-f', '-'], { input });

/** Asks each control plane for the host of one secondary. The locks are shorter than the difference of the clocks. */
async function conflictingLocks(): Promise<number> {
  await orders.ready();
  const secondaries = await orders.members({ state: 'SECONDARY' });
  const post = async (i: number, path: string, body?: object) =>
    (await planes[i]!.api.request<TaskRow>('POST', path, body ? { body } : {})).groups[0]?.[0]?.state;
  const first = await Promise.all(
    [0, 1].map((i) =>
      post(i, TASKS, { name: `t${i}`, hosts: [secondaries[i]?.hostName], reason: 'kernel', duration: '50s' }),
    ),
  );
  const granted = new Set([0, 1].filter((i) => first[i] !== 'pending'));
  await stack.until(async () => {
    for (const task of [0, 1])
      for (const via of [1, 0])
        if ((await post(via, `${TASKS}/t${task}/refresh`)) !== 'pending') granted.add(task);
    return granted.size > 0;
  }, 'a lock');
  for (const task of [0, 1]) await stack.server.api.request('DELETE', `${TASKS}/t${task}`);
  return granted.size;
}

isolated('two control planes share the work and fail over', import.meta.filename, () => {
  beforeAll(async () => {
    createNetwork();
    postgres = await startPostgres();
    stack = await Stack.start({ storeUrl: postgres.url, agents: [], server: options(0) });
    const key = join(stack.dir, 'server', 'master.key');
    planes = [stack.server, await stack.startServer('second', options(1, '--master-key-file', key))];
    await Promise.all(HOSTS.map((host) => stack.startAgent(host, { address: host, prefix: onHost(host) })));
    orders = await Database.create(stack, 'orders', { type: 'ReplicaSet', members: 3 });
  }, LONG);
  afterAll(() => stack?.stop().then(postgres.stop));

  test(
    'S9 S13 skewed clocks neither move leases nor expire locks',
    async () => {
      await balanced();
      expect(await metric(0, 'belay_store_clock_skew_seconds')).toBeCloseTo(60, -1);
      expect(await metric(1, 'belay_store_clock_skew_seconds')).toBeCloseTo(-60, -1);
      expect(await conflictingLocks()).toBe(1);
    },
    LONG,
  );

  test(
    'S9 S13 a rollout finishes although each control plane in turn loses its agents',
    () =>
      orders.underWrites(async () => {
        const isolate = async (i: number) => {
          nft(
            `table inet cut { chain input { type filter hook input priority 0; tcp dport ${PORTS[i]} drop; }; }`,
          );
          await stack.until(async () => (await leases(1 - i)) === 16, `all leases on control plane ${1 - i}`);
          const response = await fetch(`${planes[i]?.url}/readyz`);
          expect([response.status, await response.json()]).toMatchObject([
            503,
            { agents: 'Isolated', leases: 0 },
          ]);
          expect(await metric(i, 'belay_control_plane_isolated')).toBe(1);
        };
        const reconnect = () => nft('delete table inet cut');
        const restarts = async () => (await orders.journal()).filter(({ step }) => step === 'reload');
        const holder = (await metric(0, 'belay_engine_converged')) === 1 ? 0 : 1;
        const before = stack.mongods();
        const operation = await stack.operate({ type: 'Restart' }, 'orders');
        await stack.until(async () => (await restarts()).length > 0, 'the first restart');
        await isolate(holder);
        await stack.until(async () => (await restarts()).length > 1, 'the second restart');
        reconnect();
        await isolate(1 - holder);
        await orders.succeeded(operation);
        expect(stack.mongods().filter((pid) => !before.includes(pid))).toHaveLength(3);
        expect(await restarts()).toHaveLength(3);
        expect(await conflictingLocks()).toBe(1);
        reconnect();
        await balanced();
      }),
    2 * LONG,
  );
});
