import { expect, test } from 'vitest';
import { type CertificateOptions, makeCertificate, tlsFiles } from '../../../test/support/certificates.ts';
import { database, SHARDED } from '../../../test/support/operator.ts';
import { type Loose, listAt, mapAt } from '../../model/schema/paths.ts';
import { automationConfigOf } from './automationConfig.ts';
import { filesOf, hashOf, memberCertificateProblems } from './certificates.ts';
import type { Database } from './database.ts';
import { deferredX509Warnings } from './internalCluster.ts';

const authentication = { enabled: true, modes: ['SCRAM'], internalCluster: 'X509' };
const db = database({ ...SHARDED, security: { certsSecretPrefix: 'prod', authentication } });
const certificates = {
  ca: 'ca',
  byGroup: { 'db-config': 'server' },
  clusterByGroup: { 'db-config': 'cluster' },
};

function optionsOf(of: Database): Loose {
  const inputs = {
    isBelay: true,
    certificates,
    roles: [],
    backup: undefined,
    generated: { password: '', key: '' },
  };
  return mapAt(listAt(automationConfigOf(of, inputs, {}), 'processes')[0], 'args2_6');
}

const deployed = (status: Loose, annotations = {}): Database => ({
  ...db,
  resource: {
    ...db.resource,
    metadata: { ...db.resource.metadata, annotations },
    status: { projectId: 'p', ...status },
  },
});

test('B2.14 the automation config names the mode and the mounted cluster certificate', () => {
  expect(optionsOf(db)).toMatchObject({
    security: { clusterAuthMode: 'x509' },
    net: { tls: { clusterFile: expect.stringContaining(hashOf('cluster')) } },
  });
  expect(filesOf(certificates, db.groups[0]!)[hashOf('cluster')]).toBe('cluster');
});

test.each([
  [{}, {}, false],
  [{ internalClusterDeferred: true }, {}, false],
  [{ internalClusterDeferred: true }, { 'belay.dev/internal-cluster': 'X509' }, true],
  [{ internalClusterDeferred: false }, {}, true],
])(
  'B2.14 a deployed database with the status %j and the annotations %j uses X.509: %s',
  (status, annotations, uses) => {
    const one = deployed(status, annotations);
    expect('security' in optionsOf(one)).toBe(uses);
    expect(deferredX509Warnings(one)).toHaveLength(uses ? 0 : 1);
  },
);

test('B2.14 names the Secret whose certificate cannot be a member’s', async () => {
  const ca = await makeCertificate('ca');
  const files = (options: CertificateOptions) => tlsFiles(ca, { attributes: 'O=Example', ...options });
  const problems = async (server: CertificateOptions, cluster?: CertificateOptions): Promise<string> =>
    memberCertificateProblems(db, [
      { group: db.groups[0]!, data: await files({}), cluster: undefined },
      { group: db.groups[1]!, data: await files(server), cluster: cluster && (await files(cluster)) },
    ]).join();
  expect(await problems({ usages: ['serverAuth'] }, { usages: ['clientAuth'] })).toBe('');
  expect(await problems({ usages: ['serverAuth'] })).toMatch(/'prod-db-0-cert'.*clientAuth/);
  expect(await problems({}, { usages: ['serverAuth'] })).toMatch(/'prod-db-0-clusterfile'.*clientAuth/);
  expect(await problems({ attributes: 'C=US' })).toMatch(/'prod-db-0-cert'.*no O, OU or DC/);
  expect(await problems({}, { attributes: 'O=Other' })).toMatch(
    /clusterfile'.*O=Other.*'prod-db-config-cert' has O=Example/,
  );
});
