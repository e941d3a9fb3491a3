// @module-tag restore
/** Snapshot restores of a member in a pod, without Kubernetes, and on XFS if possible. The tests build on each other. */
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Secret } from '../../../src/base/secret.ts';
import { GIB } from '../../../src/base/units.ts';
import { type MongoDBStatus, validate } from '../../../src/model/index.ts';
import { namedSecret, systemPasswordSecret } from '../../../src/mongodb/effects/core/names.ts';
import { ON_DEMAND } from '../../support/archive.ts';
import { documentOf } from '../../support/backups.ts';
import type { Fields } from '../../support/database.ts';
import { freePort } from '../../support/engine/freePort.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { PodSite, type TestPod } from '../../support/pods.ts';
import { resticEnvironment } from '../../support/restic.ts';
import { ENCRYPTION, PASSWORD } from '../../support/snapshots.ts';
import { canMountXfs, XfsDisk } from '../../support/xfs.ts';

const WAIT = { timeout: 200_000, interval: 200 };
const HOST = '127.0.0.24';
const mongodbResourceRef = { name: 'orders' };
const site = new PodSite();
let disk: XfsDisk | null = null;
let project: string;
let pod: TestPod;

const plane = () => site.server.controlPlane;
const read = (kind: string, name: string) => plane().store.get({ kind, namespace: 'default', name });
const until = (kind: string, name: string, status: Fields) =>
  expect.poll(async () => (await read(kind, name))?.status, WAIT).toMatchObject(status);

async function create(kind: string, name: string, fields: Fields): Promise<void> {
  const { object, problems } = validate(documentOf(kind, name, fields));
  expect(problems).toEqual([]);
  await plane().store.create({ kind, namespace: 'default', name, spec: (object as Fields)['spec'] });
}

/** Adds a mark, and returns all of them. */
async function mark(value: string): Promise<unknown> {
  await until('MongoDB', 'orders', { phase: 'Ready' });
  const { metadata, status } = (await read('MongoDB', 'orders'))!;
  const password = (await plane().secrets.get(systemPasswordSecret(metadata.uid, 'databaseAdmin')))!.reveal();
  const client = await MongoClient.connect((status as MongoDBStatus).connectionString!, {
    auth: { username: 'databaseAdmin', password },
  });
  const marks = client.db('shop').collection('marks', { writeConcern: { w: 'majority' } });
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
  site.backupEnvironment = await resticEnvironment();
  await site.start();
  project = await site.addProject('orders');
  await plane().secrets.put(namedSecret('default', 'snapshot-password', 'password'), new Secret(PASSWORD));
  await create('BackupStorage', 'disk', {
    type: 'Filesystem',
    path: `${site.directory}/backups`,
    ...ENCRYPTION,
  });
  const processes = [{ hostname: HOST, port: await freePort() }];
  await create('MongoDB', 'orders', {
    type: 'ReplicaSet',
    members: 1,
    maintenance: { interruption: 'Allowed' },
    version: MONGODB,
    platform: 'kubernetes',
    security: { tls: { mode: 'disabled' } },
    ...ON_DEMAND,
    kubernetes: { project, groups: [{ replicaSet: 'orders', processes }] },
  });
  pod = await site.startPod(project, HOST);
});
afterAll(async () => {
  await pod?.stop();
  disk?.unmount();
  await site.close();
});

test('the pod is seeded from the snapshot', async () => {
  await mark('a');
  await create('Backup', 'first', { mongodbResourceRef, type: 'snapshot' });
  await until('Backup', 'first', { state: 'Succeeded' });
  if (disk !== null) await until('Backup', 'first', { snapshot: { method: 'reflink' } });
  expect(await mark('b')).toEqual(['a', 'b']);
  await restore('back');
  expect(await mark('c')).toEqual(['a', 'c']);
});

test('and again after it has lost its volume', async () => {
  await pod.stop({ deleteVolume: true });
  pod = await site.startPod(project, HOST);
  await restore('rebuild');
  expect(await mark('d')).toEqual(['a', 'd']);
});
