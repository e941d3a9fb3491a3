// @module-tag health
// @module-tag snapshot
/** Pods with the smallest memory limit and with less, in a namespace whose quota requires limits. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { listAt, textAt } from '../../src/model/schema/paths.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb, primaryPod, SMALL } from '../support/kubernetes/installation.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';
import { resource, snapshotStorage } from '../support/kubernetes/recovery.ts';
import { CA, SECURITY, supplyCertificate } from '../support/kubernetes/tls.ts';
import { NODE_ADDRESS } from '../support/kubernetes/vault.ts';
import { startS3 } from '../support/s3.ts';

const belay = new Installation(`memory-${randomBytes(2).toString('hex')}`);
const podsOf = (database: string): readonly string[] => [0, 1, 2].map((i) => `${database}-${i}`);
const statusOf = async (database: string): Promise<unknown> => (await belay.get(`mdb/${database}`)).status;
const problem = async (database: string, code: string): Promise<unknown> =>
  listAt(await statusOf(database), 'problems').find((each) => textAt(each, 'code') === code);

/** 10 MB. */
const batch = (isLarge: boolean): object[] =>
  Array.from({ length: isLarge ? 2 : 10_000 }, () => ({ blob: randomBytes(isLarge ? 5_000_000 : 1_000) }));

describe.skipIf(ownCluster() === undefined)('memory limits', { timeout: 900_000 }, () => {
  beforeAll(async () => {
    await kubectl(['create', 'namespace', belay.namespace]);
    await belay.kubectl('create', 'quota', 'limits', '--hard=limits.memory=32Gi');
    await belay.kubectl('wait', 'quota/limits', '--for=jsonpath={.status.used}', '--timeout=5m');
    await belay.upgrade(SMALL);
  });
  afterAll(() => belay.remove());

  test('a smaller limit is refused with the one that works', async () => {
    await expect(belay.apply(mongodb('tiny', { podSpec: { memory: '768Mi' } }))).rejects.toThrow(
      /spec.podSpec.memory: .* use 1Gi or more/,
    );
  });

  test('the smallest limit holds TLS, 400 MB of inserts, a snapshot, its proof and its restore', async () => {
    const s3 = await startS3({ address: NODE_ADDRESS });
    onTestFinished(() => s3.close());
    await supplyCertificate(belay, 'full');
    await belay.apply(
      ...snapshotStorage(s3),
      mongodb('full', { security: SECURITY, backup: { storage: 'main' } }),
    );
    await belay.phase('mdb/full', 'Running');
    const items = (await belay.connect(await belay.addUser('full'), { ca: CA.cert }))
      .db('shop')
      .collection('items');
    for (let n = 0; n < 40; n++)
      await items.insertMany(batch(n % 4 === 0), { writeConcern: { w: 'majority' } });
    await belay.apply(resource('Backup', 'full', { mongodbResourceRef: { name: 'full' }, type: 'snapshot' }));
    await belay.phase('backups.belay.dev/full', 'Succeeded');
    await until(
      'the proof',
      async () => textAt(await statusOf('full'), 'backup', 'proof', 'lastProven', 'backup') === 'full',
    );
    await items.insertOne({ written: 'later' });
    await belay.apply(resource('Restore', 'tight', { mongodbResourceRef: { name: 'full' }, backup: 'full' }));
    const { status } = await belay.phase('restores.belay.dev/tight', 'Succeeded', 600_000);
    expect(status?.message).not.toContain('initial sync');
    await belay.phase('mdb/full', 'Running');
    expect(await items.countDocuments()).toBe(300_020);
    for (const pod of podsOf('full')) {
      expect((await belay.get(`pod/${pod}`)).status).toMatchObject({
        containerStatuses: [{ restartCount: 0 }],
      });
      expect(
        await belay.kubectl('exec', pod, '--', 'cat', '/sys/fs/cgroup/memory/memory.oom_control'),
      ).toMatch(/^oom_kill 0$/m);
    }
    await belay.kubectl('delete', 'mdb/full', '--wait=false');
  });

  test('a limit that admission has not seen is a problem, and raising it replaces two hanging pods', async () => {
    const limits = [{ type: 'Container', default: { memory: '768Mi' } }];
    await belay.apply({
      apiVersion: 'v1',
      kind: 'LimitRange',
      metadata: { name: 'small' },
      spec: { limits },
    });
    const [container] = SMALL.database.podTemplate.spec.containers;
    const containers = [{ ...container, resources: { requests: container?.resources.requests } }];
    await belay.upgrade({ database: { podTemplate: { spec: { containers } } } });
    await belay.apply(mongodb('small'));
    await belay.phase('mdb/small', 'Running');
    expect(await until('the problem', () => problem('small', 'MemoryTooSmall'))).toMatchObject({
      remedies: [{ description: 'raise the memory limit of the pods to 1Gi or more' }],
    });

    const client = await belay.connect(await belay.addUser('small'));
    const primary = await primaryPod(client);
    const writer = await MajorityWriter.start(client, 100);
    const [withAgent = '', silent = ''] = podsOf('small').filter((pod) => pod !== primary);
    await belay.kubectl('exec', withAgent, '--', 'sh', '-c', 'kill -STOP $(pidof mongod)');
    await belay.kubectl('exec', silent, '--', 'sh', '-c', 'kill -STOP -1');
    await until('the outage', async () => textAt(await statusOf('small'), 'health', 'state') === 'Down');
    await belay.patch('mdb/small', { spec: { podSpec: { memory: '1Gi' } } });
    await belay.phase('mdb/small', 'Running');
    await writer.proceeds();
    expect((await writer.stop()).lost).toBe(0);
    expect(await problem('small', 'MemoryTooSmall')).toBeUndefined();
    // The liveness probe would have restarted the silent container, which also frees the rollout.
    expect(await belay.kubectl('get', 'events', '--field-selector=reason=Killing')).not.toContain('liveness');
  });
});
