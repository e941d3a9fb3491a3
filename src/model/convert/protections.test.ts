import { expect, test } from 'vitest';
import { validate } from '../index.ts';
import { KEPT_FIELDS_ANNOTATION } from './conversion.ts';

const resource = (spec: object) => ({
  apiVersion: 'mongodb.com/v1',
  kind: 'MongoDB',
  metadata: { name: 'shop' },
  spec: { type: 'ReplicaSet', version: '8.0.23', members: 3, ...spec },
});
/** A database that an earlier release has stored with these fields ignored. */
const storedWith = (kept: object) => ({
  ...validate(resource({})).object!,
  metadata: { name: 'shop', annotations: { [KEPT_FIELDS_ANNOTATION]: JSON.stringify(kept) } },
});
const paths = (findings: readonly { path: string }[]) => findings.map(({ path }) => path);
const authentication = (fields: object) => ({ security: { authentication: { enabled: false, ...fields } } });

test.each<[string, unknown, object?]>([
  ['backup', { mode: 'enabled' }],
  ['backup', { recoveryWindow: '30d' }],
  ['backup.snapshotSchedule', { x: 1 }, { backup: { storage: 's3', snapshotSchedule: { x: 1 } } }],
  ['backups', { storage: 's3' }],
  ['deletionProtecton', true],
  ['security.tls.enable', true, { security: { tls: { enable: true } } }],
  [
    'security.tls.enabled',
    true,
    { security: { certsSecretPrefix: 'a', tls: { enabled: true, mode: 'disabled' } } },
  ],
  ['security.authentication.internalCluster', 'x.509', authentication({ internalCluster: 'x.509' })],
  [
    'security.authentication.requireClientTLSAuthentication',
    true,
    authentication({ requireClientTLSAuthentication: true }),
  ],
])(
  '%s: %j is refused, unless the database already runs without it',
  (path, value, spec = { [path]: value }) => {
    for (const options of [{}, { current: storedWith({ backup: { mode: 'disabled' } }) }])
      expect(paths(validate(resource(spec), options).problems)).toContain(`spec.${path}`);
    const { problems, warnings } = validate(resource(spec), { current: storedWith({ [path]: value }) });
    expect(paths(problems)).not.toContain(`spec.${path}`);
    expect(paths(warnings)).toContain(`spec.${path}`);
  },
);

test.each([
  { backup: { mode: 'disabled', recoveryWindow: '30d' } },
  { backup: { storage: 's3', assignmentLabels: ['a'] } },
  { somethingNew: 1 },
  authentication({ internalCluster: '', requireClientTLSAuthentication: false }),
])('%j costs no protection, and is accepted', (spec) => {
  expect(validate(resource(spec)).problems).toEqual([]);
});
