import { BSON, type Document, Double } from 'mongodb';
import { expect, test } from 'vitest';
import { indexCommands } from './indexBuild.ts';
import { type Indexes, isSameIndex, portableIndex } from './indexes.ts';
import { type Fields, RawDocument } from './rawDocument.ts';

const SPEC = { v: 2, key: { a: 1 }, name: 'a' };
const index = (options: Document): Fields => RawDocument.from({ ...SPEC, ...options }).fields();

test.each([
  { unique: true },
  { sparse: true },
  { hidden: true },
  { prepareUnique: true },
  { collation: { locale: 'fr' } },
  { expireAfterSeconds: 0 },
  { v: 1 },
  { originalSpec: { hidden: true } },
])('an index with %j is another index', (options) => {
  expect(isSameIndex(index(options), index({}))).toBe(false);
});

test.each([
  { ns: 'shop.orders', background: true },
  { unique: false, sparse: 0 },
  { key: { a: new Double(1) } },
  { collation: { locale: 'simple' } },
  { originalSpec: SPEC },
])('an index with %j is the same index', (options) => {
  expect(isSameIndex(index(options), index({}))).toBe(true);
});

test('an unknown option is copied and compared, except in an index of version 1', () => {
  const isKept = (v: number): boolean => !isSameIndex(portableIndex(index({ v, future: 1 })), index({ v }));
  expect([isKept(2), isKept(1)]).toEqual([true, false]);
});

function commands(found: Indexes, wanted: Fields, options: Document = {}): unknown {
  const collection = { name: 'orders', options: RawDocument.from(options).fields() };
  const all = indexCommands(collection, found, new Map([['a', wanted]]));
  return BSON.deserialize(BSON.serialize({ all }))['all'];
}

test('prepareUnique is set after the build, and an index keeps its simple collation', () => {
  expect(commands(new Map(), index({ prepareUnique: true }), { collation: { locale: 'fr' } })).toEqual([
    {
      createIndexes: 'orders',
      indexes: [{ ...SPEC, collation: { locale: 'simple' } }],
      commitQuorum: 'majority',
    },
    { collMod: 'orders', index: { name: 'a', prepareUnique: true } },
  ]);
});

test('only a difference that collMod cannot remove causes a rebuild', () => {
  const found = new Map([['a', index({ hidden: true })]]);
  expect(commands(found, index({}))).toEqual([{ collMod: 'orders', index: { name: 'a', hidden: false } }]);
  expect(commands(found, index({ unique: true }))).toMatchObject([
    { dropIndexes: 'orders' },
    { createIndexes: 'orders' },
  ]);
});
