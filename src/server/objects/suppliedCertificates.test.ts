import { expect, onTestFinished, test } from 'vitest';
import { makeApi } from '../../../test/support/server/rig.ts';
import { secretOf } from '../../../test/support/suppliedCertificates.ts';

const document = {
  apiVersion: 'mongodb.com/v1',
  kind: 'MongoDB',
  metadata: { name: 'orders' },
  spec: { type: 'ReplicaSet', members: 3, version: '8.0.23', security: { certsSecretPrefix: 'prod' } },
};

async function dryRun(secretName: string, pending: boolean) {
  const api = await makeApi();
  onTestFinished(() => api.close());
  const secret = secretOf(secretName, { 'tls.crt': 'incomplete' });
  if (!pending) await api.call('POST', '/api/v1/apply', { body: secret });
  const body = pending ? { document, pendingSecrets: [secret] } : document;
  return (await api.call('POST', '/api/v1/apply?dryRun=validate', { body })).body;
}

test('a mongodb.com/v1 database without its certificate Secrets gets certificates from Belay', async () => {
  const {
    objects: [object],
    warnings,
  } = await dryRun('prod-other-cert', false);
  expect(object.spec.security.tls).toMatchObject({ mode: 'requireTLS' });
  expect(object.spec.security.tls).not.toHaveProperty('certsSecretPrefix');
  expect(warnings).toContainEqual({
    path: 'spec.security.certsSecretPrefix',
    message: expect.stringContaining('Belay issues the certificates'),
  });
});

test.each([
  ['prod-orders-cert', false],
  ['prod-orders-0-cert', false],
  ['prod-orders-cert', true],
])('the Secret %s is used and therefore checked (in the same input: %s)', async (name, pending) => {
  expect((await dryRun(name, pending)).errors).toMatchObject([
    { message: `Secret ${name}: tls.key is missing` },
  ]);
});
