import { expect, test } from 'vitest';
import { nameBytes, newNameOf, suffixedDatabase } from './restoreNames.ts';
import { restoreRules } from './restoreRules.ts';

const rulesFor = (namespaces: readonly string[], restoreAs: string): ReturnType<typeof restoreRules> =>
  restoreRules({ spec: { backup: 'nightly', namespaces, restoreAs } });

test.each([
  [['shop.a'], 'old.b', 'shop.a', 'old.b'],
  [['shop.a'], 'shop.*_old', 'shop.a', 'shop.*_old'],
  [['shop.a'], 'old.*', 'shop.a', 'old.a'],
  [['shop.*'], 'shop.*', 'shop.a.b', 'shop.a.b'],
  [['shop.*'], 'old.*', 'shop.*', 'old.*'],
  [['shop.*'], 'shop.old.*', 'shop.a*&', 'shop.old.a*&'],
  [['shop.a', 'crm.a'], '*_old.*', 'crm.a', 'crm_old.a'],
])('%j as %s gives %s the name %s', (from, to, namespace, expected) => {
  expect(rulesFor(from, to).problems).toEqual([]);
  expect(newNameOf({ from, to }, namespace)).toBe(expected);
});

test.each([
  [[], 'old.*', 'namespaces', 'must name a collection or a database'],
  [['shop'], 'old.*', 'namespaces', 'or a database, such as "shop.*"'],
  [['shop.a', 'admin.*'], 'old.*', 'namespaces', '"admin.*" must not be a system namespace'],
  [['shop.system.buckets.a'], 'old.*', 'namespaces', 'system namespace'],
  [Array.from({ length: 1_001 }, (_, n) => `shop.c${n}`), 'old.*', 'namespaces', 'at most 1000 entries'],
  [['shop.*'], 'old', 'restoreAs', 'must be one collection'],
  [['shop.a', 'shop.b'], 'old.a', 'restoreAs', 'a * for the name of each collection'],
  [['shop.a', 'crm.a'], 'old.*', 'restoreAs', 'a * for the name of each database'],
  [['shop.*', 'Shop.*'], '*_old.*', 'restoreAs', 'differ only in case'],
  [['shop.*'], 'config.*', 'restoreAs', 'system namespace'],
  [['shop.js', 'shop.a'], 'shop.system.*', 'restoreAs', 'system namespace'],
  [[`${'é'.repeat(30)}.*`], '*_old.*', 'restoreAs', 'at most 63 bytes'],
  [[`shop.${'a'.repeat(230)}`], 'shop_before.*', 'restoreAs', 'at most 240 characters'],
])('refusal %#', (from, to, field, message) => {
  expect(rulesFor(from, to).problems).toEqual([
    { path: `spec.${field}`, message: expect.stringContaining(message) },
  ]);
});

test('a * in the new name of one collection is literal, with a warning', () => {
  expect(rulesFor(['shop.a'], 'shop.*_old').warnings).toMatchObject([{ path: 'spec.restoreAs' }]);
  expect(rulesFor(['shop.a', 'shop.b'], 'shop.*_old').warnings).toEqual([]);
});

test.each(['shop', 'a*b', 'é'.repeat(31), '😀'.repeat(15)])(
  'the suggested name for %s is accepted',
  (database) => {
    const to = suffixedDatabase(database, '_1795946400_1');
    expect(rulesFor([`${database}.*`], to).problems).toEqual([]);
    expect(newNameOf({ from: [`${database}.*`], to }, `${database}.*`)).toBe(to);
    expect(nameBytes(to)).toBe(Buffer.byteLength(to));
  },
);

test.each([
  [{ users: 'Include', namespaces: ['shop.*', 'crm.a'], replace: true }, []],
  [{ users: 'Include', namespaces: ['shop.*'], restoreAs: 'shop.*' }, []],
  [{ users: 'Only', namespaces: ['shop.*'] }, []],
  [{ users: 'Include' }, []],
  [{ users: 'Include', namespaces: ['shop.*'] }, ['users']],
  [{ users: 'Include', namespaces: ['shop.a'], replace: true }, ['users']],
  [{ users: 'Only', namespaces: ['admin.*'] }, ['namespaces']],
  [{ users: 'Only', namespaces: ['shop.*', 'crm.a'] }, ['namespaces']],
  [{ users: 'Only', namespaces: ['shop.*'], replace: true }, ['replace']],
])('the users of %j', (spec, fields) => {
  const { problems } = restoreRules({ spec: { backup: 'nightly', ...spec } });
  expect(problems.map(({ path }) => path)).toEqual(fields.map((field) => `spec.${field}`));
});
