// @module-tag archive
// @module-tag restore
/** One directory creates a database, and brings it back after its namespace was deleted. The application keeps running. */

import type { MongoClient } from 'mongodb';
import { afterAll, describe, expect, test } from 'vitest';
import type { MongoDBStatus } from '../../src/model/index.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { makeCertificate, tlsFiles } from '../support/certificates.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { OWN_DATA, Site } from '../support/kubernetes/deletions.ts';
import { type Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { snapshotStorage } from '../support/kubernetes/recovery.ts';
import { REPLACE_PASSWORD } from '../support/snapshots.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

const WINDOW = { backup: { storage: 'main', recoveryWindow: '14d' } };
const PASSWORD = 'the same in every manifest';
const ca = await makeCertificate('ca');
const SLOW = 1_200_000;

describe.skipIf(ownCluster() === undefined)('a directory that is applied again', () => {
  const site = new Site('gitops', { ownNamespace: true, staging: true });
  const { team } = site;
  const staging = site.staging!;
  let writer: MajorityWriter;
  afterAll(() => writer?.close());

  const statusOf = async (installation: Installation) =>
    (await installation.get<{ status: MongoDBStatus }>('mdb/orders')).status;
  const connect = () => team.connect('orders-orders-app-admin', { ca: ca.cert });
  const idsIn = async (client: MongoClient) =>
    new Set(await client.db('live').collection<{ _id: string }>('writes').distinct('_id'));

  async function applyDirectory() {
    const certificate = await tlsFiles(ca, { names: [`*.orders-svc.${team.namespace}.svc.cluster.local`] });
    const security = { certsSecretPrefix: 'tls', authentication: { enabled: true, modes: ['SCRAM'] } };
    await team.apply(
      secretOf('tls-orders-cert', certificate),
      mongodb('orders', { ...WINDOW, ...OWN_DATA, security }),
    );
  }

  async function untilRestorable(installation: Installation) {
    const time = Date.now();
    const reaches = async () =>
      (await statusOf(installation)).backup?.restorable.some(({ to }) => Date.parse(to) > time);
    await until('a restorable range', reaches, 480_000);
  }

  async function expectEveryWrite() {
    await team.phase('mdb/orders', 'Running', 600_000);
    await team.addUser('orders', PASSWORD);
    await writer.proceeds();
    const { acknowledged } = writer;
    const client = await connect();
    const ids = await idsIn(client).finally(() => client.close());
    expect(acknowledged.filter((id) => !ids.has(id))).toEqual([]);
    await untilRestorable(team);
    expect((await statusOf(team)).conditions.map(({ type }) => type)).not.toContain('DataMissing');
  }

  /** Returns the ids that the copy has. */
  async function cloneToStaging() {
    const dataSource = { storage: 'main', fromNamespace: team.namespace, allowLessProtection: true };
    await staging.apply(
      ...snapshotStorage(site.s3),
      mongodb('orders', { members: 1, ...WINDOW, dataSource }),
    );
    await staging.phase('mdb/orders', 'Running', 600_000);
    const client = await staging.connect(await staging.addUser('orders', PASSWORD));
    return idsIn(client).finally(() => client.close());
  }

  test('creates an empty database while the storage has none', { timeout: SLOW }, async () => {
    await applyDirectory();
    await team.phase('mdb/orders', 'Running', 600_000);
    await team.addUser('orders', PASSWORD);
    writer = await MajorityWriter.start(await connect(), 200);
    await untilRestorable(team);
  });

  test('recovers every write, although a staging clone uses the bucket', { timeout: SLOW }, async () => {
    expect((await cloneToStaging()).size).toBeGreaterThan(0);
    await untilRestorable(staging);
    await staging.kubectl('delete', 'mdb/orders', 'pvc/data-orders-0', '--timeout=5m');
    await site.recreateNamespace();
    await applyDirectory();
    await expectEveryWrite();
    expect(await team.kubectl('get', 'events')).not.toContain('ChangedOutsideKubernetes');
  });

  test('starts no member with a wrong password, and recovers once that is corrected', {
    timeout: SLOW,
  }, async () => {
    await site.recreateNamespace();
    await team.apply(secretOf('snapshots', { password: 'a mistyped password' }, REPLACE_PASSWORD));
    await applyDirectory();
    const blockOf = async () =>
      (await statusOf(team)).problems?.find(({ code }) => code === 'DataSourceUnavailable');
    expect((await until('the reason', blockOf, 480_000)).message).toContain('password');
    expect((await statusOf(team)).primary).toBeFalsy();
    await team.apply(...snapshotStorage(site.s3));
    await until('the search to succeed', async () => (await blockOf()) === undefined, 240_000);
    await expectEveryWrite();
  });

  test('recovers a third time, and staging is refreshed from the result', { timeout: SLOW }, async () => {
    await site.recreateNamespace();
    await applyDirectory();
    await expectEveryWrite();
    const { acknowledged } = writer;
    await untilRestorable(team);
    const ids = await cloneToStaging();
    expect(acknowledged.filter((id) => !ids.has(id))).toEqual([]);
  });
});
