import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, test } from 'vitest';
import { BelayError } from '../../../base/error.ts';
import { asFailure } from './failures.ts';

const failureOf = (does: () => unknown): unknown => {
  try {
    return does();
  } catch (failure) {
    return failure;
  }
};

test('L3 an unusable directory is reported with its path and a fix', () => {
  const dir = mkdtempSync(path.join(os.tmpdir(), 'belay-failures-'));
  const file = path.join(dir, 'file');
  try {
    writeFileSync(file, '');
    for (const folder of [path.join(file, 'data'), file])
      expect(asFailure(failureOf(() => mkdirSync(folder, { recursive: true })))).toMatchObject({
        code: 'FileNotWritable',
        message: expect.stringContaining(file),
        fix: expect.stringContaining('choose another'),
      });
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});

test('missing permissions, a read-only mount and a full disk each have their own fix', () => {
  const errorFor = (code: string) =>
    asFailure(Object.assign(new Error(`${code}: open`), { code, path: '/data/x' }));
  expect(errorFor('EACCES')).toMatchObject({
    code: 'FileNotWritable',
    fix: expect.stringContaining('permission denied'),
  });
  expect(errorFor('EROFS')).toMatchObject({
    code: 'FileNotWritable',
    fix: expect.stringContaining('read-only'),
  });
  expect(errorFor('ENOSPC')).toMatchObject({
    code: 'DiskFull',
    fix: expect.stringContaining('free disk space'),
  });
  expect(errorFor('EIO').code).toBe('Internal');
  const own = new BelayError('PortTaken', 'x');
  expect(asFailure(own)).toBe(own);
});
