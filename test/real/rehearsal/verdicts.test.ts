/** What a verdict says about queues, inserts and constraints, on one member. The tests build on each other. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Db, MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Backups } from '../../support/backups.ts';
import { Database } from '../../support/database.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { CANARY, rehearsalStatus } from '../../support/rehearsals.ts';
import { ONE_MEMBER } from '../../support/restores.ts';
import { startWithPassword } from '../../support/snapshotRestores.ts';
import { SNAPSHOT } from '../../support/snapshots.ts';
import { LONG, type Stack } from '../../support/stack.ts';

vi.setConfig({ testTimeout: LONG, hookTimeout: LONG });

/** MongoDB 8.0 omits the final Z. */
const LOCAL_TIME = { $dateToString: { date: '$at', timezone: 'Europe/Paris' } };
let stack: Stack;
let db: Database;
let client: MongoClient;
let shop: Db;

beforeAll(async () => {
  stack = await startWithPassword();
  db = await Database.create(stack, 'orders', {
    ...ONE_MEMBER,
    version: MONGODB_7,
    maintenance: { interruption: 'Allowed' },
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
  });
  client = await stack.connect('orders', 'orders-app');
  shop = client.db('shop');
  await shop.createCollection('events', {
    validator: { $expr: { $regexMatch: { input: LOCAL_TIME, regex: 'Z$' } } },
  });
  await shop.createCollection('readings', { timeseries: { timeField: 'at', metaField: 'sensor' } });
  await shop
    .collection('readings')
    .insertMany(Array.from({ length: 300 }, (_, n) => ({ at: new Date(), sensor: { n } })));
  const users = shop.collection('users');
  await users.insertMany(Array.from({ length: 20 }, (_, n) => ({ n, email: n, code: n, at: new Date(0) })));
  await users.createIndexes([
    { key: { email: 1 }, unique: true },
    { key: { code: 1, n: 1 }, unique: true },
    { key: { closed: 1 }, expireAfterSeconds: 60 },
  ]);
  await new Backups(db).take('first', SNAPSHOT);
});
afterAll(async () => {
  await client?.close();
  await stack?.stop();
});

/** Repeats `workload` while it samples, and returns the output. */
async function rehearse(args: string, exitCode: number, workload: () => Promise<unknown>): Promise<string> {
  const running = stack.belay([
    'rehearse',
    'orders',
    '--sample-for',
    '3s',
    '--rate',
    '200',
    ...args.split(' '),
  ]);
  while ((await Promise.race([running, sleep(300, null)])) === null) await workload();
  const { code, out, err } = await running;
  expect(code, out + err).toBe(exitCode);
  expect(out + err).not.toContain(CANARY);
  return out;
}

test('the reads of a queue are named as not compared, and --strict fails', async () => {
  const jobs = shop.collection('jobs');
  const out = await rehearse(`--to ${MONGODB_7} --name queue --strict`, 1, async () => {
    const { insertedId: _id } = await jobs.insertOne({ state: 'new', at: new Date(), note: CANARY });
    await jobs.findOne({ _id, state: 'new' }, { projection: { at: LOCAL_TIME } });
    await shop.command({ count: 'jobs', query: { _id, state: 'new' } });
    await jobs.findOneAndUpdate({ _id, state: 'new' }, { $set: { state: 'done' } });
    await jobs.updateOne({ _id }, { $set: { seen: true } });
    await shop.collection('users').findOne({ email: 'absent' });
  });
  expect(out).toContain(
    'no regression in the 3 compared of 6 sampled query shapes; not fully compared: count shop.jobs, find shop.jobs and findAndModify shop.jobs',
  );
  expect((await rehearsalStatus(stack, 'queue')).report?.verdict).toBe('NoChange');
});

test('an index change reports deleted documents, lost constraints and rejected inserts', async () => {
  const changes = [
    '--drop-index email_1 --drop-index code_1_n_1 --drop-index closed_1',
    '--create-index {code:1} --index-options {"unique":true}',
    '--create-index {at:1} --index-options {"expireAfterSeconds":3600,"partialFilterExpression":{"n":{"$lt":7}}}',
    '--create-index {tags:1,roles:1} --index-options {}',
  ];
  const users = shop.collection('users');
  const out = await rehearse(`--name index --collection shop.users ${changes.join(' ')}`, 10, async () => {
    await users.updateOne({ n: 1 }, { $inc: { email: 100 } });
    // The copy never has these documents, so the indexes can be built.
    await client.withSession((session) =>
      session.withTransaction(async () => {
        await users.insertMany(
          [
            { email: CANARY, tags: [1, 2], roles: [1, 2] },
            { email: 'twin', code: 1 },
          ],
          { session },
        );
        await users.deleteMany({ n: null }, { session });
      }),
    );
  });
  const { report } = await rehearsalStatus(stack, 'index');
  expect(report).toMatchObject({
    findings: [{ operation: 'insert', kind: 'NewError', after: { error: { code: 171 } } }],
    effects: [
      { kind: 'UniqueRemoved', regression: true, message: expect.stringContaining('email_1') },
      { kind: 'UniqueAdded', regression: false },
      { kind: 'ExpiryRemoved', regression: true },
      { kind: 'ExpiryAdded', regression: true },
      { kind: 'WriteCost', regression: false },
    ],
  });
  expect(report?.uncompared.map(({ reason }) => reason).sort()).toEqual(['KeyTaken', 'NoMatch']);
  expect(out).toContain('TTL index at_1 would delete 7 documents at once');
  expect(await users.countDocuments()).toBe(20);
});

test('an index of a time series is rehearsed, and a use that no sample repeats is a warning', async () => {
  const readings = shop.collection('readings');
  await readings.createIndex({ 'sensor.name': 1 });
  const $in = Array.from({ length: 5000 }, (_, n) => `${CANARY}${n}`);
  const changes = '--hide-index sensor.name_1 --create-index {sensor.n:1}';
  const out = await rehearse(`--collection shop.readings ${changes}`, 0, async () => {
    await readings.find({ 'sensor.n': 7 }).toArray();
    await readings.find({ 'sensor.name': { $in } }).toArray();
    await readings.insertOne({ at: new Date(), sensor: { n: Date.now() } });
  });
  expect(out).toMatch(/index sensor.name_1 was used \d+ times?, but by no sample/);
  expect(out).toMatch(/1 improved; not fully compared: .*insert shop.readings; limited by 1 warning/);
});

test('an upgrade that changes writes is a regression, of which apply and raise-fcv warn', async () => {
  const apply = (...args: readonly string[]): ReturnType<Stack['belay']> =>
    stack.belay(['apply', '-f', '-', ...args], JSON.stringify(db.document({ version: MONGODB_8 })));
  expect(await apply('--dry-run')).toMatchObject({ code: 0, err: expect.not.stringContaining('rehearsal') });
  await rehearse('--to 8.0 --name upgrade', 10, async () => {
    await shop.collection('events').insertOne({ at: new Date() });
    await shop
      .collection('users')
      .findOneAndUpdate({ email: 5 }, [{ $set: { day: LOCAL_TIME } }], { projection: { n: 1 } });
  });
  expect((await rehearsalStatus(stack, 'upgrade')).report?.findings).toMatchObject([
    { operation: 'insert', kind: 'NewError', after: { error: { code: 121 } } },
    { operation: 'findAndModify', kind: 'ResultChanged' },
  ]);
  const warned = {
    code: 0,
    err: expect.stringMatching(/its rehearsal found regressions.*describe rehearsal upgrade/),
  };
  expect(await apply()).toMatchObject(warned);
  expect((await apply()).err).not.toContain('rehearsal');
  expect(await stack.belay(['raise-fcv', 'orders', '--no-wait', '--yes'])).toMatchObject(warned);
});
