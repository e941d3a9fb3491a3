/** The status checkers, and the alerts that they judge, on statuses that the planner produces. */
import { expect, test } from 'vitest';
import { MINUTE } from '../../../../src/base/units.ts';
import type { Alert } from '../../../../src/protocol/notifications.ts';
import { RestoreRun } from '../../restore/run.ts';
import { messages } from './messages.ts';

async function database(members = 3) {
  const run = await new RestoreRun(1).setUp({ spec: { members } });
  const alerts: Alert[] = [];
  run.sim.watch({ alert: (alert) => void alerts.push(alert) });
  await run.idle(MINUTE / 10);
  const machines = [...run.sim.machines.values()];
  return {
    run,
    alerts,
    states: (type: string) => alerts.filter((alert) => alert.type === type).map(({ state }) => state),
    loseMajority: () => machines.slice(1).map((machine) => machine.crash()),
    repair: () => machines.map((machine) => machine.boot()),
    /** The control plane keeps the reports that it has. */
    freezeReports: () =>
      Object.assign(run.sim.planes[0]?.channel ?? {}, { report() {}, agentDied() {}, agentStarted() {} }),
    corrupt: () => {
      for (const { data } of run.sim.listening.values()) data.corrupt = true;
      for (const mongod of [...run.sim.listening.values()]) mongod.kill();
    },
  };
}

test('L6 S18 a majority that is lost during a scale-up sends one critical alert and one resolution', async () => {
  const { run, states, loseMajority, repair } = await database();
  await run.change({ members: 5 });
  await run.until(() => run.steps.filter((step) => step === 'import').length > 3);
  loseMajority();
  await run.idle(3 * MINUTE);
  run.sim.planes[0]?.kill('during the outage');
  await run.idle(2 * MINUTE);
  expect([run.status?.health?.state, states('NotWritable')]).toEqual(['Down', ['firing']]);
  repair();
  await run.ready();
  await run.idle(MINUTE);
  expect(states('NotWritable')).toEqual(['firing', 'resolved']);
});

test('S18 the alerts of a damaged member stay open while it is restarted, and while Belay is', async () => {
  const { run, alerts, corrupt } = await database(1);
  corrupt();
  for (let restarts = 0; restarts < 3; restarts++) {
    await run.idle(3 * MINUTE);
    run.sim.planes[0]?.kill('during the damage');
  }
  expect(alerts.map(({ type, state }) => `${type} ${state}`).sort()).toEqual([
    'Blocked firing',
    'Degraded firing',
    'NotWritable firing',
  ]);
});

test('L6 detects an outage that the status does not show', async () => {
  const { run, loseMajority, freezeReports } = await database();
  freezeReports();
  loseMajority();
  await expect(run.idle(2 * MINUTE)).rejects.toThrow(
    'L6: orders accepts no writes, but they are reported as Available',
  );
});

test('L6 detects an outage without an alert', async () => {
  const { run, loseMajority } = await database();
  run.sim.alerting.tick = () => {};
  loseMajority();
  await expect(run.idle(3 * MINUTE)).rejects.toThrow(
    'L6: orders accepts no writes, but NotWritable has not fired',
  );
});

test('L6 detects a status that keeps reporting an outage that has ended', async () => {
  const { run, loseMajority, repair, freezeReports } = await database();
  loseMajority();
  await run.until(() => run.status?.health?.writes === 'Unavailable');
  freezeReports();
  repair();
  await expect(run.idle(2 * MINUTE)).rejects.toThrow(
    'L6: orders accepts writes, but they are reported as Unavailable',
  );
});

test.each(['NotWritable', 'Degraded', 'Blocked'])('S18 detects a false resolution of %s', async (type) => {
  const { run, alerts, corrupt } = await database(1);
  corrupt();
  await run.idle(3 * MINUTE);
  run.sim.send({ ...alerts.find((alert) => alert.type === type)!, state: 'resolved' });
  expect(run.sim.trace.violation?.message).toContain(`S18: ${type} is resolved, but`);
});

test.each([
  ['writes are stopped: orders-0 and orders-1 are unreachable; orders-2 is starting', null],
  ['no primary; no primary', 'repeats'],
  ['orders-0 rejects the option x · orders-1 rejects the option x', 'repeats'],
  ['orders-0 is damaged; run belay resync orders-0', 'contains a command'],
  ['long '.repeat(70), 'has 350 characters'],
])('MESSAGES checks the status message %s', (message, problem) => {
  const { sim } = new RestoreRun(1);
  const key = { kind: 'MongoDB', namespace: 'default', name: 'orders' };
  messages({ sim }).committed?.('plane1', { status: [{ key, uid: '', value: { message } }] });
  expect(sim.trace.violation?.message ?? null).toEqual(problem && expect.stringContaining(problem));
});
