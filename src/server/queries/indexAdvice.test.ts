import { expect, test } from 'vitest';
import { hostFacts } from '../../../test/support/channel/facts.ts';
import { protocolError } from '../../channel/wire.ts';
import type { MemberStatus } from '../../model/kinds/mongodbStatus.ts';
import type { AccessPattern, IndexUsage, QueryShape } from '../../protocol/queryStatistics.ts';
import { AgentMonitor } from '../agentMonitor.ts';
import { adviseIndexes, unusedIndexes } from './indexAdvice.ts';
import { QueryReports } from './reports.ts';

const COLLECTION = 'db.getSiblingDB("d").getCollection("c")';
const KEY = '{"a": 1, "b": 1, "s": -1, "r": 1}';
const ESR: AccessPattern = { equality: ['a', 'b'], sort: [['s', -1]], range: ['r'] };

const index = (key: Record<string, number | string>, rest: Partial<IndexUsage> = {}): IndexUsage => ({
  namespace: 'd.c',
  name: Object.entries(key).flat().join('_'),
  key: Object.entries(key),
  collation: null,
  unique: false,
  expires: false,
  partial: false,
  hidden: false,
  building: false,
  accesses: 0,
  since: 0,
  ...rest,
});
const ID = index({ _id: 1 }, { name: '_id_', unique: true });
const shape = (pattern: AccessPattern): QueryShape => ({
  namespace: 'd.c',
  operation: 'find',
  shape: '',
  patterns: [pattern],
  collation: null,
});

function advice(existing: IndexUsage[][] | null): string | undefined {
  const [found] = adviseIndexes([{ query: shape(ESR), existing }]).values();
  return found?.note ?? found?.suggestions.join().replace(COLLECTION, '');
}

const exact = { a: 1, b: 1, s: -1, r: 1 };
const french = { collation: { locale: 'fr' } };
test.each<[string, IndexUsage[][] | null, string]>([
  ['a prefix', [[ID, index({ a: 1, b: 1 })]], `.createIndex(${KEY})`],
  ['the range before the sort', [[ID, index({ a: 1, b: 1, r: 1, s: -1 })]], `.createIndex(${KEY})`],
  [
    'a longer, reversed index',
    [[ID, index({ b: -1, a: 1, s: 1, r: 1, x: 1 }, { name: 'i' })]],
    'the index i covers it',
  ],
  ['a unique equality field', [[ID, index({ b: 1 }, { unique: true })]], 'the index b_1 covers it'],
  ['a hidden index', [[ID, index(exact, { hidden: true, name: 'i' })]], '.unhideIndex("i")'],
  ['a build', [[ID, index(exact, { building: true, name: 'i' })]], 'the index i is being built'],
  [
    'a partial index',
    [[ID, index(exact, { partial: true })]],
    `.createIndex(${KEY}, {"name":"a_1_b_1_s_-1_r_1_2"})`,
  ],
  ['another collation', [[ID, index(exact, french)]], `.createIndex(${KEY}, {"name":"a_1_b_1_s_-1_r_1_2"})`],
  [
    "the collection's collation",
    [[{ ...ID, ...french }, index(exact, { ...french, name: 'i' })]],
    'the index i covers it',
  ],
  ['an index on one of two shards', [[ID, index(exact)], [ID]], `.createIndex(${KEY})`],
  [
    'an index with its own name on one of two shards',
    [[ID, index(exact, { name: 'i' })], [ID]],
    `.createIndex(${KEY}, {"name":"i"})`,
  ],
  ['a dropped collection', [[]], 'the collection no longer exists'],
  ['no answer', null, 'the existing indexes could not be read'],
])('the advice with %s', (_, existing, expected) => expect(advice(existing)).toBe(expected));

test('one index is suggested for the queries that it serves', () => {
  const candidates = [{ equality: ['a'], sort: [], range: [] }, ESR].map((pattern) => ({
    query: shape(pattern),
    existing: [[ID]],
  }));
  expect([...adviseIndexes(candidates).values()]).toEqual(
    Array(2).fill({ suggestions: [`${COLLECTION}.createIndex(${KEY})`] }),
  );
});

test("an unused index is counted from its members' latest restart", () => {
  const indexes = [
    ID,
    index({ a: 1 }),
    index({ a: 1 }, { since: 60_000 }),
    index({ b: 1 }),
    index({ b: 1 }, { accesses: 1 }),
    index({ k: 1, x: 1 }),
  ];
  expect(unusedIndexes(indexes, [{ namespace: 'd.c', fields: ['k'] }], true)).toMatchObject([
    { name: 'a_1', usage: 'unused', since: '1970-01-01T00:01:00Z' },
  ]);
});

test('an older agent and an unmanaged member are named as missing', async () => {
  const monitor = new AgentMonitor({
    host: () => ({ facts: hostFacts('db1'), connected: true, seenAt: 0 }),
    monitor: () => Promise.reject(protocolError('invalid kind')),
  });
  const reports = new QueryReports(monitor, { now: () => 0, at: () => () => {} });
  const members: MemberStatus[] = [{ name: 'orders-0', hostName: 'db1', serviceId: 's' }];
  const replicaSets = [{ unmanagedMembers: [{ host: 'db9:27017', arbiter: false }] }] as never;
  expect((await reports.slowQueries({ members, replicaSets }, 0, 1)).missing).toEqual([
    { member: 'orders-0', reason: 'the agent of host db1 is too old to serve slow queries' },
    { member: 'db9:27017', reason: 'Belay does not manage it' },
  ]);
});
