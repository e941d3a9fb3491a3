import { expect, test } from 'vitest';
import { withFileLayout } from './fileLayout.ts';

test('a clone gets only the options that determine the format of the data files', () => {
  const source = { additionalMongodConfig: { 'storage.directoryPerDB': true, systemLog: { verbosity: 2 } } };
  const layout = { additionalMongodConfig: { storage: { directoryPerDB: true } } };
  expect(withFileLayout({ members: 1 }, source)).toEqual({ members: 1, ...layout });
  expect(withFileLayout({ shard: { resources: {} } }, { shard: source })).toEqual({
    shard: { resources: {}, ...layout },
  });
  expect(withFileLayout({ members: 1 }, undefined)).toEqual({ members: 1 });
});

test('with a recorded layout, the source supplies only the encryption key', () => {
  const source = {
    additionalMongodConfig: { 'storage.directoryPerDB': true, 'security.encryptionKeyFile': '/key' },
  };
  const replicaSets = [
    { name: 'a', role: 'replicaSet', fileLayout: { 'security.enableEncryption': 'true' } },
  ] as const;
  expect(withFileLayout({}, source, { uid: 'u', name: 'a', type: 'ReplicaSet', replicaSets })).toEqual({
    additionalMongodConfig: { security: { enableEncryption: true, encryptionKeyFile: '/key' } },
  });
});
