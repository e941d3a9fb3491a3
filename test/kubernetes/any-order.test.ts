// @module-tag archive
// @module-tag restore
/** Resources are applied too early, in random orders, and are left over from a deleted database. */

import { setTimeout as sleep } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { OWN_DATA, Site } from '../support/kubernetes/deletions.ts';
import { mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { advised, follow, resource, runSection, s3Storage } from '../support/kubernetes/recovery.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

const SEED = 20261231;
const ORDERS = Number(process.env['BELAY_SEEDS'] ?? 1);

describe.skipIf(ownCluster() === undefined)('resources in any order', { timeout: 900_000 }, () => {
  const site = new Site('order');
  const { team } = site;
  const orders = site.database('orders', { members: 1 });
  const restore = (name: string, spec: object) =>
    resource('Restore', name, { mongodbResourceRef: { name: 'orders' }, ...spec });
  const hasClaim = async () => (await team.kubectl('get', 'pvc', '-o=name')).includes('data-orders-0');

  function directoryOf(name: string): object[] {
    const ref = { mongodbResourceRef: { name } };
    const passwordSecretKeyRef = { name: `${name}-password`, key: 'password' };
    const user = {
      ...ref,
      username: 'app',
      db: 'admin',
      passwordSecretKeyRef,
      roles: [{ name: 'root', db: 'admin' }],
    };
    const backup = { storage: name, recoveryWindow: '1d' };
    return [
      secretOf(`${name}-password`, { password: 'correct horse battery staple' }),
      s3Storage(site.s3, { prefix: name, encryption: { passwordSecretKeyRef } }, name),
      mongodb(name, { members: 1, backup, dataSource: { storage: name, optional: true } }),
      { apiVersion: 'mongodb.com/v1', kind: 'MongoDBUser', metadata: { name }, spec: user },
      resource('Backup', name, { ...ref, type: 'snapshot' }),
      resource('Restore', name, { ...ref, backup: name }),
    ];
  }

  test('a deletion keeps the claim while the storage is down, and a forgotten Restore expires', async () => {
    await orders.save();
    const backup = (await orders.status()).backup?.lastSuccessful?.name;
    await site.s3.stop();
    await sleep(3000);
    await team.kubectl('annotate', 'mdb/orders', 'belay.dev/delete-volumes=true');
    await orders.delete();
    expect(await hasClaim()).toBe(true);
    expect(await team.kubectl('get', 'events', '--field-selector=reason=ClaimsKept')).toContain('archived');
    await site.s3.start();

    await team.apply(restore('forgotten', { backup, startWithin: '10s' }));
    const { status } = await team.phase('restores.belay.dev/forgotten', 'Failed');
    expect(status?.message).toMatch(/^expired: .*does not exist/);
    await orders.start(OWN_DATA);
    await orders.expectAcknowledgedWrites();
  });

  test('a deletion removes the claim once its writes are archived, and the database then waits for a choice', async () => {
    await orders.save();
    await team.kubectl('annotate', 'mdb/orders', 'belay.dev/delete-volumes=true');
    await orders.delete();
    await until('the claim to go', async () => !(await hasClaim()));
    await orders.expectChoice();
    await advised(team, 'orders', 'RestoreBackup');
    await runSection(team, 'The database waits for a choice');
    await follow(team, 'orders', 'RestoreBackup');
    await orders.start();
    await orders.expectAcknowledgedWrites();
    await orders.delete();
  });

  test('each order of a directory ends in the same state', async () => {
    const names = Array.from({ length: ORDERS }, (_, index) => `shuffled${index}`);
    const applyShuffled = async (name: string, index: number) => {
      // Each document comes twice.
      const documents = [...directoryOf(name), ...directoryOf(name)];
      const shuffled = fc.shuffledSubarray(documents, { minLength: documents.length });
      for (const document of (await fc.sample(shuffled, { seed: SEED + index, numRuns: 1 }))[0]!)
        await team.apply(document);
      await team.phase(`restores.belay.dev/${name}`, 'Succeeded', 720_000);
      await team.phase(`backups.belay.dev/${name}`, 'Succeeded');
      await team.phase(`mdb/${name}`, 'Running');
      await team.phase(`mdbu/${name}`, 'Updated');
      await team.phase(`backupstorage/${name}`, 'Ready');
    };
    await Promise.all(names.map(applyShuffled));
    const restores = (await team.cli('get', 'restores', '-o', 'name')).split('\n');
    expect(restores.filter((name) => name.includes('shuffled'))).toHaveLength(ORDERS);
  });
});
