import { expect, test } from 'vitest';
import { operationOf } from '../../../collections/oplog/operation.ts';
import { RawDocument } from '../../../collections/rawDocument.ts';
import { clusterSettingsOf, describeValue } from '../../settings/cluster.ts';
import { changedBy, contentDifferences } from '../../settings/contents.ts';
import { SettingsChanges } from './settingsChanges.ts';

const update = (ns: string, _id: string, diff: object) => ({ op: 'u', ns, o2: { _id }, o: { $v: 2, diff } });
const command = (db: string, o: object) => ({ op: 'c', ns: `${db}.$cmd`, o });

test('the settings follow the oplog, whose writes to them PBM does not get', () => {
  const changes = new SettingsChanges();
  const withheld = [
    update('config.shards', 's0', { stags: { a: true, u1: 'UK' } }),
    update('config.shards', 's1', { stags: { a: true, l: 0 } }),
    update('config.settings', 'ReadWriteConcernDefaults', { sdefaultWriteConcern: { u: { w: 2 } } }),
    update('config.settings', 'balancer', { u: { mode: 'off' }, d: { activeWindow: false } }),
    {
      op: 'i',
      ns: 'config.clusterParameters',
      o: { _id: 'defaultMaxTimeMS', readOperations: 5, clusterParameterTime: 1 },
    },
    { op: 'd', ns: 'config.settings', o: { _id: 'chunksize' } },
    update('shop.settings', 'chunksize', { u: { value: 1 } }),
  ].map((entry) => changes.add(operationOf(RawDocument.from(entry)), false));
  const before = {
    shards: [
      { _id: 's0', tags: ['EU'] },
      { _id: 's1', tags: ['US'] },
    ],
    settings: [
      { _id: 'ReadWriteConcernDefaults', defaultWriteConcern: { w: 1, wtimeout: 9 } },
      { _id: 'balancer', mode: 'full', activeWindow: { start: '01:00' } },
      { _id: 'chunksize', value: 16 },
    ],
    clusterParameters: [],
  };
  const after = Object.entries(clusterSettingsOf(changes.applyTo(before, false)));
  expect(Object.fromEntries(after.map(([key, value]) => [key, describeValue(value)]))).toEqual({
    'zones.s0': '["EU","UK"]',
    defaultWriteConcern: '{"w":2,"wtimeout":9}',
    'clusterParameter.defaultMaxTimeMS': '{"readOperations":5}',
  });
  expect(withheld).toEqual([true, true, true, true, false, true, false]);
});

test.each([
  [{ op: 'i', ns: 'shop.orders', o: { _id: 1 } }, []],
  [command('shop', { collMod: 'system.buckets.readings' }), ['shop\treadings']],
  [command('shop', { renameCollection: 'shop.a', to: 'other.b.c' }), ['shop\ta', 'other\tb.c']],
  [command('shop', { dropDatabase: 1 }), ['shop']],
  [{ op: 'd', ns: 'shop.system.views', o: { _id: 'shop.recent' } }, ['shop\trecent']],
  [
    command('admin', { applyOps: [update('admin.system.users', 'shop.app', {})] }),
    ['admin.system.users\tshop.app'],
  ],
  [command('admin', { create: 'system.roles' }), []],
])('%j changes %j', (entry, keys) => {
  expect(changedBy(RawDocument.from(entry))).toEqual(keys);
});

test('every item that the oplog has not changed is compared', () => {
  const expected = {
    'shop\ta': '1',
    'shop\tb': '1',
    'shop\tc': '1',
    'old\td': '1',
    'admin.system.users\tshop.app': '1',
  };
  const actual = { 'shop\tb': '2', 'shop\tc': '2', 'shop\te': '1', 'admin.system.users\tshop.app': '2' };
  const comparison = { changed: new Set(['shop\tc', 'old']), includes: () => true, sameSeries: true };
  expect(contentDifferences(expected, actual, comparison)).toEqual([
    'collection shop.a is missing',
    "the options or indexes of collection shop.b differ from the source's",
    "shop.app in admin.system.users differs from the source's",
    'the source did not have collection shop.e',
  ]);
  expect(contentDifferences(expected, actual, { ...comparison, sameSeries: false })).toHaveLength(3);
});
