// @builds 7.0 8.0 8.3
/** The agent's online snapshots. A release series must pass this file to get them. BELAY_SNAPSHOTS sets the number of seeds. */
import { existsSync, readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { makeRng } from '../../../src/base/rng.ts';
import { OPERATIONS } from '../../../src/selftest/operations.ts';
import { Workload } from '../../../src/selftest/workload.ts';
import { SEED } from '../../support/comparison/restores.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { OnlineSet, SYNCDELAY } from '../../support/onlineSnapshots.ts';
import { range } from '../../support/restores.ts';

const SEEDS = range(Number(process.env['BELAY_SNAPSHOTS'] ?? 1)).map((n) => SEED + n);
const PATIENT = { timeout: 120_000, interval: 200 };
let db: OnlineSet;

const syncdelayOf = async (index: number) =>
  (await db.command(index, { getParameter: 1, syncdelay: 1 }))['syncdelay'];
const once = (work: () => Promise<unknown>) => async (attempt: number) => attempt === 1 && work();

async function elect(): Promise<void> {
  const next = 1 - (await db.primary());
  await expect.poll(() => db.command(next, { replSetStepUp: 1 }), PATIENT).toMatchObject({ ok: 1 });
  await expect
    .poll(async () => (await db.command(next, { hello: 1 }))['isWritablePrimary'], PATIENT)
    .toBe(true);
  await expect.poll(() => db.primary(), PATIENT).toBe(next);
}

/** Ends the snapshot when it begins its second attempt. */
const expectRejected = (index: number, work: () => Promise<unknown>) =>
  expect(
    db.take(index, {
      inPause: work,
      underLock: async (attempt) => attempt > 1 && Promise.reject(new Error('second attempt')),
    }),
  ).rejects.toThrow('second attempt');

beforeAll(async () => {
  db = await OnlineSet.start();
});
afterAll(() => db?.stop());
afterEach(async () => {
  for (const index of [0, 1]) {
    expect(await syncdelayOf(index)).toBe(SYNCDELAY);
    expect(existsSync(`${db.dataPath(index)}/../snapshot-links`)).toBe(false);
  }
});

test.each(
  Object.entries({
    validate: () => db.command(0, { validate: 'rows', full: true }, 'bulk'),
    'validate of a journalled table': () => db.command(0, { validate: 'logged', full: true }, 'local'),
    'an index build': () => db.rows.createIndex({ version: 1 }).then((name) => db.rows.dropIndex(name)),
    'the timer, or closing idle files,': () => sleep((SYNCDELAY + 1) * 1000),
  }),
)('%s takes no checkpoint in a pause, not even of a single file', async (_, close) => {
  const write = () =>
    Promise.all([db.scatter(), db.members[0]!.db('local').collection('logged').insertOne({})]);
  await db.command(0, { setParameter: 1, syncdelay: 0 });
  const before = await write().then(() => db.checkpoints(0));
  await write().then(close).then(write);
  const after = await db.checkpoints(0);
  await db.command(0, { setParameter: 1, syncdelay: SYNCDELAY });
  const steps = [...after.files].map(([file, count]) => count - (before.files.get(file) ?? count));
  // That one is the second lock's own.
  expect([after.generation - before.generation, Math.max(...steps)]).toEqual([1, 1]);
});

test('a checkpoint after the last read rejects the copy, of which no restic snapshot remains', async () => {
  const stored = () => readdirSync(`${db.storage.path}/restic/snapshots`);
  const { snapshot, rejections } = await db.take(0, {
    afterRead: once(() => db.scatter().then(() => db.command(0, { fsync: 1 }))),
  });
  expect([snapshot.online, rejections, stored()]).toEqual([
    true,
    [expect.stringContaining('took a checkpoint')],
    [snapshot.id],
  ]);
});

const engine = (wiredTigerEngineRuntimeConfig: string) =>
  db.command(0, { setParameter: 1, wiredTigerEngineRuntimeConfig });

test.each(
  Object.entries({
    fsyncLock: () => db.command(0, { fsync: 1, lock: true }).then(() => db.command(0, { fsyncUnlock: 1 })),
    compact: () =>
      db.command(
        0,
        { compact: 'rows', force: true, ...(MONGODB >= '8' && { freeSpaceTargetMB: 1 }) },
        'bulk',
      ),
    'a new syncdelay': () =>
      db.command(0, { setParameter: 1, syncdelay: SYNCDELAY }).then(() => sleep((SYNCDELAY + 1) * 1000)),
    "WiredTiger's own timer": async () => {
      await engine('checkpoint=(wait=1)').then(() => sleep(2500));
      await engine('checkpoint=(wait=0)');
    },
  }),
)('the checkpoint of %s rejects the copy', (_, provoke) =>
  expectRejected(0, () => db.scatter().then(provoke)),
);

test.runIf(MONGODB >= '8')('background compaction rejects the copy', async () => {
  const spare = db.client.db('spare').collection('spare');
  await spare.insertMany(
    (await db.rows.find().toArray()).flatMap(({ data, n }) => range(3).map(() => ({ data, n }))),
  );
  await db.command(0, { fsync: 1 });
  await spare.deleteMany({ n: { $lt: 1300 } });
  await sleep(2500).then(() => db.scatter());
  await expectRejected(0, async () => {
    // mongod refuses the command in the pause, but a compaction that began earlier continues.
    await db.command(0, { setParameter: 1, syncdelay: SYNCDELAY });
    await db.command(0, { autoCompact: true, freeSpaceTargetMB: 1 });
    await db.command(0, { setParameter: 1, syncdelay: 0 });
    await expect.poll(() => syncdelayOf(0), PATIENT).toBe(SYNCDELAY);
    await db.command(0, { autoCompact: false });
  });
  await spare.drop();
});

test('after three rejections, the snapshot fails instead of taking a lock that stalls writes', async () => {
  const inPause = () => db.scatter().then(() => db.command(1, { fsync: 1 }));
  await expect(db.take(1, { inPause })).rejects.toThrow(/took a checkpoint.*two passes would stall/);
});

test('checkpoints under the lock, and a transaction that is open before it, spoil nothing', async () => {
  const session = db.client.startSession();
  session.startTransaction();
  await db.rows.insertOne({ n: -1 }, { session });
  const activities: string[] = [];
  const taken = db.take(0, {
    progress: (activity) => activities.push(activity),
    underLock: () => db.command(0, { fsync: 1 }),
    inPause: () => db.scatter().then(() => db.scatter()),
  });
  await expect.poll(() => activities.join('\n'), PATIENT).toMatch(/transaction.* is in the way/);
  // This write would queue behind a lock that waits for the transaction.
  await db.scatter();
  await session.commitTransaction().finally(() => session.endSession());
  await db.expectExact(await taken);
});

test('a change of the FCV, and then of an index format, gives an exact snapshot at some attempt', async () => {
  const setFcv = (series: string) => db.command(0, { setFeatureCompatibilityVersion: series, confirm: true });
  const series = MONGODB.slice(0, 3);
  const name = await db.rows.createIndex({ n: 1 });
  const changes = [
    () => setFcv(`${Math.ceil(Number(series)) - 1}.0`).then(() => setFcv(series)),
    async () => {
      await db.rows.insertOne({ n: -3 });
      for (const option of ['prepareUnique', 'unique'])
        await db.command(0, { collMod: 'rows', index: { name, [option]: true } }, 'bulk');
    },
  ];
  for (const change of changes) {
    const taken = await db.take(0, { inPause: once(() => change().then(() => db.scatter())) });
    console.log(`rejected: ${taken.rejections.join('; ') || 'none'}`);
    await db.expectExact(taken);
  }
});

test('killing both members in the pause rejects the copy, and loses no acknowledged write', async () => {
  let versions: unknown;
  await expectRejected(0, async () => {
    for (const _ of range(5)) await db.scatter();
    versions = await db.rows.distinct('version');
    await Promise.all(
      db.set.members.map((member) => db.set.kill(member).then(() => db.set.startMember(member))),
    );
  });
  expect(await db.rows.distinct('version')).toEqual(versions);
});

test('a rollback rejects the copy', async () => {
  const index = await db.primary();
  const replication = (mode: string) =>
    db.command(1 - index, { configureFailPoint: 'stopReplProducer', mode });
  const rollbacks = async () => (await db.command(index, { replSetGetRBID: 1 }))['rbid'];
  const before = await rollbacks();
  await expectRejected(index, async () => {
    await replication('alwaysOn');
    await db.rows.insertOne({ n: -2 }, { writeConcern: { w: 1 } });
    const config = await db.set.config();
    const members = config['members'].map((row: object, at: number) =>
      at === index ? { ...row, votes: 0, priority: 0 } : row,
    );
    const settings = { ...config['settings'], catchUpTimeoutMillis: 0 };
    await db.command(1 - index, { replSetReconfig: { ...config, members, settings }, force: true });
    await expect
      .poll(async () => (await db.command(1 - index, { replSetGetStatus: 1 }))['myState'], PATIENT)
      .toBe(1);
    await replication('off');
    await expect.poll(rollbacks, PATIENT).toBeGreaterThan(before);
    await db.set.untilHealthy();
    await db.set.reconfigure((current) => ({ ...current, members: config['members'] }));
  });
});

test.each(SEEDS)(
  'seed %i: under writes, DDL, transactions and elections, a snapshot is exact or rejected',
  async (seed) => {
    const rng = makeRng(seed);
    const workload = new Workload(db.client, seed, OPERATIONS, (seed - SEED + 1) * 1e5);
    if ((seed - SEED) % 5 === 0) {
      for (const name of ['shop', 'crm']) await db.client.db(name).dropDatabase();
      await workload.round(undefined, {});
    }
    const inPause = async (): Promise<void> => {
      if (rng.chance(0.3)) await elect();
      for (const done = workload.log.length + 5; workload.log.length < done; await sleep(200))
        await db.scatter();
    };
    const taken = await workload.writeDuring(db.take(seed % 2, { inPause }).catch(String), 100, OPERATIONS);
    if (typeof taken === 'string')
      return expect(`${taken} ${workload.log.join()}`).toMatch(/two passes.*compact/s);
    console.log(
      `seed ${seed}: ${workload.log.length} operations; rejected: ${taken.rejections.join('; ') || 'none'}`,
    );
    await db.expectExact(taken);
  },
);
