import { expect, test } from 'vitest';
import { database } from '../../../test/support/operator.ts';
import { type Document, replicaSetConfig } from '../../../test/support/opsManager.ts';
import { type Loose, withoutNulls } from '../../model/schema/paths.ts';
import { automationConfigOf } from './automationConfig.ts';
import { configuredSettings } from './mergeOpsManager.ts';

const INPUTS = {
  isBelay: false,
  certificates: undefined,
  roles: [],
  backup: undefined,
  generated: { password: 'new', key: 'new' },
};
const UNDECLARED = { security: null };

/** A deployment without authentication, with settings that were made in Ops Manager. */
function existing(): Document {
  const config = replicaSetConfig(
    'db',
    [0, 1, 2].map((i) => ({ hostname: `db-${i}.db-svc.shop.svc.cluster.local`, port: 27017 })),
  );
  for (const process of config.processes)
    Object.assign(process.args2_6, {
      operationProfiling: { mode: 'slowOp' },
      security: { clusterAuthMode: 'x509' },
    });
  Object.assign(config.replicaSets[0].members[2], { hidden: true, priority: 0, tags: { use: 'reports' } });
  return { ...config, auth: { disabled: true, authoritativeSet: false, usersWanted: [] } };
}

const merged = (spec: Loose, current: Document, status: Loose = {}): Document =>
  JSON.parse(JSON.stringify(automationConfigOf(database(spec, status), INPUTS, current)));

test('B2.12 a resource that declares nothing keeps every setting of the deployment', () => {
  const config = merged(UNDECLARED, existing());
  expect(config).toMatchObject(existing());
  expect(config.auth).toEqual(existing().auth);
  expect(withoutNulls(merged(UNDECLARED, config))).toEqual(config);
});

test('a new member gets the options of the others', () => {
  const { processes } = merged({ ...UNDECLARED, members: 5 }, existing());
  expect(processes[4].args2_6).toEqual(processes[0].args2_6);
  expect(processes[4].args2_6.operationProfiling).toEqual({ mode: 'slowOp' });
});

test('settings that the resource declared are removed with it, and no others', () => {
  const spec = {
    additionalMongodConfig: {
      'operationProfiling.slowOpThresholdMs': 50,
      setParameter: { ttlMonitorEnabled: false },
    },
    memberConfig: [{ priority: '5' }, { tags: { dc: 'b' } }, { tags: { dc: 'c' } }],
  };
  const config = merged(spec, existing());
  expect(config.processes[0].args2_6.operationProfiling).toEqual({ mode: 'slowOp', slowOpThresholdMs: 50 });
  expect(config.replicaSets[0].members).toMatchObject([
    { priority: 5 },
    { tags: { dc: 'b' } },
    { hidden: true, priority: 0 },
  ]);
  const status = { configuredSettings: configuredSettings(database(spec), true) };
  const reverted = merged({}, config, status);
  expect(reverted.processes[0].args2_6).toEqual(existing().processes[0].args2_6);
  expect(reverted.replicaSets[0].members.map(({ priority, tags }: Document) => [priority, tags])).toEqual([
    [1, {}],
    [1, {}],
    [0, {}],
  ]);
  expect(configuredSettings(database({}, status), false)).toEqual(status.configuredSettings);
  expect(configuredSettings(database({}, status), true)).toEqual([]);
});

const X509_AGENTS = {
  disabled: false,
  autoAuthMechanisms: ['MONGODB-X509'],
  autoUser: 'CN=agent',
  key: 'old',
};

test.each([
  [null, X509_AGENTS, X509_AGENTS],
  [{ enabled: false }, X509_AGENTS, { ...X509_AGENTS, disabled: true }],
  [
    { ignoreUnknownUsers: true },
    X509_AGENTS,
    { ...X509_AGENTS, authoritativeSet: false, deploymentAuthMechanisms: ['SCRAM-SHA-256', 'MONGODB-X509'] },
  ],
  [
    {},
    { disabled: true },
    {
      disabled: false,
      authoritativeSet: true,
      autoAuthMechanisms: ['SCRAM-SHA-256'],
      autoPwd: 'new',
      key: 'new',
    },
  ],
])('authentication %j over %j', (authentication, auth, expected) => {
  expect(merged({ security: { authentication } }, { ...existing(), auth }).auth).toMatchObject(expected);
});

test('disabling TLS removes the certificate, also under its legacy name', () => {
  const config = existing();
  config.processes[0].args2_6.net = { port: 27017, ssl: { mode: 'requireSSL', PEMKeyFile: '/a' } };
  config.processes[1].args2_6.net.tls = { mode: 'requireTLS', certificateKeyFile: '/a' };
  for (const { args2_6 } of merged({}, config).processes)
    expect(args2_6.net).toEqual({ port: 27017, tls: { mode: 'disabled' } });
});
