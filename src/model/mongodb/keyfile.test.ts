import { expect, test } from 'vitest';
import { parseKeyfile, renderKeyfile } from './keyfile.ts';

test.each([
  ['abcd\nefgh==\n', ['abcdefgh==']],
  ['# shared key\n123456', ['123456']],
  ['- abcdef\n- ghi\n  jkl\n', ['abcdef', 'ghijkl']],
  [renderKeyfile(['000000', '1e1000']), ['000000', '1e1000']],
])('reads the keyfile %j', (text, value) => {
  expect(parseKeyfile(text)).toEqual({ ok: true, value });
});

test.each([
  '',
  'short',
  'under_score',
  'key: abcdef',
  '[]',
  '"open',
  'a'.repeat(1025),
  '[aaaaaa, bbbbbb, cccccc]',
])('refuses the keyfile %#', (text) => {
  expect(parseKeyfile(text).ok).toBe(false);
});
