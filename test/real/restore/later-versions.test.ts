/** A dump can have any version of a document from the time of the backup. The corrected oplog must lead from each to the last. */
import { hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { type Collection, type Document, Long, type MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Catalog } from '../../../src/backup/pbm/replay/catalog.ts';
import { Corrections } from '../../../src/backup/pbm/replay/corrections.ts';
import { MIB } from '../../../src/base/units.ts';
import { documentKey, idOf } from '../../../src/collections/oplog/documentId.ts';
import { RawDocument } from '../../../src/collections/rawDocument.ts';
import { documentHashes } from '../../../src/selftest/state.ts';
import { SEED } from '../../support/comparison/restores.ts';
import { ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { range } from '../../support/restores.ts';

type Write = (items: Collection<Document & { _id: string }>) => Promise<unknown>;

const insert =
  (_id: string, padding = 300): Write =>
  (items) =>
    items.insertOne({ _id, padding: 'p'.repeat(padding) });
const update =
  (change: Document): Write =>
  (items) =>
    items.updateOne({}, change);
const replace: Write = (items) => items.replaceOne({}, { n: 1 });
const remove: Write = (items) => items.deleteOne({});
const HALF = 'x'.repeat(8_400_000);
const SPARE = HALF.slice(-29_000);

function randomUpdates(seed: number): Write[] {
  const paths = ['a', 'b', 'c', 'a.a', 'a.b', 'b.a', 'a.a.a'];
  return range(12).map((n) => {
    const [field = 0, kind = 0] = hash('sha256', `${seed} ${n}`, 'buffer');
    const path = paths[field % paths.length]!;
    if (kind % 7 === 0) return update({ $set: { [`rows.${field % 3}${kind % 2 ? '.a' : ''}`]: { n } } });
    if (kind % 5 === 0) return update({ $push: { [`${path}.list`]: n } });
    return update({ [kind % 5 === 1 ? '$unset' : '$set']: { [path]: { n } } });
  });
}

// biome-ignore format: one case a line
const CASES: [string, Document, Write[], padding?: number][] = [
  ['large values that replace each other', {}, [update({ $set: { a: HALF } }), update({ $set: { a: 1 } }), update({ $set: { b: HALF } })]],
  ['a large value that shrinks before it is removed', {}, [update({ $set: { a: HALF } }), update({ $set: { a: 1 } }), update({ $set: { b: HALF } }), update({ $unset: { a: 1 } })]],
  ['small values in a document that is nearly full', {}, [update({ $set: { a: SPARE } }), update({ $unset: { a: 1 } }), update({ $set: { b: SPARE } })], 16 * MIB - 30_000],
  ['large elements that replace each other', {}, [update({ $set: { a: [1, 1] } }), update({ $set: { 'a.0': HALF } }), update({ $set: { 'a.0': 1 } }), update({ $set: { 'a.1': HALF } })]],
  ['an _id that returns in another case', { collation: { locale: 'en', strength: 1 } }, [replace, remove, insert('a'), remove, insert('A')]],
  ['an _id that returns to a capped collection', { capped: true, size: 100_000 }, [remove, insert('a'), insert('b')]],
  ...range(6).map((n): [string, Document, Write[]] => [`random updates ${SEED + n}`, {}, [update({ $set: { rows: [{}, {}, {}], c: { text: HALF.slice(-300_000) } } }), ...randomUpdates(SEED + n)]]),
];

let set: ExternalSet;
let client: MongoClient;

beforeAll(async () => {
  set = await ExternalSet.start({ version: MONGODB, auth: false, members: [{}] });
  client = await set.connect();
});
afterAll(async () => {
  await client?.close();
  await set?.stop();
});

test.each(CASES)('%s', async (name, options, writes, padding = 300) => {
  const items: Parameters<Write>[0] = await client.db('cases').createCollection(name, options);
  const dumps = [];
  for (const write of [insert('a', padding), ...writes]) {
    await write(items);
    dumps.push(await items.find().toArray());
  }
  const expected = await documentHashes(client.db('cases').collection(name));
  const [first, ...entries] = await client
    .db('local')
    .collection('oplog.rs')
    .find({ ns: items.namespace }, { raw: true })
    .map((bytes) => new RawDocument(Buffer.from(bytes as never)))
    .toArray();
  const spec = RawDocument.from({ db: 'cases', name, uuid: first?.uuid('ui'), options, size: Long.ONE });
  const corrections = new Corrections(new Catalog([spec], () => new Map()), false);
  const large = padding > MIB ? [documentKey(first!.uuid('ui'), idOf(first!))] : [];
  await corrections.superseded.read(() => Readable.from(entries), large);
  const corrected = entries.flatMap((entry) => corrections.correct(entry, true));
  for (const dump of dumps) {
    await items.deleteMany({});
    for (const document of dump) await items.insertOne(document);
    for (const entry of corrected) {
      const fields = [...entry.fields()].filter(([field]) => ['op', 'ns', 'o', 'o2'].includes(field));
      await client.db('admin').command({ applyOps: [new Map(fields)], writeConcern: { w: 1 } });
    }
    expect(await documentHashes(client.db('cases').collection(name))).toEqual(expected);
  }
});
