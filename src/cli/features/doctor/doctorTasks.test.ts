/** The findings of `belay doctor` about maintenance tasks. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { CliRig } from '../../../../test/support/cli/rig.ts';
import { makeTopologyCli } from '../../../../test/support/cli/topology.ts';

let cli: CliRig;
beforeEach(async () => {
  cli = await makeTopologyCli();
});
afterEach(() => cli.close());

test('C6.4 doctor lists held locks, and overdue, long-pending and stale tasks', async () => {
  const { belay, api } = cli;
  const doctor = async () =>
    (await belay(['doctor'])).out
      .split('\n')
      .filter((line) => /^. maintenance |^ +fix: .*maintenance/.test(line));
  expect(await doctor()).toEqual([]);
  const cordon = { type: 'cordon', scope: { node: '5' }, duration: '2h' };
  const body = { name: 'cordon', topology: 'ydb', groups: [{ actions: [cordon] }] };
  const made = await api.call('POST', '/api/v1/maintenance/tasks', { body });
  expect([made.status, made.body.errors]).toEqual([201, undefined]);
  const create = (host: string, name: string, duration: string) =>
    belay(['maintenance', 'create', '--host', host, '--name', name, '--duration', duration]);
  await create('y1', 'short', '1m');
  await create('y2', 'dead', '1m');
  await api.clock.advance(70_000);
  await create('y1', 'kernel', '4h');
  await create('y2', 'late', '1m');
  const held = expect.stringMatching(
    /^✔ maintenance +locked: node 5 by task cordon \(owner the admin\); y1 by task kernel \(owner the admin\) until \S+Z$/,
  );
  expect(await doctor()).toEqual([held]);
  await api.clock.advance(3 * 3_600_000);
  await belay(['maintenance', 'refresh', 'late']);
  expect(await doctor()).toEqual([
    held,
    expect.stringMatching(
      /^! maintenance +task cordon \(owner the admin\) has locked node 5 for longer than requested, and the lock does not expire$/,
    ),
    expect.stringMatching(/^ +fix: when the work is done: belay maintenance complete cordon$/),
    expect.stringMatching(
      /^! maintenance +task dead is stale \(last refreshed \S+\) and no longer blocks other tasks/,
    ),
    expect.stringMatching(
      /^! maintenance +task late \(owner the admin\) was created 3 h ago and is waiting for y2: \S/,
    ),
    expect.stringMatching(
      /^ +fix: see why it is pending: belay maintenance get late; or delete the task: belay maintenance drop late$/,
    ),
  ]);
});
