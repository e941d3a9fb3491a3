// @module-tag rehearsal
/** A rehearsal in a pod, started from the control plane's pod. */
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Rehearsal } from '../../src/model/kinds/rehearsal.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { resource, snapshotStorage } from '../support/kubernetes/recovery.ts';
import { MONGODB_7, MONGODB_8 } from '../support/mongodb.ts';
import { PBM_SCHEDULES } from '../support/pbmSchedules.ts';
import { CANARY, fillShop, underQueries } from '../support/rehearsals.ts';
import { startS3, type TestS3 } from '../support/s3.ts';

let belay: Installation;
let s3: TestS3;

describe.skipIf(ownCluster() === undefined)('rehearsals in pods', () => {
  beforeAll(async () => {
    [s3, belay] = await Promise.all([startS3({ address: '10.244.0.1' }), Installation.create('rehearse')]);
    await belay.apply(
      ...snapshotStorage(s3),
      mongodb('orders', {
        members: 1,
        version: MONGODB_7,
        podSpec: { memory: '1Gi' },
        backup: { storage: 'main', schedules: PBM_SCHEDULES },
      }),
    );
    await belay.phase('mdb/orders', 'Running');
  });
  beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(await belay.diagnostics())));
  afterAll(async () => {
    await belay?.remove();
    await s3?.close();
  });

  test('an upgrade is rehearsed within the memory limit of the pod', async () => {
    const shop = (await belay.connect(await belay.addUser('orders'))).db('shop');
    await fillShop(shop);
    await expect(belay.cli('rehearse', 'orders', '--to', '8.0')).rejects.toThrow(/take one with: .*kubectl/s);
    await belay.apply(
      resource('Backup', 'first', { mongodbResourceRef: { name: 'orders' }, type: 'snapshot' }),
    );
    await belay.phase('backups.belay.dev/first', 'Succeeded');
    await underQueries(shop, async () => {
      await belay.cli(
        'rehearse',
        'orders',
        '--to',
        '8.0',
        '--sample-for',
        '5s',
        '--name',
        'next',
        '--no-wait',
      );
      await belay.cli('wait', 'rehearsals/next', '--timeout', '5m');
    });
    const text = await belay.cli('get', 'rehearsals/next', '-o', 'json');
    expect((JSON.parse(text) as Rehearsal).status).toMatchObject({
      toVersion: MONGODB_8,
      report: { verdict: 'Regressions', findings: [{ operation: 'aggregate', kind: 'ResultChanged' }] },
    });
    const logs = await Promise.all(['belay-server-0', 'orders-0'].map((pod) => belay.kubectl('logs', pod)));
    expect(text + logs.join()).not.toContain(CANARY);
    expect(
      await belay.kubectl('get', 'pod/orders-0', '-o=jsonpath={.status.containerStatuses[0].restartCount}'),
    ).toBe('0');
  });
});
