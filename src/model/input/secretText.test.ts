import { expect, test } from 'vitest';
import { parseSecret, type SecretForm } from './secretText.ts';

const FORMS: readonly SecretForm[] = ['key', 'token', 'password'];
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
const parse = (file: string | Buffer, form: SecretForm) => parseSecret(Buffer.from(file), form);

test.each([
  ['no line end', 's3:cr€t'],
  ['CRLF', 's3:cr€t\r\n'],
  ['CR', 's3:cr€t\r'],
  ['blank lines', '\n \ns3:cr€t\n\n \t\n'],
  ['a byte order mark', '\uFEFFs3:cr€t\n'],
  ['UTF-16 from PowerShell', utf16('\uFEFFs3:cr€t\r\n')],
  ['big-endian UTF-16', utf16('\uFEFFs3:cr€t\n').swap16()],
])('a file with %s has the same secret', (_, file) => {
  for (const form of FORMS) expect(parse(file, form)).toEqual({ ok: true, value: 's3:cr€t' });
});

test.each([
  [' \n', 'is empty'],
  ['one\ntwo\n', 'has 2 lines instead of one'],
  [Buffer.from('café\n', 'latin1'), 'is not UTF-8, nor UTF-16 with a byte order mark'],
  [utf16('s3:cr€t'), 'is not UTF-8, nor UTF-16 with a byte order mark'],
])('%j is refused', (file, error) => {
  for (const form of FORMS) expect(parse(file, form)).toEqual({ ok: false, error });
});

test.each([
  ['"secret"\n', 'has quotes around its value'],
  ["'secret' \r\n", 'has quotes around its value'],
  ['“secret”', 'has quotes around its value'],
  ['secret\u200B\n', 'contains the invisible character U+200B'],
  ['\u001B[1msecret', 'contains the invisible character U+001B'],
])('the key %j is refused', (file, error) => {
  expect(parse(file, 'key')).toEqual({ ok: false, error });
});

test('a password keeps its spaces and quotes, and a token its quotes, as in every release', () => {
  expect(parse(' "pass\tword" \n', 'password')).toEqual({ ok: true, value: ' "pass\tword" ' });
  expect(parse(' "token" \n', 'token')).toEqual({ ok: true, value: '"token"' });
  expect(parse('\u00A0key \n', 'key')).toEqual({ ok: true, value: 'key' });
});
