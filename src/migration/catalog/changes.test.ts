import { BSON, type Document, Double, Int32 } from 'mongodb';
import { expect, test } from 'vitest';
import {
  type Definition,
  definitionDifferences,
  digestOf,
  portableOptions,
} from '../../collections/definition.ts';
import { portableIndex } from '../../collections/indexes.ts';
import { type Fields, RawDocument } from '../../collections/rawDocument.ts';
import { beforeCutover, changeCommands, creationCommands, cutoverCommands, layoutOf } from './changes.ts';

const fields = (document: Document): Fields => RawDocument.from(document).fields();
const plain = (commands: readonly Document[]): unknown =>
  BSON.deserialize(BSON.serialize({ commands }))['commands'];

const collection = (options: Document, ...indexes: Document[]): Definition => ({
  namespace: 'shop.orders',
  kind: 'collection',
  options: portableOptions(fields(options)),
  indexes: new Map(indexes.map((index) => [index['name'], portableIndex(fields(index))])),
});

const INDEX = { key: { a: 1 }, name: 'a' };
const UNIQUE = { ...INDEX, unique: true };

test('definitions that releases only list differently are equal', () => {
  const old = collection(
    { flags: 1, validationLevel: 'strict', validator: {}, collation: { locale: 'fr', version: '57.1' } },
    { ns: 'shop.orders', name: 'a', key: { a: new Double(1) }, unique: 1, sparse: false, safe: true, w: 2 },
  );
  const current = collection({ collation: { locale: 'fr', version: '75.1' } }, UNIQUE);
  expect(definitionDifferences(old, current)).toEqual([]);
  expect(digestOf(old)).toBe(digestOf(current));
});

test.each([
  [
    collection({ validator: { a: new Int32(1) } }),
    collection({ validator: { a: new Double(1) } }),
    'validator',
  ],
  [
    collection({}, { name: 'a', key: { a: 1, b: 1 } }),
    collection({}, { name: 'a', key: { b: 1, a: 1 } }),
    'a',
  ],
  [collection({ fromTheFuture: true }), collection({}), 'fromTheFuture'],
  [{ ...collection({}), shardKey: fields({ a: 1 }) }, collection({}), 'shardKey'],
])('difference %# is found, and changes the digest', (wanted, found, subject) => {
  expect(definitionDifferences(wanted, found)).toMatchObject([{ subject }]);
  expect(digestOf(wanted)).not.toBe(digestOf(found));
});

test('a unique index is built as a non-unique one, and converted last', () => {
  const wanted = collection({}, UNIQUE, { key: { b: 1 }, name: 'b', hidden: true });
  expect(plain(changeCommands(collection({}, { key: { b: 1 }, name: 'b' }), wanted))).toEqual([
    { createIndexes: 'orders', indexes: [INDEX], commitQuorum: 'majority' },
    { collMod: 'orders', index: { name: 'b', hidden: true } },
    { collMod: 'orders', index: { name: 'a', prepareUnique: true } },
    { collMod: 'orders', index: { name: 'a', unique: true } },
  ]);
});

test('an interrupted conversion continues without another build', () => {
  const commands = changeCommands(collection({}, { ...INDEX, prepareUnique: true }), collection({}, UNIQUE));
  expect(commands.map((command) => Object.keys(command)[0])).toEqual(['collMod', 'collMod']);
});

test.each([
  ['is no longer unique', collection({}, UNIQUE)],
  ['only some shards have', { ...collection({}, INDEX), partialIndexes: ['a'] }],
])('an index that %s is built again', (_, found) => {
  expect(plain(changeCommands(found, collection({}, INDEX)))).toMatchObject([
    { dropIndexes: 'orders', index: 'a' },
    { indexes: [INDEX] },
  ]);
});

test('TTLs and caps are held back until the cutover, and changing them needs no new copy', () => {
  const wanted = collection({ capped: true, size: 4096, max: 5 }, { ...INDEX, expireAfterSeconds: 9 });
  expect(changeCommands(collection({ capped: true, size: 2 ** 49 }, INDEX), beforeCutover(wanted))).toEqual(
    [],
  );
  expect(plain(cutoverCommands(wanted))).toEqual([
    { collMod: 'orders', cappedSize: 4096 },
    { collMod: 'orders', cappedMax: 5 },
    { collMod: 'orders', index: { name: 'a', expireAfterSeconds: 9 } },
  ]);
  expect(layoutOf(wanted)).toBe(layoutOf(collection({ capped: true, size: 8192, validator: { a: 1 } })));
  expect(layoutOf(wanted)).not.toBe(layoutOf(collection({})));
});

test("a sharded collection is created with the source's own index on the shard key", () => {
  const indexes = [
    { ...INDEX, name: 'sparse', sparse: true },
    { key: { a: 1, b: 1 }, name: 'ab', unique: true },
  ];
  const wanted = { ...collection({}, ...indexes), shardKey: fields({ a: 1 }) };
  expect(plain(creationCommands(wanted))).toEqual([
    { create: 'orders' },
    { createIndexes: 'orders', indexes: [{ key: { a: 1, b: 1 }, name: 'ab' }], commitQuorum: 'majority' },
    { shardCollection: 'shop.orders', key: { a: 1 }, collation: { locale: 'simple' } },
  ]);
});
