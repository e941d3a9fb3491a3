// @module-tag health
/** The health of a database in its MongoDB resource. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { paste, resource } from '../support/kubernetes/recovery.ts';

let belay: Installation;

beforeAll(async () => {
  belay = await Installation.create('status');
  await belay.apply(mongodb('orders', { members: 1 }));
  await belay.phase('mdb/orders', 'Running');
});
afterAll(() => belay?.remove());

test('with spec.suspend, belay resume is refused with a kubectl command that works', async () => {
  expect(await belay.kubectl('get', 'mdb')).toMatch(/AGE +HEALTH +PROBLEMS\norders +Running .* Healthy/);
  await belay.patch('mdb/orders', { spec: { suspend: true } });
  await belay.kubectl('wait', 'mdb/orders', '--for=jsonpath={.status.health.state}=Inactive', '--timeout=4m');
  expect((await belay.get('mdb/orders')).status).toMatchObject({
    phase: 'Pending',
    message: expect.stringContaining('spec.suspend'),
    conditions: expect.arrayContaining([
      expect.objectContaining({ type: 'Ready', status: 'False', reason: 'Suspended' }),
      expect.objectContaining({ type: 'Available', status: 'False' }),
    ]),
  });
  const refusal = await belay.cli('resume', 'orders', '-n', belay.namespace).catch(String);
  expect(refusal).toContain('is managed through Kubernetes');
  await paste(/kubectl patch .*/.exec(refusal)![0]);
  await belay.kubectl('wait', 'mdb/orders', '--for=condition=Available', '--timeout=4m');
  await belay.phase('mdb/orders', 'Running');
});

test('B2.10 applying the deleted resource again keeps a declared user and its client, and drops a deleted one', async () => {
  const secret = await belay.addUser('orders');
  const { spec } = await belay.get('mdbu/orders-app');
  await belay.apply({
    ...resource('MongoDBUser', 'former', { ...spec, username: 'former' }),
    apiVersion: 'mongodb.com/v1',
  });
  await belay.phase('mdbu/former', 'Updated');
  const client = await belay.connect(secret);
  const idOf = async (user: string): Promise<unknown> =>
    (await client.db('admin').command({ usersInfo: user })).users[0]?.userId;
  const before = await idOf('app');
  const writer = await MajorityWriter.start(await belay.connect(secret), 200);
  onTestFinished(() => writer.close());

  await belay.kubectl('delete', 'mdb/orders', '--cascade=foreground', '--timeout=5m');
  await belay.kubectl('delete', 'mdbu/former');
  await until('the user to wait', async () =>
    (await belay.get('mdbu/orders-app')).status?.message?.includes('does not exist'),
  );
  await belay.apply(mongodb('orders', { members: 1 }));
  await belay.phase('mdb/orders', 'Running');
  await belay.phase('mdbu/orders-app', 'Updated');
  await until('the deleted user to go', async () => (await idOf('former')) === undefined);
  expect(await idOf('app')).toEqual(before);
  await writer.proceeds();
  expect((await writer.stop()).lost).toBe(0);
});
