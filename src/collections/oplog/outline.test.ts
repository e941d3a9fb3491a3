import * as fc from 'fast-check';
import { BSON, type Document, Timestamp } from 'mongodb';
import { expect, test } from 'vitest';
import { RawDocument } from '../rawDocument.ts';
import { operationsOf } from './operation.ts';
import { Outline } from './outline.ts';

const VALUES = [
  1.5,
  'text',
  { op: 'x', ns: 'inner' },
  [1],
  new BSON.UUID(),
  new BSON.ObjectId(),
  true,
  new Date(5),
  null,
  new BSON.BSONRegExp('a', 'i'),
  new BSON.Code('f'),
  new BSON.Code('f', { a: 1 }),
  new BSON.BSONSymbol('s'),
  7,
  BSON.Long.ONE,
  new BSON.Decimal128('1'),
  new BSON.MinKey(),
  new BSON.MaxKey(),
];
/** They begin like the names that an outline reads. */
const OTHER_NAMES = ['o2', 'opTime', 'nss', 'tsx', 't', 'walls', 'txnRetryCounter', 'from', ''];

const uint32 = fc.nat(2 ** 32 - 1);
const { entry } = fc.letrec<{ entry: Document }>((tie) => ({
  entry: fc
    .tuple(
      fc.dictionary(fc.constantFrom(...OTHER_NAMES), fc.constantFrom(...VALUES), { noNullPrototype: true }),
      fc.record(
        {
          txnNumber: fc.constant(1),
          op: fc.constantFrom('c', 'c', 'i', 'xi'),
          ns: fc.constantFrom('a.b', 'a.c', 'a.é', 'a.Ã©', 'a.bc'),
          o: fc.oneof(
            { maxDepth: 2 },
            fc.constantFrom({}, { drop: 'a' }, { _id: 1, applyOps: [] }),
            fc.array(tie('entry'), { maxLength: 3 }).map((applyOps) => ({ applyOps })),
            fc.constant({ applyOps: [], prepare: true }),
          ),
          ts: fc.tuple(uint32, uint32).map(([t, i]) => new Timestamp({ t, i })),
          wall: fc.nat(2 ** 45).map((millis) => new Date(millis)),
          fromMigrate: fc.constant(true),
        },
        { requiredKeys: ['op', 'o'] },
      ),
    )
    .map(([others, known]) => ({ ...others, ...known })),
}));

const parsed = (document: RawDocument): unknown[] => [
  document.text('op'),
  document.text('ns'),
  document.uint64('ts'),
  Number(document.uint64('wall')),
  document.has('txnNumber'),
  document.has('fromMigrate'),
  document.bytes,
];

const outlined = (each: Outline): unknown[] => [
  each.op,
  each.namespace,
  each.ts,
  each.wall,
  each.hasTxnNumber,
  each.fromMigrate,
  each.document.bytes,
];

test('an outline has the same fields and operations as the parsed entry', async () => {
  await fc.assert(
    fc.property(fc.array(entry, { maxLength: 4 }), (entries) => {
      const documents = entries.map(RawDocument.from);
      const [bytes, outline] = [Buffer.concat(documents.map((each) => each.bytes)), new Outline()];
      for (const document of documents) {
        const operations: unknown[] = [];
        outline.read(bytes, outline.end).someOperation((each) => operations.push(outlined(each)) === 0);
        expect(outlined(outline)).toEqual(parsed(document));
        expect(operations).toEqual(operationsOf(document).map(parsed));
        expect(outline.hasOptions).toBe(outline.op === 'c' && document.document('o').has('prepare'));
      }
    }),
    { seed: 1, numRuns: 200 },
  );
});

test('an entry that is cut off or has an unknown type is refused', () => {
  const { bytes } = RawDocument.from({ op: 'i', ns: 'a.b', o: { _id: 1 } });
  for (let length = 0; length < bytes.length; length++)
    expect(() => new Outline().read(bytes.subarray(0, length), 0)).toThrow(RangeError);
  expect(() => new Outline().read(Buffer.from(bytes).fill(0x20, 4, 5), 0)).toThrow('unknown BSON type');
});
