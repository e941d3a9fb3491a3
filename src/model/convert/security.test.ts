import { expect, test } from 'vitest';
import { KEPT_FIELDS_ANNOTATION, type MongoDB, type Validation, validate } from '../index.ts';

const authentication = { enabled: true, modes: ['SCRAM'] };
const CERTIFICATES = {
  certsSecretPrefix: 'prod',
  tls: { ca: 'my-ca' },
  authentication: { ...authentication, requireClientTLSAuthentication: true },
};
const PLAIN = { tls: { enabled: true }, authentication };
const IN_EFFECT = {
  tls: { mode: 'requireTLS', certsSecretPrefix: 'prod', ca: 'my-ca' },
  authentication: { requireClientTLSAuthentication: true },
};

const apply = (spec: object, current?: MongoDB): Validation & { object?: MongoDB } =>
  validate(
    {
      apiVersion: 'mongodb.com/v1',
      kind: 'MongoDB',
      metadata: { name: 'orders' },
      spec: { type: 'ReplicaSet', version: '8.0.23', members: 3, ...spec },
    },
    current === undefined ? {} : { current },
  ) as Validation & { object?: MongoDB };

test('B1.3 supplied and client certificates are converted on hosts', () => {
  const { object, warnings } = apply({ security: CERTIFICATES });
  expect(object?.spec.security).toMatchObject(IN_EFFECT);
  expect(warnings).toEqual([
    { path: 'spec.security.tls.ca', message: expect.stringContaining('a Secret on hosts') },
  ]);
});

test.each([
  [{ ...PLAIN, tls: { enabled: true, ca: 'my-ca' } }, 'spec.security.tls.ca'],
  [{ ...PLAIN, tls: { enabled: false, ca: 'my-ca' } }, 'spec.security.tls.ca'],
  [{ ...PLAIN, certsSecretPrefix: '' }, 'spec.security.certsSecretPrefix'],
])('%j is accepted with a warning', (security, path) => {
  expect(apply({ security })).toMatchObject({ problems: [], warnings: [{ path }] });
});

/** As Belay 0.2.0 stored a document with CERTIFICATES. */
function storedEarlier(): MongoDB {
  const { metadata, ...rest } = apply({ security: PLAIN }).object as MongoDB;
  const kept = JSON.stringify({
    'security.certsSecretPrefix': 'prod',
    'security.tls.ca': 'my-ca',
    'security.authentication.requireClientTLSAuthentication': true,
  });
  return { ...rest, metadata: { ...metadata, annotations: { [KEPT_FIELDS_ANNOTATION]: kept } } };
}

test('a database that has run without them keeps its CA and its clients until spec.security changes', () => {
  const stored = storedEarlier();
  const again = apply({ security: CERTIFICATES }, stored);
  expect(again.object?.spec).toEqual(stored.spec);
  expect(again.warnings.map(({ message }) => message)).toEqual(
    Array(3).fill(expect.stringContaining('not in effect yet')),
  );
  expect(apply({ security: CERTIFICATES, members: 5 }, again.object).object?.spec.security).toEqual(
    stored.spec.security,
  );
  const changed = { ...CERTIFICATES, tls: { ca: 'my-ca', additionalCertificateDomains: ['a.test'] } };
  expect(apply({ security: changed }, again.object).object?.spec.security).toMatchObject(IN_EFFECT);
});

test('applying the document without the fields and then with them ends the deferral', () => {
  const without = apply({ security: PLAIN }, storedEarlier()).object;
  expect(without?.metadata.annotations[KEPT_FIELDS_ANNOTATION]).toBe('{}');
  expect(apply({ security: CERTIFICATES }, without).object?.spec.security).toMatchObject(IN_EFFECT);
});

const withMembers = (internalCluster: string, security: object = PLAIN): object => ({
  security: { ...security, authentication: { ...authentication, internalCluster } },
});

test('B2.14 internalCluster takes effect, or is refused', () => {
  expect(apply(withMembers('x509')).object?.spec.security.authentication.internalCluster).toBe('X509');
  expect(apply(withMembers('')).warnings).toEqual([]);
  for (const spec of [withMembers('LDAP'), withMembers('X509', { tls: { enabled: false } })])
    expect(apply(spec)).toMatchObject({
      problems: [{ path: 'spec.security.authentication.internalCluster' }],
    });
});

test('B2.14 a database that has run without internalCluster keeps its keyfile until spec.security changes', () => {
  const { metadata, ...rest } = apply({ security: PLAIN }).object as MongoDB;
  const kept = JSON.stringify({ 'security.authentication.internalCluster': 'x509' });
  const stored = { ...rest, metadata: { ...metadata, annotations: { [KEPT_FIELDS_ANNOTATION]: kept } } };
  const again = apply(withMembers('x509'), stored);
  expect(again.object?.spec.security).toEqual(stored.spec.security);
  expect(again.warnings[0]?.message).toContain('restarts each member three times');
  const changed = apply(withMembers('x509', { tls: { mode: 'preferTLS' } }), again.object);
  expect(changed.object?.spec.security.authentication.internalCluster).toBe('X509');
});
