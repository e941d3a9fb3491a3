import { Double, Long } from 'mongodb';
import { expect, test } from 'vitest';
import { nextRate } from './sample.ts';
import { sampleOf } from './samples.ts';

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
