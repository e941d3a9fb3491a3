import { expect, test } from 'vitest';
import {
  collectionNames,
  kindOf,
  optionsForCopiedBuckets,
  storedAs,
  storesDocuments,
} from './collectionKind.ts';
import { RawDocument } from './rawDocument.ts';

const info = { uuid: 'ab' };
const LISTING = [
  [{ name: 'orders', type: 'collection', info }, 'collection', true, 'orders'],
  [{ name: 'recent', type: 'view' }, 'view', false, 'recent'],
  [{ name: 'old', type: 'timeseries' }, 'timeseries', false, 'system.buckets.old'],
  [{ name: 'system.buckets.old', type: 'collection', info }, 'buckets', true, 'system.buckets.old'],
  [{ name: 'new', type: 'timeseries', info }, 'timeseries', true, 'new'],
  [{ name: 'system.views', type: 'collection', info }, 'system', false, 'system.views'],
  [{ name: 'later', type: 'ledger' }, 'unknown', true, 'later'],
] as const;

test.each(LISTING)('%j is of the kind %s', (listed, kind, stores, storedName) => {
  expect([kindOf(listed), storesDocuments(listed), storedAs(listed).name]).toEqual([
    kind,
    stores,
    storedName,
  ]);
  expect(storedAs(listed).access).toEqual(listed.name === 'new' ? { rawData: true } : {});
});

test('each collection is named once, also one of an unknown kind', () => {
  expect(collectionNames(LISTING.map(([listed]) => listed))).toEqual(['orders', 'old', 'new', 'later']);
});

test('copied buckets get fixed bucketing only if their source has it', () => {
  const options = (fields = {}) => RawDocument.from({ timeseries: { timeField: 'at', ...fields } }).fields();
  const [fixed, unfixed] = [options({ fixedBucketing: true }), options({ fixedBucketing: false })];
  expect(optionsForCopiedBuckets(options(), fixed)).toEqual(unfixed);
  expect(optionsForCopiedBuckets(options(), options())).toBeNull();
  expect(optionsForCopiedBuckets(fixed, fixed)).toBeNull();
});
