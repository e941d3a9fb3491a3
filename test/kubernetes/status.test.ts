/** The health of a database in its MongoDB resource. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { paste } from '../support/kubernetes/recovery.ts';

let belay: Installation;

beforeAll(async () => {
  belay = await Installation.create('status');
  await belay.apply(mongodb('orders'));
  await belay.phase('mdb/orders', 'Running');
});
afterAll(() => belay?.remove());

const untilAvailable = (status: string) =>
  belay.kubectl('wait', 'mdb/orders', `--for=condition=Available=${status}`, '--timeout=4m');
const events = (reason: string) =>
  belay.kubectl('get', 'events', `--field-selector=reason=${reason}`, '-o=jsonpath={.items[*].type}');

test('a lost majority is Down, not Available, and a Warning Event', async () => {
  expect(await belay.kubectl('get', 'mdb')).toMatch(/AGE +HEALTH\norders +Running .* Healthy/);
  await untilAvailable('True');
  const signal = async (name: string): Promise<void> => {
    for (const pod of ['orders-1', 'orders-2'])
      await belay.kubectl(
        'exec',
        pod,
        '--',
        'sh',
        '-ec',
        `kill -${name} $(cat /data/volumes/*/data/mongod.lock)`,
      );
  };
  await signal('STOP');
  try {
    await untilAvailable('False');
    await until('the Event', async () => (await events('MajorityLost')).includes('Warning'));
    expect(await belay.kubectl('get', 'mdb')).toMatch(/orders +(Pending|Failed) .* Down/);
  } finally {
    await signal('CONT');
  }
  await untilAvailable('True');
  await belay.phase('mdb/orders', 'Running');
  await until('the recovery Event', async () => (await events('Healthy')).includes('Normal'));
});

test('belay suspend and resume are refused with kubectl commands that work', async () => {
  const followRefusal = async (subcommand: string): Promise<void> => {
    const refusal = await belay.cli(subcommand, 'orders', '-n', belay.namespace).catch(String);
    expect(refusal).toContain('is managed through Kubernetes');
    await paste(/kubectl patch .*/.exec(refusal)![0]);
  };
  await followRefusal('suspend');
  await belay.kubectl('wait', 'mdb/orders', '--for=jsonpath={.status.health.state}=Inactive', '--timeout=4m');
  expect((await belay.get('mdb/orders')).status).toMatchObject({
    phase: 'Pending',
    conditions: [
      { type: 'Ready', status: 'False', reason: 'Suspended' },
      { type: 'Available', status: 'False' },
    ],
  });
  await followRefusal('resume');
  await untilAvailable('True');
  await belay.phase('mdb/orders', 'Running');
});
