import { expect, test } from 'vitest';
import { keepUnencryptedClones } from './encryptedClones.ts';

test.each([
  ['BackupStorage', {}, {}, { requireEncryptedClones: false }],
  ['BackupStorage', { requireEncryptedClones: true }, {}, { requireEncryptedClones: true }],
  ['BackupStorage', {}, { 'belay.dev/managed-by': 'project' }, {}],
  ['MongoDB', {}, {}, {}],
])('a %s with the spec %j and the annotations %j gets %j', (kind, spec, annotations, expected) => {
  const metadata = { namespace: 'default', name: 'main', annotations };
  expect(keepUnencryptedClones({ kind, metadata, spec, status: null, state: null }).spec).toEqual(expected);
});
