/**
 * MongoDB is the oracle: request a strong lock on each member, stop that member, and write.
 * BELAY_ORACLE_SEED and BELAY_ORACLE_CASES select other generated cases.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ActionRow, TaskRow } from '../../../src/api/maintenance.ts';
import { MEMBER_SETTLE } from '../../../src/maintenance/availability/index.ts';
import { Database } from '../../support/database.ts';
import { type OracleCase, oracleCases } from '../../support/maintenance/oracleCases.ts';
import { ELECTION_MILLIS, type Member, OracleSet, run } from '../../support/maintenance/oracleSet.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

const TASKS = '/api/v1/maintenance/tasks';
const CASES = await oracleCases(
  Number(process.env['BELAY_ORACLE_SEED'] ?? 1),
  Number(process.env['BELAY_ORACLE_CASES'] ?? 3),
);
const PLAIN: OracleCase = {
  roles: ['electable', 'electable', 'electable'],
  arbiter: false,
  dead: 'none',
  w: 'majority',
  faults: [],
};

let stack: Stack;
let orders: Database;
let set: OracleSet;
let settledAt = 0;

beforeAll(async () => {
  stack = await Stack.start();
  const security = { tls: { mode: 'disabled' } };
  orders = await Database.create(stack, 'orders', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB,
    security,
  });
  set = new OracleSet(orders);
  await set.start();
  // Otherwise Belay would revert the settings of its members.
  await orders.apply({ paused: true });
});
afterAll(async () => {
  await set?.close();
  await stack?.stop();
});

async function requestLock({ name }: Member): Promise<ActionRow> {
  await sleep(Math.max(0, settledAt - Date.now()));
  const body = { nodes: [`default/${name}`], mode: 'strong' };
  const task = await stack.server.api.request<TaskRow>('POST', TASKS, { body });
  await stack.server.api.request('DELETE', `${TASKS}/${task.name}`);
  const action = task.groups[0]![0]!;
  if (action.state === 'performed') settledAt = Date.now() + MEMBER_SETTLE;
  return action;
}

const warnings = async (): Promise<string> => JSON.stringify((await orders.status()).warnings);

test('C2.5 a default write concern set a moment ago refuses locks and restarts', async () => {
  expect(await warnings()).not.toMatch(/outside Belay|write concern/);
  await set.setDefaultWriteConcern(3);
  expect(await requestLock(set.managed[2]!)).toMatchObject({ reason: 'WriteConcernUnsatisfiable' });
  await expect.poll(warnings).toContain('w:3 of orders stalls writes');
  const change = orders.document({
    paused: false,
    additionalMongodConfig: { net: { maxIncomingConnections: 5000 } },
  });
  const { out, err } = await stack.belay(['plan', '-f', '-'], JSON.stringify(change));
  expect(out + err).toContain('w:3 needs 3 data-bearing members');
});

test('C2.5 an unreachable voter added with rs.reconfig is counted and reported', async () => {
  await set.configure({ ...PLAIN, dead: 'voter' });
  await set.settle();
  expect((await requestLock(set.managed[2]!)).message).toContain('2 of 4 voting members');
  await expect.poll(warnings).toMatch(/unavailable voting member.*electionTimeoutMillis is 3000/);
});

test('C2.5 newlyAdded, fsyncLock, rs.freeze() and rs.stepDown() are observed', async () => {
  await set.configure({ ...PLAIN, dead: 'newlyAdded' });
  await set.settle();
  expect(await orders.status()).toMatchObject({
    replicaSets: [{ voters: 3, unmanagedMembers: [{ newlyAdded: true }] }],
  });
  const refusal = await set.withFaults(['fsyncLocked'], ([, other]) => requestLock(other!));
  expect(refusal).toMatchObject({ state: 'pending', message: expect.stringContaining('under fsyncLock') });
  await set.settle();
  const primary = (await set.primary())!;
  await set.withFaults(['frozen'], async ([, successor]) => {
    await run(primary, { replSetStepDown: 60 });
    await expect
      .poll(async () => (await orders.members({ state: 'PRIMARY' }))[0]?.name)
      .toBe(successor?.name);
    await expect.poll(() => orders.members({ health: 'healthy' })).toHaveLength(3);
    expect(await requestLock(successor!)).toMatchObject({ reason: 'NoElectableMember' });
  });
  await run(primary, { replSetFreeze: 0 });
  await set.settle();
  expect(await requestLock((await set.primary())!)).toMatchObject({ state: 'performed' });
});

test.each(CASES)('C2.5 S13 writes continue after every granted lock: %j', async (generated) => {
  await set.configure(generated);
  for (const member of set.managed) {
    await set.settle();
    await set.withFaults(generated.faults, async (secondaries) => {
      const { state, reason, message } = await requestLock(member);
      const granted = state === 'performed';
      set.stop(member);
      // With an arbiter, a primary that has lost its majority may acknowledge writes until the election timeout.
      if (generated.arbiter) await sleep(ELECTION_MILLIS);
      const writable = await set.acceptsWrites(
        granted ? 45_000 : secondaries.includes(member) ? 4000 : 10_000,
      );
      const refused = writable ? `needless refusal (${reason}: ${message})` : 'necessary refusal';
      console.info(`oracle: ${member.name}: ${granted ? 'granted' : refused}`);
      expect(granted && !writable, `writes stalled after ${member.name} was granted`).toBe(false);
    });
  }
});
