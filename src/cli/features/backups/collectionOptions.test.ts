import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { collectionOptions, selectedCollections } from './collectionOptions.ts';

const tenants = (count: number): string[] => Array.from({ length: count }, (_, index) => `tenant${index}`);

function parse(words: readonly string[]): readonly string[] | undefined {
  const valuesOf = (option: string): string[] => words.filter((_, index) => words[index - 1] === option);
  return selectedCollections({ collection: valuesOf('--collection'), databases: valuesOf('--databases')[0] });
}

test('the options select exactly the namespaces that they were made from', async () => {
  const database = fc.constantFrom(...tenants(8), 'a,b', '*', 'café');
  const namespace = fc
    .tuple(database, fc.constantFrom('invoices', 'a.b', '*'))
    .map((parts) => parts.join('.'));
  await fc.assert(
    fc.property(fc.uniqueArray(namespace, { minLength: 1, maxLength: 30, size: 'max' }), (namespaces) => {
      expect(parse(collectionOptions(namespaces))?.toSorted()).toEqual(namespaces.toSorted());
    }),
  );
});

test('two collections of 300 tenants name each tenant once', () => {
  const namespaces = tenants(300).flatMap((name) => [`${name}.invoices`, `${name}.orders`]);
  expect(collectionOptions([...namespaces, 'shop.carts']).join(' ')).toBe(
    `--collection *.invoices --collection *.orders --collection shop.carts --databases ${tenants(300)}`,
  );
});

test.each([
  [{ databases: 'a,b' }, 'needs a --collection'],
  [{ databases: 'a,b', collection: ['a.orders'] }, 'needs a --collection'],
  [{ databases: 'a,,b', collection: ['*.orders'] }, 'an empty name'],
  [{ databases: 'a.orders', collection: ['*.orders'] }, 'with a dot'],
])('%j is refused', (options, message) => {
  expect(() => selectedCollections(options)).toThrow(message);
});
