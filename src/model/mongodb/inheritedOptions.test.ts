import { expect, test } from 'vitest';
import { ENGINE_SETTINGS, inheritedOptions } from './inheritedOptions.ts';

test('a copy inherits the options that Belay does not know, and none that names a file or a port of the member', () => {
  const config = {
    security: { enableEncryption: true, encryptionKeyFile: '/key', relaxPermChecks: true },
    setparameter: { ofALaterRelease: 1, notablescan: true, authenticationMechanisms: ['SCRAM-SHA-256'] },
    auditLog: { destination: 'file', path: '/audit' },
    'net.proxyPort': 27_100,
    'storage.wiredTiger.engineConfig.cacheSizePct': 0.5,
  };
  expect(inheritedOptions(config)).toEqual({
    'security.enableEncryption': true,
    'security.encryptionKeyFile': '/key',
    'security.relaxPermChecks': true,
    'setParameter.ofALaterRelease': 1,
  });
});

test.each([
  ['cache_size=100G,eviction_trigger=90G', undefined],
  ['cache_size=1G, log=(path="/a,b",compressor=zstd),eviction_dirty_target=4', ' log=(compressor=zstd)'],
  ['eviction=(threads_max=8)', 'eviction=(threads_max=8)'],
])("of WiredTiger's settings %s, a copy inherits %s", (settings, expected) => {
  expect(inheritedOptions({ [ENGINE_SETTINGS]: settings })[ENGINE_SETTINGS]).toBe(expected);
});
