// @module-tag restore
/** Snapshot restores of three members in pods, without Kubernetes, and on XFS if possible. The tests build on each other. */
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Secret } from '../../../src/base/secret.ts';
import { GIB } from '../../../src/base/units.ts';
import { type MongoDBStatus, validate } from '../../../src/model/index.ts';
import { namedSecret, systemPasswordSecret } from '../../../src/mongodb/effects/core/names.ts';
import { documentOf } from '../../support/backups.ts';
import type { Fields } from '../../support/database.ts';
import { freePort } from '../../support/engine/freePort.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { pbmEnvironment } from '../../support/pbm.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { PodSite, type TestPod } from '../../support/pods.ts';
import { ENCRYPTION, PASSWORD } from '../../support/snapshots.ts';
import { canMountXfs, XfsDisk } from '../../support/xfs.ts';

const WAIT = { timeout: 200_000, interval: 200 };
const HOSTS = ['127.0.0.24', '127.0.0.25', '127.0.0.26'];
const mongodbResourceRef = { name: 'orders' };
const site = new PodSite();
let disk: XfsDisk | null = null;
let project: string;
let pods: readonly TestPod[];

const plane = () => site.server.controlPlane;
const read = (kind: string, name: string) => plane().store.get({ kind, namespace: 'default', name });
const until = (kind: string, name: string, status: Fields) =>
  expect.poll(async () => (await read(kind, name))?.status, WAIT).toMatchObject(status);

async function create(kind: string, name: string, fields: Fields): Promise<void> {
  const { object, problems } = validate(documentOf(kind, name, fields));
  expect(problems).toEqual([]);
  await plane().store.create({ kind, namespace: 'default', name, spec: (object as Fields)['spec'] });
}

async function startPods(): Promise<void> {
  pods = await Promise.all(HOSTS.map((host) => site.startPod(project, host)));
}

/** Adds a mark, and returns all of them. */
async function mark(value: string): Promise<unknown> {
  await until('MongoDB', 'orders', { phase: 'Ready' });
  const { metadata, status } = (await read('MongoDB', 'orders'))!;
  const password = (await plane().secrets.get(systemPasswordSecret(metadata.uid, 'databaseAdmin')))!.reveal();
  const client = await MongoClient.connect((status as MongoDBStatus).connectionString!, {
    auth: { username: 'databaseAdmin', password },
  });
  const marks = client.db('shop').collection('marks', { writeConcern: { w: HOSTS.length } });
  return marks
    .insertOne({ value })
    .then(() => marks.distinct('value'))
    .finally(() => client.close());
}

async function restore(name: string): Promise<void> {
  await create('Restore', name, { mongodbResourceRef, backup: 'first' });
  await until('Restore', name, { finishedAt: expect.any(String) });
  expect((await read('Restore', name))?.status).toMatchObject({
    state: 'Succeeded',
    message: expect.not.stringContaining('initial sync'),
  });
}

beforeAll(async () => {
  if (canMountXfs) disk = new XfsDisk(site.directory, 16 * GIB);
  site.backupEnvironment = await pbmEnvironment();
  await site.start();
  project = await site.addProject('orders');
  await plane().secrets.put(namedSecret('default', 'snapshot-password', 'password'), new Secret(PASSWORD));
  await create('BackupStorage', 'disk', {
    type: 'Filesystem',
    path: `${site.directory}/backups`,
    ...ENCRYPTION,
  });
  const processes = await Promise.all(HOSTS.map(async (hostname) => ({ hostname, port: await freePort() })));
  await create('MongoDB', 'orders', {
    type: 'ReplicaSet',
    members: HOSTS.length,
    version: MONGODB,
    platform: 'kubernetes',
    security: { tls: { mode: 'disabled' } },
    backup: { storage: 'disk', schedules: PBM_SCHEDULES },
    kubernetes: { project, groups: [{ replicaSet: 'orders', processes }] },
  });
  await startPods();
});
afterAll(async () => {
  await Promise.all(pods.map((pod) => pod.stop()));
  disk?.unmount();
  await site.close();
});

test('all pods are seeded from the snapshot', async () => {
  await mark('a');
  await create('Backup', 'first', { mongodbResourceRef, type: 'snapshot' });
  await until('Backup', 'first', { state: 'Succeeded' });
  if (disk !== null) await until('Backup', 'first', { snapshot: { method: 'reflink' } });
  expect(await mark('b')).toEqual(['a', 'b']);
  await restore('back');
  expect(await mark('c')).toEqual(['a', 'c']);
});

test('and again after they have lost their volumes', async () => {
  await Promise.all(pods.map((pod) => pod.stop({ deleteVolume: true })));
  await startPods();
  await restore('rebuild');
  expect(await mark('d')).toEqual(['a', 'd']);
});
