import type { MongoClient } from 'mongodb';
import { expect, test, vi } from 'vitest';
import { ManualClock } from '../../../../test/support/engine/clock.ts';
import { HOUR, MINUTE } from '../../../base/units.ts';
import { SAMPLE_INTERVAL } from '../../../protocol/sampleInterval.ts';
import { Sampler } from './sampler.ts';

test('keeps one hour, with gaps for a restart and a hung server', async () => {
  const clock = new ManualClock();
  let pid = 1;
  const command = vi.fn(async () => ({
    pid,
    uptimeMillis: clock.now(),
    connections: { current: 4 },
    opcounters: { insert: clock.now(), query: 0, update: 0, delete: 0, getmore: 0, command: 0 },
  }));
  const client = { db: () => ({ command }) } as unknown as MongoClient;
  const sampler = new Sampler({
    serviceId: 's',
    clock,
    client: () => client,
    database: () => null,
    observer: { commitWaitMillis: 0, syncSource: null },
    changed: () => {},
    space: () => null,
    sizes: async () => null,
  });
  await clock.advance(HOUR + MINUTE);
  expect(sampler.since(0)).toHaveLength(240);
  const restart = clock.now();
  pid = 2;
  await clock.advance(2 * SAMPLE_INTERVAL);
  expect(sampler.since(restart).map((sample) => sample.operationsPerSecond)).toEqual([null, 1000]);
  expect(sampler.latest).toMatchObject({ connections: 4, oplogSeconds: null });
  expect(sampler.since(0).at(-1)).toMatchObject({
    insertsPerSecond: 1000,
    deletesPerSecond: 0,
    queuedReads: null,
    scannedPerReturned: null,
    connectionLimit: null,
    dataBytes: null,
    primary: null,
  });

  command.mockClear().mockReturnValue(new Promise(() => {}));
  await clock.advance(MINUTE);
  expect(command).toHaveBeenCalledOnce();
  expect(sampler.latest).toBeNull();
  expect(sampler.since(0).at(-1)?.connections).toBeNull();
});
