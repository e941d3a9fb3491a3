import { expect, test } from 'vitest';
import { type MongoDB, validate } from '../index.ts';
import type { Validation } from '../validate.ts';

const POLICY = {
  storage: 's3',
  schedules: [{ name: 'nightly', cron: '0 2 * * *', keep: 7, type: 'logical' }],
  pitr: { enabled: true },
};
const apply = (spec: object, current?: MongoDB, apiVersion = 'mongodb.com/v1'): Validation =>
  validate(
    {
      apiVersion,
      kind: 'MongoDB',
      metadata: { name: 'orders' },
      spec: { type: 'ReplicaSet', version: '8.0.23', members: 3, ...spec },
    },
    current === undefined ? {} : { current },
  );
const warnings = (result: Validation): string =>
  result.warnings
    .filter(({ path }) => path.startsWith('spec.backup'))
    .map(({ path, message }) => `${path}: ${message}`)
    .join('\n');
const stored = apply({ backup: POLICY }).object as MongoDB;

test('the advised backup and clone fields work in mongodb.com/v1', () => {
  const result = apply({ backup: { mode: 'enabled', ...POLICY }, dataSource: { backup: 'first' } });
  expect(result.object?.spec).toMatchObject({
    backup: { enabled: true, ...POLICY },
    dataSource: { backup: 'first' },
  });
  expect(warnings(result)).toBe('');
});

test('a storage alone gives a recovery window, also with mode', () => {
  expect(apply({ backup: { mode: 'enabled', storage: 's3' } }).object?.spec).toMatchObject({
    backup: { recoveryWindow: '14d' },
  });
});

test.each([undefined, {}, { mode: 'enabled' }])('backup: %j cannot turn configured backups off', (backup) => {
  expect(apply({ backup }, stored).problems).toEqual([
    { path: 'spec.backup.storage', message: expect.stringContaining('would turn off the backups') },
  ]);
});

test.each(['disabled', 'terminated'])('mode %s turns backups off', (mode) => {
  expect(apply({ backup: { mode } }, stored).problems).toEqual([]);
  const off = apply({ backup: { mode, ...POLICY } }, stored).object as MongoDB;
  expect(off.spec.backup?.enabled).toBe(false);
  expect(apply({}, off).problems).toEqual([]);
  expect(apply({ backup: { mode, enabled: true, ...POLICY } }).problems[0]?.message).toMatch(/conflicts/);
});
