// @module-tag restore
/** Restores, drills and the loss of the whole cluster, with kubectl and Helm alone. */

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Remedy, remedyCommand } from '../../src/model/remedies/remedy.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import {
  advised,
  follow,
  paste,
  resource,
  runSection,
  SNAPSHOT_PASSWORD,
  s3Keys,
  snapshotStorage,
} from '../support/kubernetes/recovery.ts';
import { MONGODB, MONGODB_8 } from '../support/mongodb.ts';
import { startS3, type TestS3 } from '../support/s3.ts';

const NODE_ADDRESS = '10.244.0.1';
const mongodbResourceRef = { name: 'orders' };
let belay: Installation;
let s3: TestS3;
let secret: string;

const items = async () => (await belay.connect(secret)).db('shop').collection('items');
const write = async (written: string) => (await items()).insertOne({ written });
const written = async () => (await items()).distinct('written');
const field = (name: string, path: string) => belay.kubectl('get', name, `-o=jsonpath={.status.${path}}`);

/** For remedies whose cause takes hours to arise. Returns the resource that the command creates. */
async function pasteRemedy(remedy: Remedy): Promise<string> {
  const scope = { namespace: belay.namespace, name: 'orders', kubernetesNamespace: belay.namespace };
  return (await paste(remedyCommand(remedy, scope) ?? '')).split(' ')[0] ?? '';
}

async function backUp(name: string): Promise<void> {
  await belay.apply(resource('Backup', name, { mongodbResourceRef, type: 'snapshot' }));
  await belay.phase(`backups.belay.dev/${name}`, 'Succeeded');
}

async function untilArchived(): Promise<void> {
  const time = Date.now() + 1000;
  await until('the saved oplog', async () =>
    (await field('mdb/orders', 'backup.restorable[*].to')).split(' ').some((to) => Date.parse(to) > time),
  );
}

async function scratchIsGone(): Promise<void> {
  const left = async () => (await belay.kubectl('get', 'mdb,pods,pvc', '-o=name')).includes('drill-');
  await until('the scratch database to go', async () => !(await left()));
}

describe.skipIf(ownCluster() === undefined)('recovery from backups', () => {
  beforeAll(async () => {
    s3 = await startS3({ address: NODE_ADDRESS });
    belay = await Installation.create('lost');
    const backup = {
      storage: 'main',
      recoveryWindow: '14d',
      archiveInterval: '2s',
      proof: { enabled: false },
      drill: { memory: '1Gi' },
    };
    await belay.apply(...snapshotStorage(s3), mongodb('orders', { members: 1, backup }));
    await belay.phase('mdb/orders', 'Running');
    secret = await belay.addUser('orders');
    await write('first');
    await backUp('nightly');
  });
  afterAll(async () => {
    await belay?.remove();
    await s3?.close();
  });

  test('a drill validates the backup in a scratch database, and removes it', async () => {
    await runSection(belay, 'Test a backup');
    expect((await belay.get('restoredrill/first-drill')).status).toMatchObject({
      backup: 'nightly',
      documents: 1,
      matched: 1,
    });
    await scratchIsGone();
  });

  test('the only member is not replaced; when its pod cannot return, the advice leads to a restore', async () => {
    await write('second');
    await untilArchived();
    await belay.apply(
      resource('Operation', 'only', { mongodbResourceRef, type: 'Replace', member: 'orders-0' }),
    );
    expect((await belay.phase('operation/only', 'Failed')).status?.message).toContain('the only member');
    await belay.kubectl('create', 'quota', 'no-pods', '--hard=pods=0');
    await belay.kubectl('delete', 'pod/orders-0');
    await paste(await advised(belay, 'orders', 'DeclareHostLost'));
    await belay.kubectl('delete', 'quota/no-pods');
    await follow(belay, 'orders', 'RestoreBackup');
    await belay.phase('mdb/orders', 'Running');
    expect(await written()).toEqual(['first', 'second']);
  });

  test('a new installation recovers the latest saved write from the bucket alone', async () => {
    await write('only in the oplog');
    const expected = await written();
    await untilArchived();
    await belay.remove();

    belay = await Installation.create('found');
    await belay.apply(s3Keys(s3), SNAPSHOT_PASSWORD);
    await runSection(belay, 'A new cluster with only the bucket', (file) =>
      file
        .replace('https://s3.example.com', `${s3.endpointUrl}\n  caBundle: ${JSON.stringify(s3.caPem)}`)
        .replace('belay-backups', s3.bucket)
        .replace(MONGODB_8, MONGODB)
        .replace('members: 3', 'members: 1'),
    );
    secret = await belay.addUser('orders');
    expect(await written()).toEqual(expected);
  });

  test('a dataSource that matches nothing or outdated data creates no pod', async () => {
    await backUp('new');
    const refusal = async (dataSource: object): Promise<string | undefined> => {
      await belay.apply(mongodb('copy', { members: 1, dataSource: { storage: 'main', ...dataSource } }));
      return (await belay.phase('mdb/copy', 'Failed')).status?.message;
    };
    expect(await refusal({})).toContain('has no backup of copy; it has backups of orders in');
    const directory = await field('backupstorage/main', 'contents[-1].directory');
    expect(await refusal({ database: 'orders', directory })).toContain('no longer has the newest data');
    expect(await belay.kubectl('get', 'statefulsets', '-o=name')).not.toContain('copy');
  });

  test('without data or a backup, the advice deletes the database and its claim', async () => {
    await belay.apply(mongodb('bare', { members: 1 }));
    await belay.phase('mdb/bare', 'Running');
    await belay.kubectl('delete', 'pvc/data-bare-0', 'pod/bare-0');
    await paste(await advised(belay, 'bare', 'DeleteDatabase'));
    await belay.kubectl('wait', '--for=delete', '--timeout=4m', 'pvc/data-bare-0');
  });

  test('the remedies that cancel a backup and raise the feature compatibility version can be pasted', async () => {
    await belay.patch('mdb/orders', { spec: { paused: true } });
    await until('the pause', async () => /paused/i.test(await field('mdb/orders', 'message')));
    await belay.apply(resource('Backup', 'stuck', { mongodbResourceRef, type: 'snapshot' }));
    await until('the backup to be queued', () => field('backups.belay.dev/stuck', 'submittedGeneration'));
    await belay.phase(
      await pasteRemedy({ action: 'CancelBackup', backup: 'stuck', description: '' }),
      'Succeeded',
    );
    await belay.patch('mdb/orders', { spec: { paused: false } });
    expect((await belay.phase('backups.belay.dev/stuck', 'Failed')).status).toMatchObject({
      state: 'Cancelled',
    });
    await belay.phase(await pasteRemedy({ action: 'RaiseFCV', description: '' }), 'Succeeded');
  });
});
