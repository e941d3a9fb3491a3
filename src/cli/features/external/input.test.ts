import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readFile } from './input.ts';

test('a keyfile that was saved as UTF-16 is read, and another encoding is refused with a fix', () => {
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-input-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = path.join(directory, 'keyfile');
  writeFileSync(file, Buffer.from('\ufeffc2VjcmV0\r\n', 'utf16le'));
  expect(readFile('--keyfile', file)).toBe('c2VjcmV0\r\n');
  writeFileSync(file, Buffer.from('café au lait', 'latin1'));
  expect(() => readFile('--keyfile', file)).toThrow(/--keyfile .*save it as UTF-8/);
});
