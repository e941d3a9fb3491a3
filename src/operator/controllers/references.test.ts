import { expect, test } from 'vitest';
import { database, object } from '../../../test/support/operator.ts';
import type { Context } from './reader.ts';
import { readCertificates } from './references.ts';
import { Scope } from './scope.ts';

test.each([true, false])(
  'B2.13 a cluster certificate that was left in a Secret (%s) is named',
  async (left) => {
    const authentication = { enabled: true, modes: ['SCRAM'], internalCluster: 'X509' };
    const db = database({ security: { tls: null, certsSecretPrefix: 'prod', authentication } });
    const context = {
      vault: { read: async () => ({ version: 0 }), folderOf: async () => 'secret/database/shop/' },
      cache: { get: (_kind: string, id: string) => (left ? object('Secret', id) : undefined) },
    };
    const scope = new Scope(context as unknown as Context, db.resource, () => {});
    const message = await readCertificates(scope, db).then(String, String);
    expect(message).toContain('read from Vault, in secret/database/shop/');
    expect(message.includes('Secret prod-db-clusterfile is not in Vault')).toBe(left);
  },
);
