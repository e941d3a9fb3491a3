import { BSON } from 'mongodb';
import { expect, test } from 'vitest';
import { RawDocument } from '../../../../collections/rawDocument.ts';
import { redirectView } from './views.ts';

const viewOn = (name: string): object => ({
  viewOn: name,
  pipeline: [
    { $lookup: { from: name, as: 'a', pipeline: [{ $unionWith: name }] } },
    { $lookup: { as: 'a', pipeline: [{ $documents: [{ from: 'a' }] }] } },
    { $lookup: { from: { db: 'config', coll: 'a' }, as: 'a', pipeline: [] } },
    { $facet: { constructor: [{ $graphLookup: { from: name, as: 'a' } }] } },
    { $unionWith: { coll: name, pipeline: [{ $lookup: { from: name, as: 'a', pipeline: [] } }] } },
    { $rankFusion: { input: { pipelines: { one: [{ $unionWith: name }] } } } },
    { $set: { from: 'a', toString: { $literal: { $unionWith: 'a' } } } },
  ],
});

test('every collection that a view reads is renamed, and no value that looks like one', () => {
  const redirected = redirectView(RawDocument.from(viewOn('a')).fields(), (name) => `${name}_old`);
  expect(BSON.deserialize(BSON.serialize(redirected))).toEqual(viewOn('a_old'));
});
