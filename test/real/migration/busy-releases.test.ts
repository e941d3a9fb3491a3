/** The long-lived replica set moves to the next release under the busy workload, and ends equal. */
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { BUSY_MEMBER } from '../../support/comparison/busy.ts';
import { killChild } from '../../support/hosts.ts';
import { startBusySource } from '../../support/migration/busySource.ts';
import { differencesFrom } from '../../support/migration/equality.ts';
import { MigratedDatabase } from '../../support/migration/migrated.ts';
import { Source } from '../../support/migration/source.ts';
import { MONGODB_5, MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { kill, Stack } from '../../support/stack.ts';

const SPEC = { ...ONE_MEMBER, ...BUSY_MEMBER };

/** The long-lived set commits without its journal, so a crash could undo a committed write, which ends a migration. */
async function journalMajorityWrites(client: MongoClient): Promise<void> {
  const admin = client.db('admin');
  const { config } = await admin.command({ replSetGetConfig: 1 });
  const changed = { ...config, version: config.version + 1, writeConcernMajorityJournalDefault: true };
  await admin.command({ replSetReconfig: changed });
  await admin.command({ fsync: 1 });
}

let stack: Stack;

beforeAll(async () => {
  stack = await Stack.start();
});
afterAll(() => stack?.stop());

test('from 5.0 to 7.0, although the agent and both primaries are killed', async () => {
  const { source, client, busy, everyOperation, untilExpired, stop } = await startBusySource(
    MONGODB_5,
    'replicaSet',
  );
  onTestFinished(stop);
  const db = await MigratedDatabase.start(stack, 'five', source, { ...SPEC, version: MONGODB_7 });
  await db.untilStatus(
    'copies',
    ({ migration }) => migration?.progress?.doneBytes || migration?.stage === 'Following',
  );
  await busy.during(
    (async () => {
      await killChild(stack.agents.get('local'));
      await stack.startAgent('local');
      await everyOperation();
      kill(db.pidOf(await db.member({}))!);
      await db.caughtUp();
    })(),
  );
  await journalMajorityWrites(client);
  await source.killPrimary();
  await busy.during(db.caughtUp());
  await untilExpired();
  await db.cutOver();
  expect(await differencesFrom(client, db)).toEqual([]);
  await db.delete();
});

test('from 7.0 to 8.0', async () => {
  const { source, client, busy, everyOperation, untilExpired, stop } = await startBusySource(
    MONGODB_7,
    'replicaSet',
  );
  onTestFinished(stop);
  const db = await MigratedDatabase.start(stack, 'seven', source, { ...SPEC, version: MONGODB_8 });
  await db.untilStatus(
    'copies',
    ({ migration }) => migration !== undefined && migration.stage !== 'Preparing',
  );
  await busy.during(everyOperation().then(() => db.caughtUp()));
  await untilExpired();
  await db.cutOver();
  expect(await differencesFrom(client, db)).toEqual([]);
});

test('a capped collection ends equal although the oplog of FCV 4.4 omits its evictions', async () => {
  const source = await Source.start({ version: MONGODB_5 });
  onTestFinished(() => source.stop());
  const client = await source.connect();
  await client.db('admin').command({ setFeatureCompatibilityVersion: '4.4' });
  const log = await client.db('shop').createCollection('log', { capped: true, size: 65_536, max: 5 });
  const append = () => log.insertMany([{}, {}, {}]);
  await append();
  const db = await MigratedDatabase.start(stack, 'evicting', source);
  await db.caughtUp();
  await append();
  await append();
  await db.cutOver();
  expect(await differencesFrom(client, db)).toEqual([]);
});
