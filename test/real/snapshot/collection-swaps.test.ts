// @module-tag restore
// @module-tag sharding
/** The agent's replacement of collections and its undo, on plain servers. `BELAY_TEST_VERSION` chooses the release. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Db, type Document, MaxKey, MongoClient } from 'mongodb';
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { refuseMidSwap } from '../../../src/agent/features/snapshotRestore/collections/midSwap.ts';
import { recoveryKey } from '../../../src/agent/jobs/store.ts';
import { makeRng } from '../../../src/base/rng.ts';
import { MIB } from '../../../src/base/units.ts';
import { ignoreRefusal } from '../../../src/driver/command.ts';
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
import { MONGODB } from '../../support/mongodb.ts';
import { releasedModule } from '../../support/release.ts';
import { range } from '../../support/restores.ts';

const TTL = { expireAfterSeconds: 1.5e9 };
const REPLACE = { to: '*.*', replace: { keepsExpiry: true } };
const WRITTEN = ['a', 'b', 'series'];
const isOwn = (name: string): boolean => name.includes('belay.');

/** Jobs with the same id are attempts of different members. */
const replacement = (id: string, from = ['tenant.*']): Job => new Job(from, REPLACE, recoveryKey(id));
const undo = (id: string, by: string, action = 'undo', fields = {}): Job =>
  new Job(['tenant.*'], { kind: 'replaced', action, by, ...fields }, recoveryKey(id));

let tenant: Db;

/** Checks the current data as if it had been recovered from a backup. */
const checkAsTarget = (name: string): Promise<void> =>
  refuseMidSwap({ client, namesIn: visibleNames }, [name]);

async function tenantState(): Promise<Document> {
  const entries = [...Object.entries(await recordData(client)), ...Object.entries(await shardKeys('tenant'))];
  return Object.fromEntries(entries.filter(([key]) => !isOwn(key)));
}

function beforeCommands(action: (sent: Document) => Promise<unknown>, { prototype } = Db): void {
  const { command } = prototype;
  vi.spyOn(prototype, 'command').mockImplementation(async function (this: Db, sent, options) {
    await action(sent);
    return command.call(this, sent, options);
  });
}

/** Changes every kind of thing that a replacement brings back. */
async function damage(): Promise<void> {
  await tenant.collection('a').updateMany({}, { $set: { name: 'wrong' } });
  await tenant.collection('a').dropIndex('at_1');
  await tenant.command({ collMod: 'b', validator: { never: { $exists: false } } });
  await tenant.collection('b').createIndex({ name: 1, _id: 1 }, { name: 'later', unique: true });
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
    await client.db('admin').collection('belaySwaps').deleteMany({});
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
    expect(job.warnings).toEqual([
      'tenant.b lacks the unique index later and the validator of the replaced collection',
      'set aside tenant.later and tenant.laterSeries, which did not exist then',
    ]);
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

  test('a bucket that gets a measurement before each deletion is moved with all of them', async () => {
    await fill();
    const acknowledged: string[] = [];
    const write = async (): Promise<unknown> => acknowledged.push(...(await writeToEach()));
    let deletions = 0;
    beforeCommands(async (sent) => sent['delete']?.endsWith('series') && deletions++ < 30 && write());
    const job = replacement('hot');
    job.afterCopy = write;
    await job.run();
    vi.restoreAllMocks();
    await expectNoLostWrite(acknowledged, 'hot');
    expect(deletions).toBeGreaterThan(30);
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
      expect.arrayContaining([expect.stringContaining('renameCollection'), 'deletesystem.buckets.series']),
    );
    for (const name of ['a', 'b']) expect(await tenant.collection(name).countDocuments({ name })).toBe(20);
    expect(await tenant.collection('series').countDocuments({ n: { $gte: 0 } })).toBe(40);
    await expectNoLostWrite(acknowledged, 'stopped');
  });

  /** Replaces and returns collections under every kind of write. `read` must then give what it gave at the first rename. */
  async function expectWritesReturned(read: () => Promise<Document>): Promise<readonly string[]> {
    await fill();
    const [keyed, capped] = [
      tenant.collection('keyed'),
      await tenant.createCollection('log', { capped: true, size: 9_000, max: 5 }),
    ];
    if (topology) {
      await admin({ shardCollection: 'tenant.keyed', key: { k: 1 } });
      await admin({ moveRange: 'tenant.keyed', min: { k: 50 }, toShard: 's0' });
    }
    const fresh = { pad: 'x'.repeat(999), list: [1, { x: [2] }, 3], o: { 1: 1, b: { c: 1 } } };
    await keyed.insertMany(range(150).map((k) => ({ _id: k as never, k, ...fresh })));
    const rng = makeRng(1);
    const updateOf = (path: string): Document =>
      rng.pick<Document>([
        { $set: { [path]: rng.pick([1.5, 'text', [1, 2], { z: 1, 0: 2 }]) } },
        { $unset: { [path]: 1 } },
        { $push: { [path]: { x: 1 } } },
        { $rename: { [path]: 'moved' } },
        { $set: { k: rng.below(100) } },
        [{ $set: { list: { $slice: ['$list', 2] } } }],
        [
          {
            $replaceWith: {
              $setField: { field: { $literal: rng.pick([path, '$odd']) }, input: '$$ROOT', value: 1 },
            },
          },
        ],
      ]);
    const change = async (): Promise<void> => {
      for (const _ of range(topology ? 15 : 100)) {
        const _id = rng.pick([0, 1, 2, 100, 149, 200]) as never;
        const found = await keyed.findOne({ _id });
        const update = updateOf(rng.pick(['list', 'list.1.x', 'list.6', 'o', 'o.1', 'o.0', 'o.b.c', 'new']));
        if (found === null) await keyed.insertOne({ _id, k: rng.below(100), ...fresh });
        else if (rng.chance(0.05)) await keyed.deleteOne({ _id });
        else await keyed.updateOne({ _id, k: found['k'] }, update).catch(ignoreRefusal);
      }
      await capped.insertMany(range(3).map(() => ({ _id: rng.next() as never })));
    };
    let last: Document | undefined;
    beforeCommands(async (sent) => {
      if (last !== undefined || !(sent['dropTarget'] || sent['create']?.includes('replaced'))) return;
      await change();
      if (sent['dropTarget']) last = await read();
    });
    const from = ['tenant.keyed', 'tenant.log'];
    const job = replacement('exact', from);
    await job.run();
    await undo('undo', 'exact', 'undo', { from }).run();
    expect(await read()).toEqual(last);
    return job.warnings;
  }

  test('an undo returns every kind of write up to the rename, byte for byte', async () => {
    expect(await expectWritesReturned(tenantState)).toEqual([]);
  });

  test('an undo returns documents of 16 MiB that were written just before the rename', async () => {
    await fill();
    const [b, text] = [tenant.collection<Document & { _id: number }>('b'), 'x'.repeat(16 * MIB - 30)];
    let last: Document | undefined;
    beforeCommands(async (sent) => {
      if (last !== undefined || !sent['dropTarget']) return;
      await b.replaceOne({ _id: 1 }, { x: text });
      await b.updateOne({ _id: 1 }, { $unset: { x: 1 }, $set: { y: text } });
      await b.updateOne({ _id: 2 }, { $set: { groups: [{ 10: 1, items: range(9_000) }] } });
      await b.updateOne({ _id: 2 }, [
        { $set: { groups: [{ 10: 2, items: [7, ...range(5_000).slice(1)] }] } },
      ]);
      last = await tenantState();
    });
    await replacement('large', ['tenant.b']).run();
    await undo('undo', 'large', 'undo', { from: ['tenant.b'] }).run();
    expect(await tenantState()).toEqual(last);
  });

  test('a transaction that begins between two renames does not stall its collection', async () => {
    await fill();
    const session = client.startSession();
    let second = '';
    beforeCommands(async (sent) => {
      if (!sent['dropTarget'] || second !== '') return;
      second = sent['to'] === 'tenant.a' ? 'b' : 'a';
      session.startTransaction();
      await tenant.collection(second).insertOne({}, { session });
      await sleep(600);
    });
    await replacement('between', ['tenant.a', 'tenant.b']).run('waiting for transaction', async () => {
      await tenant.collection(second).insertOne({});
      await session.commitTransaction();
    });
    expect(session.inTransaction()).toBe(false);
    await undo('undo', 'between').run();
    expect(await tenant.collection(second).countDocuments()).toBe(22);
  });

  test('a script over all collections stops a swap that waits for a transaction, and an undo', async () => {
    await fill();
    const script = async (): Promise<void> => {
      for (const name of (await visibleNames('tenant')).filter(isOwn))
        await tenant.collection(name).updateMany({}, { $set: { price: 100 } });
    };
    const [from, before, session] = [['tenant.a', 'tenant.b'], await tenantState(), client.startSession()];
    const job = replacement('scripted', from);
    job.afterCopy = async () => {
      session.startTransaction();
      await tenant.collection('b').insertOne({}, { session });
      await sleep(600);
    };
    const run = job.run('waiting for transaction', () => script().then(() => session.endSession()));
    await expect(run).rejects.toThrow(/nothing was replaced: .* was changed/);
    await job.cancel();
    expect([(await visibleNames('tenant')).filter(isOwn), await tenantState()]).toEqual([[], before]);

    const stream = tenant.collection('a').watch([{ $match: { operationType: 'invalidate' } }]);
    await stream.tryNext();
    await replacement('clean', from).run();
    expect(await stream.next()).toMatchObject({ operationType: 'invalidate' });
    await script();
    await expect(undo('refused', 'clean', 'undo', { from }).run()).rejects.toThrow('was changed');
    expect(await tenantState()).toEqual(before);
    await undo('forced', 'clean', 'undo', { from, skipChecks: true }).run();
    expect(await tenant.collection('b').distinct('price')).toEqual([100]);
  });

  if (topology) return;

  // MongoDB 6.0 has the option, and its documented form is ambiguous for field names with dots.
  test.skipIf(MONGODB.startsWith('6.')).each([
    ['refuses', 'not a boolean'],
    ['ignores', false],
  ])('an undo returns every value if the server %s showRawUpdateDescription', async (_, value) => {
    const { watch } = MongoClient.prototype;
    vi.spyOn(MongoClient.prototype, 'watch').mockImplementation(function (
      this: MongoClient,
      pipeline,
      options = {},
    ) {
      const change = 'showRawUpdateDescription' in options && { showRawUpdateDescription: value };
      return watch.call(this, pipeline, { ...options, ...change });
    });
    const read = () => tenant.collection('keyed').find().sort({ _id: 1 }).toArray();
    expect(await expectWritesReturned(read)).toEqual([expect.stringContaining('in another order')]);
  });

  test.each([1, 10])(
    'an undo returns the last writes to %d collections with long and odd names',
    async (count) => {
      tenant = client.db('tenant');
      const all = range(count).map((n) => tenant.collection(`${n} é+(a|[\\.${'x'.repeat(200)}`));
      for (const each of all) await each.insertOne({});
      await replacement('odd').run('swapping', () => Promise.all(all.map((each) => each.insertOne({}))));
      await undo('undo', 'odd').run();
      expect(await Promise.all(all.map((each) => each.countDocuments()))).toEqual(all.map(() => 2));
    },
  );

  test('a write to a copy at the very moment of its rename fails the restore', async () => {
    await fill();
    beforeCommands(
      async (sent) =>
        sent['dropTarget'] && tenant.collection(sent['renameCollection'].slice('tenant.'.length)).deleteOne(),
    );
    await expect(replacement('late', ['tenant.a']).run()).rejects.toThrow('at the moment of the swap');
  });

  test('an undo returns a collection that an application has replaced while it was being copied', async () => {
    await fill();
    const overwrite = () =>
      tenant
        .collection('b')
        .aggregate([{ $out: 'a' }])
        .toArray();
    await replacement('out', ['tenant.a']).run('swapping', overwrite);
    expect(await tenant.collection('a').distinct('name')).toEqual(['a']);
    await undo('undo', 'out').run();
    expect(await tenant.collection('a').distinct('name')).toEqual(['b']);
  });

  test('an undo skips a dropped tenant, and changes nothing if one replaced collection is missing', async () => {
    await fill();
    await client.db('gone').collection('a').insertOne({});
    const from = ['gone.*', 'tenant.a', 'tenant.b'];
    const job = replacement('both', from);
    job.afterCopy = writeToEach;
    await job.run();
    await client.db('gone').dropDatabase();
    const partial = undo('partial', 'both', 'undo', { from });
    await partial.run();
    expect([partial.warnings, (await marks()).length]).toEqual([
      [expect.stringContaining('left gone as it is')],
      3,
    ]);
    await tenant.dropCollection((await visibleNames('tenant')).find(isOwn)!);
    await expect(undo('again', 'partial', 'undo', { from }).run()).rejects.toThrow('nothing was returned');
    expect(await marks()).toHaveLength(3);
  });

  test('the result counts the documents that expire at once, and a discarded collection is not copied', async () => {
    await fill();
    await admin({ setParameter: 1, ttlMonitorEnabled: false });
    await tenant.collection('a').insertMany([{ at: new Date(0) }, { at: new Date() }]);
    await tenant.collection('a').createIndex({ at: 1 }, TTL);
    const job = new Job(['tenant.a'], { ...REPLACE, discards: true });
    await job.run();
    expect(job.warnings).toEqual([expect.stringContaining('a TTL deletes 1 document of tenant.a at once')]);
    expect((await visibleNames('tenant')).filter(isOwn)).toEqual([]);
  });

  test('an insert that takes a free name is carried over, and an undo keeps the one that does not fit', async () => {
    await fill();
    const job = replacement('retyped', ['tenant.b']);
    job.afterCopy = async () => {
      await tenant.dropCollection('b');
      await tenant.createCollection('b', { viewOn: 'a' });
    };
    const inserts = [[{ _id: 1 as never }, { _id: 9e6 as never, mark: 'fits' }]];
    beforeCommands(async (sent) => {
      const documents = sent['to'] === 'tenant.b' && inserts.pop();
      if (documents) await tenant.collection('b').insertMany(documents);
    });
    await job.run();
    expect([job.warnings, await marks()]).toEqual([[expect.stringContaining('did not fit')], ['fits']]);
    const back = undo('undo', 'retyped', 'undo', { from: ['tenant.b'] });
    await back.run();
    await undo('drop', 'retyped', 'drop').run();
    const [, kept = ''] = /are in tenant\.(\S+),/.exec(back.warnings.join()) ?? [];
    expect(await tenant.collection(kept).find().toArray()).toEqual([{ _id: 1 }]);
  });

  test('a swap that 0.6.0 has left with a free name is not continued, and its undo returns both collections', async () => {
    await fill();
    const driver = await releasedModule<typeof import('mongodb')>('0.6.0', 'node_modules/mongodb');
    const { restoreCollections } = await releasedModule<Job['code']>(
      '0.6.0',
      'src/agent/features/snapshotRestore/collections/job.ts',
    );
    const released = replacement('old', ['tenant.a', 'tenant.b']);
    released.code = { restoreCollections, MongoClient: driver.MongoClient };
    released.afterCopy = writeToEach;
    beforeCommands(
      async (sent) => sent['to'] === 'tenant.b' && Promise.reject(new Error('killed')),
      driver.Db,
    );
    await expect(released.run()).rejects.toThrow('killed');
    vi.restoreAllMocks();
    await expect(checkAsTarget('tenant.b')).rejects.toThrow('was swapping collections of tenant');
    const job = replacement('old', ['tenant.a', 'tenant.b']);
    await expect(job.run()).rejects.toThrow('Belay 0.6.0 began this swap');
    await job.cancel();
    expect(await undo('drop', 'old', 'drop').run()).toContain('its swap is unfinished');
    await expect(undo('narrow', 'old', 'undo', { from: ['tenant.a'] }).run()).rejects.toThrow(
      'was not selected',
    );

    await undo('undo', 'old', 'undo', { from: ['tenant.a', 'tenant.b'] }).run();
    expect([await tenant.collection('a').indexExists('name_1__id_-1'), (await marks()).length]).toEqual([
      true,
      3,
    ]);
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
    await expect(checkAsTarget('tenant.*')).rejects.toThrow(
      /swapping tenant.a and tenant.b; choose position \d/,
    );
    await checkAsTarget('tenant.series');
    expect(await undo('drop', 'lost', 'drop').run()).toContain('its swap is unfinished');
    expect(await marked()).toEqual(['b', 'series', 'series']);
    await new Job(['tenant.a', 'tenant.b'], {
      kind: 'replaced',
      action: 'undo',
      by: 'lost',
      skipChecks: true,
    }).run();
    expect(await marked()).toEqual(['a', 'b', 'series', 'series']);
  });

  test('a restore prunes old omissions, except for a TTL that is still to be set', async () => {
    await fill();
    const record = client.db('admin').collection('belayOmissions');
    const rows = [{ list: 'notes' }, { list: 'ttls', state: 'set' }, { list: 'ttls' }];
    await record.insertMany(rows.map((row, n) => ({ ...row, n, savedAt: new Date(0) })));
    await replacement('pruning', ['tenant.a']).run();
    expect(await record.distinct('n')).toEqual([2]);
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
