import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { scratch } from '../../../../test/support/agent/scratch.ts';
import { noisySample, storeHistory } from '../../../../test/support/history.ts';
import { ManualClock } from '../../../../test/support/store/clock.ts';
import {
  postgresMissing,
  startPostgres,
  type TestPostgres,
} from '../../../../test/support/store/postgres.ts';
import { makeRng } from '../../../base/rng.ts';
import { DAY, HOUR, MINUTE, SECOND } from '../../../base/units.ts';
import type { MonitorQuery, Sample } from '../../../protocol/monitor.ts';
import { gridOver, peaksOf, valuesOf } from '../../../protocol/peaks.ts';
import { copyStore } from '../../../store/copy.ts';
import { dialectOf, openStore } from '../../../store/open.ts';
import { DETAILS, readStored } from './blocks.ts';
import { Recorder } from './recorder.ts';
import { databaseOf, largestOf, readStoredSizes, sizeBlocksOf } from './sizes.ts';

const KEY = { kind: 'MongoDB', namespace: 'default', name: 'orders' };
const directory = scratch();
afterAll(() => directory.remove());

async function open(url: string) {
  const clock = new ManualClock();
  // Without timers, because SQLite's would fire for every second that a test skips.
  const store = await openStore(url, { clock: { now: () => clock.now(), at: () => () => {} } });
  onTestFinished(() => store.close());
  const { metadata } = (await store.get(KEY)) ?? (await store.create({ ...KEY, spec: {} }));
  const series = { uid: metadata.uid, group: 'orders', name: 'orders-0' };
  const start = clock.now();
  const connections = async (count: number, step = MINUTE) => {
    const peaks = (await readStored(store, series, { start, step, count })).get(series.name);
    return peaks && valuesOf(peaks, 'connections').map((value) => value && Math.round(value));
  };
  return { clock, store, metadata, series, start, connections };
}

test('an interval keeps the highest value, or the least free space, to 0.04 %', () => {
  const rng = makeRng(1);
  for (let i = 0; i < 300; i++) {
    const values = [0, 1, 2].map(() => 10 ** (15 * rng.next()));
    const samples = values.map((value, at) => ({
      ...noisySample(at),
      cpuPercent: value,
      diskFreeBytes: value,
      lagSeconds: 0,
    }));
    const peaks = peaksOf(samples, gridOver(0, MINUTE, MINUTE));
    expect(Math.abs(Number(valuesOf(peaks, 'cpuPercent')[0]) / Math.max(...values) - 1)).toBeLessThan(0.0004);
    expect(Math.abs(Number(valuesOf(peaks, 'diskFreeBytes')[0]) / Math.min(...values) - 1)).toBeLessThan(
      0.0004,
    );
    expect(valuesOf(peaks, 'lagSeconds')).toEqual([0, null]);
  }
});

test("a late sample leaves no gap, a missing one does, and the host's clock is corrected", () => {
  const samples = [14.9, 30.1, 75].map((seconds) => noisySample(HOUR + seconds * SECOND));
  const values = valuesOf(peaksOf(samples, gridOver(0, 75 * SECOND, 15 * SECOND), -HOUR), 'connections');
  expect(values.map(Boolean)).toEqual([true, true, true, false, false, true]);
});

function storeTests(urlOf: (name: string) => string): void {
  test('overlapping writes of two control planes keep every peak, also in a copy of the store', async () => {
    const [a, b] = [await open(urlOf('shared')), await open(urlOf('shared'))];
    const { series, start, clock } = a;
    const { resourceVersion } = await a.store.list(KEY);
    await Promise.all([
      storeHistory(a.store, series, [start, start + MINUTE], () => ({ connections: 900 })),
      storeHistory(b.store, series, [start + MINUTE, start + 2 * MINUTE], () => ({ connections: 5 })),
    ]);
    expect(await a.store.list(KEY)).toMatchObject({ resourceVersion });
    const [from, to] = [await dialectOf(urlOf('shared'), clock), await dialectOf(urlOf('copy'), clock)];
    await copyStore(from, to).finally(() => Promise.all([from.db.destroy(), to.db.destroy()]));
    for (const { connections } of [a, await open(urlOf('copy'))]) {
      expect(await connections(4)).toEqual([900, 900, 5, null]);
      expect(await connections(2, HOUR)).toEqual([900, null]);
    }
  }, 60_000);

  test('minutes expire after 48 hours and hours after 35 days, without idle writes', async () => {
    const { store, clock, series, start, connections } = await open(urlOf('expiry'));
    await storeHistory(store, series, [start, start], () => ({ connections: 7 }));
    const left: unknown[] = [];
    for (const age of [48 * HOUR, 49 * HOUR, 35 * DAY, 37 * DAY]) {
      clock.advance(start + age - clock.now());
      await store.expireBlocks();
      left.push(`${(await connections(1)) ?? '-'} ${(await connections(1, HOUR)) ?? '-'}`);
    }
    expect([left, store.metricWrites]).toEqual([['7 7', '- 7', '- 7', '- -'], 4]);
  }, 60_000);

  test('deleting a database deletes only its history, and a late write does not bring it back', async () => {
    const { store, series, start } = await open(urlOf('deletion'));
    const { uid } = (await store.create({ ...KEY, name: 'other', spec: {} })).metadata;
    for (const each of [series, { ...series, uid }]) await storeHistory(store, each, [start, start]);
    await store.update(KEY, { delete: true });
    await storeHistory(store, series, [start, start]);
    expect((await store.readBlocks('', '~')).map(({ id }) => id.split('/')[0])).toEqual(Array(4).fill(uid));
  }, 60_000);

  test('only the largest databases are kept, however many come and go', async () => {
    const { store, series, start } = await open(urlOf('sizes'));
    const grid = gridOver(start, start, HOUR);
    for (let round = 1; round <= 30; round++) {
      const members = ['größe', 'b'].map((prefix, i) => ({
        ...series,
        largest: [
          { name: 'diskFreeBytes', bytes: round === 2 ? 900 : 500 },
          { name: `${prefix}${round}`, bytes: 2 * round + i },
        ],
      }));
      await store.mergeBlocks(sizeBlocksOf(members, start));
    }
    const blocks = await readStoredSizes(store, series, grid);
    expect(blocks.map(({ metrics }) => metrics.map(databaseOf))).toEqual([
      ['diskFreeBytes', 'b30', 'größe30', 'b29', 'größe29', 'b28', 'größe28'],
    ]);
    expect(valuesOf(largestOf(blocks, grid), '/diskFreeBytes')).toEqual([expect.closeTo(900, 0)]);
  }, 60_000);
}

describe('SQLite', () => storeTests((name) => join(directory.path, name)));

describe.skipIf(postgresMissing())('PostgreSQL', () => {
  let server: TestPostgres;
  beforeAll(async () => {
    server = await startPostgres();
    return () => server.stop();
  }, 180_000);
  storeTests((name) => `${server.url}?schema=${name}`);
});

describe('the recorder', () => {
  /** One member whose connections count the minutes, in a fleet of this size. */
  async function fleet(size: number) {
    const opened = await open('sqlite::memory:');
    const { clock, store, metadata, start } = opened;
    const member = { name: 'orders-0', replicaSet: 'orders', hostName: 'db1', serviceId: 's' };
    const status = { members: [member, ...Array(size - 1).fill({})] };
    const host = { connected: true };
    const samples: Sample[] = [];
    const monitor = async (_: string, query: MonitorQuery) => {
      if (query.kind === 'sizes') return [[{ ageMillis: 0, largest: [{ name: 'shop', bytes: 1 }] }]];
      if (query.kind !== 'peaks') return samples;
      return Buffer.from(peaksOf(samples, query, 0, query.metrics).codes.buffer).toString('base64');
    };
    const leases = { fence: (): object | null => ({}) };
    const engine = { informer: { all: () => [{ metadata, status }] }, leases };
    const recorder = new Recorder({ clock, store, engine, agents: { host: () => host, monitor } } as never);
    let tick = 0;
    const run = async (minutes: number): Promise<void> => {
      for (const end = tick + 12 * minutes; tick < end; clock.advance(5 * SECOND)) {
        const connections = 1 + Math.floor((clock.now() - start) / MINUTE);
        if (tick % 3 === 0) samples.push({ ...noisySample(clock.now()), connections });
        await recorder.tick(tick++).catch(() => {});
      }
    };
    return { ...opened, host, leases, recorder, run };
  }
  const counting = (length: number): number[] => Array.from({ length }, (_, i) => i + 1);

  test('stores every minute', async () => {
    const { run, connections, store, series, start } = await fleet(1);
    await run(5);
    expect([await connections(6), store.metricWrites]).toEqual([[...counting(5), null], 5]);
    const grid = gridOver(start, start, MINUTE);
    const details = await readStored(store, series, grid, DETAILS);
    expect([details.size, (await readStoredSizes(store, series, grid)).length]).toEqual([1, 1]);
  });

  test('writes twice an hour in a large fleet, and at once when a host is lost', async () => {
    const { run, connections, store, host, recorder } = await fleet(5000);
    await run(60);
    expect(store.metricWrites).toBe(2);
    host.connected = false;
    recorder.hostChanged('db1');
    await run(1 / 12);
    expect(await connections(61)).toEqual([...counting(60), null]);
  });

  test('loses nothing while the store fails', async () => {
    const { run, connections, store, host } = await fleet(1);
    const failing = vi.spyOn(store, 'mergeBlocks').mockRejectedValue(new Error('full'));
    await run(5);
    host.connected = false;
    failing.mockRestore();
    await run(1);
    expect(await connections(5)).toEqual(counting(5));
  });

  test('records only with the lease, and then reads what it has missed', async () => {
    const { run, connections, store, leases } = await fleet(1);
    leases.fence = () => null;
    await run(20);
    expect(store.metricWrites).toBe(0);
    leases.fence = () => ({});
    await run(1);
    expect(await connections(21)).toEqual(counting(21));
  });
});
