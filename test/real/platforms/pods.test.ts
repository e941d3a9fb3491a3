import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { seriesOf } from '../../../src/model/mongodb/series.ts';
import { KEPT_ANNOTATION, systemPasswordSecret } from '../../../src/mongodb/effects/core/names.ts';
import { MajorityWriter } from '../../../src/selftest/writer.ts';
import { makeCertificate, tlsFiles } from '../../support/certificates.ts';
import { admitted, clusterKey, conditionOf, create, statusOf } from '../../support/effects/rig.ts';
import { freePort } from '../../support/engine/freePort.ts';
import { keysBelow } from '../../support/keyfiles.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { PodSite, type TestPod } from '../../support/pods.ts';

const WAIT = { timeout: 180_000, interval: 200 };
const HOSTS = ['127.0.0.21', '127.0.0.22', '127.0.0.23'];
const ALL = [0, 1, 2];
const key = clusterKey('orders');
const site = new PodSite();
const ports = [await freePort(), await freePort(), await freePort()];
const ca = await makeCertificate('root');
const pods: TestPod[] = [];
let project: string;
let certificate = 'first.pem';
let writer: MajorityWriter | undefined;

const plane = () => site.server.controlPlane;
const status = async (): Promise<MongoDBStatus> => (await statusOf(plane().store, 'orders'))!;
const primary = async (): Promise<number> => Number((await status()).primary?.at(-1));

const spec = (listed = ALL) => ({
  type: 'ReplicaSet',
  members: listed.length,
  version: MONGODB,
  platform: 'kubernetes',
  kubernetes: {
    project,
    caFile: join(site.tlsDir, 'ca.pem'),
    groups: [
      {
        replicaSet: 'orders',
        processes: listed.map((i) => ({
          hostname: HOSTS[i],
          port: ports[i],
          certificateKeyFile: join(site.tlsDir, certificate),
        })),
      },
    ],
  },
});

const apply = (next: Record<string, unknown>, annotations = {}) =>
  plane().store.update(key, { spec: admitted('MongoDB', 'orders', next), annotations });

async function start(...ordinals: number[]): Promise<void> {
  for (const i of ordinals) pods[i] = await site.startPod(project, HOSTS[i]!);
}

async function stop(i: number, deleteVolume = false): Promise<void> {
  await pods[i]!.stop({ deleteVolume });
  await expect.poll(async () => (await status()).phase, WAIT).not.toBe('Ready');
}

async function reaches(phase: string): Promise<void> {
  const observedGeneration = (await plane().store.get(key))?.metadata.generation;
  await expect.poll(status, WAIT).toMatchObject({ phase, observedGeneration });
}

async function mountCertificate(names = HOSTS): Promise<void> {
  const files = await tlsFiles(ca, { names });
  writeFileSync(join(site.tlsDir, certificate), files['tls.crt'] + files['tls.key']);
}

async function connect(): Promise<MongoClient> {
  const { uid } = (await plane().store.get(key))!.metadata;
  const password = (await plane().secrets.get(systemPasswordSecret(uid, 'databaseAdmin')))!.reveal();
  return MongoClient.connect((await status()).connectionString!, {
    ca: ca.cert,
    auth: { username: 'databaseAdmin', password },
  });
}

async function countWrites(): Promise<number> {
  const client = await connect();
  return client
    .db('live')
    .collection('writes')
    .countDocuments()
    .finally(() => client.close());
}

const disrupt = async (cause: 'eviction' | 'update', ordinals: number[], dryRun = false) =>
  plane().pods.disruptions.request(await plane().store.get({ ...key, kind: 'MongoDB' }), {
    cause,
    dryRun,
    pods: ordinals.map((i) => pods[i]!),
  });

beforeAll(async () => {
  await site.start();
  project = await site.addProject('orders');
  writeFileSync(join(site.tlsDir, 'ca.pem'), ca.cert);
});
beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(JSON.stringify(await status()))));
afterAll(async () => {
  await writer?.close();
  await site.close();
});

test('B2.4 B4.5 pods that start in order become ready, and use the build and the certificate files they have', async () => {
  await mountCertificate();
  await create(plane().store, 'MongoDB', 'orders', { ...spec(), version: seriesOf(MONGODB) });
  for (const i of ALL) {
    await start(i);
    await expect.poll(() => pods[i]!.probe('/readyz'), WAIT).toBe('ok');
  }
  await reaches('Ready');
  writer = await MajorityWriter.start(await connect(), 100);
  const i = await primary();
  await expect
    .poll(() => JSON.parse(readFileSync(join(pods[i]!.dataDir, 'health.json'), 'utf8')).statuses, WAIT)
    .toMatchObject({ [`orders-${i}`]: { IsInGoalState: true, ExpectedToBeUp: true, ReplicationStatus: 1 } });
});

test('the keyfile is rotated within the pods', async () => {
  const keys = (): readonly string[] => [...new Set(pods.flatMap((pod) => keysBelow(pod.dataDir)))];
  const before = keys();
  const operation = { kind: 'Operation', namespace: 'default', name: 'keyfile' };
  const request = { type: 'RotateKeyfile', mongodbResourceRef: { name: 'orders' } };
  await plane().store.create({ ...operation, spec: request });
  await expect
    .poll(() => plane().store.get(operation), WAIT)
    .toMatchObject({ status: { state: 'Succeeded' } });
  await reaches('Ready');
  expect(keys()).toHaveLength(1);
  expect(keys()).not.toEqual(before);
});

test('B2.2 a new certificate file is awaited, validated and loaded without a restart', async () => {
  const startTimes = async () => (await status()).members.map((m) => m.startedAt);
  const before = await startTimes();
  certificate = 'second.pem';
  await apply(spec());
  await expect.poll(async () => (await status()).message, WAIT).toContain('second.pem is not mounted');
  await mountCertificate(HOSTS.slice(1));
  await expect
    .poll(async () => conditionOf(await status(), 'Blocked')?.message, WAIT)
    .toContain(`name ${HOSTS[0]}`);
  certificate = 'third.pem';
  await mountCertificate();
  await apply(spec());
  await reaches('Ready');
  expect(await startTimes()).toEqual(before);
  expect((await status()).members.map((m) => m.configVersion)).not.toContain(1);
});

test('B2.4 a pod with an empty volume joins again as a new member of the same name', async () => {
  const lost = ((await primary()) + 1) % 3;
  await expect.poll(() => disrupt('eviction', [lost]), WAIT).toEqual({ granted: [pods[lost]!.uid] });
  await stop(lost, true);
  await start(lost);
  await reaches('Ready');
  expect((await status()).members.at(-1)).toMatchObject({ name: `orders-${lost}`, index: 3, votes: 1 });
});

test('B2.5 the processes that leave the list are removed, even a dead one, and can return on their volumes', async () => {
  const kept = await primary();
  const dead = (kept + 1) % 3;
  await stop(dead);
  await apply(spec([kept]));
  await reaches('Ready');
  expect((await status()).members).toMatchObject([{ host: HOSTS[kept] }]);
  await start(dead);
  await apply(spec());
  await reaches('Ready');
  expect((await status()).replicaSets).toMatchObject([{ healthyVoters: 3 }]);
  expect(await writer?.stop()).toMatchObject({ lost: 0 });
});

test('B2.10 a deleted resource that returns with fewer members keeps its data', async () => {
  await writer?.close();
  const written = await countWrites();
  await apply({ ...spec(), suspend: true }, { [KEPT_ANNOTATION]: 'true' });
  await reaches('Suspended');
  await Promise.all(pods.map((pod) => pod.stop()));
  await apply(spec([0]));
  await start(...ALL);
  await reaches('Ready');
  expect((await status()).members).toMatchObject([{ host: HOSTS[0] }]);
  expect(await countWrites()).toBe(written);
  await apply(spec());
  await reaches('Ready');
});

test('B2.10 a deleted resource resumes on its volumes, and starts empty only when all of them are gone', async () => {
  const written = await countWrites();
  expect(written).toBeGreaterThan(0);
  for (const deleteVolume of [false, true]) {
    await stop(((await primary()) + 1) % 3);
    await apply({ ...spec(), suspend: true }, { [KEPT_ANNOTATION]: 'true' });
    await reaches('Suspended');
    await Promise.all(pods.map((pod) => pod.stop({ deleteVolume })));
    await apply(spec());
    await start(...ALL);
    await reaches('Ready');
    expect(await countWrites()).toBe(deleteVolume ? 0 : written);
    // These agents run without the backup tools, like those of the simulator, so Belay does not raise their term.
    expect(/restart the applications .* election term/.test((await status()).warnings.join())).toBe(
      deleteVolume,
    );
  }
});

test('A4.4 a database that loses every volume is blocked, and can be deleted without its pods', async () => {
  await Promise.all(pods.map((pod) => pod.stop({ deleteVolume: true })));
  await start(...ALL);
  await expect.poll(async () => conditionOf(await status(), 'Blocked')?.reason, WAIT).toBe('VolumeLost');
  await Promise.all(pods.map((pod) => pod.stop()));
  await plane().store.update(key, { delete: true });
  await expect.poll(() => plane().store.get(key), WAIT).toBeNull();
});
