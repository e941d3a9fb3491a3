// @builds 7.0 8.3
/** Blocks on real servers: one sentence per cause, which stays until the member answers again. */

import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { dataDirectoryOf, killChild } from '../../support/hosts.ts';
import { MONGODB_DIR } from '../../support/mongodb.ts';
import { kill, LONG, lineOf, Stack } from '../../support/stack.ts';

let stack: Stack;
let orders: Database;

beforeAll(async () => {
  stack = await Stack.up(['--bin-dir', MONGODB_DIR]);
  orders = new Database(stack, 'orders', {
    type: 'ReplicaSet',
    members: 1,
    maintenance: { interruption: 'Allowed' },
  });
  await orders.change({});
}, LONG);
afterAll(() => stack?.stop());

/** Restarts the control plane and the agent. */
async function restartBelay(): Promise<void> {
  const { process: running, url } = stack.server;
  await killChild(running);
  const child = stack.spawn(running.spawnargs.slice(running.spawnargs.indexOf('up')));
  stack.server = { ...stack.server, process: child };
  // The output is not a terminal, so it must hold no admin's sign-in link.
  expect(await lineOf(child, 'belay console')).toContain(`${url}   to sign in`);
}

/** Any change of the Blocked condition, however brief, would move its transition time. */
async function diagnosis(): Promise<unknown> {
  const { conditions, blocks, remedies } = await orders.status();
  return {
    blocked: conditions?.find(({ type }) => type === 'Blocked'),
    blocks,
    remedies: remedies?.filter(({ action }) => action !== 'StartAgent' && action !== 'DeclareHostLost'),
  };
}

async function expectToStay(): Promise<void> {
  const first = await diagnosis();
  await restartBelay();
  // Long enough for several start attempts, and for the status to be written by the new control plane.
  for (let sample = 0; sample < 100; sample++) {
    expect(await diagnosis()).toEqual(first);
    await setTimeout(150);
  }
}

test('a refused setting gives one short sentence', { timeout: LONG }, async () => {
  await orders.apply({ additionalMongodConfig: { setParameter: { transactionLifetimeLimitSeconds: 0 } } });
  await orders.blocked('SnapshotRejected');
  const { blocks = [] } = await orders.status();
  expect(blocks).toMatchObject([
    { members: ['orders-0'], message: expect.stringMatching(/transactionLifetimeLimitSeconds/) },
  ]);
  expect(blocks[0]?.message.length).toBeLessThan(250);
  await orders.change({ additionalMongodConfig: {} });
});

test('a frozen member stays blocked through a restart of Belay', { timeout: LONG }, async () => {
  const pid = orders.pidOf(await orders.member({}))!;
  kill(pid, 'SIGSTOP');
  await orders.blocked('MemberUnresponsive');
  await expectToStay();
  kill(pid, 'SIGCONT');
  expect(await orders.ready()).not.toHaveProperty('blocks');
});

test('the kill of a frozen member on request is not a cause of its incident', { timeout: LONG }, async () => {
  kill(orders.pidOf(await orders.member({}))!, 'SIGSTOP');
  await orders.blocked('MemberUnresponsive');
  const incident = async () => (await stack.server.api.call('GET incidents')).items[0];
  await stack.until(async () => (await incident())?.state === 'Open', 'an incident');
  await orders.operate({ type: 'Restart', members: ['orders-0'] });
  await orders.ready();
  await stack.until(async () => (await incident())?.state !== 'Open', 'the end of the incident');
  const text = await stack.run('incident', 'show', String((await incident())?.id));
  expect(text).toContain('does not respond');
  expect(text).not.toMatch(/SIGKILL|unexpectedly/);
});

test('damaged files stay diagnosed through start attempts and a restart of Belay', {
  timeout: LONG,
}, async () => {
  const pid = orders.pidOf(await orders.member({}))!;
  await orders.command({ fsync: 1 });
  kill(pid, 'SIGSTOP');
  const file = path.join(dataDirectoryOf(pid), 'WiredTiger.wt');
  const intact = readFileSync(file);
  writeFileSync(file, Buffer.alloc(intact.length, 'damage'));
  kill(pid);
  expect(await orders.blocked('ProcessFailing')).toMatch(
    /^orders-0 stopped: the data files are damaged \(WiredTiger\.wt\); .*belay delete mongodb orders/,
  );
  await expectToStay();
  writeFileSync(file, intact);
  expect(await orders.ready()).not.toHaveProperty('blocks');
});
