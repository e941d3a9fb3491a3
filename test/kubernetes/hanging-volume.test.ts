// @module-tag health
/** A primary whose volume hangs, which also holds its log and its agent's files. */
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { clusterPid, ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb, primaryPod } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { run } from '../support/kubernetes/tools.ts';
import { canMakeDisks, MemberDisk } from '../support/memberDisk.ts';

/** Mounts the disk a second time, as the volume of a claim. Its keeper stays outside the cluster, so that it can always thaw it. */
async function useForClaim(belay: Installation, disk: MemberDisk, name: string): Promise<void> {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '16G' } } };
  await belay.apply({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name }, spec });
  await belay.kubectl('wait', `pvc/${name}`, '--for=jsonpath={.status.phase}=Bound', '--timeout=2m');
  const volume = `/run/cluster/volumes/pvc-${(await belay.get(`pvc/${name}`)).metadata.uid}`;
  const [program = '', ...enter] = disk.enter;
  const device = (
    await run(program, [...enter, 'findmnt', '--noheadings', '--output=SOURCE', disk.path])
  ).trim();
  const pid = clusterPid(String(ownCluster()));
  const inCluster = [`--mount=/proc/${pid}/ns/mnt`, `--pid=/proc/${pid}/ns/pid_for_children`];
  await run('nsenter', [...inCluster, 'mount', '--no-mtab', device, volume]);
  onTestFinished(async () => {
    await disk.heal();
    await run('nsenter', [...inCluster, 'umount', '--no-mtab', '--lazy', volume]);
  });
}

test.skipIf(!ownCluster() || !canMakeDisks)(
  'a primary pod whose volume hangs is left',
  { timeout: 900_000 },
  async () => {
    const belay = await Installation.create('hanging');
    onTestFinished(() => belay.remove());
    const disk = await MemberDisk.create(path.join(os.tmpdir(), belay.namespace));
    onTestFinished(() => disk.close());
    await useForClaim(belay, disk, 'data-orders-0');
    await belay.apply(mongodb('orders', { memberConfig: [{ priority: '2' }, {}, {}] }));
    await belay.phase('mdb/orders', 'Running');
    const secret = await belay.addUser('orders');
    const client = await belay.connect(secret);
    const primary = (): Promise<string | undefined> => primaryPod(client).catch(() => undefined);
    await until('the preferred primary', async () => (await primary()) === 'orders-0');

    const writer = await MajorityWriter.start(await belay.connect(secret), 100);
    await disk.hang();
    const status = (): Promise<string> => belay.kubectl('get', 'mdb/orders', '-o=jsonpath={.status}');
    await until('the cause', async () => (await status()).includes('DiskHanging'), 120_000).catch(
      async (error) => {
        throw new Error(`${error}\n${await status()}`);
      },
    );
    await until('another primary', async () => /"primary":"orders-[12]"/.test(await status()), 180_000);
    await writer.proceeds();
    await disk.heal();
    await belay.phase('mdb/orders', 'Running');
    const report = await writer.stop();
    expect(report.lost).toBe(0);
  },
);
