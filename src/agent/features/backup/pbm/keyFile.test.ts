import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { secret } from '../../../../base/secret.ts';
import { KeyFile } from './keyFile.ts';

const HOST = { AWS_ACCESS_KEY_ID: 'host', AWS_ROLE_ARN: 'role', AWS_PROFILE: 'other', HTTPS_PROXY: 'proxy' };
const keys = (key: string) => ({ keys: { accessKeyId: secret('id'), secretAccessKey: secret(key) } });

function keyFile(): KeyFile {
  const directory = mkdtempSync(join(tmpdir(), 'belay-key-file-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return new KeyFile(directory);
}

test("a private file takes the place of the host's identity, also while the keys are missing", () => {
  const file = keyFile();
  file.follow(keys('a/b+c'));
  const { AWS_SHARED_CREDENTIALS_FILE: path = '', ...others } = file.applyTo(HOST);
  expect(others).toEqual({
    HTTPS_PROXY: 'proxy',
    AWS_CONFIG_FILE: '/dev/null',
    AWS_EC2_METADATA_DISABLED: 'true',
  });
  expect(readFileSync(path, 'utf8')).toContain('aws_secret_access_key = "a/b+c"');
  expect(statSync(path).mode & 0o777).toBe(0o600);
  file.follow({});
  expect([readFileSync(path, 'utf8'), file.applyTo(HOST)['AWS_ROLE_ARN']]).toEqual(['', undefined]);
  file.follow(undefined);
  expect(file.applyTo(HOST)).toEqual(HOST);
});

test.each(['key\nregion = other', 'key #part'])('the key %j is refused, and not shown', (key) => {
  expect(() => keyFile().follow(keys(key))).toThrow(/^PBM cannot use S3 keys with [^"]*$/);
});
