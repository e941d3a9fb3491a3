/** Draws collections with options, validators and indexes that old servers accept, including those without effect. */
import { BSONRegExp, type Db, type Document, Double, Long } from 'mongodb';
import { makeRng, type Rng } from '../../../src/base/rng.ts';

const PATTERNS = [
  '^[\\w-\\.]+@',
  '^[\\w.-]+@',
  '[\\d-z]',
  '[[:alpha:]-9]',
  '[]\\w-]',
  '(?<n>a)\\k<n>',
  '\\y',
  '(?i)a++',
  '[\\s-]\\-',
];

const validators = (pattern: string): Document[] => [
  { email: new BSONRegExp(pattern) },
  { email: { $regex: pattern } },
  { $jsonSchema: { properties: { email: { pattern } } } },
  { $jsonSchema: { patternProperties: { [pattern]: { bsonType: 'string' } } } },
  { $expr: { $regexMatch: { input: '$email', regex: pattern } } },
  { n: { $gt: new Double(1), $type: 'number' } },
  { n: { $mod: [4.5, 0] } },
  { $jsonSchema: { required: ['n'], properties: { n: { minimum: Long.ONE } } } },
];

const OPTIONS: readonly Document[] = [
  { capped: true, size: 5_000 },
  { capped: true, size: 1, max: 3 },
  { capped: true, size: 4096.5, max: -1 },
  { recordPreImages: true },
  { changeStreamPreAndPostImages: { enabled: true } },
  { collation: { locale: 'de', strength: 2 } },
  { validationLevel: 'moderate', validationAction: 'warn' },
  { flags: 1, autoIndexId: true },
  { storageEngine: { wiredTiger: { configString: 'block_compressor=zlib' } } },
  { indexOptionDefaults: { storageEngine: { wiredTiger: { configString: 'prefix_compression=false' } } } },
  { timeseries: { timeField: 'at', metaField: 'a', granularity: 'hours' }, expireAfterSeconds: 10 ** 9 },
  { clusteredIndex: { key: { _id: 1 }, unique: true }, expireAfterSeconds: 10 ** 9 },
];

const KEYS: readonly Document[] = [
  { a: 1 },
  { at: -1 },
  { at: 1 },
  { a: 1, n: -1 },
  { a: 'hashed' },
  { t: 'text' },
  { g: '2d' },
  { g: '2dsphere' },
  { '$**': 1 },
  { a: new Double(0.5) },
];

const INDEX_OPTIONS: readonly Document[] = [
  { unique: 1 },
  { sparse: true },
  { hidden: true },
  { prepareUnique: true },
  { background: true, dropDups: true },
  { expireAfterSeconds: 10 ** 9 },
  { expireAfterSeconds: new Double(10 ** 9) },
  { expireAfterSeconds: 2 ** 40 },
  { partialFilterExpression: { n: { $gt: 0 } } },
  { collation: { locale: 'fr' } },
  { v: 1 },
  { '2dsphereIndexVersion': 2 },
  { min: -10, max: 10, bits: 20 },
  { default_language: 'german', language_override: 'lang' },
  { textIndexVersion: 2, weights: { t: 3 } },
  { bucketSize: 1, coarsestIndexedLevel: 2 },
  { storageEngine: { wiredTiger: { configString: 'block_compressor=zlib' } } },
];

const someOf = (rng: Rng, parts: readonly Document[]): Document =>
  Object.assign({}, ...Array.from({ length: rng.below(3) }, () => rng.pick(parts)));

/** Creates one collection with one document. The server refuses some combinations, which are left out. */
export async function createDrawn(db: Db, name: string, seed: number): Promise<void> {
  const rng = makeRng(seed);
  const validator = rng.chance(0.4) && { validator: rng.pick(validators(rng.pick(PATTERNS))) };
  await db.command({ create: name, ...someOf(rng, OPTIONS), ...validator }).catch(() => {});
  for (const index of ['i', 'j', 'k'])
    await db
      .command({
        createIndexes: name,
        indexes: [{ name: index, key: rng.pick(KEYS), ...someOf(rng, INDEX_OPTIONS) }],
      })
      .catch(() => {});
  await db
    .collection(name)
    .insertOne({ a: 1, n: 4, at: new Date(), t: 'text' }, { bypassDocumentValidation: true })
    .catch(() => {});
}
