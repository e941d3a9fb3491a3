import { expect, test } from 'vitest';
import { encodeSecret } from '../controllers/scope.ts';
import type { KubeObject, StringMap } from '../plan/objects.ts';
import { readSettings } from './settings.ts';

const ADDRESS = { VAULT_SERVER_ADDRESS: 'https://vault.test:8200/' };

function settingsOf(data?: StringMap): ReturnType<typeof readSettings> {
  const objects: Record<string, unknown> = {
    'secret-configuration': data && { data },
    'vault-tls': { data: encodeSecret({ 'ca.crt': 'PEM' }) },
  };
  return readSettings({ get: async (_kind, _namespace, name) => objects[name] as KubeObject }, 'mongodb');
}

test("B2.13 the ConfigMap of MongoDB's operator gives its role, mounts and paths", async () => {
  const data = {
    ...ADDRESS,
    DATABASE_SECRET_BASE_PATH: '/team/database/',
    OPS_MANAGER_SECRET_BASE_PATH: 'mongodbenterprise/opsmanager',
    TLS_SECRET_REF: 'vault-tls',
  };
  expect(await settingsOf(data)).toEqual({
    address: 'https://vault.test:8200',
    ca: 'PEM',
    role: 'mongodbenterprise',
    authMount: 'kubernetes',
    kvMount: 'secret',
    basePaths: { operator: 'mongodbenterprise/operator', database: 'team/database' },
    copyPasswords: true,
  });
});

test.each<[StringMap | undefined, string]>([
  [undefined, 'ConfigMap mongodb/secret-configuration does not exist'],
  [{}, 'VAULT_SERVER_ADDRESS in ConfigMap mongodb/secret-configuration must be'],
  [{ VAULT_SERVER_ADDRESS: 'https://user:pw@vault.test' }, 'without credentials'],
  [{ VAULT_SERVER_ADDRESS: 'http://vault.test', TLS_SECRET_REF: 'vault-tls' }, 'must be an https URL'],
  [{ ...ADDRESS, TLS_SECRET_REF: 'absent' }, 'Secret mongodb/absent must exist'],
  [{ ...ADDRESS, OPERATOR_SECRET_BASE_PATH: 'a/../b' }, 'OPERATOR_SECRET_BASE_PATH'],
  [{ ...ADDRESS, COPY_PASSWORDS: 'no' }, 'must be true or false'],
])('%j is refused', (data, message) => expect(settingsOf(data)).rejects.toThrow(message));
