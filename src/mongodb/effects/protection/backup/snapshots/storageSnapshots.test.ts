import { expect, test } from 'vitest';
import { secret } from '../../../../../base/secret.ts';
import type { StoredObject } from '../../../../../engine/store.ts';
import type { StorageUser } from '../catalog/objects.ts';
import { flawOf, snapshotVerdict, wasPasswordInUse } from './storageSnapshots.ts';

const database = (backup: object): StorageUser => ({ kind: 'MongoDB', spec: { backup } }) as StorageUser;
const NEW = { name: 'main', users: [], flaw: null, passwordInUse: false, restic: undefined };

test.each([
  ['two words, ünd €', null],
  ['secret\n', 'ends with a line break'],
  ['secret\r\n', 'ends with a line break'],
  [' secret', 'begins or ends with white space'],
  ['\uFEFFsecret', 'begins or ends with white space'],
  ['secret\u00A0', 'begins or ends with white space'],
  ['two\nlines', 'contains a control character'],
  ['a\0b', 'contains a control character'],
  [String(Buffer.from([0x61, 0xff])), 'is not valid UTF-8'],
  ['', 'is empty'],
])('the password %j %s', (password, flaw) => expect(flawOf(secret(password))).toBe(flaw));

test.each([
  [{ flaw: 'is empty' }, 'PasswordUnsuitable'],
  [{ restic: { state: 'fails', message: 'refused' } }, 'SnapshotsUnsupported'],
] as const)('%j fails a storage, unless PBM may use it', (evidence, reason) => {
  const users = [database({ recoveryWindow: '14d' })];
  expect(snapshotVerdict({ ...NEW, ...evidence, users })).toMatchObject({
    failure: { reason },
    warnings: [],
  });
  expect(snapshotVerdict({ ...NEW, ...evidence, users: [...users, database({})] })).toEqual({
    failure: undefined,
    warnings: [expect.any(String)],
  });
});

test('a password that an earlier release accepted only gets a warning', () => {
  const inUse = (status?: object): boolean => wasPasswordInUse({ status } as StoredObject<'BackupStorage'>);
  const lastChecked = '2026-01-01T00:00:00Z';
  expect([inUse(), inUse({ lastChecked }), inUse({ lastChecked, keepsUnsuitablePassword: false })]).toEqual([
    false,
    true,
    false,
  ]);
  expect(snapshotVerdict({ ...NEW, flaw: 'is empty', passwordInUse: true })).toEqual({
    failure: undefined,
    warnings: [expect.stringContaining('keep it for the existing backups')],
  });
});
