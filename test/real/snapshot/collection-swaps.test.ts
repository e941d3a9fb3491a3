// @module-tag restore
// @module-tag sharding
/** The agent's replacement of collections and its undo, on plain servers. `BELAY_TEST_VERSION` chooses the release. */
import { randomUUID } from 'node:crypto';
import { Db, type Document, MaxKey } from 'mongodb';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { recoveryKey } from '../../../src/agent/jobs/store.ts';
import { recordData } from '../../../src/selftest/state.ts';
import {
  admin,
  client,
  fillShardedTenant,
  fillTenant,
  Job,
  measurements,
  SERIES,
  shardKeys,
  startServers,
  stopServers,
  visibleNames,
} from '../../support/collectionJobs.ts';
import { range } from '../../support/restores.ts';

const TTL = { expireAfterSeconds: 1.5e9 };
const REPLACE = { to: '*.*', replace: { keepsExpiry: true } };
const WRITTEN = ['a', 'b', 'series'];
const isOwn = (name: string): boolean => name.includes('belay.');

/** Jobs with the same id are attempts of different members. */
const replacement = (id: string, from = ['tenant.*']): Job => new Job(from, REPLACE, recoveryKey(id));
const undo = (id: string, by: string, action = 'undo'): Job =>
  new Job(['tenant.*'], { kind: 'replaced', action, by }, recoveryKey(id));

let tenant: Db;

async function tenantState(): Promise<Document> {
  const entries = [...Object.entries(await recordData(client)), ...Object.entries(await shardKeys('tenant'))];
  return Object.fromEntries(entries.filter(([key]) => !isOwn(key)));
}

/** Changes every kind of thing that a replacement brings back. */
async function damage(): Promise<void> {
  await tenant.collection('a').updateMany({}, { $set: { name: 'wrong' } });
  await tenant.collection('a').dropIndex('at_1');
  await tenant.command({ collMod: 'b', validator: { never: { $exists: false } } });
  await tenant.collection('series').insertMany(measurements(3));
  await tenant.command({ collMod: 'series', expireAfterSeconds: 'off' });
  await tenant.command({ collMod: 'coarse', timeseries: { granularity: 'hours' } });
  await tenant.command({ collMod: 'joined', viewOn: 'b', pipeline: [] });
  for (const name of ['dropped', 'retyped']) await tenant.dropCollection(name);
  await tenant.createCollection('retyped', { viewOn: 'a' });
  await tenant.collection('later').insertOne({});
  await tenant.createCollection('laterSeries', SERIES);
  await tenant.collection('laterSeries').insertMany(measurements(2));
}

/** Returns the marks of the acknowledged writes. */
async function writeToEach(): Promise<string[]> {
  const write = async (name: string): Promise<string[]> => {
    const mark = `${name} ${randomUUID()}`;
    const inserted = tenant.collection(name).insertOne({ at: new Date(), sensor: { id: 1 }, mark });
    return inserted.then(
      () => [mark],
      () => [],
    );
  };
  return (await Promise.all(WRITTEN.map(write))).flat();
}

const marks = async (): Promise<string[]> =>
  (await Promise.all(WRITTEN.map((name) => tenant.collection(name).distinct('mark')))).flat();

/** Each acknowledged write is in the restored collections, or else an undo returns it. */
async function expectNoLostWrite(acknowledged: readonly string[], id: string): Promise<void> {
  const after = await marks();
  await undo(`undo ${id}`, id).run();
  expect([...after, ...(await marks())]).toEqual(expect.arrayContaining([...acknowledged]));
  expect(after).not.toEqual([]);
}

describe.each([undefined, 'sharded'] as const)('topology %s', (topology) => {
  beforeAll(() => startServers(topology));
  afterAll(stopServers);
  afterEach(async () => {
    vi.restoreAllMocks();
    await tenant.dropDatabase();
  });

  async function fill(): Promise<void> {
    tenant = client.db('tenant');
    await (topology ? fillShardedTenant('tenant') : fillTenant(tenant));
  }

  test('a tenant is rewound and returned exactly, and the replaced data is dropped in the end', async () => {
    await fill();
    await tenant.collection('a').createIndex({ at: 1 }, TTL);
    await tenant.command({ collMod: 'series', ...TTL });
    await tenant.createCollection('coarse', SERIES);
    await tenant.collection('coarse').insertMany(measurements(5));
    await tenant
      .collection('coarse')
      .createIndex({ at: 1 }, { ...TTL, partialFilterExpression: { sensor: 1 } });
    await tenant.createCollection('dropped', { clusteredIndex: { key: { _id: 1 }, unique: true }, ...TTL });
    await tenant.createCollection('retyped', { capped: true, size: 4_096 });
    const zones = (): Promise<unknown> =>
      client.db('config').collection('tags').distinct('tag', { ns: 'tenant.a' });
    if (topology) {
      await admin({ addShardToZone: 's0', zone: 'eu' });
      await admin({
        updateZoneKeyRange: 'tenant.a',
        min: { _id: 10 },
        max: { _id: new MaxKey() },
        zone: 'eu',
      });
    }
    const [before, zonesBefore] = [await tenantState(), await zones()];
    let damaged: Document = {};
    const job = replacement('first');
    job.afterCopy = async () => {
      await damage();
      damaged = await tenantState();
    };
    expect(await job.run()).toMatch(
      /^restored \d collections with \d+ documents and 1 view of tenant.\* in place$/,
    );
    expect(job.warnings).toEqual(['set aside tenant.later and tenant.laterSeries, which did not exist then']);
    expect([await tenantState(), await zones()]).toEqual([before, zonesBefore]);

    // Another member that gets the job reports the result, and replaces nothing.
    await tenant.collection('newest').insertOne({});
    const restored = await tenantState();
    expect(await replacement('first').run()).toContain('in place');
    expect(await tenantState()).toEqual(restored);

    await undo('second', 'first').run();
    expect([await tenantState(), await zones()]).toEqual([damaged, zonesBefore]);
    await undo('drop first', 'first', 'drop').run();
    await undo('third', 'second').run();
    expect(await tenantState()).toEqual(restored);
    await expect(undo('fourth', 'first').run()).rejects.toThrow('has been dropped');
    for (const by of ['second', 'third', 'fourth']) await undo(`drop ${by}`, by, 'drop').run();
    expect([(await visibleNames('tenant')).filter(isOwn), await tenantState()]).toEqual([[], restored]);
  });

  test('no write of a busy application is lost in the swap', async () => {
    await fill();
    const acknowledged: string[] = [];
    let [isWriting, writers] = [true, [] as Promise<void>[]];
    const job = replacement('busy');
    job.afterCopy = async () => {
      writers = range(2).map(async () => {
        while (isWriting) acknowledged.push(...(await writeToEach()));
      });
    };
    await job.run().finally(() => {
      isWriting = false;
    });
    await Promise.all(writers);
    expect(await tenant.collection('a').countDocuments({ name: 'a' })).toBe(20);
    await expectNoLostWrite(acknowledged, 'busy');
  });

  test('a swap that stops after each of its commands is finished by other members, and loses no write', async () => {
    await fill();
    const [seen, acknowledged] = [new Set<string>(), [] as string[]];
    const { command } = Db.prototype;
    let isSwapping = false;
    vi.spyOn(Db.prototype, 'command').mockImplementation(async function (this: Db, sent, options) {
      const reply = await command.call(this, sent, options);
      const [name = '', subject] = Object.entries(sent)[0] ?? [];
      const isChange = /^(renameCollection|drop|create|collMod|insert|delete)$/.test(name);
      if (!isSwapping || !isChange || seen.has(name + subject)) return reply;
      seen.add(name + subject);
      throw new Error('killed');
    });
    const start = async (): Promise<void> => {
      isSwapping = true;
    };
    while (
      await replacement('stopped')
        .run('swapping', start)
        .then(
          () => false,
          (error) => error.message === 'killed' || Promise.reject(error),
        )
    )
      acknowledged.push(...(await writeToEach()));
    isSwapping = false;
    expect([...seen]).toEqual(
      expect.arrayContaining(['renameCollectiontenant.a', 'collModa', 'deletesystem.buckets.series']),
    );
    for (const name of ['a', 'b']) expect(await tenant.collection(name).countDocuments({ name })).toBe(20);
    expect(await tenant.collection('series').countDocuments({ n: { $gte: 0 } })).toBe(40);
    await expectNoLostWrite(acknowledged, 'stopped');
  });

  if (topology) return;

  test('a write in the swap that conflicts with a restored document is kept and reported', async () => {
    await fill();
    const { command } = Db.prototype;
    vi.spyOn(Db.prototype, 'command').mockImplementation(async function (this: Db, sent, options) {
      if (sent['to'] === 'tenant.a' && !sent['dropTarget'])
        await tenant.collection('a').insertOne({ _id: 1 as never });
      return command.call(this, sent, options);
    });
    const job = replacement('conflict', ['tenant.a']);
    await job.run();
    const [, kept = ''] =
      /^1 document written during the swap .* see tenant\.(.*)$/.exec(job.warnings.join()) ?? [];
    expect(await tenant.collection(kept).find().toArray()).toEqual([{ _id: 1 }]);
    expect(await tenant.collection('a').countDocuments({ name: 'a' })).toBe(20);
  });

  test('a cancellation finishes a swap, but a later job does not; an undo then returns the swapped part', async () => {
    await fill();
    const interrupt = async (id: string): Promise<Job> => {
      const job = replacement(id, ['tenant.a', 'tenant.b']);
      job.afterCopy = writeToEach;
      await expect(job.run('swapping the collections (2 of 2)')).rejects.toThrow('aborted');
      return job;
    };
    const marked = async (): Promise<string[]> => (await marks()).map((mark) => mark.split(' ')[0] ?? '');
    await (await interrupt('cancelled')).cancel();
    expect(await marked()).toEqual(['series']);
    await interrupt('lost');
    expect(await undo('drop', 'lost', 'drop').run()).toContain('its swap is unfinished');
    expect(await marked()).toEqual(['b', 'series', 'series']);
    await new Job(['tenant.a', 'tenant.b'], { kind: 'replaced', action: 'undo', by: 'lost' }).run();
    expect(await marked()).toEqual(['a', 'b', 'series', 'series']);
  });

  test("an undo refuses a journal that the tenant's user has pointed at another database", async () => {
    await fill();
    await replacement('altered').run();
    const journal = tenant.collection(`belay.replaced.${recoveryKey('altered')}`);
    await journal.updateOne({ _id: -1 as never }, { $set: { to: 'other.orders', action: 'remove' } });
    await expect(undo('undo', 'altered').run()).rejects.toThrow('names other.orders, which was not selected');
  });

  test('the swap waits for an index build', async () => {
    await fill();
    const job = replacement('building', ['tenant.b']);
    let build: Promise<unknown> = Promise.resolve();
    // An open transaction holds the build up.
    const session = client.startSession();
    job.afterCopy = async () => {
      session.startTransaction();
      await tenant.collection('b').insertOne({}, { session });
      build = tenant.collection('b').createIndex({ slow: 1 });
      const filter = { currentOp: 1, 'command.createIndexes': 'b' };
      await expect.poll(async () => (await admin(filter))['inprog']).not.toEqual([]);
    };
    await job.run('waiting for an index build on tenant.b', () => session.endSession().then(() => build));
    expect([session.hasEnded, await tenant.collection('b').indexExists('slow_1')]).toEqual([true, false]);
  });
});
