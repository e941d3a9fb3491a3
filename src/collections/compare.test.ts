import * as fc from 'fast-check';
import { BSON, type Document, Double, Long, ObjectId } from 'mongodb';
import { expect, test } from 'vitest';
import { Comparison, firstOutOfOrder } from './compare.ts';
import { formatId, type Id, idOf, isQueryable, keyOf } from './ids.ts';

const bytes = (document: Document): Buffer => Buffer.from(BSON.serialize(document));
const idFor = (_id: unknown): Id => idOf(bytes({ _id }));

test('a comparison names exactly the documents that differ, in any order and batches', async () => {
  const side = fc.uniqueArray(fc.record({ _id: fc.nat(12), value: fc.nat(1) }), {
    selector: ({ _id }) => _id,
  });
  await fc.assert(
    fc.property(side, side, fc.nat(5), fc.nat(12), (source, others, shared, split) => {
      const same = source.slice(0, shared);
      const target = [...same, ...others.filter(({ _id }) => !same.some((each) => each._id === _id))];
      const expected = [...new Set([...source, ...target].map(({ _id }) => _id))].flatMap((id) => {
        const [original, copy] = [source, target].map((all) => all.find(({ _id }) => _id === id));
        if (original?.value === copy?.value) return [];
        return `${id} ${original === undefined ? 'extra' : copy === undefined ? 'missing' : 'document'}`;
      });
      const comparison = new Comparison(source.map(bytes));
      comparison.add(target.slice(0, split).map(bytes)).add(target.slice(split).map(bytes));
      expect(
        comparison
          .end()
          .map(({ id, kind }) => `${formatId(id)} ${kind}`)
          .sort(),
      ).toEqual(expected.sort());
    }),
  );
});

test.each([
  [[1, 2, 3], [1, 2, 3], undefined],
  [[2, 4], [1, 2, 3, 4], undefined],
  [[2, 3, 4], [1, 2, 3], '4'],
  [[1, 2, 3], [2, 1, 3], '2'],
])('the first _id of %j that %j has in another order is %s', async (source, target, expected) => {
  async function* ids(values: readonly number[]): AsyncGenerator<Id> {
    yield* values.map(idFor);
  }
  const found = await firstOutOfOrder(ids(source), ids(target));
  expect(found && formatId(found)).toBe(expected);
});

test('an _id keeps its type and bytes, wherever the document has it', () => {
  const values = [
    1,
    new Long(1),
    new Double(1),
    '1',
    new ObjectId(),
    new Map([
      ['2', 1],
      ['1', 1],
    ]),
  ];
  for (const _id of values) {
    expect(idOf(bytes({ _idle: 1, _id }))).toEqual(bytes({ _id }));
    expect(isQueryable(idFor(_id))).toBe(true);
  }
  expect(new Set(values.map((value) => keyOf(idFor(value)))).size).toBe(values.length);
});

test('an _id that the driver would alter cannot be queried', () => {
  const invalidText = idFor('x');
  invalidText[invalidText.indexOf('x')] = 0xff;
  const repeatedName = idFor({ a: 1, b: 2 });
  repeatedName.write('a', repeatedName.indexOf('b'));
  expect([invalidText, repeatedName, idFor(new Date(0))].map(isQueryable)).toEqual([false, false, true]);
});
