/** A forced reconfiguration to a member that has missed elections, under a client that has seen them. */
import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { MONGODB_7 } from '../../support/mongodb.ts';
import { kill, Stack } from '../../support/stack.ts';

test('a running client accepts the surviving member as its primary', async () => {
  const stack = await Stack.start();
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'shop', { type: 'ReplicaSet', members: 3, version: MONGODB_7 });
  const client = await stack.connect('shop', 'shop-app', {
    connectTimeoutMS: 3000,
    heartbeatFrequencyMS: 1000,
  });
  onTestFinished(() => client.close());
  const write = () =>
    client
      .db('shop')
      .collection('marks')
      .insertOne({}, { writeConcern: { w: 'majority' } });
  const primary = await db.member({ state: 'PRIMARY' });
  const survivor = await db.member({ state: 'SECONDARY' });
  const other = (await db.members()).find(({ name }) => name !== primary.name && name !== survivor.name)!;
  const signal = (member: typeof primary, name: NodeJS.Signals): void => kill(db.pidOf(member)!, name);

  signal(survivor, 'SIGSTOP');
  for (const member of [other, primary, other]) {
    const isElected = (): Promise<boolean> =>
      db.commandOn(member, { replSetStepUp: 1 }).then(Boolean, () => false);
    await stack.until(isElected, `${member.name} is elected`);
    await write();
  }
  const seenTerm = Number((await db.commandOn(other, { replSetGetStatus: 1 }))['term']);
  for (const member of [primary, other]) signal(member, 'SIGSTOP');
  // The heartbeats with the later terms are lost with the process.
  signal(survivor, 'SIGKILL');
  await db.blocked('QuorumLost');
  expect(Number((await db.commandOn(survivor, { replSetGetStatus: 1 }))['term']) + 1).toBeLessThan(seenTerm);

  await db.operate({ type: 'ForceReconfig', acknowledge: 'LoseUnreplicatedWrites' });
  expect(await write()).toMatchObject({ acknowledged: true });
});
