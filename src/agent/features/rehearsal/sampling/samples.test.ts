import { readFileSync } from 'node:fs';
import { Double, Long } from 'mongodb';
import { expect, test } from 'vitest';
import { scratch } from '../../../../../test/support/agent/scratch.ts';
import { nextRate } from './sample.ts';
import { SampleReader, SampleWriter, sampleOf } from './samples.ts';

const sampled = (command: object, rest: object = {}): ReturnType<typeof sampleOf> =>
  sampleOf('shop', { op: 'command', ns: 'shop.orders', ts: new Date(0), command, ...rest });

test('a sample keeps only the fields that determine its result', () => {
  const session = {
    lsid: {},
    txnNumber: 1,
    autocommit: false,
    $clusterTime: {},
    readConcern: {},
    maxTimeMS: 1,
  };
  expect(sampled({ find: 'orders', filter: { a: 1 }, ...session })?.command).toEqual({
    find: 'orders',
    filter: { a: 1 },
  });
});

test('its shape names the expressions and no value', () => {
  const $project = {
    day: { $dateToString: { date: '$at', format: '$secret' } },
    x: { $literal: { $secret: 1 } },
  };
  expect(sampled({ aggregate: 'orders', pipeline: [{ $project }] })?.shape).toBe(
    '[$project] using $dateToString',
  );
});

test('values of another type are another variant', () => {
  const values = [new Long(1), new Long(2), new Double(1), null];
  expect(new Set(values.map((a) => sampled({ find: 'orders', filter: { a } })?.variant)).size).toBe(3);
});

test("only the applications' queries are samples", () => {
  expect([
    sampled({ createIndexes: 'orders' }),
    sampled({ $truncated: '{ insert: "orders"' }),
    sampled({ find: 'system.views' }),
    sampled({ find: 'orders', mirrored: true }),
    sampled({ find: 'orders' }, { op: 'getmore' }),
    sampled({ find: 'orders' }, { appName: 'pbm-agent' }),
  ]).toEqual(Array(6).fill(null));
});

test('the rate follows the load, but not its noise', () => {
  expect([nextRate(null, 20, 0), nextRate(1, 20, 2000), nextRate(0.01, 20, 2200)]).toEqual([1, 0.01, 0.01]);
});

test('the file of samples does not show their values', ({ onTestFinished }) => {
  const directory = scratch();
  onTestFinished(() => directory.remove());
  const samples = ['secret', 'another secret'].map(
    (name) =>
      sampleOf('shop', { op: 'query', command: { find: 'users', filter: { name } }, ts: new Date(0) })!,
  );
  const writer = new SampleWriter(directory.path, 10);
  for (const sample of samples) writer.add(sample);
  writer.close();
  expect(readFileSync(`${directory.path}/samples`).includes('secret')).toBe(false);
  const reader = new SampleReader(directory.path);
  expect([...reader]).toEqual(samples);
  reader.close();
});
