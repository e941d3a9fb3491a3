import { expect, test } from 'vitest';
import { GIB, MIB } from '../../../../base/units.ts';
import { CatalogHistory } from '../partial/catalogHistory.ts';
import { chooseCollections } from './selection.ts';

const SIZES = {
  'admin.system.users': 1,
  'shop.system.views': 1,
  'shop.empty': 4096,
  'shop.small': MIB,
  'shop.medium': 20 * MIB,
  'shop.system.buckets.weather': MIB,
  'shop.large': GIB,
};
const catalog = Object.keys(SIZES).map((namespace) => ({ namespace, uuid: namespace, files: [namespace] }));
const contents = {
  tree: '',
  size: 0,
  oplogSize: 0,
  links: [],
  backupFile: null,
  files: new Map(Object.entries(SIZES)),
};

function chosenOverTime(available: number): readonly string[] {
  const survey = { catalog, changes: new CatalogHistory(catalog, 0n) };
  const choices = Array.from({ length: 40 }, (_, id) =>
    chooseCollections(survey, contents, `${id * 7919}`, available),
  );
  return [...new Set(choices.flat())].sort();
}

test('over time, proofs read each small collection of the applications that has documents', () => {
  expect(chosenOverTime(10 * GIB)).toEqual(['shop.medium', 'shop.small', 'shop.weather']);
});

test('they choose only what the limit leaves room for', () => {
  expect(chosenOverTime(10 * MIB)).toEqual(['shop.small', 'shop.weather']);
  expect(chosenOverTime(MIB)).toEqual(['shop.empty']);
  expect(chosenOverTime(4096)).toEqual([]);
});
