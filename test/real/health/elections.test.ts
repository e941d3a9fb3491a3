/** How the agent treats a real replica set while it starts and stops, read from the servers' own logs. */
import { globSync, readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { MemberStatus } from '../../../src/model/kinds/mongodbStatus.ts';
import { Database } from '../../support/database.ts';
import { replicaSet } from '../../support/documents.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;

beforeAll(async () => {
  stack = await Stack.start({ env: { BELAY_QUIESCE_MILLIS: '4000' } });
});
afterAll(() => stack.stop());

const logs = (): readonly string[] =>
  globSync(`${stack.agentDir()}/services/*/mongod.log`).map((file) => readFileSync(file, 'utf8'));

const count = (log: string, text: string): number => log.split(text).length - 1;
const stepUps = (): number => count(logs().join(), 'Starting an election due to step up request');

test('a new or resumed set elects its primary without waiting for the election timeout', async () => {
  await stack.apply(replicaSet('early', { version: MONGODB }));
  await stack.untilReady('early');
  expect(stepUps()).toBeGreaterThan(0);

  await stack.apply(replicaSet('early', { version: MONGODB, suspend: true }));
  await stack.untilPhase('early', 'Suspended');
  expect(stepUps()).toBe(0);
  await stack.apply(replicaSet('early', { version: MONGODB, suspend: false }));
  await stack.untilReady('early');
  expect(stepUps()).toBeGreaterThan(0);
});

test('a secondary changes its sync source before that source restarts', async () => {
  const database = new Database(stack, 'early', {});
  // A rolling restart begins with the last secondary.
  const [follower, source] = (await database.members({ state: 'SECONDARY' })) as [MemberStatus, MemberStatus];
  const address = ({ host, port }: MemberStatus): string => `${host}:${port}`;
  const syncSource = async (): Promise<string> =>
    (await database.commandOn(follower, { replSetGetStatus: 1 }))['syncSourceHost'];
  const primary = address(await database.member({ state: 'PRIMARY' }));
  await database.commandOn(source, { replSetSyncFrom: primary });
  await stack.until(async () => {
    if ((await syncSource()) === address(source)) return true;
    await database.commandOn(follower, { replSetSyncFrom: address(source) });
    await database.withClient(
      (client) =>
        client
          .db('live')
          .collection('writes')
          .insertOne({}, { writeConcern: { w: 3 } }),
      'databaseAdmin',
    );
    return false;
  }, 'chained replication');
  const requests = async (): Promise<number> =>
    (await database.commandOn(follower, { serverStatus: 1 }))['metrics'].commands.replSetSyncFrom.total;
  const before = await requests();
  await stack.operate({ type: 'Restart' }, 'early');
  await stack.until(() => logs().join().includes('Entering quiesce mode'), 'the first stop');
  expect(await requests()).toBe(before + 1);
});

test('the agent backs off from a member in quiesce mode', async () => {
  const quiesce = (): string =>
    /Entering quiesce mode.*?Exiting quiesce mode/s.exec(logs().join())?.[0] ?? '';
  await stack.until(() => quiesce() !== '', 'the end of quiesce mode');
  const connections = count(quiesce(), 'Connection accepted');
  expect(connections).toBeGreaterThan(0);
  // Without backoff there are hundreds.
  expect(connections).toBeLessThan(50);
});
