import { expect, test } from 'vitest';
import { validRecords } from './checkData.ts';

test('a collection is valid only if it is valid on every shard', () => {
  const good = { valid: true, nrecords: 2 };
  const bad = { valid: false, nrecords: 2, errors: ['missing index entries'] };
  expect(validRecords({ valid: true, raw: { a: good, b: good } })).toBe(4);
  expect(() => validRecords(bad)).toThrow('missing index entries');
  expect(() => validRecords({ valid: false, raw: { a: good, b: bad } })).toThrow('missing index entries');
});

test('a document that fails its validator is no damage, although MongoDB 6.0.12 reports an error', () => {
  const error =
    "Detected one or more documents not compliant with the collection's schema. Check logs for log id 5363500.";
  expect(validRecords({ valid: false, nrecords: 2, errors: [error] })).toBe(2);
  expect(() => validRecords({ valid: false, errors: [error, 'missing index entries'] })).toThrow('missing');
});
