/** Objects are deleted by hand, and then the pod template changes. No data is lost that Kubernetes still protects. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { listAt, textAt } from '../../src/model/schema/paths.ts';
import type { Alert, Notification } from '../../src/protocol/notifications.ts';
import { auditedWrites, ownCluster } from '../support/kubernetes/cluster.ts';
import { CHART, Installation, mongodb } from '../support/kubernetes/installation.ts';
import { helm, until } from '../support/kubernetes/kubectl.ts';
import { advised, paste, runSection } from '../support/kubernetes/recovery.ts';
import { createVolumes, type VolumePool } from '../support/kubernetes/volumes.ts';

const NODE_ADDRESS = '10.244.0.1';
let belay: Installation;
let pool: VolumePool;
const alerts: Alert[] = [];
const receiver = createServer(async (request, response) => {
  alerts.push(...((await json(request)) as Notification).alerts);
  response.end();
});

const field = (resource: string, path: string) => belay.kubectl('get', resource, `-o=jsonpath={${path}}`);
const uid = (resource: string) => field(resource, '.metadata.uid');
const volumeOf = (pod: string) => field(`pvc/data-${pod}`, '.spec.volumeName');
const deleteClaims = (...pods: readonly string[]) =>
  belay.kubectl('delete', 'pvc', ...pods.map((pod) => `data-${pod}`), '--wait=false');
const changeTemplate = (name: string) =>
  belay.patch(`mdb/${name}`, {
    spec: { podSpec: { podTemplate: { metadata: { labels: { changed: String(Date.now()) } } } } },
  });
const atRisk = (name: string) =>
  belay.kubectl('wait', `mdb/${name}`, '--for=condition=DataAtRisk', '--timeout=2m');
const untilAlert = (name: string, state: string) =>
  until(`the ${state} alert`, () =>
    alerts.find((one) => one.type === 'DataAtRisk' && one.name === name && one.state === state),
  );

/** Returns a check that the document is still there. */
async function deploy(name: string, spec: object): Promise<() => Promise<void>> {
  await belay.apply(mongodb(name, { storage: { class: pool.storageClass }, ...spec }));
  await belay.phase(`mdb/${name}`, 'Running');
  const client = await belay.connect(await belay.addUser(name));
  const items = client.db('shop').collection('items');
  await items.insertOne({ name }, { writeConcern: { w: 'majority' } });
  return async () => {
    await belay.phase(`mdb/${name}`, 'Running');
    expect(await items.countDocuments({ name })).toBe(1);
  };
}

async function expectHeld(name: string, text: string): Promise<void> {
  const { status } = await belay.phase(`mdb/${name}`, 'Failed');
  expect(status?.message).toContain(text);
  expect(listAt(status, 'conditions')[0]).toMatchObject({ reason: 'ClaimTerminating' });
}

/** Pastes the first remedy until none is left. */
async function keepVolumes(name: string): Promise<void> {
  const pasted = new Set<string>();
  await until('the end of the risks', async () => {
    const { status } = await belay.get(`mdb/${name}`);
    if (status?.['risks'] === undefined) return true;
    const command = textAt(listAt(status, 'remedies')[0], 'command') ?? '';
    if (!pasted.has(command)) await paste(command);
    pasted.add(command);
    return false;
  });
}

/** Waits until a new claim of the pod is bound. Returns its volume. */
const nextVolume = (pod: string): Promise<string> =>
  until(`the next claim of ${pod}`, async () => {
    const claim = await belay.get(`pvc/data-${pod}`).catch(() => undefined);
    return claim && !('deletionTimestamp' in claim.metadata) && textAt(claim.spec, 'volumeName');
  });

describe.skipIf(ownCluster() === undefined)('deleted objects', () => {
  beforeAll(async () => {
    pool = await createVolumes(14);
    belay = await Installation.create('claims', { server: { storageClass: pool.storageClass } });
    await once(receiver.listen(0, NODE_ADDRESS), 'listening');
    const url = `http://${NODE_ADDRESS}:${(receiver.address() as AddressInfo).port}/`;
    await paste(
      `echo ${url} | kubectl -n ${belay.namespace} exec -i belay-server-0 -- belay notifications set pager --url-file -`,
    );
  });
  afterAll(async () => {
    receiver.close();
    await belay?.remove();
    await pool?.remove();
  });

  describe('one member', () => {
    let expectData: () => Promise<void>;
    beforeAll(async () => {
      expectData = await deploy('orders', { members: 1 });
    });
    afterAll(() => belay.kubectl('delete', 'mdbu/orders-app', 'mdb/orders', '--wait=false'));

    test('its deleted claim is reported, holds the pod, and is saved by the remedy', async () => {
      const [pod, volume] = [await uid('pod/orders-0'), await volumeOf('orders-0')];
      await deleteClaims('orders-0');
      await atRisk('orders');
      await runSection(belay, 'A claim was deleted');
      expect(await field('mdb/orders', '.status.warnings[0]')).toContain('data-orders-0 is being deleted');
      expect(await field('mdb/orders', '.status.problems[0].code')).toBe('DataAtRisk');
      expect(await belay.evict('orders-0')).toContain('no other copy');
      await changeTemplate('orders');
      await expectHeld('orders', 'The rollout is held');
      const alert = await untilAlert('orders', 'firing');
      const command = await advised(belay, 'orders', 'KeepVolume');
      expect(alert).toMatchObject({ severity: 'critical', remedies: [{ command }, { losesData: true }] });
      expect(await belay.cli('describe', 'mongodb', 'orders')).toContain('data-orders-0 is being deleted');
      const writes = () =>
        auditedWrites(`system:serviceaccount:${belay.namespace}:belay-operator`).filter(
          ({ objectRef }) => !['leases', 'secrets'].includes(objectRef?.resource ?? ''),
        );
      const before = writes();
      await belay.kubectl('annotate', 'mdb/orders', 'example.com/reconcile=now');
      await sleep(3_000);
      expect.soft(writes().slice(before.length)).toEqual([]);
      expect(await uid('pod/orders-0')).toBe(pod);

      await keepVolumes('orders');
      expect(await nextVolume('orders-0')).toBe(volume);
      await expectData();
      expect(await field('mdb/orders', '.status.conditions[*].type')).not.toContain('DataAtRisk');
      await expect(paste(command)).rejects.toThrow();
      expect(await field('pvc/data-orders-0', '.status.phase')).toBe('Bound');
      await untilAlert('orders', 'resolved');
    });

    test('the other objects return, and the template change keeps the data', async () => {
      const project = await field('mdb/orders', '.status.projectId');
      const objects = [
        ...[
          'service/orders-svc',
          'configmap/belay-ca',
          'lease/belay-operator',
          `secret/${project}-group-secret`,
        ],
        ...['secret/orders-recovery-record', 'secret/orders-orders-app-admin'],
      ];
      await belay.kubectl('delete', ...objects, '--wait=false');
      await belay.kubectl('delete', 'statefulset/orders', '--cascade=orphan');
      await changeTemplate('orders');
      await expectData();
      await until('the objects', () => belay.kubectl('get', ...objects).catch(() => ''));
      for (const object of ['statefulset/orders', 'pod/orders-0']) {
        await belay.kubectl('delete', object, '--wait=false');
        await changeTemplate('orders');
        await expectData();
      }
    });

    test("a rollout does not end the control plane's pod while only it has the claim or the master key", async () => {
      const [pod, volume] = [await uid('pod/belay-server-0'), await volumeOf('belay-server-0')];
      const key = await belay.secret('belay-master-key');
      await deleteClaims('belay-server-0');
      await helm([
        ...['upgrade', 'belay', CHART, '--namespace', belay.namespace, '--reuse-values'],
        '--set=server.podAnnotations.changed=once',
      ]);
      await until('the refused rollout', async () =>
        (await belay.kubectl('get', 'events', '--field-selector=reason=FailedDelete')).includes(
          'is being deleted',
        ),
      );
      await belay.kubectl('delete', 'secret/belay-master-key');
      expect(await belay.evict('belay-server-0')).toContain('master key');
      await until('both risks', async () =>
        (await field('mdb/orders', '.status.risks[*].reason')).includes('MasterKeyMissing ClaimTerminating'),
      );
      expect(await uid('pod/belay-server-0')).toBe(pod);
      await keepVolumes('orders');
      expect(await belay.secret('belay-master-key')).toEqual(key);
      expect(await nextVolume('belay-server-0')).toBe(volume);
      await belay.kubectl('rollout', 'status', 'statefulset/belay-server', '--timeout=3m');
      // The recovery records do not have it.
      expect(await belay.cli('notifications', 'list')).toContain('pager');
      await changeTemplate('orders');
      await expectData();
    });
  });

  test('three members: scaling down and rollouts wait for the remedies, unless a majority keeps the data', async () => {
    const expectData = await deploy('three', {});
    const pods = ['three-0', 'three-1', 'three-2'];
    const volumes = await Promise.all(pods.map(volumeOf));
    await deleteClaims('three-0');
    await atRisk('three');
    await until('an allowed eviction', async () => (await belay.evict('three-0', true)) === null);
    await belay.patch('mdb/three', { spec: { members: 1 } });
    await expectHeld('three', 'three is not scaled down');
    await deleteClaims('three-1', 'three-2');
    await belay.patch('mdb/three', { spec: { members: 3 } });
    await changeTemplate('three');
    await expectHeld('three', 'The rollout is held');
    for (const pod of pods) expect(await belay.evict(pod)).toContain(`data-${pod} is being deleted`);

    // The deletion of one claim was intended.
    await paste(await advised(belay, 'three', 'DiscardVolume'));
    await until(
      'two risks',
      async () => !(await field('mdb/three', '.status.risks')).includes('data-three-0'),
    );
    await keepVolumes('three');
    const next = await Promise.all(pods.map(nextVolume));
    expect(next.map((volume, i) => volume === volumes[i])).toEqual([false, true, true]);
    await expectData();
  });
});
