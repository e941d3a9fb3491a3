/** Restores whose result depends on the order of the oplog. The tests build on each other. */
import { randomBytes } from 'node:crypto';
import type { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { MIB, SECOND } from '../../../src/base/units.ts';
import { Backups } from '../../support/backups.ts';
import { untilSaved } from '../../support/comparison/restores.ts';
import { Database } from '../../support/database.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { ONE_MEMBER, restore, startWithStorage } from '../../support/restores.ts';
import type { TestS3 } from '../../support/s3.ts';
import type { Stack } from '../../support/stack.ts';

let stack: Stack;
let s3: TestS3;
let db: Database;
let backups: Backups;

const collection = (client: MongoClient, name: string) =>
  client.db('shop').collection<{ _id: number; n?: number; payload?: Buffer }>(name);

/** Replaces job n - 1 with job n, and sets a counter to n. */
async function advance(client: MongoClient, n: number, bytes: number): Promise<void> {
  await collection(client, 'jobs').insertOne({ _id: n, payload: randomBytes(bytes) });
  await collection(client, 'jobs').deleteMany({ _id: { $lt: n } });
  await collection(client, 'counters').updateOne({ _id: 0 }, { $set: { n } }, { upsert: true });
}

const queue = () =>
  db.withClient(async (client) => ({
    jobs: await collection(client, 'jobs').distinct('_id'),
    counter: (await collection(client, 'counters').findOne())?.n,
  }));

/** A time after all writes so far, once the backup's oplog reaches it. */
async function savedTime(backup: string): Promise<string> {
  const time = new Date(Math.ceil(Date.now() / SECOND + 1) * SECOND).toISOString();
  await stack.until(() => Date.now() > Date.parse(time) + SECOND, 'the next second');
  await db.withClient((client) => client.db('shop').collection('marks').insertOne({}));
  await untilSaved(db, backup, time);
  return time;
}

/** The base backup from which oplog is being saved. */
async function baseBackup(previous?: string): Promise<string> {
  const summary = await backups.untilSummary(
    ({ pitr, lastSuccessful }) => pitr === 'Running' && (lastSuccessful?.name ?? previous) !== previous,
  );
  return summary.lastSuccessful!.name;
}

beforeAll(async () => {
  ({ stack, s3 } = await startWithStorage());
  const backup = { storage: 's3', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '1s' } };
  db = await Database.create(stack, 'orders', { ...ONE_MEMBER, backup });
  backups = new Backups(db);
});
afterAll(() => Promise.all([stack?.stop(), s3?.close()]));

test('a corrected oplog of several upload parts is replayed in order', async () => {
  const backup = await baseBackup();
  await db.withClient(async (client) => {
    await collection(client, 'counters').createIndex({ n: 1 });
    for (let n = 1; n <= 200; n++) await advance(client, n, MIB / 4);
  });
  await restore(db, 'corrected', { backup, pointInTime: await savedTime(backup) });
  expect(await queue()).toEqual({ jobs: [200], counter: 200 });
  expect((await s3.keys()).filter((key) => key.includes('belay-restore'))).toEqual([]);
  await baseBackup(backup);
});

test('a backup with several oplog files is replayed in order, also without checks', async () => {
  let n = 200;
  const { pbmName } = await db.withClient(async (client) => {
    let done = false;
    const taken = backups.take('busy').finally(() => {
      done = true;
    });
    while (!done) await advance(client, ++n, 1);
    return taken;
  });
  expect((await s3.keys()).filter((key) => key.includes(`${pbmName}/orders/oplog/`)).length).toBeGreaterThan(
    1,
  );
  await restore(db, 'joined', { backup: 'busy', pointInTime: await savedTime('busy'), skipChecks: true });
  expect(await queue()).toEqual({ jobs: [n], counter: n });
});
