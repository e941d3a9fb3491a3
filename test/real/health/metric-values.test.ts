/** The values of samples, against a known load. The releases differ in what `serverStatus` reports. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Collection, MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { activityValues } from '../../../src/agent/features/monitor/sampleValues.ts';
import { KIB, MIB, SECOND } from '../../../src/base/units.ts';
import { readDatabaseSizes } from '../../../src/driver/dataSize.ts';
import { readActivity } from '../../../src/driver/statistics.ts';
import { ExternalSet, MONITOR, ROOT } from '../../support/external/replicaSet.ts';
import { MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { LONG } from '../../support/stack.ts';

const TICKETS = 5;
const POLL = { timeout: LONG / 2, interval: 200 };
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

describe.each([MONGODB_7, MONGODB_8])('MongoDB %s', { timeout: LONG }, (version) => {
  let set: ExternalSet;
  let client: MongoClient;
  let monitor: MongoClient;
  let items: Collection<{ _id: number; n?: number }>;

  beforeAll(async () => {
    const tickets = ['Read', 'Write'].map(
      (kind) => `--setParameter=storageEngineConcurrent${kind}Transactions=${TICKETS}`,
    );
    set = await ExternalSet.start({ version, members: [{}], args: ['--maxConns=100', ...tickets] });
    [client, monitor] = await Promise.all([set.connect(ROOT), set.connect(MONITOR)]);
    items = client.db('shop').collection('items');
  }, LONG);
  afterAll(async () => {
    await Promise.all([client?.close(), monitor?.close()]);
    await set?.stop();
  });

  const current = async () => activityValues(null, await readActivity(monitor));

  /** The sample of a load, as if the load had taken one second. */
  async function sampleOf(load: () => Promise<unknown>) {
    const before = await readActivity(monitor);
    await load();
    const after = await readActivity(monitor);
    return activityValues(before, { ...after, uptimeMillis: before.uptimeMillis + SECOND });
  }

  /** The server also runs a few operations of its own. */
  const about = (count: number): unknown =>
    expect.toSatisfy((value: number) => value >= count && value < count + 20);

  test('operations are counted by type', async () => {
    const sample = await sampleOf(async () => {
      await items.insertMany(range(1000).map((_id) => ({ _id, n: _id })));
      for (const _id of range(120)) await items.findOne({ _id });
      await items.bulkWrite(
        range(90).map((_id) => ({ updateOne: { filter: { _id }, update: { $set: { n: -1 } } } })),
      );
      await items.bulkWrite(range(60).map((_id) => ({ deleteOne: { filter: { _id } } })));
      await items.find().batchSize(30).toArray();
    });
    expect(sample).toMatchObject({
      insertsPerSecond: about(1000),
      queriesPerSecond: about(121),
      updatesPerSecond: about(90),
      deletesPerSecond: about(60),
      getMoresPerSecond: about(31),
      scannedPerReturned: expect.closeTo(1, 0),
      primary: 1,
    });
  });

  test('a query without an index scans the collection for each result', async () => {
    const { scannedPerReturned } = await sampleOf(async () => {
      for (const n of range(100)) await items.find({ n: 500 + n }).toArray();
    });
    expect(scannedPerReturned).toSatisfy((ratio: number) => ratio > 700 && ratio < 960);
  });

  test('the connection limit is the configured one', async () => {
    expect(await current()).toMatchObject({ connectionLimit: 100 });
  });

  test.each([
    ['queuedReads', (filter: object) => items.findOne(filter)],
    ['queuedWrites', (filter: object) => items.updateOne(filter, { $set: { n: 0 } })],
  ] as const)('%s has the operations that wait for a ticket', async (metric, run) => {
    let isRunning = true;
    const loops = range(TICKETS + 7).map(async (n) => {
      while (isRunning) await run({ _id: { $in: [100 + n, -1] }, $where: 'sleep(1000) || true' });
    });
    try {
      await expect
        .poll(async () => (await current())[metric], POLL)
        .toSatisfy((n: number) => n >= 7 && n < 14);
    } finally {
      isRunning = false;
      await Promise.all(loops);
    }
    await expect.poll(async () => (await current())[metric], POLL).toBe(0);
  });

  test("disk I/O is the kernel's count, and the sizes are those of the files", async () => {
    const io = (name: string): number =>
      Number(readFileSync(`/proc/${set.member(0).process?.pid}/io`, 'utf8').match(`\n${name}: (\\d+)`)?.[1]);
    const [read, written] = [io('read_bytes'), io('write_bytes')];
    const sample = await sampleOf(async () => {
      const files = range(200).map(() => ({ data: randomBytes(100 * KIB) }));
      await client.db('media').collection('files').insertMany(files);
      await set.command({ fsync: 1 });
    });
    const near = (bytes: number): unknown =>
      expect.toSatisfy((value: number) => Math.abs(value - bytes) < 4 * MIB);
    expect(sample).toMatchObject({
      diskReadBytesPerSecond: near(io('read_bytes') - read),
      diskWriteBytesPerSecond: near(io('write_bytes') - written),
    });
    const sizes = await readDatabaseSizes(monitor.db('admin'));
    expect(sizes.map(({ name }) => name).sort()).toEqual(['admin', 'config', 'media', 'shop']);
    expect(sizes).toContainEqual({ name: 'media', bytes: near(22 * MIB) });
  });
});
