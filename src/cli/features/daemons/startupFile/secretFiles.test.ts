import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readSecretFiles } from './secretFiles.ts';

test('files become Secrets, and one with an unusable file is left out whole', () => {
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-secrets-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = {
    DB_password: '\ufeff with spaces \r\n',
    's3.accessKeyId': 'id\n\n',
    's3.secretAccessKey': '"key"',
    'tls.tls.key': 'line 1\nline 2\n',
    'broken.a': 'value',
    'broken.b': '\n',
    '.hidden': 'value',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(directory, name), text);
  mkdirSync(path.join(directory, 'rhsm'));
  const { documents, failures, warnings } = readSecretFiles(directory);
  expect(documents.map(({ value }) => value)).toMatchObject([
    { metadata: { name: 'db-password' }, stringData: { password: ' with spaces ' } },
    { metadata: { name: 's3' }, stringData: { accessKeyId: 'id', secretAccessKey: '"key"' } },
    { metadata: { name: 'tls' }, stringData: { 'tls.key': 'line 1\nline 2\n' } },
  ]);
  expect(failures).toEqual([`${directory}/broken.b is empty`]);
  expect(warnings).toEqual([
    expect.stringContaining('DB_password has spaces around its value'),
    expect.stringContaining('s3.secretAccessKey has quotes around its value'),
  ]);
});
